#pragma once
// node::replace_member(): one member takes the place of another. Where it stands is read off the
// list, so the same request goes on where an earlier one ended, under any leader. Raft context
// only.
//
//   `fresh` is no member ─▶ it is a learner, and catches up ─▶ one change: in and out ─▶ applied

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/node/parts.hpp>
#include <raftkit/node/pending.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class member_replacement {
public:
    explicit member_replacement(Parts& parts) noexcept : parts_(parts) {}
    member_replacement(member_replacement&&) = delete;

    // Requires: the core has started.
    void begin(member_care::replacement& asked) noexcept;
    void advance() noexcept {
        if (asked_ != nullptr) go_on();
    }
    void end_all(errc why) noexcept {
        if (asked_ != nullptr) end({why, 0, "request"});
    }
    instant deadline() const noexcept { return asked_ != nullptr ? asked_->deadline : never; }

private:
    // That `fresh` is a learner proves nothing: it is one from the first step on.
    bool is_done(const configuration& in) const noexcept {
        const member* fresh = in.find(asked_->fresh);
        if (in.joint || fresh == nullptr || has_place(in, asked_->gone)) return false;
        return fresh->role != member_role::learner || of_a_learner_;
    }
    static bool has_place(const configuration& in, node_id id) noexcept {
        return in.find(id) != nullptr || core::find_away(in, id) != nullptr;
    }
    [[gnu::cold]] void go_on() noexcept;
    error next_step(const configuration& now) noexcept;
    void end(error how) noexcept;

    Parts& parts_;
    member_care::replacement* asked_ = nullptr;
    term_t term_;
    instant again_at_{};
    bool changed_ = false;       // something was appended for it
    bool of_a_learner_ = false;  // `gone` had no vote to pass on
};

template <class Parts>
void member_replacement<Parts>::begin(member_care::replacement& asked) noexcept {
    if (!parts_.core->leads())
        return parts_.end(asked,
                          {errc::not_leader, 0, "replace_member", parts_.core->leader().value});
    if (asked_ != nullptr)
        return parts_.end(asked, {errc::change_in_progress, 0, "core.change_members"});
    if (asked.gone == asked.fresh)
        return parts_.end(
            asked, {errc::invalid_change, 0, "replace_member: the same id", asked.gone.value});
    asked_ = &asked;
    term_ = parts_.core->term();
    again_at_ = {};
    changed_ = of_a_learner_ = false;
    go_on();
}

// A leader that replaces itself leads no more when the change is applied.
template <class Parts>
void member_replacement<Parts>::go_on() noexcept {
    const configuration& now = parts_.core->members();
    const bool committed = is_done(now) && now.index <= parts_.core->commit();
    if (committed && now.index <= parts_.core->applied()) return end({});
    if (asked_->cancel_asked.load(std::memory_order_relaxed))
        return end({errc::cancelled, 0, "request"});
    if (asked_->deadline <= parts_.now)
        return end({errc::timed_out, 0, "replace_member: too late", asked_->fresh.value});
    if (committed) return;
    if (!parts_.core->leads() || parts_.core->term() != term_)
        return end({errc::not_leader, 0, "replace_member", parts_.core->leader().value});
    if (now.joint || now.index > parts_.core->commit() || parts_.now < again_at_) return;
    const error why = next_step(now);
    changed_ |= !why;
    if (why && why.code != errc::busy) return end(why);
    if (why) again_at_ = parts_.now + parts_.options.heartbeat_interval / 2;
}

template <class Parts>
error member_replacement<Parts>::next_step(const configuration& now) noexcept {
    const member* fresh = now.find(asked_->fresh);
    if (!has_place(now, asked_->gone))
        return {errc::invalid_change, 0, "replace_member: no member", asked_->gone.value};
    if (fresh != nullptr && fresh->role == member_role::voter)
        return {errc::invalid_change, 0, "replace_member: a voter already", asked_->fresh.value};
    configuration next = now;
    if (fresh == nullptr) {
        next.members.push_back({asked_->fresh, member_role::learner, {}, 0, asked_->address});
    } else if (!asked_->address.empty() && asked_->address != fresh->address) {
        // A slip of the pen must not cut off a learner that has answered.
        if (fresh->incarnation != 0)
            return about({errc::invalid_change, 0, "replace_member: elsewhere"}, fresh->address);
        for (member& each : next.members) {
            if (each.id == asked_->fresh) each.address = asked_->address;
        }
    } else {
        const bool away = core::find_away(now, asked_->gone) != nullptr;
        const member_role role = away ? member_role::voter : now.find(asked_->gone)->role;
        of_a_learner_ = role == member_role::learner;
        core::remove_member(next, asked_->gone);
        core::set_role(next, asked_->fresh, role);
    }
    return parts_.core->change_members(std::move(next)).why();
}

template <class Parts>
void member_replacement<Parts>::end(error how) noexcept {
    if (how && changed_) how = unknown_outcome(how.code, "replace_member: begun");
    parts_.end(*std::exchange(asked_, nullptr), how);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
