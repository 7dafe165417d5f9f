// The only translation unit of this program that compiles the standard components.

#define RAFTKIT_IMPL

#include <raftkit/snapshot/store/impl/file.hpp>
#include <raftkit/storage/wal/impl/wal.hpp>
#include <raftkit/transport/impl/tcp_transport.hpp>
