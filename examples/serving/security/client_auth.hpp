#pragma once
// Tracks the user of one connection, and therefore its permissions. Without a users file, every
// connection has the admin role.

#include <functional>
#include <memory>

#include "password_checker.hpp"
#include "unauthenticated_slots.hpp"

namespace serving {

/// The login state that all connections of a server share.
struct auth_state {
    unauthenticated_slots slots;
    password_checker passwords;
};

class client_auth {
public:
    /// The maximum number of bytes that a client can send before it has logged in. This is enough
    /// for ten command arguments of 16 KiB, or for the headers of an HTTP request.
    static constexpr std::size_t unauthenticated_bytes_max = 256u << 10;

    /// `disconnect` closes the connection. It is called if the client does not log in soon enough.
    client_auth(auth_state& shared, std::string host, std::function<void()> disconnect);

    role current_role() const { return user_.granted_role; }
    const std::string& name() const { return user_.name; }
    bool needs_login() const { return shared_->passwords.current_users() != nullptr; }
    /// Returns whether the client still has to log in.
    bool is_unauthenticated() const { return slot_.is_held(); }
    /// Returns whether a password check is in progress.
    bool is_checking_password() const { return attempt_ != nullptr; }
    /// Adds `bytes` to the input received before the login. Returns false if an unauthenticated
    /// client has exceeded `unauthenticated_bytes_max`.
    bool count_input(std::size_t bytes) {
        return !is_unauthenticated() || (input_bytes_ += bytes) <= unauthenticated_bytes_max;
    }

    /// Checks a password, and calls `on_done` later on the event loop. A wrong password leaves the
    /// current user unchanged. Requires `needs_login()` and `!is_checking_password()`.
    void log_in(login credentials, std::function<void(bool verified)> on_done);
    /// Authenticates an HTTP request by its Authorization header, and caches a correct header.
    /// Returns true if the check is already complete, whatever its outcome, so that current_role()
    /// gives the request's role. Returns false if a password check has started. In that case,
    /// current_role() is valid once `on_done` is called.
    bool log_in_with_header(std::string_view authorization, std::function<void()> on_done);
    void log_out();
    /// Returns whether the current users file still lists this connection's user with the same
    /// password hash and role.
    bool is_user_still_valid() const;
    /// Cancels a pending login, and frees the connection's slot among the unauthenticated
    /// connections. Call it when the connection closes.
    void on_disconnect();

private:
    auth_state* shared_;
    std::string host_;
    std::function<void()> disconnect_;
    user user_, cached_user_;
    secret cached_header_;
    unauthenticated_slots::slot slot_;
    std::size_t input_bytes_ = 0;
    std::shared_ptr<password_checker::attempt> attempt_;
};

}  // namespace serving
