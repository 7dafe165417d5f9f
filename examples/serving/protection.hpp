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

#include "certificates.hpp"
#include "errand.hpp"
#include "overview.hpp"
#include "visitor.hpp"

namespace serving {

class protection {
public:
    explicit protection(const options& of) : tls(of), options_(&of) {}
    protection(protection&&) = delete;
    ~protection();

    /// Loads the certificates and the users file at startup. Returns an error message or "".
    std::string load();
    /// Starts the periodic reloads. `users_changed` is called after the users have changed, and
    /// must check each session's login again. Returns false on a system error.
    bool open(const loop_calls& loop, std::function<void()> users_changed);
    void log_startup_warnings();

    /// The callback of reload(). It receives an error message, or "" on success. The result always
    /// comes from a read of the files that began after reload() was called.
    using reloaded = std::function<void(const std::string& why)>;
    void reload(reloaded then);

    std::string metrics(const std::string& labels, const peer_transport& wire) const;
    /// Returns the security status as pairs of name and value, for an operator.
    std::vector<std::pair<std::string, std::string>> facts(const peer_transport& wire) const;
    void describe(const peer_transport& wire, overview& into) const;

    gate door;
    certificates tls;

private:
    struct findings {
        std::string why;
        std::shared_ptr<const users> people;  // null if the users are unchanged
    };

    findings read_files();
    void take(const findings& found);
    void tick();
    void log_certificate_warnings(bool all);

    const options* options_;
    const loop_calls* loop_ = nullptr;
    std::function<void()> users_changed_;
    // Only the reloading thread uses `users_file_` and `users_taken_`.
    raftkit::server_tools::secret_file users_file_;
    secret users_taken_;
    bool asked_ = false;
    raftkit::u64 generation_ = 0;           // the last seen value of tls.generation()
    std::vector<reloaded> next_, waiting_;  // the callbacks of the next and of the running reload
    std::string failed_;                    // why the last reload failed
    raftkit::instant reload_at_{}, failure_said_{}, all_said_{}, pressing_said_{};
    std::vector<certificates::concern> concerns_;
    raftkit::timer timer_;
    raftkit::waker hangups_;
    calling_watcher alarm_, hung_up_;
    // Declared last, so that it is destroyed first. Its running job uses the other members.
    errand reading_{"reload"};
};

}  // namespace serving
