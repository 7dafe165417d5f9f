#pragma once
// The commands, query and replies of the lock service. A client needs only these definitions.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <raftkit/remote/service.hpp>

namespace locks {

struct acquire {
    using reply = std::optional<std::uint64_t>;
    std::string name;
    std::chrono::milliseconds lease;
};
struct renew {
    using reply = bool;
    std::string name;
    std::uint64_t token;
    std::chrono::milliseconds lease;
};
struct release {
    using reply = bool;
    std::string name;
    std::uint64_t token;
};
struct find_holder {
    using reply = std::uint64_t;  // The holder's fencing token, or 0 if the lock is free.
    std::string name;
};

struct api {
    static constexpr std::string_view service_name = "locks";
    using command_set =
        raftkit::typed::commands<raftkit::typed::id<1, acquire>, raftkit::typed::id<2, renew>,
                                 raftkit::typed::id<3, release>>;
    using query_set = raftkit::remote::queries<raftkit::typed::id<1, find_holder>>;
};

}  // namespace locks
