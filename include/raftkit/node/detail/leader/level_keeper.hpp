#pragma once
// What a cluster may store and execute is agreed in its configuration. The leader raises it, by an
// ordinary change, to what the programs of all members know, learners included:
//
//   somebody asks for it                                    at once
//   newer commands, traits, or care.takes_back              after `level_after` without a break
//   commands or care in a cluster that was just founded     at once: there is nothing to go back to
//   traits, in one that only such programs have been in     with the first request that needs them
//
// It decides from the configuration and from what it hears, so the next leader goes on.
// Raft context only.

#include <raftkit/node/parts.hpp>
#include <raftkit/node/status.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class level_keeper {
public:
    level_keeper(Parts& parts, const core::about& own, const core::peer_programs& others) noexcept
        : parts_(parts), own_(own), others_(others) {}
    level_keeper(level_keeper&&) = delete;

    core::level_changed agreed() const noexcept { return agreed_; }
    void founds_cluster() noexcept { founds_ = true; }
    void heard(const core::about& program) noexcept {
        met_older_ |= (own_.traits & ~program.traits & core::trait_keyed) != 0;
        traits_wanted_ |= program.wants_traits;
    }
    // Why this program can't be a member under that list, or ok.
    error refuses(const configuration& members) const noexcept {
        if (core::can_follow(own_, members)) return {};
        if ((members.traits & ~u32{own_.traits}) != 0)
            return {errc::incompatible, 0, "level: the cluster has requests with keys"};
        return {errc::incompatible, 0, "level: the cluster has newer commands", members.commands};
    }
    // The rest requires that the core has started.
    void advance(bool wants_traits) noexcept;
    bool raises_on_demand() const noexcept { return founded() && !met_older_; }
    // Index 0: there is nothing to raise.
    result<log_id> raise_now() noexcept;
    void describe(node_status& into) const noexcept;

private:
    static constexpr duration young_for = minutes(1);

    // The least of what all members know, since when they do, and one of whom nothing is known.
    struct common_ground {
        configuration known;
        instant since;
        node_id unknown, least;
    };
    // A member that lost its disk begins with the list, too; but it has been added anew since.
    bool founded() const noexcept { return founds_ && !parts_.core->members().index; }
    // Returns the traits that this node asks the cluster to agree on. A witness supports all traits
    // and asks for none. Portable replies are requested only if they differ from the raw bytes, so
    // that other clusters stay open to 0.2 nodes.
    u32 own_traits() const noexcept {
        if (own_.traits == 0xffff) return 0;
        const bool converts = reply_codec_of(parts_.machine) != nullptr;
        return converts ? own_.traits : own_.traits & ~u32{core::trait_portable_replies};
    }
    static bool exceeds(const configuration& known, const configuration& now) noexcept {
        return known.level > now.level || known.commands > now.commands ||
               (known.traits & ~now.traits) != 0;
    }
    const core::about* program_of(node_id id) const noexcept;
    common_ground survey() const noexcept;
    void note_agreed() noexcept;
    void raise_if_needed() noexcept;
    void yield_if_stuck() noexcept;

    Parts& parts_;
    const core::about& own_;
    const core::peer_programs& others_;
    bool founds_ = false;  // this process began a directory with a list of members
    bool met_older_ = false, traits_wanted_ = false;
    instant started_ = never, young_until_ = never, look_at_{}, stuck_since_ = never;
    index_t agreed_at_;
    core::level_changed agreed_;
};

template <class Parts>
void level_keeper<Parts>::advance(bool wants_traits) noexcept {
    traits_wanted_ |= wants_traits;
    if (parts_.core->members().index != agreed_at_) note_agreed();
    if (parts_.now < look_at_) return;
    started_ = earliest(started_, parts_.now);
    if (!parts_.core->leader()) return;
    young_until_ = earliest(young_until_, parts_.now + young_for);
    // A new leader looks again as soon as it may change anything.
    if (parts_.core->leads() && !parts_.core->status().serving_reads) return yield_if_stuck();
    look_at_ = parts_.now + parts_.options.heartbeat_interval;
    yield_if_stuck();
    if (parts_.core->leads() && !parts_.closing) raise_if_needed();
}

template <class Parts>
void level_keeper<Parts>::note_agreed() noexcept {
    const configuration* now = &parts_.core->members_at(parts_.core->commit());
    // Still joint: the log begins in the middle of a change, which every leader will finish.
    if (now->joint) now = &parts_.core->members_at(now->index.previous());
    agreed_at_ = now->index;
    if (now->level == agreed_.level && now->commands == agreed_.commands &&
        now->traits == agreed_.traits)
        return;
    agreed_ = {now->level, now->commands, now->traits};
    parts_.notify(agreed_);
}

