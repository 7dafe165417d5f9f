#pragma once
// A service whose state records every execution, so that a test can check each reported outcome.

#include <string>
#include <string_view>
#include <vector>

#include <raftkit/remote/service.hpp>

namespace remote_support {

using namespace raftkit;

// Appends `value`, and returns the number of values.
struct push {
    using reply = u64;
    u64 value;
};
// Returns `bytes` bytes.
struct produce {
    using reply = std::string;
    u64 bytes;
    std::string padding{};
};
// Starts a timer that appends 0.
struct push_later {};
// The state machine has this command, but the service does not.
struct wipe {};
struct length {
    using reply = u64;
};
struct filler {
    using reply = std::string;
    u64 bytes;
};

struct ledger_service {
    static constexpr std::string_view service_name = "ledger";
    using command_set =
        typed::commands<typed::id<1, push>, typed::id<2, produce>, typed::id<3, push_later>>;
    using query_set = remote::queries<typed::id<1, length>, typed::id<2, filler>>;
    static bool is_valid(const push& request) { return request.value != 0; }
};

struct ledger {
    using command_set = typed::commands<typed::id<1, push>, typed::id<2, produce>,
                                        typed::id<3, push_later>, typed::id<4, wipe>>;
    struct contents {
        std::vector<u64> values;
        instant due = never;
    } state;

    u64 apply(const push& request) {
        state.values.push_back(request.value);
        return state.values.size();
    }
    static std::string apply(const produce& request) { return answer(filler{request.bytes}); }
    void apply(const push_later&, const command& entry) { state.due = entry.now + milliseconds(1); }
    void apply(const wipe&) { state = {}; }
    u64 answer(const length&) const { return state.values.size(); }
    static std::string answer(const filler& query) { return std::string(query.bytes, 'x'); }

    instant next_due() const { return state.due; }
    void on_due(const command&) {
        state.values.push_back(0);
        state.due = never;
    }
    contents snapshot() const { return state; }
    void restore(contents&& saved) { state = std::move(saved); }
};

}  // namespace remote_support
