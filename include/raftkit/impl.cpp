// The source file of precompiled mode. Compile it once, with the same flags as the application's
// other translation units, all of which must define RAFTKIT_COMPILED. The CMake target
// raftkit::compiled does this. Without CMake:
//
//   g++ -std=c++20 -pthread -DRAFTKIT_COMPILED -Iinclude app.cpp include/raftkit/impl.cpp

#if !defined(RAFTKIT_COMPILED)
#define RAFTKIT_COMPILED
#endif
#define RAFTKIT_IMPL
#include <raftkit/impl/open_compiled.hpp>
#include <raftkit/io/detail/suspendable_call.hpp>
#include <raftkit/open.hpp>
#include <raftkit/policy/impl/execute.hpp>
#include <raftkit/policy/impl/thread_executor.hpp>

template class raftkit::detail::basic_erased_node<raftkit::wal, raftkit::detail::tcp_proxy>;
template raftkit::detail::tcp_proxy::tcp_proxy(raftkit::tcp_transport);
template raftkit::detail::erased_store raftkit::detail::erase_store(raftkit::file_snapshots);
template raftkit::detail::erased_open_store raftkit::detail::erase_open_store(
    raftkit::file_snapshots);
template raftkit::detail::erased_policies raftkit::detail::erase_policies(
    raftkit::detail::logged_policies&);
template raftkit::tcp_options raftkit::detail::derive_tcp_options(const raftkit::open_options&,
                                                                  raftkit::detail::buffer_demand);
