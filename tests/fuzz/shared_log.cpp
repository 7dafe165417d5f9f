// The records of a host's shared log: each one is decoded alone, and all are replayed in order. The
// input is a sequence of records, each preceded by its length as a u16.
#include "fuzz.hpp"

#include <raftkit/storage/shared/detail/open_group.hpp>
#include <raftkit/testing/conform/storage/user.hpp>

namespace shared_log_fuzz {

using namespace raftkit;
using namespace raftkit::detail::shared_disk;

fuzz::bytes encoded(const group_record& record) {
    fuzz::bytes bytes(record.bytes());
    byte_writer out(bytes);
    encode_head(record, out);
    out.put_bytes(record.body);
    return bytes;
}

bool is_rejection(const error& why) {
    return why.code == errc::corrupt || why.code == errc::incompatible;
}

void check_record(byte_span bytes) {
    const result<group_record> record = decode_record(bytes);
    FUZZ_PROPERTY(record || is_rejection(record.why()));
    if (!record) return;
    FUZZ_PROPERTY(fuzz::same(encoded(*record), bytes));
    if (record->kind == record_kind::state) {
        const result<group_metadata> state = decode_state(*record);
        FUZZ_PROPERTY(state ? fuzz::same(encode_state(*state), record->state)
                            : is_rejection(state.why()));
    }
    if (record->kind == record_kind::echo) {
        u64 total = 0;
        const error why =
            for_each_echoed(*record, [&](u64, byte_span item) { total += item.size(); });
        FUZZ_PROPERTY(why ? is_rejection(why) : total == record->body.size());
    } else if (record->count != 0 && !record->stripped) {
        const byte_span first = entries_of(*record, record->first, 1);
        const byte_span rest = entries_of(*record, record->first.next(), record->count - 1);
        FUZZ_PROPERTY(first.size() + rest.size() == record->body.size());
    }
}

void check_groups(const log_contents& contents) {
    u64 live_bytes = 0;
    for (const auto& [id, group] : contents.groups) {
        live_bytes += group.state_bytes + group.index.live_bytes();
        FUZZ_PROPERTY(group.index.entries() <=
                      group.last.index.value - group.meta.base.at.index.value);
        if (!group.stored) continue;
        const recovered_log found = recover_group(group, group.meta.base);
        FUZZ_PROPERTY(found.base.at.index <= found.last.index &&
                      found.last.index <= group.last.index);
        FUZZ_PROPERTY(group.lost_entries() == (found.last != group.last));
        FUZZ_PROPERTY(found.term_runs.empty() || found.term_runs.back().term == found.last.term);
    }
    FUZZ_PROPERTY(live_bytes == contents.extents.live_bytes());
}

void run_shared_log(byte_span input) {
    log_contents contents(500);
    error why;
    byte_reader in(input);
    for (u64 sequence = 1; !in.at_end(); ++sequence) {
        const u16 size = in.take_u16();
        if (!in.ok()) break;
        const fuzz::exact_copy record(in.take_bytes(std::min<std::size_t>(size, in.left())));
        check_record(record.bytes());
        if (!why) why = contents.replay(sequence, record.bytes());
    }
    if (!why) why = contents.finish_replay();
    FUZZ_PROPERTY(!why || is_rejection(why));
    if (!why) check_groups(contents);
}

void add(fuzz::bytes& input, const group_record& record) {
    input.resize(input.size() + 2);
    store_le(input.data() + input.size() - 2, static_cast<u16>(record.bytes()));
    fuzz::append(input, encoded(record));
}

group_record with_entries(record_kind kind, const run& entries, log_id last) {
    const run_view& view = entries.view();
    return {kind, false, false, view.count, 7, {{3}, {1}, {}}, last, view.first, {}, view.span()};
}

std::vector<fuzz::seed> shared_log_seeds() {
    const run older = conform::storage_run(3, 1, 2, 1, 9),
              newer = conform::storage_run(6, 2, 2, 2, 9);
    const run members = conform::storage_membership(5, 2, 4);
    const log_id last{{7}, {2}};
    const fuzz::bytes state = encode_state({{11, 7, {2}, 1U << 16},
                                            {{{2}, {1}}, {}},
                                            fence_mark{true, last, {2}},
                                            {true, {{{1}, 5}}, false},
                                            true});
    const group_record stated{record_kind::state, false, false, 0,     7,
                              {{3}, {1}, {}},     last,  {},    state, {}};

    // A log whose oldest records have been reclaimed.
    fuzz::bytes copied;
    add(copied, with_entries(record_kind::append, newer, last));
    add(copied, stated);
    add(copied, with_entries(record_kind::copy, older, last));
    add(copied, with_entries(record_kind::copy, members, last));

    // A log with a salvaged record, an echo and a tombstone.
    fuzz::bytes salvaged;
    group_record reset = stated, lost = with_entries(record_kind::append, older, {{4}, {1}});
    reset.resets = true;
    reset.last = {{2}, {1}};
    lost.stripped = true;
    lost.body = {};
    const fuzz::bytes item = encoded(lost);
    add(salvaged, reset);
    add(salvaged, lost);
    add(salvaged, {record_kind::echo, false, false, 1, 0, {}, {}, {2}, {}, item});
    add(salvaged, {record_kind::remove, false, false, 0, 8, {}, {}, {}, {}, {}});
    return {{"copied", copied}, {"salvaged", salvaged}};
}

}  // namespace shared_log_fuzz

extern "C" const fuzz::target shared_log_target;
const fuzz::target shared_log_target{"shared_log", shared_log_fuzz::run_shared_log, nullptr,
                                     shared_log_fuzz::shared_log_seeds};