// Null if it is not connected, or silent. Requires: it leads.
template <class Parts>
const core::about* level_keeper<Parts>::program_of(node_id id) const noexcept {
    if (id == parts_.self.self) return &own_;
    const core::status& now = parts_.core->status();
    for (u32 at = 0; at < now.peer_count; ++at) {
        if (now.peers[at].id == id && now.peers[at].active) return others_.running_at(id);
    }
    return nullptr;
}

template <class Parts>
auto level_keeper<Parts>::survey() const noexcept -> common_ground {
    common_ground all{{}, earliest(started_, parts_.now), {}, {}};
    all.known.level = own_.level_max;
    all.known.commands = own_.commands_max;
    all.known.traits = own_traits();
    for (const member& each : parts_.core->members().members) {
        const core::about* program = program_of(each.id);
        if (program == nullptr) all.unknown = each.id;
        if (program == nullptr || program == &own_) continue;
        if (!core::can_follow(*program, all.known)) all.least = each.id;
        all.known.level = std::min<u32>(all.known.level, program->level_max);
        all.known.commands = std::min(all.known.commands, program->commands_max);
        all.known.traits &= program->traits;
        all.since = std::max(all.since, others_.find(each.id)->since);
    }
    // Witnesses know every command, and execute none.
    if (all.known.level == 1 || all.known.commands == ~u32{0}) all.known.commands = 0;
    if (all.known.level == 1) all.known.traits = 0;
    return all;
}

template <class Parts>
void level_keeper<Parts>::raise_if_needed() noexcept {
    const configuration& now = parts_.core->members();
    const bool cares = parts_.options.care.takes_back && now.level == 1;
    if (!cares && own_.commands_max <= now.commands && (own_traits() & ~now.traits) == 0) return;
    const common_ground all = survey();
    const bool pressing = all.known.commands > now.commands || (cares && all.known.level > 1);
    const bool traits = (all.known.traits & ~now.traits) != 0;
    if (all.unknown || (!pressing && !traits)) return;
    const bool at_once = (pressing && founded() && parts_.now < young_until_) ||
                         (traits && traits_wanted_ && raises_on_demand());
    if (at_once || parts_.now - all.since >= parts_.options.level_after)
        (void)parts_.core->raise_level(all.known);  // or another change is open
}

template <class Parts>
result<log_id> level_keeper<Parts>::raise_now() noexcept {
    if (!parts_.core->leads()) return error{errc::not_leader, 0, "raise_level"};
    const configuration& now = parts_.core->members();
    const bool open = now.joint || now.index > parts_.core->commit();
    if (open) return error{errc::change_in_progress, 0, "core.change_members"};
    const bool lacks_traits = (own_traits() & ~now.traits) != 0;
    if (now.level >= own_.level_max && now.commands >= own_.commands_max && !lacks_traits)
        return log_id{};
    const common_ground all = survey();
    if (all.unknown)
        return error{errc::busy, 0, "level: a member is not connected", all.unknown.value};
    if (exceeds(all.known, now)) return parts_.core->raise_level(all.known);
    return error{errc::invalid_change, 0, "level: a member's program knows less", all.least.value};
}

// Programs were exchanged between their word and our entry, and most can't store it. One of them is
// to lead on without it. Half of the voters could elect nobody.
template <class Parts>
void level_keeper<Parts>::yield_if_stuck() noexcept {
    const configuration& now = parts_.core->members();
    bool stuck = parts_.core->leads() && now.level > 1 && now.index > parts_.core->commit();
    if (stuck) {
        u32 voters = 0, unable = 0;
        for (const member& each : now.members) {
            const core::about* program = others_.running_at(each.id);
            voters += now.votes(each.id);
            unable += now.votes(each.id) && program != nullptr && !core::can_follow(*program, now);
        }
        stuck = unable > voters / 2;
    }
    stuck_since_ = stuck ? earliest(stuck_since_, parts_.now) : never;
    if (!stuck || parts_.now - stuck_since_ < parts_.options.election_timeout_max) return;
    stuck_since_ = parts_.now;
    parts_.core->give_way();
}

template <class Parts>
void level_keeper<Parts>::describe(node_status& into) const noexcept {
    into.level_next = into.level = agreed_.level;
    into.commands_next = into.commands = agreed_.commands;
    into.keyed = (agreed_.traits & core::trait_keyed) != 0;
    if (!parts_.core || !parts_.core->leads()) return;
    configuration own;
    own.traits = own_traits();
    own.level = into.level_next = own_.level_max;
    if (own_.commands_max != ~u32{0}) into.commands_next = own_.commands_max;
    own.commands = into.commands_next;
    for (u32 at = 0; at < into.peer_count; ++at) {
        const core::peer_status& each = into.peers[at];
        const core::about* program = each.active ? others_.running_at(each.id) : nullptr;
        const bool follows = program != nullptr && core::can_follow(*program, own);
        if (!follows && each.role != member_role::none)
            into.level_waits_for[into.level_waits_for_count++] = each.id;
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
