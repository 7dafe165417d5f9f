#pragma once
// How requests enter: refused at once, or begun. A refusal is an end like any other, so it also
// comes later, in the apply context. Included by driver.hpp alone.

#include <new>

#include <raftkit/node/driver.hpp>

RAFTKIT_NAMESPACE_BEGIN

// Newest first, as the mailbox has them: turned round, so that requests begin in the order of their
// submission.
template <class Parts>
bool driver<Parts>::take_submissions() noexcept {
    const bool released = requests_.holds_any() && knows_leader();
    if (released) begin_again(requests_.take_held());
    operation* newest_first = parts_.inbox.take_submitted();
    if (newest_first == nullptr) return released;
    operation* oldest_first = nullptr;
    while (newest_first != nullptr) {
        operation* older = newest_first->next;
        newest_first->next = std::exchange(oldest_first, newest_first);
        newest_first = older;
    }
    while (oldest_first != nullptr) {
        operation& next = *oldest_first;
        oldest_first = std::exchange(next.next, nullptr);
        begin(next);
    }
    return true;
}

template <class Parts>
void driver<Parts>::begin_again(const detail::lean_vector<operation*>& waited) noexcept {
    for (operation* each : waited) {
        --parts_.operations;
        begin(*each);
    }
}

// A witness that leads takes no requests, and is about to hand over.
template <class Parts>
bool driver<Parts>::knows_leader() const noexcept {
    return parts_.core && parts_.core->leads() ? !is_witness() : bool(leader());
}

template <class Parts>
bool driver<Parts>::holds(const operation& request) const noexcept {
    return request.waits_for_leader && !knows_leader() && !parts_.closing && !fatal_ &&
           parts_.operations <= parts_.options.operations_max && request.deadline > parts_.now &&
           !request.cancel_asked.load(std::memory_order_relaxed);
}

// Why a request is not begun, or ok. Every code here says that nothing was or will be executed.
template <class Parts>
error driver<Parts>::refuses(const operation& request, u64 bytes) const noexcept {
    if (parts_.closing || fatal_) return {errc::stopped, 0, "node: closing"};
    const bool waits =
        request.what == operation::kind::serving || request.what == operation::kind::wait_applied;
    if (!parts_.core && !waits) return {errc::not_started, 0, "node: recovering"};
    const bool keyed = request.what == operation::kind::propose_once ||
                       request.what == operation::kind::propose_keyed;
    const bool appends = keyed || request.what == operation::kind::propose ||
                         request.what == operation::kind::replace_member ||
                         request.what == operation::kind::change ||
                         request.what == operation::kind::raise_level;
    const bool reads = request.what == operation::kind::read ||
                       request.what == operation::kind::read_stale ||
                       request.what == operation::kind::read_anywhere;
    if (is_witness() && (appends || reads)) {
        const node_id other = parts_.core->leads() ? node_id{} : leader();
        return {errc::not_leader, 0, "node: a witness", other.value};
    }
    if (parts_.operations > parts_.options.operations_max && !is_own_try(request))
        return {errc::busy, 0, "node: operations_max"};
    if (request.cancel_asked.load(std::memory_order_relaxed)) {
        return {appends ? errc::busy : errc::cancelled, 0, "node: cancelled before it was begun",
                u64(errc::cancelled)};
    }
    if (request.deadline <= parts_.now) {
        return {appends ? errc::busy : errc::timed_out, 0, "node: too late before it was begun",
                u64(errc::timed_out)};
    }
    if (appends && !keyed && parts_.core->leads() && !has_room_for(bytes))
        return {errc::busy, 0, "propose: no space for the log", u64(errc::no_space)};
    if (reads && parts_.phase != node_phase::serving)
        return {errc::not_started, 0, "node: not serving yet"};
    return {};
}

// What holds for a whole batch was judged with an earlier proposal of it; this is the rest.
template <class Parts>
bool driver<Parts>::admits(const operation& proposal, u64 bytes) const noexcept {
    return taken_bytes_ + bytes < room_known_ && proposal.deadline > parts_.now &&
           parts_.operations <= parts_.options.operations_max && !parts_.closing && !fatal_ &&
           !proposal.cancel_asked.load(std::memory_order_relaxed);
}

// The second proposal of a batch asks the log for the room of many more: one alone would pay for
// the question and gain nothing.
template <class Parts>
[[gnu::noinline]] error driver<Parts>::judge_proposal(const operation& proposal,
                                                      u64 bytes) noexcept {
    if (const error why = refuses(proposal, bytes)) return why;
    if (taken_bytes_ == 0 || !parts_.core->leads()) return {};
    const u64 wanted = 8 * (taken_bytes_ + bytes);
    if constexpr (requires { parts_.storage.ready_for(wanted); }) {
        if (!parts_.storage.ready_for(wanted)) return {};
    }
    room_known_ = wanted;
    return {};
}

