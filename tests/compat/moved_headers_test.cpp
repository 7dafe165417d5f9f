// Checks that the header paths, names and member orders of 0.1 still work after code has moved.
#include <doctest/doctest.h>

#include <raftkit/snapshot/archive_job.hpp>
#include <raftkit/snapshot/chunk_reuse.hpp>
#include <raftkit/snapshot/store/coded_reader.hpp>
#include <raftkit/snapshot/store/coded_writer.hpp>
#include <raftkit/snapshot/store_queue.hpp>
#include <raftkit/snapshot/work_job.hpp>
#include <raftkit/testing/check/ghost_node.hpp>
#include <raftkit/transport/tcp_connection.hpp>
#include <raftkit/transport/tcp_peers.hpp>
#include <raftkit/transport/wire_decode.hpp>
#include <raftkit/transport/wire_encode.hpp>

namespace names_of_moved_headers {
// NOLINTBEGIN(misc-unused-using-decls): that they compile is the test
using raftkit::archive_job, raftkit::chunk_reuse, raftkit::store_queue, raftkit::work_job;
using raftkit::coded_reader, raftkit::coded_writer;
using raftkit::decode_frame, raftkit::encode, raftkit::tcp_connection, raftkit::tcp_peer;
// NOLINTEND(misc-unused-using-decls)
}  // namespace names_of_moved_headers

TEST_CASE("ghost_disk keeps the member order of 0.1") {
    const raftkit::testing::ghost_disk disk{{}, {}, true, {{7}}};
    CHECK(disk.joined);
    CHECK(disk.has_met({7}));
}
