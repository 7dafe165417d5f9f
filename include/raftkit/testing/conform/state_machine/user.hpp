#pragma once
// The hands of the state machine conformance suite: they make entries, apply them as the node's
// applier would, pump images and fill restore writers as its jobs would.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/state_machine.hpp>
#include <raftkit/node/detail/requests/reply.hpp>
#include <raftkit/session/detail/portable_reply.hpp>
#include <raftkit/snapshot/chunk_pump.hpp>
#include <raftkit/testing/conform/detail/random_values.hpp>
#include <raftkit/testing/conform/detail/state_machine/records.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

using byte_string = std::vector<std::byte>;
using image_bytes = std::vector<byte_string>;  // of sections

// How the entries of a log come: the machine must not be able to tell.
enum class range_cut : u8 { one_by_one, anywhere, whole };

namespace detail {

// One run of what `entry_of(index)` gives: entries first..last, all of one term.
template <class EntryOf>
run run_of(u64 first, u64 last, term_t term, EntryOf&& entry_of) {
    std::vector<std::pair<entry_kind, byte_string>> all;
    u32 bytes = 0;
    for (u64 index = first; index <= last; ++index) {
        all.push_back(entry_of(index));
        bytes += record_bytes(static_cast<u32>(all.back().second.size()));
    }
    block* owner = allocate_block(bytes);
    RAFTKIT_ASSERT(owner != nullptr);
    std::byte* at = owner->bytes();
    u64 index = first;
    for (const auto& [kind, body] : all) {
        const u32 size = static_cast<u32>(body.size());
        if (size != 0) std::memcpy(at + record_header_bytes, body.data(), size);
        seal_record(at, {{index++}, term}, static_cast<u8>(kind), 0, size);
        at += record_bytes(size);
    }
    return run({owner, 0, bytes, {first}, term, static_cast<u32>(all.size())}, run::adopt_t{});
}

// Returns the configuration of entry `index`. As in a cluster, the feature level, the command
// version and the traits only increase, and stay within what the state machine supports. Request
// ids stay disabled, because they would change the format of the fixture's commands.
inline configuration random_configuration(u64 index,
                                          const raftkit::detail::machine_capabilities& supported) {
    constexpr u64 first_upgrade = 20, last_upgrade = 100;
    auto made = random_values(index).make<configuration>();
    core::copy_level({}, made);
    if (index < first_upgrade) made.away.clear();
    const u32 traits = core::trait_typed_deltas | (supported.keeps_clock ? core::trait_timers : 0);
    prng random(1);
    for (u64 at = first_upgrade; at <= std::min(index, last_upgrade); at += first_upgrade) {
        const bool is_last = at == last_upgrade;
        made.level = core::level_newest;
        made.commands = static_cast<u32>(
            is_last ? supported.commands : random.between(made.commands, supported.commands));
        made.traits |= is_last ? traits : traits & static_cast<u32>(random.next());
    }
    return made;
}

}  // namespace detail

// An image while it is read, a chunk at a time.
template <class Image>
class image_reading {
public:
    image_reading(Image& from, u32 chunk_bytes) : from_(&from), pump_(chunk_bytes), all_(1) {}

    bool ended() const noexcept { return pump_.ended(); }
    // Requires: !ended().
    result<void> step() {
        if (pump_.at_section()) sections_.push_back(pump_.describe(*from_));
        result<chunk> got = pump_.pull(*from_);
        if (!got) return got.why();
        const byte_span bytes = got->bytes.bytes();
        all_.back().insert(all_.back().end(), bytes.begin(), bytes.end());
        if (got->end_of_section && !got->end) all_.emplace_back();
        return {};
    }
    const image_bytes& bytes() const noexcept { return all_; }
    const std::vector<section_meta>& sections() const noexcept { return sections_; }

private:
    Image* from_;
    chunk_pump<Image> pump_;
    image_bytes all_;
    std::vector<section_meta> sections_;
};
template <class Image>
result<image_bytes> read_image(Image& from, u32 chunk_bytes) {
    image_reading<Image> reading(from, chunk_bytes);
    while (!reading.ended()) {
        const result<void> stepped = reading.step();
        if (!stepped) return stepped.why();
    }
    return reading.bytes();
}

