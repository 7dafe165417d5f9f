#pragma once
// The state as it was: a machine is brought to any index or time that an archive reaches
// (snapshot/archive.hpp). For a look at the past, and to begin anew before a mistake:
// restore_as_snapshot() makes what a new cluster can start from.
//
//   index, or time -> index ──▶ newest state at or below it ──▶ entries behind it, up to there
//                                 │ damaged: an older one, and more entries
//
// Whatever is missing or damaged is an error that names the entry; never another state.

#include <utility>

#include <raftkit/concepts/diagnose.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/applier.hpp>
#include <raftkit/snapshot/archive.hpp>
#include <raftkit/snapshot/chunk_pump.hpp>
#include <raftkit/snapshot/detail/last_change.hpp>
#include <raftkit/snapshot/detail/load.hpp>
#include <raftkit/snapshot/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct restore_target {
    index_t index{};  // after this entry; 0: at
    i64 unix_ns = 0;  // this time: before the first command that its leader stamped later
};

namespace detail {

template <class Machine, class Store>
error restore_state(Store& from, snapshot_id id, Machine& into) {
    result<typename Store::reader> reader = from.open(id);
    if (!reader) return reader.why();
    const snapshot_manifest& whole = reader->manifest();
    if (whole.sections.empty()) return {errc::corrupt, 0, snapshot_errors.restore_to_no_sections};
    if (versioned_machine<Machine> && !reads_schema<Machine>(whole.schema))
        return {errc::incompatible, 0, snapshot_errors.restore_to_schema, whole.schema};
    if (const error why = check_commands<Machine>(whole.meta.members)) return why;
    result<restore_writer_of<Machine>> writer =
        detail::load_snapshot(into, *reader, whole.meta_for_restore());
    if (!writer) return writer.why();
    writer->commit();
    if (const error why = detail::commit_error_of(*writer)) return why;
    return reload_records(into, whole.meta.members.traits);
}

// `reached`: where the machine is, and then was brought to.
template <class Machine, class Store>
error replay(Store& from, const restore_plan& plan, Machine& into, log_id& reached,
             last_change& changed) {
    applier<Machine> queue(into);
    queue.starts_at(plan.state.at.index);
    for (const archived_log& each : plan.logs) {
        result<typename Store::reader> opened = from.open(each.id);
        if (!opened) return opened.why();
        archived_entries<typename Store::reader> entries(std::move(*opened), each);
        while (queue.applied() < std::min(each.last.index, plan.target)) {
            const result<run> some = entries.next();
            if (!some) return some.why();
            const run_view& all = some->view();
            if (all.empty()) {
                return {errc::corrupt, 0, snapshot_errors.archive_truncated,
                        queue.applied().next().value};
            }
            const index_t first = std::max(all.first, queue.applied().next());
            const index_t last = std::min(all.last(), plan.target);
            if (first > last) continue;
            if (const error why = check_commands<Machine>(all.slice(first, last))) return why;
            queue.range(all.slice(first, last), false);
            queue.step(nullptr, {});
            if (queue.progress().failed) return queue.progress().failed;
            changed.record(all.slice(first, last));
            reached = {last, all.term};
        }
    }
    return {};
}

template <class Machine, class Store>
result<log_id> restore_at(Machine& into, Store& from, restore_target target, last_change& changed) {
    static_assert(diagnose_state_machine<Machine>::checked &&
                  diagnose_snapshot_store<Store>::checked);
    const result<std::vector<snapshot_manifest>> listing = from.list();
    if (!listing) return listing.why();
    archive_contents all = contents_of(*listing);
    if (!target.index) {
        const result<index_t> then = index_at(from, all, target.unix_ns);
        if (!then) return then.why();
        target.index = *then;
    }
    for (;;) {
        const result<restore_plan> plan = plan_restore(all, target.index);
        if (!plan) return plan.why();
        if (plan->state.at.index) {
            const error why = restore_state(from, plan->state, into);
            if (why.code == errc::corrupt) {
                std::erase_if(all.states, [&](const auto& each) { return each.id == plan->state; });
                continue;
            }
            if (why) return why;
        }
        log_id reached = plan->state.at;
        if (const error why = replay(from, *plan, into, reached, changed)) return why;
        return reached;
    }
}

template <class Machine, class Image, class Writer>
result<snapshot_manifest> write_image(Image& image, u32 chunk_bytes, Writer& into) {
    for (chunk_pump<Image> pump(chunk_bytes); !pump.ended();) {
        if (pump.at_section()) {
            section_meta section = pump.describe(image);
            if (keyed_machine<Machine> && pump.sections() == 1 &&
                section.name == table_section_name)
                mark_as_table(section);
            const result<void> begun = into.begin_section(section);
            if (!begun) return begun.why();
        }
        const result<chunk> next = pump.pull(image);
        if (!next) return next.why();
        if (const result<void> written = into.write(*next); !written) return written.why();
    }
    return into.publish();
}

}  // namespace detail

// Blocks; the archive's store has recovered. Returns the index at which the machine then is.
// Without a state at or below the target, `into` must be at its beginning. `not_found`: entries are
// missing, `detail` is the first of them; after an error the machine is not to be used.
template <class Machine, class Store>
result<index_t> restore_to(Machine& into, Store& from, restore_target target) {
    detail::last_change changed;
    const result<log_id> reached = detail::restore_at(into, from, target, changed);
    return reached ? result<index_t>(reached->index) : result<index_t>(reached.why());
}

// The state at the target as a snapshot in `shelf`, a store that has recovered: a new cluster
// begins with it (open_options::begin_with, node::bootstrap_from). `through`: a machine at its
// beginning. Fails with `not_applied` if its image reports a position before the last command.
template <class Machine, class Store, class Shelf>
result<snapshot_manifest> restore_as_snapshot(Machine& through, Store& from, restore_target target,
                                              Shelf& shelf) {
    detail::last_change changed;
    const result<log_id> reached = detail::restore_at(through, from, target, changed);
    if (!reached) return reached.why();
    result<image_of<Machine>> image = changed.capture(through);
    if (!image) return image.why();
    snapshot_manifest asked;
    // Above these bits the nonce counts a node's saves. Drawn, so that the same moment may be had
    // twice, of two pasts as well.
    asked.meta.id = {*reached, os_random() >> 32};
    asked.created_at_unix_ms = unix_ms();
    asked.chunk_bytes = snapshot_options{}.snapshot_chunk_bytes;
    if constexpr (versioned_machine<Machine>) asked.schema = Machine::schema;
    auto into = shelf.create(asked);
    if (!into) return into.why();
    return detail::write_image<Machine>(*image, asked.chunk_bytes, *into);
}

RAFTKIT_NAMESPACE_END
