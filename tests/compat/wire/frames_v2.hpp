#pragma once
// Samples of the network frames that 0.2 added: the marker, which announces support for protocol
// version 2; every extension message; and the entries and snapshot offers of feature level 2. Each
// field is set at least once.

#include <string>
#include <vector>

#include <raftkit/port/request_key.hpp>
#include <raftkit/transport/wire/notes.hpp>

#include "frames.hpp"

namespace compat::v2 {

// ---- text descriptions ----

inline std::string level_fields(const configuration& of) {
    std::string text =
        words("; agreed")("level", of.level)("commands", of.commands)("traits", of.traits);
    for (const member& each : of.away)
        text += words("; away")("id", each.id.value)("address", each.address);
    return text;
}
inline std::string command_fields(byte_span entry) {
    any_member::request_key key;
    if (!detail::read_command_frame(entry, key)) return "; no frame";
    return words("; framed")("session", std::string(key.session))("number", key.number)(
        "answered", key.answered)("until", u64(key.until.ns))("in_order", key.in_order)(
        "settles", key.settles)("command",
                                std::string(as_text(detail::command_after_header(entry))));
}

inline std::string describe(const core::about& m) {
    return words("about")("speaks_max", m.speaks_max)("speaks_min", m.speaks_min)(
        "level_max", m.level_max)("level_min", m.level_min)("traits", m.traits)(
        "commands_max", m.commands_max)("commands_min", m.commands_min)("process", m.process)(
        "takes_no_lease", m.takes_no_lease)("priority", m.priority)("wants_vote", m.wants_vote)(
        "wants_traits", m.wants_traits);
}
inline std::string describe(const core::read_ask& m) {
    return words("read_ask")("number", m.number)("lease_allowed", m.lease_allowed);
}
inline std::string describe(const core::read_tell& m) {
    return words("read_tell")("number", m.number)("index", m.index.value)("leader", m.leader.value)(
        "status", u64(m.status));
}
inline std::string describe(const core::pass_ask& m) {
    const std::string text = words("pass_ask")("number", m.number)("patience_ms", m.patience_ms);
    return text + command_fields(m.entry.bytes());
}
inline std::string describe(const core::pass_tell& m) {
    return words("pass_tell")("number", m.number)("index", m.index.value)("leader", m.leader.value)(
        "status", u64(m.status))("reply", std::string(as_text(m.reply.bytes())));
}
/// Describes an extension message. Alternatives that later releases add have no description.
inline std::string describe(const core::note& body) {
    if (const auto* m = std::get_if<core::about>(&body)) return describe(*m);
    if (const auto* m = std::get_if<core::read_ask>(&body)) return describe(*m);
    if (const auto* m = std::get_if<core::read_tell>(&body)) return describe(*m);
    if (const auto* m = std::get_if<core::pass_ask>(&body)) return describe(*m);
    if (const auto* m = std::get_if<core::pass_tell>(&body)) return describe(*m);
    return "unknown";
}
/// Describes the parts of a version 1 frame that 0.1 does not know.
inline std::string describe(const envelope& mail) {
    if (const auto spoken = detail::marker_in(mail))
        return words("marker")("max", spoken->max)("min", spoken->min);
    if (const auto* offer = std::get_if<snapshot_offer>(&mail.body))
        return "snapshot_offer" + level_fields(decode_snapshot_meta(offer->meta.bytes())->members);
    std::string text = "append_request";
    for (const entry_view& each : std::get<append_request>(mail.body).entries) {
        text += each.kind == entry_kind::membership ? level_fields(*decode_configuration(each.body))
                                                    : command_fields(each.body);
    }
    return text;
}

// ---- the frames ----

struct sample {
    std::string words;
    std::vector<std::byte> bytes;
};

class known_frames {
public:
    known_frames() {
        encoded_frame marker;
        detail::encode_marker({2, 1}, marker);
        add(words("marker")("max", 2)("min", 1), marker);
        add_notes();
        add_entries();
        add_offer();
    }
    const std::vector<sample>& all() const { return all_; }

private:
    void add(std::string text, const encoded_frame& made) {
        std::vector<std::byte> bytes(made.head_span().begin(), made.head_span().end());
        bytes.insert(bytes.end(), made.tail.bytes().begin(), made.tail.bytes().end());
        all_.push_back({std::move(text), std::move(bytes)});
    }
    void add(const core::note& body) {
        encoded_frame made;
        detail::encode_note(body, made).value();
        add(describe(body), made);
    }
    void add(const envelope& mail) { all_.push_back({describe(mail), encoded(mail)}); }

    static std::string framed(const any_member::request_key& key) {
        return std::string(as_text(detail::command_frame(key).bytes())) + "a command";
    }
    static configuration members() {
        configuration made;
        made.index = {12};
        made.members = {{{1}, member_role::voter, member_role::none, 77, "10.0.0.1:7001"}};
        made.level = 2;
        made.commands = 3;
        made.traits = core::trait_keyed;
        made.away = {{{4}, member_role::voter, member_role::none, 0, "four.example:7004"}};
        return made;
    }

    void add_notes() {
        add(core::about{2, 1, 2, 1, 0, 0, 0, 5});
        add(core::about{3, 2, 5, 4, core::trait_keyed, 7, 6, 0x1122334455667788, true, 50, true,
                        true});
        add(core::read_ask{9, true});
        add(core::read_ask{10, false});
        add(core::read_tell{9, {40}, {}, errc::ok});
        add(core::read_tell{10, {}, {3}, errc::not_leader});
        const std::string entry = framed({"client", 8, 6, {1'000'000'007}, true, false});
        add(core::pass_ask{11, 1500, {bytes_view::of(as_bytes(entry))}});
        add(core::pass_tell{11, {41}, {1}, errc::ok, {bytes_view::of(as_bytes("a reply"))}});
        for (const errc status : {errc::reply_lost, errc::outcome_unknown, errc::stale_session})
            add(core::pass_tell{12, {42}, {1}, status, {}});
    }
    void add_entries() {
        block_pool pool;
        run_builder builder(pool);
        std::vector<std::byte> list;
        encode(members(), list);
        run_view all = builder.append({{12}, {4}}, entry_kind::membership, list, 0);
        for (const std::string& body : {framed({}), framed({"client", 9, 6, {5}, false, true})}) {
            all.bytes +=
                builder.append({all.end_index(), {4}}, entry_kind::command, as_bytes(body), 17)
                    .bytes;
            ++all.count;
        }
        add(envelope{{2}, 7, append_request{{5}, {{11}, {4}}, {8}, {20}, 3, all}});
    }
    void add_offer() {
        snapshot_manifest saved;
        saved.meta.id = {{{90}, {5}}, 77};
        saved.meta.members = members();
        saved.meta.sections = 1;
        saved.meta.bytes = 40;
        saved.chunk_bytes = 1024;
        saved.sections.resize(1);
        saved.sections[0].name = "once";
        saved.sections[0].bytes = 40;
        saved.meta.digest = digest_of(saved.sections);
        std::vector<std::byte> meta, manifest;
        encode(saved.meta, meta);
        encode_offer(saved, {}, manifest);
        const buffer kept_meta = buffer::copy_of(meta), kept_manifest = buffer::copy_of(manifest);
        add(envelope{{2},
                     7,
                     snapshot_offer{{5},
                                    saved.meta.id,
                                    bytes_view::of(kept_meta),
                                    bytes_view::of(kept_manifest),
                                    {40},
                                    8}});
    }

    std::vector<sample> all_;
};

}  // namespace compat::v2