// As a restore job fills it: in order, short pieces, and the `end` chunk always comes.
template <class Writer>
result<void> fill_writer(Writer& to, const image_bytes& from, u64 piece) {
    if (from.empty()) return error{errc::not_found, 0, "conform: there is no image to restore"};
    for (u32 section = 0; section < from.size(); ++section) {
        const byte_span bytes = from[section];
        u64 offset = 0;
        do {
            const u64 size = std::min<u64>(piece, bytes.size() - offset);
            chunk next{section, offset,
                       buffer::copy_of(bytes.subspan(static_cast<std::size_t>(offset),
                                                     static_cast<std::size_t>(size))),
                       false, false};
            offset += size;
            next.end_of_section = offset == bytes.size();
            next.end = next.end_of_section && section + 1 == from.size();
            const result<void> written = to.write(next);
            if (!written) return written;
        } while (offset < bytes.size());
    }
    return {};
}

namespace detail {

// The sections of a snapshot, with the manifest that a restore writer's on_manifest() receives.
struct described_image : image_bytes {
    snapshot_manifest manifest;

    // Reads `image`, and adds its sections. Returns false if reading fails.
    template <class Machine>
    bool append(image_of<Machine>& image, u32 chunk_size) {
        image_reading reading(image, chunk_size);
        while (!reading.ended()) {
            if (!reading.step()) return false;
        }
        add<Machine>(reading);
        return true;
    }
    // Adds the sections of an image that has been read to its end.
    template <class Machine>
    void add(const image_reading<image_of<Machine>>& reading) {
        manifest.schema = raftkit::detail::schema_written_by<Machine>;
        for (std::size_t each = 0; each < reading.bytes().size(); ++each) {
            push_back(reading.bytes()[each]);
            manifest.sections.push_back(reading.sections()[each]);
            manifest.sections.back().bytes = back().size();
        }
    }
};
template <class Writer>
result<void> fill_writer(Writer& to, const described_image& from, u64 chunk_size) {
    const result<void> announced = raftkit::detail::announce_manifest(to, from.manifest);
    return announced ? conform::fill_writer(to, from, chunk_size) : announced;
}

}  // namespace detail

// A machine in use. Its log is the suite's one stream: commands of the caller's, with barriers and
// memberships between them, in terms of fifty entries.
template <class Machine, class Places>
class machine_user {
public:
    explicit machine_user(Places& places) : places_(&places), machine_(places.fresh()) {}
    machine_user(machine_user&&) = delete;

    static log_id place_of(u64 index) noexcept {  // A term has 56 random bits.
        return {{index}, {(index / 50 + 1) << 56 | prng(index / 50).next() >> 8}};
    }
    /// Returns the position of the suite's entry `number` in this state machine's log.
    log_id position_of(u64 number) const noexcept {
        return {{index_offset_ + number}, place_of(number).term};
    }
    /// Restores `from` as the state after the suite's entry `number`, in a log whose indexes have
    /// the fixture's index_bits(). Returns false if the restore fails.
    bool restore_at_large_index(const detail::described_image& from, u64 number) {
        const u32 bits = std::clamp<u32>(places_->index_bits(), 16, 61);
        index_offset_ = u64{1} << (bits - 1) | prng(bits).next() >> (66 - bits);
        auto writer = restore(position_of(number));
        if (!writer || !fill_writer(*writer, from, 4096)) return false;
        writer->commit();
        now_at(number);
        return !raftkit::detail::commit_error_of(*writer);
    }
    void apply_upto(u64 last, range_cut how, u64 seed = 1) {
        prng random(seed);
        while (applied_ < last) {
            const u64 first = applied_ + 1;
            u64 end = std::min(last, (first / 50 + 1) * 50 - 1);
            if (how == range_cut::one_by_one) end = first;
            if (how == range_cut::anywhere) end = std::min(end, first + random.below(9));
            apply(detail::run_of(index_offset_ + first, index_offset_ + end, place_of(first).term,
                                 [this](u64 index) { return entry_of(index - index_offset_); }));
        }
    }
    result<image_of<Machine>> capture() { return machine_.capture(); }
    result<restore_writer_of<Machine>> restore() { return restore({{applied_ + 1}, {9}}); }
    result<restore_writer_of<Machine>> restore(log_id at) {
        return restore(at, at.index.value - index_offset_);
    }
    /// Begins a restore at position `at`, with the configuration as of the suite's entry `number`.
    result<restore_writer_of<Machine>> restore(log_id at, u64 number) {
        snapshot_meta of;
        of.id = {at, 1};
        if (number >= 5) of.members = configuration_at(number - (number - 5) % 11);
        of.schema = raftkit::detail::capabilities_of(machine_).schema;
        return machine_.restore(of);
    }
    // What commit() makes of the log's place.
    void now_at(u64 applied) {
        applied_ = applied;
        replies_.resize(static_cast<std::size_t>(applied));
    }
    digest128 fingerprint() {
        if constexpr (requires { places_->fingerprint(machine_); }) {
            return {places_->fingerprint(machine_), 0};
        } else if constexpr (digesting_machine<Machine>) {
            return {machine_.digest(), 0};
        } else {
            digest128_builder digest;
            auto image = machine_.capture();
            if (!image) return {};
            if (const auto all = read_image(*image, 4096)) {
                for (const byte_string& each : *all) digest.update(each);
            }
            return digest.finish();
        }
    }

