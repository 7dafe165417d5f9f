#pragma once
// A client of a state machine that is wrapped in exactly_once. It sends an idempotent request
// several times, to any member, and must get the same reply for every attempt that succeeds.

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/base/prng.hpp>
#include <raftkit/port/request_key.hpp>
#include <raftkit/testing/simulation/history.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

/// A client session with one request at a time. Starting a request abandons the previous one.
class retrying_client {
public:
    /// Creates a client for the session named `session`. That string must outlive the client.
    explicit retrying_client(std::string_view session) noexcept : key_{session, 0} {}

    /// Returns true if the current request has used up its attempts.
    bool needs_request() const noexcept { return attempts_left_ == 0; }
    /// Abandons the current request and starts one for `command`.
    void start_request(std::string command, instant until, prng& random_generator) {
        key_.answered = ++key_.number;
        key_.until = until;
        command_ = std::move(command);
        reply_.reset();
        attempts_left_ = random_generator.between(2, 6);
    }
    /// Counts an attempt, and returns the request id to send with command().
    const any_member::request_key& next_attempt() noexcept {
        --attempts_left_;
        return key_;
    }
    /// Returns the command of the current request.
    const std::string& command() const noexcept { return command_; }

    /// Compares the reply to an attempt of request `number` with the first reply to that request.
    void check_reply(u64 number, std::string_view reply, const history& recorded, journal& log) {
        if (number != key_.number) return;
        if (!reply_) {
            reply_ = reply;
            return;
        }
        ++log.counts.retries;
        if (recorded.replies_match(*reply_, reply)) return;
        log.fail("A retry of the command " + recorded.command_text(command_) + " got the reply " +
                     recorded.reply_text(command_, reply) + " instead of " +
                     recorded.reply_text(command_, *reply_) + ".",
                 "A reply must not depend on the process that produced it, and the SnapshotStore "
                 "must keep every section of a snapshot.");
    }

private:
    any_member::request_key key_;
    std::string command_;
    std::optional<std::string> reply_;
    u64 attempts_left_ = 0;
};

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
