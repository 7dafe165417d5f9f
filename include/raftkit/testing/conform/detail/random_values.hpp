#pragma once
// Generates the values that a component stores or transmits. The fields of a struct are found by
// reflection, so a new field is generated without a change here. A field of an unknown type does
// not compile.

#include <algorithm>
#include <concepts>
#include <tuple>

#include <raftkit/base/error.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/core/persist.hpp>
#include <raftkit/port/manifest.hpp>
#include <raftkit/typed/detail/fields.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

inline void fill(mutable_byte_span into, u64 seed) noexcept {
    prng random(seed);
    for (std::size_t at = 0; at < into.size(); at += sizeof(u64)) {
        const u64 word = random.next();
        std::memcpy(into.data() + at, &word, std::min(sizeof word, into.size() - at));
    }
}

// Compares two structs that have no operator==.
template <class Struct>
bool same_fields(const Struct& one, const Struct& other) {
    const auto tie = [](const auto&... fields) { return std::tie(fields...); };
    return raftkit::detail::binary_format::visit_fields(one, tie) ==
           raftkit::detail::binary_format::visit_fields(other, tie);
}

class random_values : public prng {
public:
    using prng::prng;

    template <class Value>
    Value make() {
        Value value{};
        set(value);
        return value;
    }
    bool one_in(u64 count) { return below(count) == 0; }
    // Returns a size up to `max`. The sizes 0 and `max`, and small sizes, are the most likely.
    u32 size_up_to(u32 max) {
        if (one_in(4)) return one_in(2) ? 0 : max;
        return static_cast<u32>(below(std::min(max, one_in(4) ? max : 40) + u64{1}));
    }
    // Returns `count` different node ids in ascending order.
    std::vector<node_id> node_ids(u64 count) {
        std::vector<node_id> ids(count);
        u64 id = 0;
        for (node_id& each : ids) each = {id += between(1, one_in(2) ? 3 : ~u64{0} / (count + 1))};
        return ids;
    }
    // Returns `count` entries of every kind, in the middle of a larger block.
    run entries(log_id first, u32 count, u32 body_bytes_max) {
        std::vector<std::byte> records;
        for (log_id at = first; at.index.value < first.index.value + count; ++at.index.value) {
            const auto kind = one_in(4) ? make<entry_kind>() : entry_kind::command;
            std::vector<std::byte> payload(size_up_to(body_bytes_max));
            fill(payload, next());
            const bool timed = payload.size() >= record_stamp_bytes && one_in(2);
            if (kind == entry_kind::membership) {
                auto members = make<configuration>();
                members.index = at.index;
                payload.clear();
                encode(members, payload);
            }
            const auto bytes = static_cast<u32>(payload.size());
            const std::size_t start = records.size();
            records.resize(start + record_bytes(bytes));
            std::ranges::copy(payload, records.data() + start + record_header_bytes);
            seal_record(records.data() + start, at, static_cast<u8>(kind),
                        timed && kind == entry_kind::command ? record_flag_timed : u8{0}, bytes);
        }
        const auto bytes = static_cast<u32>(records.size());
        const auto offset = static_cast<u32>(8 * below(9));
        block* const owner = allocate_block(offset + bytes + 64);
        RAFTKIT_ASSERT(owner != nullptr);
        fill({owner->bytes(), offset + bytes + 64}, next());
        std::ranges::copy(records, owner->bytes() + offset);
        return run({owner, offset, bytes, first.index, first.term, count}, run::adopt_t{});
    }

    template <std::integral Number>
    void set(Number& value) {
        value = one_in(8) ? Number{} : static_cast<Number>(next());
    }
    void set(bool& value) { value = one_in(2); }
    // Leaves a history enough space below `index_max` and `term_max`.
    template <class Tag>
    void set(ordinal<Tag>& value) {
        value.value = one_in(8) ? 0 : next() >> (std::is_same_v<ordinal<Tag>, node_id> ? 0 : 3);
    }
    void set(entry_kind& value) { set_up_to(value, entry_kind::digest); }
    void set(errc& value) { set_up_to(value, errc::unauthentic); }
    void set(install_status& value) { set_up_to(value, install_status::cancelled); }
    void set(member_role& value) { set_up_to(value, member_role::learner); }
    void set(snapshot_origin& value) { set_up_to(value, snapshot_origin::imported); }
    void set(section_origin& value) {
        value = one_in(2) ? section_origin::delta : section_origin{};
    }
    void set(digest128& value) { value = {next(), next()}; }
    void set(std::optional<u32>& value) { value = make<u32>(); }
    // Addresses and section names have the same limit, and may contain any printable character.
    void set(std::string& text) {
        text.resize(size_up_to(address_bytes_max));
        for (char& each : text) each = static_cast<char>(between(' ', '~'));
    }
    void set(std::vector<std::byte>& bytes) {
        bytes.resize(size_up_to(300));
        fill(bytes, next());
    }
    // The number and the order of the elements depend on the struct that has the vector.
    template <class Element>
    void set(std::vector<Element>&) {}
    void set(peer_book& book) {
        set_fields(book);
        book.incarnations.clear();
        for (const node_id id : node_ids(size_up_to(peers_max)))
            book.incarnations.emplace_back(id, next() | u64{1} << 16);
    }
    // Generates a configuration that check_configuration() accepts.
    void set(configuration& made) {
        set_fields(made = {});
        made.level = static_cast<u32>(between(1, core::level_newest));
        made.traits &= 0xffff;
        if (made.level == 1) made.commands = made.traits = 0;
        for (const node_id id : node_ids(one_in(8) ? peers_max : between(1, 7))) {
            auto each = make<member>();
            each.id = id;
            const bool is_first = made.members.empty();
            const bool is_away = !is_first && made.level > 1 && one_in(3);
            if (is_first) each.role = each.old_role = member_role::voter;
            if (is_away || (!made.joint && each.role == member_role::none))
                each.role = member_role::voter;
            if (is_away || !made.joint) each.old_role = member_role::none;
            if (each.role == member_role::none) each.old_role = member_role::voter;
            (is_away ? made.away : made.members).push_back(each);
        }
    }
    template <class Struct>
        requires std::is_class_v<Struct>
    void set(Struct& value) {
        set_fields(value);
    }

private:
    template <class Struct>
    void set_fields(Struct& value) {
        static_assert(raftkit::detail::binary_format::plain_struct<Struct>,
                      "raftkit: random_values needs an overload of set() for this type");
        raftkit::detail::binary_format::visit_fields(
            value, [this](auto&... fields) -> void { (this->set(fields), ...); });
    }
    template <class Enum>
    void set_up_to(Enum& value, Enum last) {
        value = static_cast<Enum>(between(0, static_cast<u64>(last)));
    }
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
