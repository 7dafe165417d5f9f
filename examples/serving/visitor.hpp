#pragma once
// Who is at the other end of one connection, and so what it may do. Without a users file everybody
// may do everything.

#include <functional>
#include <memory>

#include "logins.hpp"
#include "strangers.hpp"

namespace serving {

// What all visitors of a server share.
struct gate {
    strangers waiting;
    logins passwords;
};

class visitor {
public:
    // Of input before a login: ten words of 16 KiB, or the headers of HTTP, and some to spare.
    static constexpr std::size_t stranger_bytes_max = 256u << 10;

    // `end`: of the connection, if it stays a stranger for too long.
    visitor(gate& at, std::string host, std::function<void()> end);

    role may() const { return who_.may; }
    const std::string& name() const { return who_.name; }
    bool needs_login() const { return gate_->passwords.known() != nullptr; }
    bool is_stranger() const { return place_.taken(); }      // it has not logged in yet
    bool is_checked() const { return attempt_ != nullptr; }  // its password, right now
    // False: it is a stranger, and has sent more than one may.
    bool count_input(std::size_t bytes) {
        return !is_stranger() || (input_ += bytes) <= stranger_bytes_max;
    }

    // `then` is called later, on the loop. A wrong password leaves it who it was. Requires:
    // needs_login(), and none is checked.
    void log_in(login given, std::function<void(bool right)> then);
    // HTTP, where each request says who sends it; the header that was right is remembered. True:
    // may() is this request's. False: it is when `then` is called.
    bool log_in_by(std::string_view authorization, std::function<void()> then);
    void log_out();
    bool is_still_a_user() const;  // as the file has it now
    void leave();                  // its connection has ended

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
