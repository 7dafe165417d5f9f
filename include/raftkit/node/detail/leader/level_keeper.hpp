#pragma once
// Raises the cluster's feature level, command version and traits to what the software of all
// members supports, learners included. All three are part of the configuration. Traits are optional
// features of the state machine, such as support for request ids (core/types.hpp).
//
//   Cause                                                 When the leader raises them
//   A call of raise_level()                               At once.
//   Newer commands, traits, or `care.takes_back`          After `level_after` without interruption.
//   Commands or `care.takes_back` in a new cluster        At once, as no downgrade can be wanted.
//   Traits, if no member has ever lacked them             With the first request that needs them.
//   Timers or typed deltas that no member has lacked      At once.
//   Session release, if a founder met no member without   Together with request ids.
//
// Invariant: the leader raises nothing unless it is connected to every member.

#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/node/detail/leader/leader_duty.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Notify>
class level_keeper : public leader_duty {
public:
    explicit level_keeper(const auto& context) noexcept
        : leader_duty(context.state),
          own_(context.own),
          peers_(context.peers),
          notify_(context.notify) {}

    void announce(core::about& own) const noexcept {
        own.level_min = static_cast<u16>(agreed_.level);
        own.commands_min = agreed_.commands;
        own.wants_traits = wants_traits_;
        own.always_had_traits = knows_founding_ && !met_older_version_ &&
                                (own_traits() & ~agreed_.traits & core::trait_keyed) != 0;
    }

    void on_announcement(node_id /*peer*/, const core::about& announced) noexcept {
        const u32 missing = own_.traits & ~u32{announced.traits};
        const u32 required = core::trait_keyed | traits_needed_at_start();
        met_older_version_ |= (missing & required) != 0;
        met_peer_without_release_ |= (missing & core::trait_session_release) != 0;
        peer_wants_traits_ |= announced.wants_traits;
        knows_founding_ |= announced.always_had_traits;
        find_unknown_commands();
    }
    void on_configuration_change() noexcept { find_unknown_commands(); }
    /// Asks the cluster to enable request ids. Returns true if it will do so without delay.
    bool request_traits() noexcept {
        wants_traits_ = true;
        return raises_on_demand();
    }

    /// Returns an error if this node's software does not support the feature level, command version
    /// or state machine features that the configuration `members` requires.
    error check_supported(const configuration& members) const noexcept {
        if (core::can_follow(own_, members)) return {};
        const u32 missing = members.traits & ~u32{own_.traits};
        if (missing == core::trait_timers)
            return {errc::incompatible, 0, service_errors.cluster_timers};
        if (missing != 0) return {errc::incompatible, 0, membership_errors.cluster_idempotent};
        return {errc::incompatible, 0, membership_errors.cluster_command_version, members.commands};
    }

    void advance() noexcept {
        if (state_.core->members().index != agreed_at_) update_agreed();
        // A founder that has been offline ever since must not vouch for the others.
        knows_founding_ |= is_new_cluster() && state_.leads();
        state_.awaits_agreement = agreement_is_imminent();
        if (state_.now < next_check_) return;
        started_at_ = earliest(started_at_, state_.now);
        if (!state_.leader()) return;
        new_cluster_until_ = earliest(new_cluster_until_, state_.now + minutes(1));
        // A new leader cannot change the configuration until it has committed an entry of its term.
        // Until then, this check repeats with every housekeeping.
        if (state_.leads() && !state_.core->status().serving_reads) return step_down_if_stuck();
        next_check_ = state_.now + state_.options.heartbeat_interval;
        step_down_if_stuck();
        if (state_.leads() && !state_.closing && !state_.awaits_replay) raise_if_due();
    }

    void on_role_change(const role_change&) noexcept {
        imminent_until_ = state_.now + state_.options.election_timeout_max;
        find_unknown_commands();
    }

    /// Implements raise_level(). Returns index 0 if there is nothing to raise.
    result<log_id> raise_now() noexcept {
        if (!state_.leads()) return error{errc::not_leader, 0, membership_errors.raise_level};
        const configuration& now = state_.core->members();
        if (now.joint || now.index > state_.core->commit())
            return error{errc::change_in_progress, 0, "core.change_members"};
        update_agreed();  // The caller may compare the result with the status.
        const bool lacks_traits = (own_traits() & ~now.traits) != 0;
        if (now.level >= own_.level_max && now.commands >= own_.commands_max && !lacks_traits)
            return log_id{};
        const member_support all = survey_members();
        if (all.unknown && own_.speaks_max < 2)
            return error{errc::invalid_change, 0, membership_errors.level_needs_extensions};
        if (all.unknown)
            return error{errc::busy, 0, membership_errors.level_not_connected, all.unknown.value};
        const bool higher = all.common.level > now.level || all.common.commands > now.commands ||
                            (all.common.traits & ~now.traits) != 0;
        if (higher) return state_.core->raise_level(all.common);
        return error{errc::invalid_change, 0, membership_errors.level_unsupported,
                     all.oldest.value};
    }

