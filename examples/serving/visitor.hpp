#pragma once
// Tracks the user of one connection, and therefore its permissions. Without a users file, every
// connection has the admin role.

#include <functional>
#include <memory>

#include "logins.hpp"
#include "strangers.hpp"

namespace serving {

/// The login state that all connections of a server share.
struct gate {
    strangers waiting;
    logins passwords;
};

class visitor {
public:
    /// The maximum number of bytes that a client can send before it has logged in. This is enough
    /// for ten command arguments of 16 KiB, or for the headers of an HTTP request.
    static constexpr std::size_t stranger_bytes_max = 256u << 10;

    /// `end` closes the connection. It is called if the client does not log in soon enough.
    visitor(gate& at, std::string host, std::function<void()> end);

    role may() const { return who_.may; }
    const std::string& name() const { return who_.name; }
    bool needs_login() const { return gate_->passwords.known() != nullptr; }
    /// Returns whether the client still has to log in.
    bool is_stranger() const { return place_.taken(); }
    /// Returns whether a password check is in progress.
    bool is_checked() const { return attempt_ != nullptr; }
    /// Adds `bytes` to the input received before the login. Returns false if an unauthenticated
    /// client has exceeded `stranger_bytes_max`.
    bool count_input(std::size_t bytes) {
        return !is_stranger() || (input_ += bytes) <= stranger_bytes_max;
    }

    /// Checks a password, and calls `then` later on the event loop. A wrong password leaves the
    /// current user unchanged. Requires `needs_login()` and `!is_checked()`.
    void log_in(login given, std::function<void(bool right)> then);
    /// Authenticates an HTTP request by its Authorization header, and caches a correct header.
    /// Returns true if the check is already complete, whatever its outcome, so that may() gives the
    /// request's role. Returns false if a password check has started. In that case, may() is valid
    /// once `then` is called.
    bool log_in_by(std::string_view authorization, std::function<void()> then);
    void log_out();
    /// Returns whether the current users file still lists this connection's user with the same
    /// password hash and role.
    bool is_still_a_user() const;
    /// Cancels a pending login, and frees the connection's slot among the unauthenticated
    /// connections. Call it when the connection closes.
    void leave();

private:
    gate* gate_;
    std::string host_;
    std::function<void()> end_;
    user who_, by_header_;
    secret header_;
    strangers::place place_;
    std::size_t input_ = 0;
    std::shared_ptr<logins::attempt> attempt_;
};

}  // namespace serving
