#pragma once
// Manages a server's certificates and users. It reloads their files on a background thread, and
// warns the operator about invalid files and unprotected ports.
//
//   timer, SIGHUP or command ─▶ read the files ─┬─ valid: use them, and recheck the sessions
//                                               └─ invalid: log a warning, and keep the old ones

#include <functional>
#include <string>
#include <vector>

#include <raftkit/io/timer.hpp>
#include <raftkit/server_tools.hpp>

#include <serving/background_worker.hpp>
#include <serving/status/wording.hpp>

#include "certificates.hpp"
#include "client_auth.hpp"

namespace serving {

class protection {
public:
    explicit protection(const options& opts) : tls(opts), options_(&opts) {}
    protection(protection&&) = delete;
    ~protection();

    /// Loads the certificates and the users file at startup. Returns an error message or "".
    std::string load();
    /// Starts the periodic reloads. `users_changed` is called after the users have changed, and
    /// must check each session's login again. Returns false on a system error.
    bool open(const loop_handle& loop, std::function<void()> users_changed);
    void log_startup_warnings();

    /// The callback of reload(). It receives an error message, or "" on success. The result always
    /// comes from a read of the files that began after reload() was called.
    using reload_callback = std::function<void(const std::string& why)>;
    void reload(reload_callback on_done);

    std::string metrics(const std::string& labels, const peer_connections& transport) const;
    /// Returns the security status as pairs of name and value, for an operator.
    std::vector<std::pair<std::string, std::string>> status_fields(
        const peer_connections& transport) const;
    void describe(const peer_connections& transport, monitoring::overview& into) const;

    auth_state auth;
    certificates tls;

private:
    struct reload_result {
        std::string why;
        std::shared_ptr<const users> new_users;  // null if the users are unchanged
    };

    reload_result read_files();
    void apply_reload(const reload_result& loaded);
    void tick();
    void log_certificate_warnings(bool all);

    const options* options_;
    const loop_handle* loop_ = nullptr;
    std::function<void()> users_changed_;
    // Only the reloading thread uses `users_file_` and `loaded_users_text_`.
    raftkit::server_tools::secret_file users_file_;
    secret loaded_users_text_;
    bool reload_pending_ = false;
    raftkit::u64 generation_ = 0;  // the last seen value of tls.generation()
    std::vector<reload_callback> next_callbacks_,
        running_callbacks_;   // the callbacks of the next and of the running reload
    std::string last_error_;  // why the last reload failed
    raftkit::instant reload_at_{}, failure_logged_at_{}, all_logged_at_{}, urgent_logged_at_{};
    std::vector<certificates::warning> warnings_;
    raftkit::timer timer_;
    raftkit::waker sighup_waker_;
    callback_watcher timer_watcher_, sighup_watcher_;
    // Declared last, so that it is destroyed first. Its running job uses the other members.
    background_worker reload_worker_{"reload"};
};

}  // namespace serving