    void describe(node_status& into) const noexcept {
        into.level_next = into.level = agreed_.level;
        into.commands_next = into.commands = agreed_.commands;
        into.keyed = (agreed_.traits & core::trait_keyed) != 0;
        // A leader that has stepped down for outdated members may get no successor.
        if (state_.core && !state_.leader()) into.needs_upgrade = find_outdated_member();
        if (!state_.leads()) return;
        configuration wanted;
        wanted.traits = own_traits();
        wanted.level = into.level_next = own_.level_max;
        if (own_.commands_max != ~u32{0}) into.commands_next = own_.commands_max;
        wanted.commands = into.commands_next;
        for (u32 i = 0; i < into.peer_count; ++i) {
            core::peer_status& peer = into.peers[i];
            const core::about* announced = peer.active ? peers_.running_at(peer.id) : nullptr;
            peer.has_newer_commands = announced != nullptr && announced->commands_max != ~u32{0} &&
                                      announced->commands_max > own_.commands_max;
            const bool supports = announced != nullptr && core::can_follow(*announced, wanted);
            if (!supports && peer.role != member_role::none)
                into.level_waits_for[into.level_waits_for_count++] = peer.id;
        }
    }

private:
    struct member_support {
        // The feature level, command version and state machine features that all members support.
        configuration common;
        instant since;    // The time since which all members have supported `common`.
        node_id unknown;  // A member whose capabilities are unknown, or 0.
        node_id oldest;   // A member whose software supports less than this node's, or 0.
    };

    // Returns true if this process helped to found the cluster and the configuration has not
    // changed since. A wiped member also starts from the bootstrap configuration, but it has been
    // added by a later one.
    bool is_new_cluster() const noexcept {
        return state_.founded_here && !state_.core->members().index;
    }
    u32 traits_needed_at_start() const noexcept {
        return (state_.machine_has_timers ? core::trait_timers : 0U) |
               (state_.wants_typed_deltas ? core::trait_typed_deltas : 0U);
    }
    bool raises_on_demand() const noexcept {
        return (is_new_cluster() || knows_founding_) && !met_older_version_;
    }

    // A new command that lacks its version would otherwise stop every member that does not know it.
    // A member below the agreed command version cannot follow the log anyway.
    void find_unknown_commands() noexcept {
        state_.unknown_command_bits = 0;
        if (!state_.core || own_.command_bits == 0) return;
        for (const member& each : state_.core->members().members) {
            const core::peer_programs::entry* const known = peers_.find(each.id);
            if (known != nullptr && known->program.command_bits != 0 &&
                known->program.commands_max >= state_.core->members().commands)
                state_.unknown_command_bits |= own_.command_bits & ~known->program.command_bits;
        }
    }

    // Returns true if the state machine's typed commands or timers are not enabled yet, but may
    // soon be, because the cluster is new or the latest configuration is not known to be committed.
    // The result is also true on a follower, so that it already holds when that node is elected.
    bool agreement_is_imminent() const noexcept {
        const bool lacks_commands =
            state_.check_command != nullptr && own_.commands_max > agreed_.commands;
        const bool lacks_timers =
            state_.machine_has_timers && (agreed_.traits & core::trait_timers) == 0;
        if (!lacks_commands && !lacks_timers) return false;
        if (!state_.leads()) return true;
        return state_.now < imminent_until_ &&
               (is_new_cluster() || state_.core->members().index != agreed_at_);
    }

    // Returns the traits (optional state machine features) that this node asks the cluster to
    // enable. A witness supports all traits and asks for none. The process-independent encoding of
    // replies is requested only if it differs from their raw bytes, so that clusters which do not
    // need it can still admit nodes of version 0.2. Typed deltas are requested only if this node
    // would save them.
    u32 own_traits() const noexcept {
        if (own_.traits == 0xffff) return 0;
        u32 wanted = own_.traits;
        if (state_.reply_converter == nullptr) wanted &= ~u32{core::trait_portable_replies};
        if (!state_.wants_typed_deltas) wanted &= ~u32{core::trait_typed_deltas};
        return wanted;
    }

    void update_agreed() noexcept {
        const configuration* now = &state_.core->members_at(state_.core->commit());
        // The values in a joint configuration count as agreed only once the final configuration is
        // committed. Until then, the previous configuration applies.
        if (now->joint) now = &state_.core->members_at(now->index.previous());
        agreed_at_ = now->index;
        if (now->level == agreed_.level && now->commands == agreed_.commands &&
            now->traits == agreed_.traits)
            return;
        agreed_ = {now->level, now->commands, now->traits};
        state_.agreed_commands = now->commands;
        state_.agreed_traits = now->traits;
        notify_(agreed_);
    }

