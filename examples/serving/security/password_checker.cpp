#include "password_checker.hpp"

#include <raftkit/io/clock.hpp>
#include <raftkit/server_tools.hpp>

#include "periodic_yield.hpp"

namespace serving {

using raftkit::server_tools::constant_time_equal;

bool password_checker::open(const loop_handle& loop) {
    if (!group_timer_.open()) return false;
    group_watcher_.fd = group_timer_.fd();
    group_watcher_.callback = [this](raftkit::u32) {
        group_timer_.drain();
        complete_next_group();
    };
    return loop.watch(group_watcher_, raftkit::poll_in) && hash_worker_.open(loop);
}

void password_checker::set_users(std::shared_ptr<const users> updated) {
    if (quick_setting_.empty()) quick_setting_ = new_hash_setting(hash_cost::quick);
    std::erase_if(cached_hashes_, [&](const auto& each) {
        const user* const next = updated->find(each.first);
        return next == nullptr || next->hash != users_->find(each.first)->hash;
    });
    users_ = std::move(updated);
    // The attempts in `accepted_` were accepted under the old users file but have not completed
    // yet. Requeue them, so that they are checked against the new file.
    quick_queue_.insert(quick_queue_.begin(), accepted_.begin(), accepted_.end());
    accepted_.clear();
    start_next_hash();
}

void password_checker::submit(const std::shared_ptr<attempt>& pending) {
    // Drop the attempts of disconnected clients, so that rapid reconnects cannot grow the queues.
    const auto gone = [](const std::weak_ptr<attempt>& weak) { return weak.expired(); };
    std::erase_if(quick_queue_, gone);
    // A client that disconnected while it waited for the slow hash counts as a failed login. The
    // delay already told it that its password did not match the cached correct one.
    failures += std::erase_if(slow_queue_, gone) + std::erase_if(low_priority_queue_, gone);
    quick_queue_.push_back(pending);
    start_next_hash();
}

bool password_checker::matches_cached_hash(const attempt& pending) const {
    const auto before = cached_hashes_.find(pending.credentials.name);
    return before != cached_hashes_.end() &&
           constant_time_equal(before->second, pending.quick_hash);
}

void password_checker::start_next_hash() {
    while (!hash_worker_.busy() && (!quick_queue_.empty() || has_slow_attempts())) {
        // Quick hashes have priority, but for at most `quick_run_max` at a time. Otherwise a stream
        // of new attempts would starve the slow hashes, which every user's first login needs.
        const raftkit::instant now = raftkit::monotonic_now();
        if (!has_slow_attempts() || !last_was_quick_) quick_since_ = now;
        const bool use_quick = !quick_queue_.empty() && now - quick_since_ < quick_run_max;
        queue& from = use_quick             ? quick_queue_
                      : slow_queue_.empty() ? low_priority_queue_
                                            : slow_queue_;
        const std::shared_ptr<attempt> next = from.front().lock();
        from.pop_front();
        failures += next == nullptr && !use_quick ? 1 : 0;
        if (next == nullptr) continue;
        last_was_quick_ = use_quick;
        start_hash(next, use_quick);
    }
}

// An unknown user name is hashed like a known one, so that timing does not reveal which names
// exist.
void password_checker::start_hash(const std::shared_ptr<attempt>& pending, bool use_quick) {
    const user* const named = users_->find(pending->credentials.name);
    const user& decoy = users_->decoy_user_for(pending->credentials.name);
    const std::string setting =
        use_quick ? quick_setting_ : (named != nullptr ? *named : decoy).hash;
    const auto computed = std::make_shared<std::string>();
    hash_worker_.run(
        [computed, setting, password = pending->credentials.password] {
            const periodic_yield meanwhile;
            *computed = hash_password(password, setting);
        },
        [this, computed, use_quick, request = login_request(*pending),
         weak = std::weak_ptr(pending)] {
            use_quick ? check_quick_hash(weak, *computed)
                      : check_slow_hash(request, weak, *computed);
            start_next_hash();
        });
}

void password_checker::check_quick_hash(const std::weak_ptr<attempt>& weak,
                                        const std::string& computed) {
    const std::shared_ptr<attempt> pending = weak.lock();
    if (pending == nullptr) return;
    pending->quick_hash = computed;
    if (matches_cached_hash(*pending)) return accept(*pending, pending);
    if (!has_slow_attempts()) quick_since_ = raftkit::monotonic_now();
    queue_for_slow_hash(pending);
}

// A correct password is remembered even if its client was disconnected in the meantime. Otherwise a
// client that times out and reconnects would wait for a new slow hash each time.
void password_checker::check_slow_hash(const login_request& request,
                                       const std::weak_ptr<attempt>& weak,
                                       const std::string& computed) {
    // The users file may have been reloaded while the hash was computed.
    const user* const account = users_->find(request.credentials.name);
    if (account != nullptr && constant_time_equal(account->hash, computed))
        return accept(request, weak);
    ++failures;
    failed_logins_.record_failure(request.host, raftkit::monotonic_now());
    // The client's address may just have reached the limit of wrong passwords. Requeue all waiting
    // attempts, so that those from this address move to the lowest-priority queue.
    for (const std::weak_ptr<attempt>& each : std::exchange(slow_queue_, {})) {
        const std::shared_ptr<attempt> other = each.lock();
        other != nullptr ? queue_for_slow_hash(other) : void(++failures);
    }
    if (const std::shared_ptr<attempt> pending = weak.lock()) pending->on_done(nullptr);
}

void password_checker::queue_for_slow_hash(const std::shared_ptr<attempt>& pending) {
    if (!failed_logins_.is_guessing(pending->host, raftkit::monotonic_now()))
        return slow_queue_.push_back(pending);
    low_priority_queue_.push_back(pending);
    pending->on_deprioritized(true);
}

void password_checker::accept(const login_request& verified, const std::weak_ptr<attempt>& first) {
    if (!verified.quick_hash.empty())
        cached_hashes_[verified.credentials.name] = verified.quick_hash;
    const auto accept_if_equal = [&](const std::weak_ptr<attempt>& weak) {
        const std::shared_ptr<attempt> pending = weak.lock();
        const bool equal = pending != nullptr &&
                           pending->credentials.name == verified.credentials.name &&
                           pending->credentials.password == verified.credentials.password;
        if (!equal) return false;
        pending->on_deprioritized(false);
        accepted_.push_back(pending);
        return true;
    };
    accept_if_equal(first);
    for (queue* each : {&slow_queue_, &low_priority_queue_, &quick_queue_})
        std::erase_if(*each, accept_if_equal);
    if (group_timer_.armed_for() == raftkit::never) complete_next_group();
}

void password_checker::complete_next_group() {
    for (int count = 0; count < group_max && !accepted_.empty(); ++count) {
        const std::shared_ptr<attempt> next = accepted_.front().lock();
        accepted_.pop_front();
        if (next != nullptr) next->on_done(users_->find(next->credentials.name));
    }
    if (!accepted_.empty()) group_timer_.arm(raftkit::monotonic_now() + group_interval);
}

}  // namespace serving
