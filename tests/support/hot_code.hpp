#pragma once
// The code in which unoptimized tests spend most of their time. With RAFTKIT_TESTS_SHARE_CODE and
// AddressSanitizer, its functions are optimized once, and every test program links those copies.

#include <raftkit/base/checksum.hpp>
#include <raftkit/base/siphash.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/sim/disk.hpp>

#include "irregular_stream.hpp"