template <class Parts>
void driver<Parts>::refuse(operation& request, error why, u64 bytes) noexcept {
    if (why.code == errc::busy && why.detail == u64(errc::no_space)) unwell_leader_.refused(bytes);
    parts_.end(request, why);
}

template <class Parts>
void driver<Parts>::begin(operation& request) noexcept {
    if (request.what == operation::kind::job) return request.finish(request, {}, {});
    ++parts_.operations;
    // Within its bound a read needs no leader.
    const bool may_go_alone =
        request.what == operation::kind::read_anywhere && parts_.phase == node_phase::serving;
    if (!may_go_alone && holds(request)) return requests_.hold(request);
    u64 bytes = 0;
    const bool proposes = request.what == operation::kind::propose;
    if (proposes) {
        const proposal& wish = static_cast<const proposal&>(request);
        bytes = wish.large.valid() ? wish.large.size() : wish.command.size();
    }
    if (!proposes || !admits(request, bytes)) {
        const error why = proposes ? judge_proposal(request, bytes) : refuses(request, bytes);
        if (why) return refuse(request, why, bytes);
    }
    if (bytes != 0) taken_bytes_ += record_bytes(static_cast<u32>(bytes));
    switch (request.what) {
        case operation::kind::job: return;
        case operation::kind::propose: return propose_large(static_cast<proposal&>(request));
        case operation::kind::propose_once:
        case operation::kind::propose_keyed:
            if constexpr (maybe_keyed) keyed_.requests.begin(static_cast<proposal&>(request));
            return;
        case operation::kind::replace_member:
            return replacement_.begin(static_cast<member_care::replacement&>(request));
        case operation::kind::read: return requests_.collect_read(request);
        case operation::kind::read_stale: return read_stale(request);
        case operation::kind::read_anywhere:
            return questions_.collect(static_cast<any_member::read&>(request));
        case operation::kind::change: {
            const membership_change& change = static_cast<membership_change&>(request);
            return appended(request, parts_.core->change_members(change.next, change.force));
        }
        case operation::kind::raise_level: return raise_level(request);
        case operation::kind::transfer: {
            // The core may have ended the last one in this very turn: its request is told first.
            if (requests_.transfers())
                return parts_.end(request, {errc::busy, 0, "transfer: one is running"});
            const node_id to = static_cast<leadership_transfer&>(request).to;
            if (result<void> begun = parts_.core->transfer_to(to); !begun)
                return parts_.end(request, begun.why());
            return requests_.transferring(request);
        }
        case operation::kind::snapshot:
        case operation::kind::open_snapshot:
            if (!snapshots_) return parts_.end(request, {errc::not_started, 0, "snapshot_now"});
            // A step on another thread answers commands before the node hears that it applied them.
            if (apply_.running) return requests_.put_off(request);
            snapshots_->request(static_cast<snapshot_ticket&>(request));
            return end_unreported();
        case operation::kind::wait_applied:
            if (parts_.core &&
                static_cast<applied_wait&>(request).at <= parts_.core->status().applied) {
                return parts_.end(request, {});
            }
            return requests_.wait_applied(static_cast<applied_wait&>(request));
        case operation::kind::serving:
            if (parts_.phase == node_phase::serving) return parts_.end(request, {});
            return requests_.wait_serving(request);
    }
}

// What was appended waits for its entry; what was not is certainly not done.
template <class Parts>
inline void driver<Parts>::appended(operation& request, const result<log_id>& where) noexcept {
    if (where) return pending_.add(*where, request);
    not_appended(request, where.why());
}

template <class Parts>
[[gnu::noinline]] void driver<Parts>::not_appended(operation& request, error why) noexcept {
    if (why.code == errc::not_leader && why.detail == 0) why.detail = leader().value;
    parts_.end(request, why);
}

template <class Parts>
void driver<Parts>::raise_level(operation& request) noexcept {
    const result<log_id> where = level_.raise_now();
    if (where && !where->index) return parts_.end(request, {});
    request.what = operation::kind::change;  // as which it ends
    appended(request, where);
}

// The place in the log decides whether a command is framed, not what is committed: each machine
// reads it by the list before it.
template <class Parts>
inline result<log_id> driver<Parts>::append_command(byte_span command) noexcept {
    if constexpr (maybe_keyed) {
        if (frames_commands()) {
            taken_bytes_ += detail::plain_frame_bytes + record_stamp_bytes;
            return parts_.core->propose_framed(detail::command_frame().bytes(), command,
                                               stamp_for_keys());
        }
    }
    return parts_.core->propose(entry_kind::command, command, stamp());
}

