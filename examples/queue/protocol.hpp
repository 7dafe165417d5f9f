#pragma once
// The commands, queries and replies of the job queue. A client needs only these definitions.

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include <raftkit/base/instant.hpp>
#include <raftkit/remote/service.hpp>

namespace jobs {

using raftkit::u64;

struct job {
    u64 receipt;
    raftkit::instant deadline;
    std::string payload;
};

struct push {
    std::string payload;
};
struct take {
    using reply = std::optional<job>;
    std::chrono::milliseconds timeout;
};
struct finish {
    using reply = bool;
    u64 receipt;
};
struct length {
    using reply = u64;  // The number of waiting jobs.
};

struct await_job {
    using reply = u64;  // The number of waiting jobs, which is not 0.
    static std::string_view wait_key() { return "ready"; }
};

struct api {
    static constexpr std::string_view service_name = "queue";
    using command_set =
        raftkit::typed::commands<raftkit::typed::id<1, push>, raftkit::typed::id<2, take>,
                                 raftkit::typed::id<3, finish>>;
    using query_set =
        raftkit::remote::queries<raftkit::typed::id<1, length>, raftkit::typed::id<2, await_job>>;

    // exactly_once stores replies of up to 4 KiB, and the reply to `take` holds the payload.
    static bool is_valid(const push& request) { return request.payload.size() <= 4000; }
};

}  // namespace jobs