    Machine& machine() noexcept { return machine_; }
    u64 applied() const noexcept { return applied_; }
    // Of entries first.. on; what came before was not applied here.
    std::vector<byte_string> replies_from(u64 first) const {
        return {replies_.begin() + static_cast<std::ptrdiff_t>(first - 1), replies_.end()};
    }
    bool replies_ordered = true, replies_within = true, succeeds = true;

private:
    configuration configuration_at(u64 number) const {
        auto made =
            detail::random_configuration(number, raftkit::detail::capabilities_of(machine_));
        made.index = position_of(number).index;
        return made;
    }
    std::pair<entry_kind, byte_string> entry_of(u64 index) {
        if (index % 11 == 5) {
            byte_string body;
            encode(configuration_at(index), body);
            return {entry_kind::membership, body};
        }
        if (index % 7 == 3) return {entry_kind::barrier, {}};
        return {entry_kind::command, places_->command(index)};
    }
    void apply(const run& entries) {
        const run_view& view = entries.view();
        sink_.clear();
        apply_entries(view);
        if constexpr (raftkit::detail::transactional_machine<Machine>) {
            transactional::batch batch({view.last(), view.term});
            if (raftkit::detail::stores_records<Machine>)
                detail::add_sample_records(applied_, applied_ + view.count, batch);
            judge([&] { return result<void>(detail::commit_and_retry(machine_, batch)); });
        }
        applied_ += view.count;
        replies_ordered = replies_ordered && sink_.ordered();
        replies_within = replies_within && sink_.within(view.first, view.last());
        for (u64 index = view.first.value; index <= view.last().value; ++index) {
            // Padding may differ between equal replies, so it must not be compared.
            using conversions =
                raftkit::detail::reply_conversions<raftkit::detail::reply_object_of<Machine>>;
            std::string reply(as_text(sink_.reply_of({index})));
            conversions::sanitize(reply);
            replies_.emplace_back(as_bytes(reply).begin(), as_bytes(reply).end());
        }
    }
    // A machine that hears of memberships is called between its commands.
    void apply_entries(const run_view& of) {
        if constexpr (!membership_machine<Machine>) {
            apply_commands(of);
        } else {
            index_t from = of.first;
            for (const entry_view entry : of) {
                if (entry.kind != entry_kind::membership) continue;
                if (from < entry.at.index)
                    apply_commands(of.slice(from, entry.at.index.previous()));
                if (const auto now = decode_configuration(entry.body))
                    machine_.on_membership(entry.at, *now);
                from = entry.at.index.next();
            }
            if (from <= of.last()) apply_commands(of.slice(from, of.last()));
        }
    }
    void apply_commands(const run_view& of) {
        const command_range range(of);
        if constexpr (batch_machine<Machine>) {
            judge([&] { return machine_.apply(range, sink_); });
        } else {
            for (const command each : range) judge([&] { return machine_.apply(each, sink_); });
        }
    }
    template <class Apply>
    void judge(Apply&& apply) {
        if constexpr (std::is_void_v<decltype(apply())>) {
            apply();
        } else {
            succeeds = bool(apply()) && succeeds;
        }
    }

    Places* places_;
    Machine machine_;
    u64 applied_ = 0, index_offset_ = 0;
    reply_sink sink_;
    std::vector<byte_string> replies_;
};

}  // namespace conform

RAFTKIT_NAMESPACE_END
