#pragma once
// The state that a storage must have after a sequence of batches and compactions, and a generator
// of the changes that a node could make to that state.

#include <deque>
#include <string>

#include <raftkit/port/events.hpp>
#include <raftkit/testing/conform/detail/random_values.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

enum class batch_kind : u8 { append, overwrite, vote, fence, peers, reset };
inline constexpr u64 batch_kinds = 6;

// The memory that one batch points to.
struct batch_memory {
    hard_state hard;
    fence_mark fence;
    peer_book peers;
    log_base base;
    std::vector<run> entries;
};

struct storage_model {
    identity self;
    hard_state hard;
    fence_mark fence;
    peer_book peers;
    log_base base;
    std::deque<run_view> entries;  // Each view is one entry, in the block of its batch.

    log_id id_at(u64 index) const {
        return index == base.at.index.value ? base.at : log_id{{index}, entry_at(index).term};
    }
    const run_view& entry_at(u64 index) const { return entries[index - base.at.index.value - 1]; }
    u64 last() const { return base.at.index.value + entries.size(); }

    // Applies a random batch of the given kind to this model, and fills `batch` and `memory`.
    void change(batch_kind kind, random_values& random, persist_batch& batch,
                batch_memory& memory) {
        if (kind == batch_kind::peers) {
            batch.peers = &(memory.peers = peers = random.make<peer_book>());
            return;
        }
        const bool is_alone = kind == batch_kind::vote || kind == batch_kind::fence;
        // A node votes once in a term, and overwrites only the entries of earlier terms.
        if (kind == batch_kind::overwrite || !hard.term || (!is_alone && random.one_in(3)))
            begin_term(random);
        if (kind == batch_kind::vote && hard.voted_for) {
            begin_term(random);
        } else if (kind == batch_kind::vote || (!is_alone && !hard.voted_for && random.one_in(3))) {
            hard.voted_for = random.node_ids(1)[0];
        }
        if (kind == batch_kind::fence || (!is_alone && random.one_in(8))) {
            const bool lifts = fence.at_damage && random.one_in(2);
            fence = lifts ? fence_mark{} : random.make<fence_mark>();
            if (!lifts) fence.at_damage = hard.term;
            batch.fence = &(memory.fence = fence);
        }
        if (kind == batch_kind::reset) {
            // The snapshot may be ahead of the log, or conflict with one of its entries.
            const u64 distance = random.between(1, random.one_in(2) ? 5 : u64{1} << 54);
            base = base_at({{committed() + distance}, hard.term}, random);
            batch.reset = &(memory.base = base);
            entries.clear();
        } else if (kind == batch_kind::overwrite) {
            entries.resize(random.between(committed(), last()) - base.at.index.value);
        }
        if (kind == batch_kind::reset ? random.one_in(2) : !is_alone)
            append(random, memory.entries);
        batch.hard = &(memory.hard = hard);
    }
    void compact(u64 upto, random_values& random) {
        const log_id at = id_at(upto);
        entries.erase(entries.begin(),
                      entries.begin() + static_cast<std::ptrdiff_t>(upto - base.at.index.value));
        base = base_at(at, random);
    }
    u64 committed() const { return std::max(base.at.index, hard.commit_hint).value; }

    // Returns a description of the first difference from `found`, or null if there is none.
    const char* difference(const recovered_log& found) const {
        std::vector<log_id> term_runs;
        std::vector<configuration> members;
        for (const run_view& each : entries) {
            const entry_view entry = *each.begin();
            if (term_runs.empty() || term_runs.back().term != each.term)
                term_runs.push_back(entry.at);
            if (entry.kind == entry_kind::membership)
                members.push_back(*decode_configuration(entry.body));
        }
        if (found.found) return "open() reported corruption";
        if (!same_fields(found.self, self)) return "open() reported a different identity";
        if (found.hard.term != hard.term || found.hard.voted_for != hard.voted_for)
            return "open() reported a different term or vote";
        if (found.hard.commit_hint > hard.commit_hint)
            return "open() reported a higher commit hint than the stored one";
        if (!same_fields(found.fence.value_or(fence_mark{}), fence))
            return "open() reported a different fence";
        if (found.peers != peers) return "open() reported a different peer book";
        if (found.base.at != base.at) return "open() reported a different base";
        if (!same_fields(found.base, base))
            return "open() reported a different configuration of the base";
        if (found.last != id_at(last())) return "open() reported a different last entry";
        if (found.term_runs != term_runs) return "open() reported different term runs";
        return found.members == members ? nullptr : "open() reported different membership entries";
    }
    // Returns a description of what is wrong with `answer`, or null if it is right.
    const char* difference(const load_request& request, const loaded& answer) const {
        if (request.first <= base.at.index || request.first.value > last()) {
            const errc code = request.first <= base.at.index ? errc::compacted : errc::not_found;
            return answer.status.code == code ? nullptr
                                              : "a load outside the log had no error, or "
                                                "the wrong one";
        }
        if (answer.status || answer.entries.empty()) return "a load failed or was not answered";
        u64 index = request.first.value, bytes = 0;
        for (const run& each : answer.entries) {
            const run_view& view = each.view();
            const run_check seen = check_run(view.span(), {index}, view.term, view.count);
            if (view.empty() || view.first.value != index || !seen.sound || view.framed ||
                (view.commands_only && !seen.commands_only))
                return "a loaded run is corrupt, or its fields do not describe its entries";
            if (view.last().value > std::min(request.last.value, last()))
                return "a load returned entries after the requested ones";
            for (auto entry = view.begin(); entry != view.end(); ++entry, ++index) {
                const byte_span record{entry.record(), run_view::record_stride(entry.record())};
                if (as_text(record) != as_text(entry_at(index).span()))
                    return "a loaded entry differs from the stored one";
            }
            bytes += view.bytes;
        }
        const bool too_large = bytes > request.bytes_max && index > request.first.value + 1;
        return too_large ? "a load of several entries exceeded bytes_max" : nullptr;
    }

private:
    void begin_term(random_values& random) {
        hard.term.value += random.between(1, random.one_in(4) ? u64{1} << 54 : 2);
        hard.voted_for = {};
    }
    static log_base base_at(log_id at, random_values& random) {
        auto made = random.make<log_base>();
        made.at = at;
        made.members.index = {random.between(0, at.index.value)};
        return made;
    }
    void append(random_values& random, std::vector<run>& runs) {
        for (u64 left = random.between(1, 3); left > 0; --left) {
            if (!runs.empty() && random.one_in(2)) begin_term(random);
            const bool many = random.one_in(40), large = !many && random.one_in(40);
            const auto count = static_cast<u32>(many ? 300 : random.between(1, 5));
            runs.push_back(random.entries({{last() + 1}, hard.term}, count, large ? 70'000 : 100));
            const run_view& view = runs.back().view();
            for (index_t index = view.first; index <= view.last(); index = index.next())
                entries.push_back(view.slice(index, index));
        }
    }
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