    // Returns the capabilities that the member `id` has announced, or null if it is disconnected or
    // silent.
    const core::about* announcement_of(node_id id) const noexcept {
        if (id == state_.self.self) return &own_;
        const core::status& now = state_.core->status();
        for (u32 i = 0; i < now.peer_count; ++i) {
            if (now.peers[i].id == id && now.peers[i].active) return peers_.running_at(id);
        }
        return nullptr;
    }

    member_support survey_members() const noexcept {
        RAFTKIT_ASSERT(state_.leads());
        member_support all{{}, earliest(started_at_, state_.now), {}, {}};
        all.common.level = own_.level_max;
        all.common.commands = own_.commands_max;
        all.common.traits = own_traits();
        for (const member& each : state_.core->members().members) {
            const core::about* announced = announcement_of(each.id);
            if (announced == nullptr) all.unknown = each.id;
            if (announced == nullptr || announced == &own_) continue;
            if (!core::can_follow(*announced, all.common)) all.oldest = each.id;
            all.common.level = std::min<u32>(all.common.level, announced->level_max);
            all.common.commands = std::min(all.common.commands, announced->commands_max);
            all.common.traits &= announced->traits;
            all.since = std::max(all.since, peers_.find(each.id)->since);
        }
        // Feature level 1 has no command version. A witness claims to support every command, so the
        // version is also unknown if only witnesses were counted.
        if (all.common.level == 1 || all.common.commands == ~u32{0}) all.common.commands = 0;
        if (all.common.level == 1) all.common.traits = 0;
        return all;
    }

    node_id find_outdated_member() const noexcept {
        const configuration& now = state_.core->members();
        for (const member& each : now.members) {
            const core::about* announced = peers_.running_at(each.id);
            if (announced != nullptr && !core::can_follow(*announced, now)) return each.id;
        }
        return {};
    }

    void raise_if_due() noexcept {
        const configuration& now = state_.core->members();
        const bool for_autopilot = state_.options.care.takes_back && now.level == 1;
        if (!for_autopilot && own_.commands_max <= now.commands &&
            (own_traits() & ~now.traits) == 0)
            return;
        member_support all = survey_members();
        const bool has_waited = state_.now - all.since >= state_.options.level_after;
        // Version 0.5 has request ids but no session release. A cluster that may have run it must
        // be able to return to it, even after a request has enabled the ids.
        if (!has_waited && (!state_.founded_here || met_peer_without_release_))
            all.common.traits &= now.traits | ~u32{core::trait_session_release};
        const bool needed =
            all.common.commands > now.commands || (for_autopilot && all.common.level > 1);
        const bool new_traits = (all.common.traits & ~now.traits) != 0;
        if (all.unknown || (!needed && !new_traits)) return;
        const bool traits_wanted =
            wants_traits_ || peer_wants_traits_ || traits_needed_at_start() != 0;
        const bool at_once = (needed && is_new_cluster() && state_.now < new_cluster_until_) ||
                             (new_traits && traits_wanted && raises_on_demand());
        // The call fails harmlessly if another change is in progress.
        if (at_once || has_waited) (void)state_.core->raise_level(all.common);
    }

    // A member may be downgraded after it has announced its capabilities, and then cannot store the
    // entry that raises the feature level. If such members are a majority of the voters, that entry
    // can never commit. This leader then steps down, so that they can elect another.
    void step_down_if_stuck() noexcept {
        const configuration& now = state_.core->members();
        bool stuck = state_.leads() && now.level > 1 && now.index > state_.core->commit();
        if (stuck) {
            u32 voters = 0, unable = 0;
            for (const member& each : now.members) {
                if (!now.votes(each.id)) continue;
                const core::about* announced = peers_.running_at(each.id);
                ++voters;
                unable += announced != nullptr && !core::can_follow(*announced, now);
            }
            stuck = unable > voters / 2;
        }
        stuck_since_ = stuck ? earliest(stuck_since_, state_.now) : never;
        if (!stuck || state_.now - stuck_since_ < state_.options.election_timeout_max) return;
        stuck_since_ = state_.now;
        state_.succession.abandon_uncommitted_entries();
    }

    const core::about& own_;
    const core::peer_programs& peers_;
    Notify notify_;
    bool met_older_version_ = false, wants_traits_ = false, peer_wants_traits_ = false;
    bool met_peer_without_release_ = false;
    bool knows_founding_ = false;  // This process or a peer led the new cluster, with these traits.
    instant started_at_ = never, new_cluster_until_ = never, next_check_{}, stuck_since_ = never;
    instant imminent_until_;  // A new leader holds requests for an agreement until this time.
    index_t agreed_at_;
    core::level_changed agreed_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
