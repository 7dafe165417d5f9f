#pragma once
// A state that comes through the log: a snapshot that was made elsewhere takes the place of the
// machine's state, on every member at the same entry. What its leader proposes (node/
// replace_state.hpp) are entries of kind `replacement`:
//
//   begin ──▶ piece, piece ... ──▶ commit     the machine is what the snapshot says
//     │                              └─ pieces missing, or another digest: it stays as it was
//     └─ abandon, another begin, any entry of another term: it stays as it was
//
// Commands between them change the old state. Which way it went follows from the log alone, if the
// log is read from before `begin`: so no snapshot is made in between, and none has to hold what
// has come so far. A machine whose own writer fails is no longer what the others are, and gets no
// further entry.
//
// The body of an entry, little-endian: u8 step | u8 ends (1: of the section, 2: of all) | u16 zero
// | u32 section | u64 offset | bytes. Of begin and commit the bytes are a snapshot_meta whose
// members are those of this cluster, and `section` is the schema.

#include <optional>
#include <utility>
#include <vector>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/together.hpp>
#include <raftkit/core/snapshot_meta.hpp>
#include <raftkit/snapshot/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

enum class replace_step : u8 { begin, piece, commit, abandon };
inline constexpr u32 replacement_header_bytes = 16;

struct replacement_part {
    replace_step step{};
    bool end_of_section = false, end = false;
    u32 section = 0;
    u64 offset = 0;
    byte_span bytes;
};

// Appends to `into`.
inline void encode(const replacement_part& of, std::vector<std::byte>& into) {
    const std::size_t start = into.size();
    into.resize(start + replacement_header_bytes);
    byte_writer out(mutable_byte_span(into).subspan(start));
    out.put_u8(static_cast<u8>(of.step));
    out.put_u8(static_cast<u8>((of.end_of_section ? 1 : 0) | (of.end ? 2 : 0)));
    out.put_u16(0);
    out.put_u32(of.section);
    out.put_u64(of.offset);
    into.insert(into.end(), of.bytes.begin(), of.bytes.end());
}
inline result<replacement_part> decode_replacement(byte_span body) noexcept {
    byte_reader in(body);
    const u8 step = in.take_u8(), ends = in.take_u8();
    const u16 zero = in.take_u16();
    replacement_part made{
        static_cast<replace_step>(step), (ends & 1) != 0, (ends & 2) != 0, 0, 0, {}};
    made.section = in.take_u32();
    made.offset = in.take_u64();
    if (!in.ok() || step > u8(replace_step::abandon) || ends > 3 || zero != 0)
        return error{errc::incompatible, 0, detail::snapshot_errors.replace_version};
    made.bytes = in.take_bytes(in.left());
    return made;
}

// The digest of a snapshot (digest_of) from its chunks, in their order.
class chunks_digest {
public:
    // False: it does not continue what came before.
    bool add(const replacement_part& next) noexcept {
        if (ended_ || next.section != section_ || next.offset != offset_) return false;
        one_.update(next.bytes);
        offset_ += next.bytes.size();
        ended_ = next.end;
        if (!next.end_of_section) return !ended_;
        section_meta whole;
        whole.bytes = std::exchange(offset_, 0);
        whole.digest = std::exchange(one_, digest128_builder()).finish();
        sections_.push_back(std::move(whole));
        ++section_;
        return true;
    }
    bool is(const digest128& wanted) const noexcept {
        return ended_ && digest_of(sections_) == wanted;
    }

private:
    digest128_builder one_;
    std::vector<section_meta> sections_;
    u32 section_ = 0;
    u64 offset_ = 0;
    bool ended_ = false;
};

// Apply context. Sees every entry of that kind that is applied, and the term of all others.
template <class Machine>
class replacement {
public:
    using writer = restore_writer_of<Machine>;

    bool open() const noexcept { return bool(begun_.index); }
    // The last that took place: from `begun` to `at`, 0 if there was none.
    log_id begun() const noexcept { return replaced_from_; }
    index_t at() const noexcept { return replaced_at_; }
    // The last commit that had no effect.
    index_t in_vain() const noexcept { return in_vain_; }

    void enters(term_t term) noexcept {
        if (open() && begun_.term != term) drop();
    }
    // The machine was restored by other means.
    void drop() {
        begun_ = {};
        sum_ = {};
        if (writer_) gone_.push_back(std::move(*std::exchange(writer_, std::nullopt)));
    }
    // `owner`: of the block that the entry is in. An error: the machine is not what it should be.
    error take(Machine& machine, const entry_view& entry, block* owner);

    // Writers, and old states in them: to be destroyed where that hurts nobody.
    std::vector<writer> take_gone() noexcept { return std::exchange(gone_, {}); }

private:
    error begin(Machine& machine, log_id at, const replacement_part& part);
    error commit(Machine& machine, log_id at, const replacement_part& part);

    log_id begun_;  // 0: nothing is on its way
    std::optional<writer> writer_;
    chunks_digest sum_;
    std::vector<writer> gone_;
    log_id replaced_from_;
    index_t replaced_at_, in_vain_;
};

template <class Machine>
error replacement<Machine>::take(Machine& machine, const entry_view& entry, block* owner) {
    if (detail::capabilities_of(machine).restores_in_place ||
        detail::capabilities_of(machine).is_durable) {
        return {errc::incompatible, 0, detail::snapshot_errors.replace_unsupported};
    }
    const result<replacement_part> part = decode_replacement(entry.body);
    if (!part) return part.why();
    switch (part->step) {
        case replace_step::begin: return begin(machine, entry.at, *part);
        case replace_step::commit: return commit(machine, entry.at, *part);
        case replace_step::abandon: drop(); return {};
        case replace_step::piece: break;
    }
    if (!writer_) return {};
    if (!sum_.add(*part)) {  // a hole: nothing can come of it
        gone_.push_back(std::move(*std::exchange(writer_, std::nullopt)));
        return {};
    }
    const bytes_view held{owner, part->bytes.data(), static_cast<u32>(part->bytes.size())};
    return writer_
        ->write({part->section, part->offset, held.keep(), part->end_of_section, part->end})
        .why();
}

template <class Machine>
error replacement<Machine>::begin(Machine& machine, log_id at, const replacement_part& part) {
    drop();
    result<snapshot_meta> of = decode_snapshot_meta(part.bytes);
    if (!of) return of.why();
    if (!detail::capabilities_of(machine).reads_schema(part.section))
        return {errc::incompatible, 0, detail::snapshot_errors.replace_schema, part.section};
    of->id.at = at;
    snapshot_meta told = *of;
    told.through_log = true;
    told.schema = part.section;
    result<writer> made = machine.restore(told);
    if (!made) return made.why();
    writer_.emplace(std::move(*made));
    begun_ = at;
    return {};
}

template <class Machine>
error replacement<Machine>::commit(Machine& machine, log_id at, const replacement_part& part) {
    const result<snapshot_meta> of = decode_snapshot_meta(part.bytes);
    if (!of) return of.why();
    if (!writer_ || !sum_.is(of->digest)) {
        in_vain_ = at.index;
        drop();
        return {};
    }
    writer_->commit();
    if constexpr (membership_machine<Machine>) machine.on_membership(at, of->members);
    replaced_from_ = begun_;
    replaced_at_ = at.index;
    drop();
    return {};
}

RAFTKIT_NAMESPACE_END
