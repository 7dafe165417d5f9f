#include <raftkit/transport/wire/notes.hpp>

#include <string>
#include <vector>

#include <doctest/doctest.h>

using namespace raftkit;

namespace {

using bytes = std::vector<std::byte>;

bytes flatten(const encoded_frame& made) {
    bytes all(made.head_span().begin(), made.head_span().end());
    all.insert(all.end(), made.tail.bytes().begin(), made.tail.bytes().end());
    return all;
}
bytes frame_of(const core::note& body) {
    encoded_frame made;
    REQUIRE(detail::encode_note(body, made));
    return flatten(made);
}
std::string hex(const bytes& all, std::size_t from) {
    std::string text;
    for (std::size_t at = from; at < all.size(); ++at) {
        if (at != from && at % 8 == 0) text += ' ';
        for (const int shift : {4, 0}) text += "0123456789abcdef"[int(all[at]) >> shift & 15];
    }
    return text;
}
result<core::note> decode_note_frame(const bytes& frame) {
    const auto head = detail::peek_note(frame.data());
    if (!head) return head.why();
    if (head->frame_bytes() != frame.size()) return error{errc::corrupt};
    return detail::decode_note(*head, frame.data());
}
// Extends an encoded extension message as a later software version might: appends `fixed_more`
// bytes to its fixed-size fields, and inserts `records_before` ahead of its tagged records.
bytes with_unknown_fields(bytes frame, std::size_t fixed_more, const bytes& records_before = {}) {
    const std::size_t fixed = load_le<u16>(frame.data() + 10) + fixed_more;
    const auto tail_at = [&] { return frame.begin() + std::ptrdiff_t(frame_header_bytes + fixed); };
    frame.insert(tail_at() - std::ptrdiff_t(fixed_more), fixed_more, std::byte{0xee});
    frame.insert(tail_at(), records_before.begin(), records_before.end());
    store_le(frame.data() + 4, u32(frame.size() - frame_header_bytes));
    store_le(frame.data() + 10, u16(fixed));
    const auto kind = detail::note_kind(frame[9]);
    if (kind != detail::note_kind::read_ask && kind != detail::note_kind::read_tell)
        store_le(frame.data() + 12, mask_crc(crc32c(byte_span(frame).subspan(16 + fixed))));
    store_le(frame.data(), mask_crc(crc32c({frame.data() + 4, 12 + fixed})));
    return frame;
}

const core::about sample_capabilities{2, 1, 3, 2, 5, 7, 6, 0x1122, true};
core::passed_bytes forwarded_payload(std::string_view text) {
    return {bytes_view::of(as_bytes(text))};
}
const core::note all_kinds[] = {sample_capabilities,
                                core::about{2, 1},
                                core::read_ask{9, true},
                                core::read_tell{9, {8}, {7}, errc::not_leader},
                                core::pass_ask{9, 500, forwarded_payload("abc")},
                                core::pass_tell{9, {8}, {}, errc::ok, forwarded_payload("ok")},
                                core::about{.speaks_max = 2,
                                            .takes_no_lease = true,
                                            .priority = 0,
                                            .wants_vote = true,
                                            .wants_traits = true,
                                            .stalled = true,
                                            .accepts_large_notes = true,
                                            .capturing = true,
                                            .dependable = true,
                                            .has_backlog = true,
                                            .always_had_traits = true,
                                            .has_diverged = true,
                                            .accepts_request_ranges = true,
                                            .command_bits = 6,
                                            .digest_at = 7,
                                            .digest = ~u64{0},
                                            .digest_kind = u64{1} << 32,
                                            .on_probation = true,
                                            .disk = 3,
                                            .compares_digests = true,
                                            .digest_agrees = true,
                                            .accepts_lineage = true,
                                            .commit_latency_ms = 200}};

}  // namespace

TEST_CASE("the marker's encoding is stable, and version 1 decodes it as an introduction") {
    encoded_frame made;
    detail::encode_marker({}, made);
    const bytes marker = flatten(made);
    CHECK(hex(marker, 4) ==
          "28000000 0108280000000000 0000000000000000 72746b737065616b 0201000000000000 "
          "0000000000000000 0000000000000000");
    const buffer held = buffer::copy_of(marker);
    const auto decoded =
        decode_frame(*peek_frame(held.bytes().data(), 112), *held.owner(), 0, {1}, 0);
    REQUIRE(decoded);
    const envelope& mail = std::get<envelope>(*decoded);
    CHECK_FALSE(std::get<introduce>(mail.body).answer);
    CHECK(detail::marker_in(mail)->max == 2);
    CHECK(detail::marker_in(mail)->min == 1);
    CHECK_FALSE(detail::marker_in({{1}, 0, introduce{}}));
    CHECK_FALSE(detail::marker_in({{1}, 0, introduce{{}, true, detail::marker_magic}}));
}

