// Wire frames, one after the other as in a stream: hellos, refusals, every message, runs of
// records. An accepted frame says everything it consists of: encoded again it is the same bytes.
#include "frames.hpp"

using namespace raftkit;

namespace {

constexpr u32 body_bytes_max = 1u << 16;
constexpr node_id sender{7};
constexpr u64 incarnation = 0x1234'0001;

bool inside(const bytes_view& view, const std::byte* begin, const std::byte* end) {
    return view.size == 0 || (view.data >= begin && view.data + view.size <= end);
}

// What an accepted message borrows lies in its own frame.
void check_borrowed(const wire_frame& decoded, const std::byte* begin, const std::byte* end) {
    if (const auto* mail = std::get_if<envelope>(&decoded)) {
        FUZZ_PROPERTY(mail->peer == sender && mail->incarnation == incarnation);
        if (const auto* m = std::get_if<append_request>(&mail->body)) {
            const byte_span run = m->entries.span();
            FUZZ_PROPERTY(run.empty() || (run.data() >= begin && run.data() + run.size() <= end));
            FUZZ_PROPERTY(u64{m->entries.count} * record_header_bytes <= run.size());
        } else if (const auto* offer = std::get_if<snapshot_offer>(&mail->body)) {
            FUZZ_PROPERTY(inside(offer->meta, begin, end) && inside(offer->manifest, begin, end));
        }
    } else if (const auto* bulk = std::get_if<bulk_envelope>(&decoded)) {
        FUZZ_PROPERTY(bulk->peer == sender && bulk->incarnation == incarnation);
        const auto* piece = std::get_if<snapshot_piece>(&bulk->body);
        FUZZ_PROPERTY(piece == nullptr || inside(piece->bytes, begin, end));
    }
}

// A record is judged by its own bytes, whatever stands behind them: cut off anywhere it is none.
void check_cut_records(const run_view& run) {
    const fuzz::exact_copy held(run.span());
    const std::size_t size = run_view::record_stride(held.bytes().data());
    for (const std::size_t cut :
         {std::size_t{0}, std::size_t{31}, std::size_t{32}, size - 8, size - 1}) {
        if (cut >= size) continue;
        const byte_span part = held.bytes().first(cut);
        FUZZ_PROPERTY(check_record(part) == record_check::short_input);
        FUZZ_PROPERTY(check_record(fuzz::exact_copy(part).bytes()) == record_check::short_input);
    }
}

// A run that was judged sound can be walked, and says of every record what was promised.
void check_records(const wire_frame& decoded) {
    const auto* mail = std::get_if<envelope>(&decoded);
    const auto* request = mail == nullptr ? nullptr : std::get_if<append_request>(&mail->body);
    if (request == nullptr) return;
    const run_view& run = request->entries;
    const fuzz::exact_copy alone(run.span());
    const bool sound = check_run(alone.bytes(), run.first, run.term, run.count).sound;
    FUZZ_PROPERTY(sound == records_are_sound(decoded));
    if (!sound) return;
    if (run.count > 0) check_cut_records(run);
    u64 index = run.first.value;
    u32 count = 0;
    for (const entry_view& entry : run) {
        FUZZ_PROPERTY(entry.at.index.value == index++ && entry.at.term == run.term);
        FUZZ_PROPERTY(entry.body.data() + entry.body.size() <= run.data() + run.bytes);
        ++count;
    }
    FUZZ_PROPERTY(count == run.count);
    if (count < 2) return;
    const run_view back = run.slice({run.first.value + 1}, run.last());
    FUZZ_PROPERTY(check_run(back.span(), back.first, back.term, back.count).sound);
}

fuzz::bytes note_frame(const core::note& body, std::string_view metadata = {}) {
    encoded_frame made;
    FUZZ_PROPERTY(detail::encode_note(body, made, metadata));
    fuzz::bytes input;
    fuzz::put(input, made);
    return input;
}

// A note may have more than is understood; what is understood is said again and means the same.
// Returns its bytes; 0: it is none.
u32 check_note(byte_span rest) {
    const auto head = detail::peek_note(rest.data());
    if (!head || head->frame_bytes() > rest.size()) return 0;
    FUZZ_PROPERTY(head->body_bytes <= detail::note_bytes_max(static_cast<u8>(head->kind)));
    const fuzz::exact_copy alone(rest.first(head->frame_bytes()));
    const auto body = detail::decode_note(*head, alone.bytes().data());
    if (!body) return 0;
    const bool is_about = std::holds_alternative<core::about>(*body);
    const std::string_view metadata =
        is_about ? detail::metadata_in(*head, alone.bytes().data()) : std::string_view();
    const fuzz::bytes again = note_frame(*body, metadata);
    const auto same = detail::decode_note(*detail::peek_note(again.data()), again.data());
    FUZZ_PROPERTY(same && *same == *body);
    FUZZ_PROPERTY(!is_about ||
                  detail::metadata_in(*detail::peek_note(again.data()), again.data()) == metadata);
    return head->frame_bytes();
}

void run_wire(byte_span input) {
    if (input.size() > body_bytes_max) return;
    const buffer held = buffer::copy_of(input);
    if (!held.valid()) return;
    block& from = *held.owner();
    u32 at = 0;
    while (held.size() - at >= frame_header_bytes) {
        if (detail::is_note_frame(from.bytes() + at)) {
            const u32 bytes = check_note(held.bytes().subspan(at));
            if (bytes == 0) return;
            at += bytes;
            continue;
        }
        const auto head = peek_frame(from.bytes() + at, body_bytes_max);
        if (!head) return;
        FUZZ_PROPERTY(head->body_bytes <= body_bytes_max);
        FUZZ_PROPERTY(head->fixed_bytes <= std::min(head->body_bytes, frame_fixed_max));
        if (head->frame_bytes() > held.size() - at) return;
        const auto decoded = decode_frame(*head, from, at, sender, incarnation);
        if (!decoded) return;
        const std::byte* const begin = from.bytes() + at;
        const std::byte* const end = begin + head->frame_bytes();
        check_borrowed(*decoded, begin, end);
        check_records(*decoded);
        encoded_frame again;
        fuzz::encode_again(*decoded, again);
        FUZZ_PROPERTY(again.size() == head->frame_bytes());
        FUZZ_PROPERTY(fuzz::same(again.head_span(), {begin, again.head_bytes}));
        FUZZ_PROPERTY(fuzz::same(again.tail.bytes(), {begin + again.head_bytes, again.tail.size}));
        at += head->frame_bytes();
    }
}

template <class Mail>
fuzz::bytes frame_of(const Mail& mail) {
    encoded_frame made;
    FUZZ_PROPERTY(encode(mail, made));
    fuzz::bytes input;
    fuzz::put(input, made);
    return input;
}
fuzz::bytes message_frame(const message& body) { return frame_of(envelope{sender, 0, body}); }

fuzz::bytes append_frame() {
    block_pool pool;
    run_builder builder(pool);
    configuration members;
    members.index = {11};
    members.members = {{{1}, member_role::voter, member_role::voter, 5, "127.0.0.1:7101"},
                       {{2}, member_role::learner, member_role::none, 6, "127.0.0.1:7102"}};
    std::vector<std::byte> configured;
    encode(members, configured);
    run_view run = builder.append({{10}, {4}}, entry_kind::command, as_bytes("one"), 12345);
    for (const run_view& next : {builder.append({{11}, {4}}, entry_kind::membership, configured, 0),
                                 builder.append({{12}, {4}}, entry_kind::barrier, {}, 0)}) {
        run.bytes += next.bytes;
        run.count += next.count;
    }
    return message_frame(append_request{{5}, {{9}, {4}}, {8}, {20}, 3, run});
}

std::vector<fuzz::seed> wire_seeds() {
    encoded_frame greeting, last;
    encode(hello{1, 2, {3}, {4}, 5, wire_lane::bulk}, greeting);
    encode(refusal{refusal_reason::other_group}, last);
    fuzz::bytes hello_frame, refusal_frame;
    fuzz::put(hello_frame, greeting);
    fuzz::put(refusal_frame, last);
    constexpr snapshot_id snapshot{{{90}, {5}}, 77};
    const auto view = [](const char* text) { return bytes_view::of(as_bytes(text)); };
    std::vector<fuzz::seed> made{
        {"hello", hello_frame},
        {"refusal", refusal_frame},
        {"vote_request", message_frame(vote_request{{5}, {{6}, {4}}, 9, true, false})},
        {"vote_reply", message_frame(vote_reply{{5}, 9, false, true})},
        {"append_request", append_frame()},
        {"heartbeat", message_frame(append_request{{5}, {{9}, {4}}, {8}, {20}, 3, {}})},
        {"append_reply", message_frame(append_reply{{5}, {1}, {2}, {{3}, {4}}, 6})},
        {"timeout_now", message_frame(timeout_now{{8}})},
        {"introduce", message_frame(introduce{{9}, true, 77, {5}, {}})},
        {"snapshot_offer",
         message_frame(snapshot_offer{{5}, snapshot, view("meta"), view("manifest"), {3}})},
        {"snapshot_done", message_frame(snapshot_done{{5}, snapshot, install_status::stale, {90}})},
        {"snapshot_want",
         frame_of(bulk_envelope{sender, 0, snapshot_want{{5}, snapshot, 1, 2, 3}})},
        {"snapshot_piece",
         frame_of(bulk_envelope{sender, 0,
                                snapshot_piece{{5}, snapshot, 1, 2, view("piece"), errc::busy}})}};
    fuzz::bytes stream;
    for (const fuzz::seed& each : made) fuzz::append(stream, each.input);
    made.push_back({"stream", stream});
    made.push_back({"about", note_frame(core::about{2, 1, 2, 1, 1, 3, 0, 77, true})});
    made.push_back({"metadata", note_frame(core::about{2, 1}, "plain=10.0.0.1:6101")});
    made.push_back({"read_ask", note_frame(core::read_ask{5, true})});
    made.push_back({"read_tell", note_frame(core::read_tell{5, {9}, {1}, errc::ok})});
    made.push_back({"pass_ask", note_frame(core::pass_ask{5, 100, {view("entry")}})});
    made.push_back({"pass_tell", note_frame(core::pass_tell{5, {9}, {}, {}, {view("reply")}})});
    return made;
}

}  // namespace

extern "C" const fuzz::target wire_target;
const fuzz::target wire_target{"wire", run_wire, fuzz::reseal_frames, wire_seeds};