template <class Parts>
void driver<Parts>::propose_large(proposal& request) noexcept {
    if (!request.large.valid()) return appended(request, append_command(request.command));
    buffer large = std::move(request.large);
    appended(request, frames_commands()
                          ? append_command(large.bytes())
                          : parts_.core->propose(entry_kind::command, std::move(large), stamp()));
}

template <class Parts>
void driver<Parts>::propose(byte_span command, operation& request) noexcept {
    request.what = operation::kind::propose;
    ++parts_.operations;
    if (!admits(request, command.size())) {
        if (const error why = judge_proposal(request, command.size()))
            return refuse(request, why, command.size());
    }
    taken_bytes_ += record_bytes(static_cast<u32>(command.size()));
    appended(request, append_command(command));
}

template <class Parts>
template <class Reader>
void driver<Parts>::replace_state(Reader& snapshot, operation& request) noexcept {
    request.what = operation::kind::propose;  // as which it ends
    ++parts_.operations;
    if (const error why = refuses(request, snapshot.manifest().meta.bytes))
        return parts_.end(request, why);
    background_.replacement.begin(snapshot, request);
}

// What says that nothing comes of it takes the room that is kept for votes: until it is said no
// snapshot makes any.
template <class Parts>
result<log_id> driver<Parts>::propose_part(byte_span of_a_state) noexcept {
    const bool has_room =
        of_a_state.size() <= replacement_header_bytes || has_room_for(of_a_state.size());
    if (!has_room)
        return error{errc::busy, 0, "replace_state: no space for the log", u64(errc::no_space)};
    taken_bytes_ += record_bytes(static_cast<u32>(of_a_state.size()));
    // Stamped like commands: who asks an archive for a time before it must not get this state.
    return parts_.core->propose(entry_kind::replacement, of_a_state, stamp());
}

template <class Parts>
i64 driver<Parts>::stamp() const noexcept {
    const bool wanted = parts_.options.stamp_time || detail::needs_time(parts_.machine);
    return wanted && parts_.clocks.unix_ns != nullptr ? parts_.clocks.unix_ns() : 0;
}

template <class Parts>
void driver<Parts>::end_requests(errc why) noexcept {
    requests_.end_all(why, parts_.ender());
    replacement_.end_all(why);
    if constexpr (maybe_keyed) keyed_.requests.end_all(why);
    questions_.close_all([&](operation& chain) { end_reads(chain, {why, 0, "request"}); });
}

// Cancellations and new options are no events: other threads set a flag, and wake the node.
template <class Parts>
void driver<Parts>::take_changes() noexcept {
    if (!parts_.inbox.take_nudge()) return;
    pending_.cancel_asked(parts_.ender());
    requests_.cancel_asked(parts_.ender());
    questions_.sweep(parts_.now, parts_.ender());
    if constexpr (maybe_keyed) keyed_.requests.cancel_asked();
    parts_.queue.sweep_reads(parts_.now);
    if (snapshots_) snapshots_->cancel_asked();
    const std::unique_ptr<node_options> next(
        next_options_.exchange(nullptr, std::memory_order_acquire));
    if (next == nullptr) return;
    // What cannot change was compared by reconfigure(); what is not a number stays as it was.
    identity who = parts_.options.who;
    parts_.options = std::move(*next);
    parts_.options.who = who;
    if (parts_.core) (void)parts_.core->reconfigure(parts_.options.for_core());
    if (snapshots_) snapshots_->reconfigure();
    if (!parts_.closing) background_.log_scrub.every(parts_.options.snapshot_scrub_interval);
    parts_.limit_batches();
    if (transport_open_) parts_.announce_frames();
}

// Any thread.
template <class Parts>
result<void> driver<Parts>::reconfigure(const node_options& next) noexcept {
    std::unique_ptr<node_options> copy(new (std::nothrow) node_options(next));
    if (copy == nullptr) return error{errc::busy, 0, "reconfigure: out of memory"};
    // Used once, and open() makes it of the addresses: who changes a number need not know it.
    if (!copy->bootstrap) copy->bootstrap = first_options_.bootstrap;
    if (result<void> valid = parts_.check(*copy); !valid) return valid.why();
    const auto fixed = [](const char* row) { return error{errc::invalid_option, 0, row}; };
    const node_options& now = first_options_;
    if (next.who.self != now.who.self || next.who.cluster != now.who.cluster ||
        next.who.group != now.who.group) {
        return fixed("who: cannot be changed");
    }
    if (next.cluster_name != now.cluster_name) return fixed("cluster_name: cannot be changed");
    if (next.snapshot_chunk_bytes != now.snapshot_chunk_bytes) {
        return fixed("snapshot_chunk_bytes: cannot be changed");
    }
    delete next_options_.exchange(copy.release(), std::memory_order_acq_rel);
    parts_.inbox.nudge();
    return {};
}

RAFTKIT_NAMESPACE_END