TEST_CASE("the encoding of extension messages is stable, and version 1 rejects them") {
    const bytes about = frame_of(sample_capabilities);
    CHECK(hex(about, 4).starts_with("20000000 020d1800"));
    CHECK(hex(about, 16) == "0201030002000500 0700000006000000 2211000000000000 0400010001000000");
    CHECK(hex(frame_of(all_kinds[2]), 4) ==
          "10000000 020e100000000000 0900000000000000 0100000000000000");
    CHECK(hex(frame_of(all_kinds[3]), 4) ==
          "20000000 020f200000000000 0900000000000000 0800000000000000 0700000000000000 "
          "0200000000000000");
    CHECK(hex(frame_of(all_kinds[4]), 4).starts_with("13000000 02101000"));
    CHECK(hex(frame_of(all_kinds[4]), 16) == "0900000000000000 f401000000000000 616263");
    CHECK(hex(frame_of(all_kinds[5]), 4).starts_with("22000000 02112000"));
    CHECK(hex(frame_of(all_kinds[5]), 16) ==
          "0900000000000000 0800000000000000 0000000000000000 0000000000000000 6f6b");
    CHECK(hex(frame_of(all_kinds[6]), 40) ==
          "0100010000000000 0200010001000000 0400010001000000 0500010001000000 0700010001000000 "
          "0800010001000000 0900010001000000 0a00010001000000 0b00010001000000 0c00010001000000 "
          "0d00010001000000 0e00080006000000 0000000000000000 0f00080007000000 0000000000000000 "
          "10000800ffffffff ffffffff00000000 1100080000000000 0100000000000000 "
          "1200010001000000 1300010001000000 1400010003000000 "
          "1500010001000000 1600010001000000 1700010001000000 18000100c8000000");
    for (const core::note& each : all_kinds) {
        CHECK(*decode_note_frame(frame_of(each)) == each);
        CHECK(peek_frame(frame_of(each).data(), 1000).why().code == errc::incompatible);
    }
}

TEST_CASE("fields that a later version adds to an extension message are skipped") {
    for (const core::note& each : all_kinds)
        CHECK(*decode_note_frame(with_unknown_fields(frame_of(each), 16)) == each);
    bytes unknown(16, std::byte{0x55});
    store_le(unknown.data(), u16{999});
    store_le(unknown.data() + 2, u16{7});
    CHECK(*decode_note_frame(with_unknown_fields(frame_of(sample_capabilities), 0, unknown)) ==
          core::note(sample_capabilities));
    store_le(unknown.data() + 2, u16{21});  // the record would extend past the frame
    CHECK_FALSE(decode_note_frame(with_unknown_fields(frame_of(sample_capabilities), 0, unknown)));
    const auto later = decode_note_frame(frame_of(core::read_tell{1, {}, {}, errc{200}}));
    CHECK(std::get<core::read_tell>(*later).status == errc::busy);
}

TEST_CASE("an extension message with a flipped bit or with invalid values is rejected") {
    for (const core::note& each : all_kinds) {
        const bytes whole = frame_of(each);
        for (std::size_t bit = 0; bit < whole.size() * 8; ++bit) {
            bytes other = whole;
            other[bit / 8] ^= std::byte(1 << bit % 8);
            if (decode_note_frame(other)) FAIL_CHECK("bit " << bit);
        }
    }
    CHECK_FALSE(decode_note_frame(frame_of(core::about{1, 1})));
    CHECK_FALSE(decode_note_frame(frame_of(core::about{2, 3})));
    CHECK_FALSE(decode_note_frame(frame_of(core::about{2, 1, 1, 2})));
    CHECK_FALSE(decode_note_frame(frame_of(core::read_tell{1, index_max, {}})));
}

TEST_CASE(
    "a forwarded command may exceed 64 KiB, but a header beyond the frame limit is rejected") {
    const std::string most(2 * core::passed_bytes_max, 'p');
    bytes frame = frame_of(core::pass_ask{1, 0, forwarded_payload(most)});
    CHECK(decode_note_frame(frame));
    store_le(frame.data() + 4, detail::frame_body_max + 8);
    CHECK(detail::peek_note(frame.data()).why().code == errc::too_large);
}

TEST_CASE("metadata is a tagged record of the about message, which leaves its fields unchanged") {
    const auto encode_with = [](const core::note& body, std::string_view metadata) {
        encoded_frame made;
        REQUIRE(detail::encode_note(body, made, metadata));
        return flatten(made);
    };
    CHECK(hex(encode_with(sample_capabilities, "abcde"), 40) ==
          "0400010001000000 0600050061626364 6500000000000000");
    for (const std::string_view metadata : {"", "a", "abcd", "abcde"}) {
        for (const core::note& body : {all_kinds[0], all_kinds[1]}) {
            const bytes frame = encode_with(body, metadata);
            CHECK(*decode_note_frame(frame) == body);
            CHECK(detail::metadata_in(*detail::peek_note(frame.data()), frame.data()) == metadata);
        }
    }
    CHECK(encode_with(all_kinds[4], "abc") == frame_of(all_kinds[4]));
}
