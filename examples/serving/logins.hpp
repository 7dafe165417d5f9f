#pragma once
// Passwords are checked beside the loop, for a hash takes tens of milliseconds. After a failover a
// thousand clients come at once, so who was right before is known by a quick hash, and goes first.
//
//   ask ─▶ quick hash ─┬─ as last time ─────────────▶ right, as are all who wait with the same
//                      └─ else ─▶ the user's hash ─▶ right and remembered, or wrong
//
// Those who are right are told so in small groups; addresses that guess get their hashes last.

#include <deque>
#include <map>
#include <memory>

#include <raftkit/io/timer.hpp>

#include "errand.hpp"
#include "guessers.hpp"
#include "users.hpp"

namespace serving {

class logins {
public:
    // What is judged; a copy of it outlives a caller that hangs up.
    struct claim {
        login given;
        std::string host;
        std::string quick;  // the quick hash of its password, once that is made
    };
    struct attempt : claim {
        std::function<void(const user* right)> then;  // null: wrong
        std::function<void(bool)> stands_last;  // true: it waits behind all others, as a guess
    };

    bool open(const loop_calls& loop);
    void use(std::shared_ptr<const users> now);
    const users* known() const { return users_.get(); }  // null: everybody may do everything
    // It is given up when the caller lets go of it. Requires: there are users.
    void ask(const std::shared_ptr<attempt>& one);

    // With those that left when their password was not the one of last time.
    raftkit::u64 refused = 0;

private:
    using queue = std::deque<std::weak_ptr<attempt>>;

    static constexpr raftkit::duration quick_run_max = raftkit::milliseconds(20);

    // Each brings its first requests along, and those who are served go on in between.
    static constexpr int group_max = 4;
    static constexpr raftkit::duration between_groups = raftkit::milliseconds(1);

    void go_on();
    void wait_for_slow(const std::shared_ptr<attempt>& one);
    void admit_some();
    void hash(const std::shared_ptr<attempt>& one, bool quickly);
    void judge_quickly(const std::weak_ptr<attempt>& waits, const std::string& made);
    void judge_slowly(const claim& asked, const std::weak_ptr<attempt>& waits,
                      const std::string& made);
    void accept(const claim& right, const std::weak_ptr<attempt>& first);
    bool slow_ones_wait() const { return !slow_.empty() || !last_.empty(); }
    bool was_right(const attempt& one) const;

    std::shared_ptr<const users> users_;
    std::string quick_setting_;
    std::map<std::string, std::string> right_;  // by name: the quick hash of its password
    queue quick_, slow_, last_, admitted_;      // `last_` has its turn when `slow_` is empty
    guessers guessers_;
    bool last_was_quick_ = false;
    raftkit::instant quick_since_{};  // while slow ones wait
    raftkit::timer next_group_;
    calling_watcher admits_;
    errand hashing_{"passwords"};
};

}  // namespace serving
