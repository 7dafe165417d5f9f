// Tests the rate at which a server logs the progress of snapshots.

#include <serving/status/server_log.hpp>

#include <doctest/doctest.h>

#include <string>

#include <support/stderr_capture.hpp>

TEST_CASE("a long snapshot transfer is logged every ten seconds and when it completes") {
    const testing_support::stderr_capture errors;
    serving::server_log log;
    raftkit::snapshot_progress now{raftkit::bulk_use::send, {{{9}, {1}}, 1}, {3}, 0, 100, {}};
    for (int second = 1; second <= 31; ++second) {
        now.took = raftkit::seconds(second);
        for (const raftkit::u64 peer : {2u, 3u}) {
            now.peer = {peer};
            now.bytes = second == 31 ? 100 : static_cast<raftkit::u64>(second);
            log.on(now);
        }
    }
    std::string seconds;
    const std::string said = testing_support::new_log_lines(errors);
    for (std::size_t at = 0; (at = said.find("seconds=", at)) != said.npos; ++at)
        seconds += said.substr(at + 8, 2) + " ";
    CHECK(seconds == "10 10 20 20 30 30 31 31 ");
}
