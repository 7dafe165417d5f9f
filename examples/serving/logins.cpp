#include "logins.hpp"

#include <raftkit/io/clock.hpp>
#include <raftkit/server_tools.hpp>

#include "giving_way.hpp"

namespace serving {

using raftkit::server_tools::constant_time_equal;

bool logins::open(const loop_calls& loop) {
    if (!next_group_.open()) return false;
    admits_.fd = next_group_.fd();
    admits_.call = [this](raftkit::u32) {
        next_group_.drain();
        admit_some();
    };
    return loop.watch(admits_, raftkit::poll_in) && hashing_.open(loop);
}

void logins::use(std::shared_ptr<const users> now) {
    if (quick_setting_.empty()) quick_setting_ = new_setting(hash_cost::quick);
    std::erase_if(right_, [&](const auto& each) {
        const user* const next = now->find(each.first);
        return next == nullptr || next->hash != users_->find(each.first)->hash;
    });
    users_ = std::move(now);
    // The attempts in `admitted_` were accepted under the old users file but have not completed
    // yet. Requeue them, so that they are checked against the new file.
    quick_.insert(quick_.begin(), admitted_.begin(), admitted_.end());
    admitted_.clear();
    start_next_hash();
}

void logins::ask(const std::shared_ptr<attempt>& one) {
    // Drop the attempts of disconnected clients, so that rapid reconnects cannot grow the queues.
    const auto gone = [](const std::weak_ptr<attempt>& waits) { return waits.expired(); };
    std::erase_if(quick_, gone);
    // A client that disconnected while it waited for the slow hash counts as a failed login. The
    // delay already told it that its password did not match the cached correct one.
    refused += std::erase_if(slow_, gone) + std::erase_if(last_, gone);
    quick_.push_back(one);
    start_next_hash();
}

bool logins::matches_cached_hash(const attempt& one) const {
    const auto before = right_.find(one.given.name);
    return before != right_.end() && constant_time_equal(before->second, one.quick);
}

void logins::start_next_hash() {
    while (!hashing_.busy() && (!quick_.empty() || has_slow_attempts())) {
        // Quick hashes have priority, but for at most `quick_run_max` at a time. Otherwise a stream
        // of new attempts would starve the slow hashes, which every user's first login needs.
        const raftkit::instant now = raftkit::monotonic_now();
        if (!has_slow_attempts() || !last_was_quick_) quick_since_ = now;
        const bool quickly = !quick_.empty() && now - quick_since_ < quick_run_max;
        queue& from = quickly ? quick_ : slow_.empty() ? last_ : slow_;
        const std::shared_ptr<attempt> next = from.front().lock();
        from.pop_front();
        refused += next == nullptr && !quickly ? 1 : 0;
        if (next == nullptr) continue;
        last_was_quick_ = quickly;
        hash(next, quickly);
    }
}

// An unknown user name is hashed like a known one, so that timing does not reveal which names
// exist.
void logins::hash(const std::shared_ptr<attempt>& one, bool quickly) {
    const user* const named = users_->find(one->given.name);
    const user& stand_in = users_->stand_in_for(one->given.name);
    const std::string setting =
        quickly ? quick_setting_ : (named != nullptr ? *named : stand_in).hash;
    const auto made = std::make_shared<std::string>();
    hashing_.run(
        [made, setting, password = one->given.password] {
            const giving_way meanwhile;
            *made = hash_of(password, setting);
        },
        [this, made, quickly, asked = claim(*one), waits = std::weak_ptr(one)] {
            quickly ? check_quick_hash(waits, *made) : check_slow_hash(asked, waits, *made);
            start_next_hash();
        });
}

void logins::check_quick_hash(const std::weak_ptr<attempt>& waits, const std::string& made) {
    const std::shared_ptr<attempt> one = waits.lock();
    if (one == nullptr) return;
    one->quick = made;
    if (matches_cached_hash(*one)) return accept(*one, one);
    if (!has_slow_attempts()) quick_since_ = raftkit::monotonic_now();
    queue_for_slow_hash(one);
}

// A correct password is remembered even if its client was disconnected in the meantime. Otherwise a
// client that times out and reconnects would wait for a new slow hash each time.
void logins::check_slow_hash(const claim& asked, const std::weak_ptr<attempt>& waits,
                             const std::string& made) {
    // The users file may have been reloaded while the hash was computed.
    const user* const now = users_->find(asked.given.name);
    if (now != nullptr && constant_time_equal(now->hash, made)) return accept(asked, waits);
    ++refused;
    guessers_.was_wrong(asked.host, raftkit::monotonic_now());
    // The client's address may just have reached the limit of wrong passwords. Requeue all waiting
    // attempts, so that those from this address move to the lowest-priority queue.
    for (const std::weak_ptr<attempt>& each : std::exchange(slow_, {})) {
        const std::shared_ptr<attempt> other = each.lock();
        other != nullptr ? queue_for_slow_hash(other) : void(++refused);
    }
    if (const std::shared_ptr<attempt> one = waits.lock()) one->then(nullptr);
}

void logins::queue_for_slow_hash(const std::shared_ptr<attempt>& one) {
    if (!guessers_.has(one->host, raftkit::monotonic_now())) return slow_.push_back(one);
    last_.push_back(one);
    one->stands_last(true);
}

void logins::accept(const claim& right, const std::weak_ptr<attempt>& first) {
    if (!right.quick.empty()) right_[right.given.name] = right.quick;
    const auto admit_if_alike = [&](const std::weak_ptr<attempt>& waits) {
        const std::shared_ptr<attempt> one = waits.lock();
        const bool alike = one != nullptr && one->given.name == right.given.name &&
                           one->given.password == right.given.password;
        if (!alike) return false;
        one->stands_last(false);
        admitted_.push_back(one);
        return true;
    };
    admit_if_alike(first);
    for (queue* each : {&slow_, &last_, &quick_}) std::erase_if(*each, admit_if_alike);
    if (next_group_.armed_for() == raftkit::never) admit_some();
}

void logins::admit_some() {
    for (int count = 0; count < group_max && !admitted_.empty(); ++count) {
        const std::shared_ptr<attempt> next = admitted_.front().lock();
        admitted_.pop_front();
        if (next != nullptr) next->then(users_->find(next->given.name));
    }
    if (!admitted_.empty()) next_group_.arm(raftkit::monotonic_now() + between_groups);
}

}  // namespace serving
