#pragma once
// What keeps others out of a server, kept up to date and told to its operator: certificates and
// users are read again beside the loop, and what is wrong or open is said.
//
//   time, SIGHUP, a command ─▶ the files, on a thread ─┬─ good: in force; sessions are judged again
//                                                      └─ bad: a line; what was in force stays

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

    // At the start: why not, or nothing.
    std::string load();
    // `users_changed`: each session is to be asked whether it still has its user.
    bool open(const loop_calls& loop, std::function<void()> users_changed);
    void say_at_start();

    // `then` gets why not, or nothing, when the files were read after this call.
    using reloaded = std::function<void(const std::string& why)>;
    void reload(reloaded then);

    std::string metrics(const std::string& labels, const peer_transport& wire) const;
    // For an operator: name and value a line.
    std::vector<std::pair<std::string, std::string>> facts(const peer_transport& wire) const;
    void describe(const peer_transport& wire, overview& into) const;

    gate door;
    certificates tls;

private:
    struct findings {
        std::string why;
        std::shared_ptr<const users> people;  // null: as they were
    };

    findings read_files();
    void take(const findings& found);
    void tick();
    void say_concerns(bool all);

    const options* options_;
    const loop_calls* loop_ = nullptr;
    std::function<void()> users_changed_;
    raftkit::server_tools::secret_file users_file_;  // the reading thread's, as is the next
    secret users_taken_;
    bool asked_ = false;
    raftkit::u64 generation_ = 0;           // of the certificates
    std::vector<reloaded> next_, waiting_;  // for the reading after this one, and for this one
    std::string failed_;                    // why the last one was refused
    raftkit::instant reload_at_{}, failure_said_{}, all_said_{}, pressing_said_{};
    std::vector<certificates::concern> concerns_;
    raftkit::timer timer_;
    raftkit::waker hangups_;
    calling_watcher alarm_, hung_up_;
    errand reading_{"reload"};  // ends first
};

}  // namespace serving
