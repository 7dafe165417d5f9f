#pragma once
// Encodes, validates and decodes a configuration.

#include <raftkit/base/detail/errors/core.hpp>
#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/core/configuration.hpp>

RAFTKIT_NAMESPACE_BEGIN

RAFTKIT_INLINE u32 encoded_bytes(const configuration& of) noexcept {
    u32 bytes = of.level > 1 ? core::levelled_header_bytes : configuration_header_bytes;
    for (const auto* list : {&of.members, &of.away}) {
        for (const member& each : *list)
            bytes += configuration_member_bytes + static_cast<u32>(each.address.size());
    }
    return bytes;
}

RAFTKIT_INLINE void encode(const configuration& of, std::vector<std::byte>& into) {
    RAFTKIT_ASSERT(of.members.size() <= peers_max);
    const std::size_t start = into.size();
    into.resize(start + encoded_bytes(of));
    byte_writer out(mutable_byte_span(into).subspan(start));
    const bool levelled = of.level > 1;
    out.put_u16(levelled ? core::levelled_configuration_version : configuration_version);
    out.put_u8(of.joint ? 1 : 0);
    out.put_u8(static_cast<u8>(of.members.size()));
    out.put_u32(levelled ? of.level | of.traits << 16 : 0);
    out.put(of.index);
    if (levelled) out.put_u64(of.commands | u64{of.away.size()} << 32);
    for (const auto* list : {&of.members, &of.away}) {
        for (const member& each : *list) {
            RAFTKIT_ASSERT(each.address.size() <= address_bytes_max);
            out.put(each.id);
            out.put_u64(each.incarnation);
            out.put_u8(static_cast<u8>(each.role));
            out.put_u8(static_cast<u8>(each.old_role));
            out.put_u16(static_cast<u16>(each.address.size()));
            out.put_bytes(as_bytes(each.address));
        }
    }
}

RAFTKIT_INLINE error check_configuration(const configuration& of) noexcept {
    const auto invalid = [](const char* why) { return error{errc::invalid_change, 0, why}; };
    if (of.members.size() + of.away.size() > peers_max)
        return invalid(detail::core_errors.too_many_members);
    if (of.level == 0 || of.level > core::level_newest || of.traits > 0xffff)
        return invalid(detail::core_errors.bad_level);
    if (of.level == 1 && (of.commands != 0 || of.traits != 0))
        return invalid(detail::core_errors.needs_level_2);
    bool incoming = false, outgoing = false;
    node_id before;
    for (const member& each : of.members) {
        if (!each.id || !each.id.next()) return invalid(detail::core_errors.bad_member_id);
        if (each.id <= before) return invalid(detail::core_errors.unsorted_members);
        if (each.address.size() > address_bytes_max)
            return invalid(detail::core_errors.address_too_long);
        if (each.role > member_role::learner || each.old_role > member_role::learner) {
            return invalid(detail::core_errors.bad_role);
        }
        if (!of.joint && each.role == member_role::none) {
            return invalid(detail::core_errors.no_role);
        }
        incoming |= each.role == member_role::voter;
        outgoing |= each.old_role == member_role::voter;
        before = each.id;
    }
    if (of.level == 1 && !of.away.empty())
        return invalid(detail::membership_errors.pending_needs_level_2);
    before = {};
    for (const member& each : of.away) {
        const bool sound = each.id > before && each.id.next() && each.role == member_role::voter &&
                           each.old_role == member_role::none &&
                           each.address.size() <= address_bytes_max;
        if (!sound) return invalid(detail::core_errors.bad_away);
        before = each.id;
    }
    if (!incoming) return invalid(detail::core_errors.no_voters);
    if (of.joint && !outgoing) return invalid(detail::core_errors.no_outgoing_voters);
    return {};
}

RAFTKIT_INLINE result<configuration> decode_configuration(byte_span bytes) noexcept {
    const error damaged{errc::corrupt, 0, detail::core_errors.configuration_corrupt};
    byte_reader in(bytes);
    const u16 version = in.take_u16();
    const bool levelled = version == core::levelled_configuration_version;
    if (version != configuration_version && !levelled) {
        return in.ok() ? error{errc::incompatible, 0, detail::core_errors.configuration_version}
                       : damaged;
    }
    configuration made;
    const u8 joint = in.take_u8();
    const u8 count = in.take_u8();
    const u32 level_and_traits = in.take_u32();
    in.take(made.index);
    u32 away = 0;
    if (levelled) {
        made.level = level_and_traits & 0xffff;
        made.traits = level_and_traits >> 16;
        if (in.ok() && made.level > core::level_newest)
            return error{errc::incompatible, 0, detail::core_errors.configuration_level,
                         made.level};
        made.commands = in.take_u32();
        away = in.take_u32();
        if (made.level < 2 || count == 0) return damaged;
    }
    if (!levelled && level_and_traits != 0) return damaged;
    if (!in.ok() || joint > 1 || u64{count} + away > peers_max) return damaged;
    made.joint = joint == 1;
    made.members.reserve(count);
    for (u32 left = count + away; left > 0; --left) {
        member each;
        in.take(each.id);
        each.incarnation = in.take_u64();
        const u8 role = in.take_u8(), old_role = in.take_u8();
        const u16 address_bytes = in.take_u16();
        if (address_bytes > address_bytes_max) return damaged;
        each.address = std::string(as_text(in.take_bytes(address_bytes)));
        if (!in.ok() || role > u8(member_role::witness) || old_role > u8(member_role::witness))
            return damaged;
        each.role = static_cast<member_role>(role);
        each.old_role = static_cast<member_role>(old_role);
        (left > away ? made.members : made.away).push_back(std::move(each));
    }
    if (!in.at_end()) return damaged;
    if (!made.members.empty() && check_configuration(made)) return damaged;
    return made;
}

RAFTKIT_NAMESPACE_END
