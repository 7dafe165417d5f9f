// Implements AUTH, HELLO with AUTH, and the permission checks, with the messages of Redis 7.0.

#include <raftkit/server_tools.hpp>

#include "local_commands.hpp"
#include "session.hpp"

namespace kvd {

void do_auth(session& self, words args) {
    if (args.size() > 3) return self.answer().error("ERR syntax error");
    if (args.size() == 2 && !self.who.needs_login()) {
        return self.answer().error(
            "ERR AUTH <password> called without any password configured for the default user. Are "
            "you sure your configuration is correct?");
    }
    self.log_in(args.size() == 3 ? args[1] : "default", args.back(),
                [&self] { self.answer().status("OK"); });
}

void do_acl(session& self, words) { self.answer().bulk(self.who.name()); }  // ACL WHOAMI

void session::log_in(std::string_view user, std::string_view password,
                     std::function<void()> on_success) {
    const auto complete = [this, on_success = std::move(on_success)](bool ok) {
        ok ? on_success() : fail("WRONGPASS invalid username-password pair or user is disabled.");
    };
    serving::login credentials{std::string(user), serving::secret(password)};
    raftkit::server_tools::wipe(const_cast<char*>(password.data()),
                                password.size());  // erases the password from the input buffer
    if (!who.needs_login()) return complete(user == "default");
    who.log_in(std::move(credentials), [this, complete](bool ok) {
        complete(ok);
        finished();
    });
}

// Checks that the user's role allows the command. If it does not, sends an error and returns false.
// Returns true for an unknown subcommand or a wrong number of arguments, so that the client
// receives that more specific error later.
bool session::permits(const command_row& row, words args) {
    if (who.current_role() == serving::role::admin) return true;
    const permission needed = permission_for(row, args);
    if (who.current_role() >= needed.role || !subcommand_error(row, args, false).empty())
        return true;
    const std::string why =
        who.current_role() == serving::role::none
            ? "NOAUTH Authentication required."
            : "NOPERM this user has no permissions to run the '" + needed.name() + "' command";
    transaction_failed_ = true;
    const bool exec = row.local == &do_exec;
    if (exec || (row.local == &do_once && same_text(args.back(), "exec"))) drop_transaction();
    fail(exec ? "EXECABORT Transaction discarded because of: " + why : why);
    return false;
}

// Starts to reload the certificates and the users file. The session processes no further commands
// until the reload completes, which keeps the replies in order.
void session::begin_reload() {
    reloading_ = std::make_shared<bool>();
    server_->reload([this, alive = std::weak_ptr(reloading_)](const std::string& why) {
        if (alive.expired() || gone_) return;
        reloading_ = nullptr;
        why.empty() ? answer().status("OK") : fail("ERR reload refused, " + why);
        finished();
    });
}

}  // namespace kvd
