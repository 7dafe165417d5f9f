#pragma once
// A sample network frame of every kind, with each field set, and a text description of each frame.
// record.cpp records the frames and descriptions with the headers of a release, and wire_test.cpp
// compares the current encoding with that recording.

#include <deque>
#include <string>
#include <vector>

#include <raftkit/snapshot/offer.hpp>
#include <raftkit/transport/wire.hpp>

namespace compat {

using namespace raftkit;

inline std::string hex(byte_span bytes) {
    constexpr char digits[] = "0123456789abcdef";
    std::string text;
    for (const std::byte each : bytes) {
        text += digits[std::to_integer<unsigned>(each) / 16];
        text += digits[std::to_integer<unsigned>(each) % 16];
    }
    return text;
}

// ---- text descriptions ----

class words {
public:
    explicit words(const char* kind) : text_(kind) {}
    words& operator()(const char* name, u64 value) {
        text_ += std::string(" ") + name + "=" + std::to_string(value);
        return *this;
    }
    words& operator()(const char* name, log_id at) {
        text_ += std::string(" ") + name + "=" + std::to_string(at.index.value) + "/" +
                 std::to_string(at.term.value);
        return *this;
    }
    words& operator()(const char* name, const std::string& value) {
        text_ += std::string(" ") + name + "='" + value + "'";
        return *this;
    }
    words& id(const snapshot_id& of) { return (*this)("id", of.at)("nonce", of.nonce); }
    operator std::string() const { return text_; }  // NOLINT: what it is for

private:
    std::string text_;
};

inline std::string told(const configuration& of) {
    std::string text = std::to_string(of.index.value) + (of.joint ? " joint" : "");
    for (const member& each : of.members) {
        text += " " + std::to_string(each.id.value) + ":" + std::to_string(each.incarnation) + ":" +
                std::to_string(int(each.role)) + std::to_string(int(each.old_role)) + ":" +
                each.address;
    }
    return text;
}
inline std::string told(const entry_view& one) {
    const auto members = decode_configuration(one.body);
    const bool lists = one.kind == entry_kind::membership && members;
    return words("entry")("at", one.at)("kind", u64(one.kind))("ns", u64(one.unix_ns))(
        "body", lists ? told(*members) : std::string(as_text(one.body)));
}
inline std::string told(const vote_request& m) {
    return words("vote_request")("term", m.term.value)("last", m.last)("round", m.round)(
        "pre", m.pre)("forced", m.forced);
}
inline std::string told(const vote_reply& m) {
    return words("vote_reply")("term", m.term.value)("round", m.round)("pre", m.pre)("granted",
                                                                                     m.granted);
}
inline std::string told(const append_request& m) {
    std::string text = words("append_request")("term", m.term.value)("previous", m.previous)(
        "commit", m.commit.value)("last", m.last.value)("read_round", m.read_round);
    for (const entry_view& each : m.entries) text += "; " + told(each);
    return text;
}
inline std::string told(const append_reply& m) {
    return words("append_reply")("term", m.term.value)("match", m.match.value)(
        "rejected", m.rejected.value)("conflict", m.conflict)("read_round", m.read_round);
}
inline std::string told(const timeout_now& m) { return words("timeout_now")("term", m.term.value); }
inline std::string told(const introduce& m) {
    return words("introduce")("term", m.term.value)("answer", m.answer)("asker", m.asker)(
        "last", m.last.value)("lacks", m.lacks.value);
}
inline std::string told(const snapshot_offer& m) {
    std::string text = words("snapshot_offer")("term", m.term.value)
                           .id(m.id)("first", m.first.value)("credit", m.credit);
    if (const auto meta = decode_snapshot_meta(m.meta.bytes())) {
        text += words("; meta").id(meta->id)("sections", meta->sections)("bytes", meta->bytes)(
            "digest", meta->digest[0])("members", told(meta->members));
    }
    if (const auto offered = decode_offer(m.manifest.bytes())) {
        const snapshot_manifest& has = offered->manifest;
        text += words("; manifest")("chunk_bytes", has.chunk_bytes)("schema", has.schema)(
            "codec", has.codec)("created", u64(has.created_at_unix_ms));
        for (const section_meta& each : has.sections)
            text += words("; section")("name", each.name)("bytes", each.bytes)(
                "digest", each.digest[1])("external", each.external_id)("user_meta",
                                                                        hex(each.user_meta));
        for (const node_id each : offered->holders) text += words("; holder")("id", each.value);
    }
    return text;
}
inline std::string told(const snapshot_done& m) {
    return words("snapshot_done")("term", m.term.value)
        .id(m.id)("status", u64(m.status))("match", m.match.value)("steps", m.steps);
}
inline std::string told(const snapshot_want& m) {
    return words("snapshot_want")("term", m.term.value)
        .id(m.id)("section", m.section)("offset", m.offset)("bytes", m.bytes)("digests", m.digests);
}
inline std::string told(const snapshot_piece& m) {
    return words("snapshot_piece")("term", m.term.value)
        .id(m.id)("section", m.section)("offset", m.offset)("status", u64(m.status))(
            "digests", m.digests)("bytes", std::string(as_text(m.bytes.bytes())));
}
inline std::string told(const hello& m) {
    return words("hello")("cluster", m.cluster)("group", m.group)("from", m.from.value)(
        "to", m.to.value)("incarnation", m.incarnation)("lane", u64(m.lane));
}
inline std::string told(const refusal& m) { return words("refusal")("reason", u64(m.reason)); }
inline std::string told(const wire_frame& one) {
    if (const auto* mail = std::get_if<envelope>(&one))
        return std::visit([](const auto& m) { return told(m); }, mail->body);
    if (const auto* mail = std::get_if<bulk_envelope>(&one))
        return std::visit([](const auto& m) { return told(m); }, mail->body);
    if (const auto* greeting = std::get_if<hello>(&one)) return told(*greeting);
    return told(std::get<refusal>(one));
}

// ---- the frames ----

class known_frames {
public:
    known_frames() {
        add(hello{0x1122334455667788, 9, {1}, {2}, 0xabcdef0123456789, wire_lane::control});
        add(hello{1, 0, {2}, {1}, 5, wire_lane::bulk});
        for (u8 reason = 0; reason < u8(refusal_reason::garbage); ++reason)
            add(refusal{refusal_reason(reason)});
        add_control();
        add_snapshots();
    }
    const std::vector<wire_frame>& all() const { return all_; }

private:
    void add(wire_frame one) { all_.push_back(std::move(one)); }
    void send(const message& body) { add(envelope{{2}, 7, body}); }
    void send(const bulk_message& body) { add(bulk_envelope{{2}, 7, body}); }
    bytes_view kept(byte_span bytes) {
        bytes_.push_back(buffer::copy_of(bytes));
        return bytes_view::of(bytes_.back());
    }
    static configuration members() {
        configuration made;
        made.index = {12};
        made.joint = true;
        made.members = {{{1}, member_role::voter, member_role::voter, 77, "10.0.0.1:7001"},
                        {{2}, member_role::voter, member_role::none, 0, "[::1]:7002"},
                        {{3}, member_role::learner, member_role::voter, 78, "three.example:7003"}};
        return made;
    }
    // Returns an entry of every kind, with and without a timestamp. The core and the wire format
    // treat the bodies of replacement and digest entries as opaque bytes.
    run_view entries() {
        std::vector<std::byte> list;
        encode(members(), list);
        run_view all = builder_.append({{10}, {4}}, entry_kind::command, as_bytes("a command"), 0);
        const auto more = [&](entry_kind kind, byte_span body, i64 ns) {
            const run_view one = builder_.append({all.end_index(), {4}}, kind, body, ns);
            all.bytes += one.bytes;
            ++all.count;
        };
        more(entry_kind::command, as_bytes("and when"), 1'700'000'000'123'456'789);
        more(entry_kind::membership, list, 0);
        more(entry_kind::barrier, {}, 0);
        more(entry_kind::replacement, as_bytes("a piece of another state"), 0);
        more(entry_kind::digest, as_bytes("0123456789abcdef"), 0);
        return all;
    }
    void add_control() {
        send(vote_request{{5}, {{6}, {4}}, 9, true, false});
        send(vote_request{{5}, {{6}, {4}}, 10, false, true});
        send(vote_reply{{5}, 9, true, true});
        send(vote_reply{{6}, 9, false, false});
        send(append_request{{5}, {{9}, {4}}, {8}, {20}, 3, {}});
        send(append_request{{5}, {{9}, {4}}, {8}, {20}, 3, entries()});
        send(append_reply{{5}, {15}, {}, {}, 6});
        send(append_reply{{5}, {1}, {9}, {{3}, {2}}, 0});
        send(timeout_now{{8}});
        send(introduce{{9}, false, 0, {}, {4}});
        send(introduce{{9}, true, 77, {5}, {}});
    }
    void add_snapshots() {
        snapshot_manifest saved;
        saved.meta.id = {{{90}, {5}}, 77};
        saved.meta.members = members();
        saved.meta.sections = 2;
        saved.meta.bytes = 3000;
        saved.chunk_bytes = 1024;
        saved.schema = 3;
        saved.created_at_unix_ms = 1'700'000'000'000;
        saved.sections.resize(2);
        saved.sections[0].name = "state";
        saved.sections[0].bytes = 2999;
        saved.sections[0].digest = {3, 4};
        saved.sections[1].name = "file";
        saved.sections[1].bytes = 1;
        saved.sections[1].external_id = "../table-1";
        saved.sections[1].user_meta.assign(5, std::byte{0x5a});
        saved.meta.digest = digest_of(saved.sections);
        const snapshot_id id = saved.meta.id;
        std::vector<std::byte> meta, manifest;
        encode(saved.meta, meta);
        const node_id holders[] = {{3}, {4}};
        encode_offer(saved, holders, manifest);
        send(snapshot_offer{{5}, id, kept(meta), kept(manifest), {40}, 8});
        for (u8 status = 0; status <= u8(install_status::cancelled); ++status)
            send(snapshot_done{{5}, id, install_status(status), {90}, status + 1u});
        send(snapshot_want{{5}, id, 1, 3'000'000'000, 4096, false});
        send(snapshot_want{{5}, id, 0, 0, 4096, true});
        send(snapshot_piece{{5}, id, 1, 77, kept(as_bytes("bytes of a snapshot"))});
        send(snapshot_piece{{5}, id, 0, 0, kept(as_bytes("a digest, 16 byte")), errc::ok, true});
        send(snapshot_piece{{5}, id, 0, 0, {}, errc::busy});
    }

    block_pool pool_;
    run_builder builder_{pool_};
    std::deque<buffer> bytes_;
    std::vector<wire_frame> all_;
};

inline std::vector<std::byte> encoded(const wire_frame& one) {
    encoded_frame made;
    bool sound = true;
    std::visit(
        [&](const auto& mail) {
            if constexpr (std::is_void_v<decltype(encode(mail, made))>) {
                encode(mail, made);
            } else {
                sound = bool(encode(mail, made));
            }
        },
        one);
    if (!sound) return {};
    std::vector<std::byte> bytes(made.head_span().begin(), made.head_span().end());
    bytes.insert(bytes.end(), made.tail.bytes().begin(), made.tail.bytes().end());
    return bytes;
}

}  // namespace compat
