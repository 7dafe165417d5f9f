#include "entry.hpp"

#include <raftkit/core/configuration.hpp>

namespace sqlited {

namespace {

constexpr u8 first_version = 1, version_of_0_4 = 2;
constexpr entry_kind newest_kind = entry_kind::load_ignoring_checks;
constexpr request_flags newest_flag = request_flags::without_foreign_keys;

template <class Integer>
void put(std::string& into, Integer value) {
    into.append(reinterpret_cast<const char*>(&value), sizeof value);
}

std::string encode(const entry& from) {
    const u8 version = from.around.rules_of_0_4 ? version_of_0_4 : first_version;
    std::string bytes{static_cast<char>(version), static_cast<char>(from.kind),
                      static_cast<char>(from.step), '\0'};
    put(bytes, from.flags);
    put(bytes, from.around.unix_ms);
    put(bytes, from.around.seed);
    put(bytes, from.around.steps_max);
    return bytes.append(raftkit::as_text(from.body));
}

}  // namespace

std::optional<entry> decode_entry(raftkit::byte_span bytes) noexcept {
    raftkit::byte_reader in(bytes);
    const u8 version = in.take_u8();
    const entry_kind kind{in.take_u8()};
    const comparison_step step{in.take_u8()};
    in.take_u8();
    const u32 spare = in.take_u32();
    const request_flags flags{kind < entry_kind::request ? 0 : spare};
    const bool of_0_4 = version == version_of_0_4 && kind >= entry_kind::request;
    const surroundings around{in.take<raftkit::i64>(), in.take_u64(), in.take_u64(), of_0_4};
    const raftkit::byte_span body = in.take_bytes(in.left());
    if (!in.ok() || (version != first_version && !of_0_4) || kind > newest_kind ||
        flags > newest_flag)
        return std::nullopt;
    return entry{kind, step, flags, around, body};
}

std::string entry_of(entry_kind kind, const surroundings& around, std::string_view body,
                     comparison_step step) {
    return encode({kind, step, request_flags::none, around, raftkit::as_bytes(body)});
}

std::string entry_of_request(const surroundings& around, std::string_view statements,
                             request_flags flags) {
    return encode(
        {entry_kind::request, comparison_step::none, flags, around, raftkit::as_bytes(statements)});
}

std::string entry_of_piece(u64 load, u64 offset, std::string_view bytes) {
    std::string body;
    put(body, offset);
    return entry_of(entry_kind::load_piece, {0, load, 0}, body.append(bytes));
}

std::string entry_of_end(u64 load, u64 bytes, raftkit::i64 unix_ms) {
    std::string body;
    put(body, bytes);
    return entry_of(entry_kind::load_end, {unix_ms, load, 0}, body);
}

std::string entry_of_commit(const surroundings& around, u64 load, u64 bytes, entry_kind kind) {
    std::string body;
    put(body, load);
    put(body, bytes);
    return entry_of(kind, around, body);
}

std::string needs_raised_level(std::string_view feature) {
    return std::string(feature) +
           " is not available until the feature level is raised: when every member runs sqlited "
           "0.3 or later, send POST /nodes/level?level=" +
           std::to_string(raftkit::core::level_newest) +
           ". Older versions cannot be members afterwards";
}

}  // namespace sqlited
