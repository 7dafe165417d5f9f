#pragma once
// A service whose state records every execution, so that a test can check each reported outcome.

#include <algorithm>
#include <optional>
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

// Waits until `value` has been appended, and returns its position.
struct position_of {
    using reply = u64;
    u64 value;
    std::string wait_key() const { return std::to_string(value); }
};
// Throws if there is no such value. Its validation throws if `position` is not a number.
struct value_at {
    using reply = u64;
    std::string position;
};

struct ledger_service {
    static constexpr std::string_view service_name = "ledger";
    using command_set =
        typed::commands<typed::id<1, push>, typed::id<2, produce>, typed::id<3, push_later>>;
    using query_set = remote::queries<typed::id<1, length>, typed::id<2, filler>,
                                      typed::id<3, position_of>, typed::id<4, value_at>>;
    static bool is_valid(const push& request) { return request.value != 0; }
    static bool is_valid(const value_at& query) { return std::stoi(query.position) > 0; }
};

struct ledger {
    using command_set = typed::commands<typed::id<1, push>, typed::id<2, produce>,
                                        typed::id<3, push_later>, typed::id<4, wipe>>;
    struct contents {
        std::vector<u64> values;
        instant due = never;
    } state;
    mutable u64 searches = 0;

    u64 apply(const push& request) {
        state.values.push_back(request.value);
        remote::signal_key(position_of{request.value}.wait_key());
        return state.values.size();
    }
    static std::string apply(const produce& request) { return answer(filler{request.bytes}); }
    void apply(const push_later&, const command& entry) { state.due = entry.now + milliseconds(1); }
    void apply(const wipe&) { state = {}; }
    u64 answer(const length&) const { return state.values.size(); }
    static std::string answer(const filler& query) { return std::string(query.bytes, 'x'); }
    std::optional<u64> answer(const position_of& query) const {
        ++searches;
        const auto found = std::ranges::find(state.values, query.value);
        if (found == state.values.end()) return std::nullopt;
        return found - state.values.begin() + 1;
    }
    result<u64> answer(const value_at& query) const {
        if (state.values.empty()) return error{errc::not_found, 0, "the ledger is empty"};
        return state.values.at(std::stoul(query.position) - 1);
    }

    instant next_due() const { return state.due; }
    void on_due(const command&) {
        state.values.push_back(0);
        state.due = never;
    }
    contents snapshot() const { return state; }
    void restore(contents&& saved) { state = std::move(saved); }
};

}  // namespace remote_support
