#pragma once
// A snapshot from an older one and the log behind it, in a second instance of the machine: the live
// one is neither paused nor copied. For machines whose capture is dear, and for tools that have a
// directory and no node. It costs the memory of a second state, and the work of applying twice.
//
//   merge_log<my_machine> next;
//   result<void> done = next.restore(*store.open(id));  // snapshot N
//   if (done) done = next.apply(entries);               // what is committed after it, in order
//   auto image = next.capture();                        // snapshot N+1, with next.manifest(nonce)
//
// Blocks; any thread, one at a time.

#include <utility>

#include <raftkit/snapshot/detail/last_change.hpp>
#include <raftkit/snapshot/detail/load.hpp>
#include <raftkit/snapshot/log_feed.hpp>
#include <raftkit/snapshot/read_through.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Machine>
class merge_log {
public:
    explicit merge_log(Machine empty = {}) noexcept : machine_(std::move(empty)) {}
    merge_log(merge_log&&) = delete;  // images and restore writers may point into the machine

    // An error leaves the state as it was, unless it comes from load_records().
    template <class Reader>
    result<void> restore(Reader&& from);
    // What it has already is passed over; `not_applied` if something is missing before it. After an
    // error of the machine only another restore() helps.
    result<void> apply(run_view entries);

    log_id at() const noexcept { return at_; }
    const Machine& machine() const noexcept { return machine_; }
    // `busy`: the last entries are parts of a state that replaces this one; more must follow.
    // Fails with `not_applied` if the image reports a position before the last command.
    result<image_of<Machine>> capture() {
        if (log_.incoming().open())
            return error{errc::busy, 0, detail::snapshot_errors.merge_inside_replace};
        return changed_.capture(machine_);
    }
    // What a store is asked for to take it. `nonce`: no other snapshot has it (snapshot_id).
    snapshot_manifest manifest(u64 nonce) const {
        snapshot_manifest made;
        made.meta.id = {at_, nonce};
        made.meta.members = members_;
        made.chunk_bytes = chunk_bytes_;
        if constexpr (versioned_machine<Machine>) made.schema = Machine::schema;
        return made;
    }

private:
    Machine machine_;
    log_feed<Machine> log_;
    detail::last_change changed_;
    log_id at_;
    configuration members_;
    u32 chunk_bytes_ = 0;
};

template <class Machine>
template <class Reader>
result<void> merge_log<Machine>::restore(Reader&& from) {
    const snapshot_manifest& whole = from.manifest();
    if (whole.sections.empty())
        return error{errc::corrupt, 0, detail::snapshot_errors.merge_no_sections};
    if (const error why = detail::check_commands<Machine>(whole.meta.members)) return why;
    result<restore_writer_of<Machine>> writer =
        detail::load_snapshot(machine_, from, whole.meta_for_restore());
    if (!writer) return writer.why();
    writer->commit();
    if (const error why = detail::commit_error_of(*writer)) return why;
    if (const error why = detail::reload_records(machine_, whole.meta.members.traits)) return why;
    log_.incoming().drop();
    changed_ = {};
    at_ = whole.meta.id.at;
    members_ = whole.meta.members;
    chunk_bytes_ = whole.chunk_bytes;
    return {};
}

template <class Machine>
result<void> merge_log<Machine>::apply(run_view entries) {
    if (entries.empty() || entries.last() <= at_.index) return {};
    if (entries.first > at_.index.next())
        return error{errc::not_applied, 0, detail::snapshot_errors.merge_gap, at_.index.value + 1};
    entries = entries.slice(at_.index.next(), entries.last());
    if (const error why = detail::check_commands<Machine>(entries)) return why;
    reply_sink replies;  // whoever waited for them had them from the live machine
    replies.await_only(entries.first, {});
    const error failed = log_.apply(machine_, entries, replies);
    (void)log_.incoming().take_gone();  // a state that was replaced is let go here
    if (failed) return failed;
    for (const entry_view each : entries) {
        if (each.kind != entry_kind::membership) continue;
        result<configuration> now = decode_configuration(each.body);
        if (!now) return now.why();
        members_ = std::move(*now);
    }
    changed_.record(entries);
    at_ = {entries.last(), entries.term};
    return {};
}

RAFTKIT_NAMESPACE_END
