// Checks that the current version encodes and decodes exactly the frames that earlier releases
// sent, as recorded in wire/frames-*.txt. Rolling upgrades depend on this.
#include "wire/frames.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <fstream>
#include <span>
#include <utility>

#include "wire/frames_0_4.hpp"
#include "wire/frames_0_5.hpp"
#include "wire/frames_v2.hpp"
#include "wire/frames_v3.hpp"

using namespace raftkit;

namespace {

struct recorded_frame {
    std::string words;
    std::vector<std::byte> bytes;
};

std::vector<recorded_frame> load_recorded_frames(const std::string& release) {
    std::ifstream file(RAFTKIT_SOURCE_DIRECTORY "/tests/compat/wire/frames-" + release + ".txt");
    std::vector<recorded_frame> all;
    for (std::string line; std::getline(file, line);) {
        if (!line.starts_with("  ")) {
            all.push_back({line, {}});
            continue;
        }
        for (std::size_t at = 2; at + 1 < line.size(); at += 2) {
            all.back().bytes.push_back(
                static_cast<std::byte>(std::stoul(line.substr(at, 2), nullptr, 16)));
        }
    }
    return all;
}

// Decodes a frame from its own buffer, as a receiver does, and returns its description.
std::string decode_and_describe(byte_span bytes) {
    const auto head = peek_frame(bytes.data(), 1u << 20);
    if (!head) return head.why().where;
    if (head->frame_bytes() != bytes.size()) return "a frame of another length";
    const buffer block = buffer::copy_of(bytes);
    const auto frame = decode_frame(*head, *block.owner(), 0, {2}, 7);
    if (!frame) return frame.why().where;
    if (!records_are_sound(*frame)) return "damaged records";
    return compat::told(*frame);
}

// Decodes and describes a frame of a kind that 0.2 added.
std::string decode_and_describe_v2(const buffer& frame) {
    const std::byte* const bytes = frame.bytes().data();
    const bool is_note = detail::is_note_frame(bytes);
    const auto head = is_note ? detail::peek_note(bytes) : peek_frame(bytes, 1U << 20);
    if (!head || head->frame_bytes() != frame.bytes().size()) return "a bad header";
    if (is_note) return compat::v2::describe(detail::decode_note(*head, bytes).value());
    const auto decoded = decode_frame(*head, *frame.owner(), 0, {2}, 7);
    return compat::v2::describe(std::get<envelope>(decoded.value()));
}

// Checks that the recording of `release` holds the frames of `previous`, followed by `added`.
void check_added_frames(const std::string& previous, const std::string& release,
                        std::span<const buffer> added, std::string (*describe)(const buffer&)) {
    const std::vector<recorded_frame> inherited = load_recorded_frames(previous);
    const std::vector<recorded_frame> recorded = load_recorded_frames(release);
    REQUIRE(recorded.size() == inherited.size() + added.size());
    for (std::size_t k = 0; k < recorded.size(); ++k) {
        CAPTURE(recorded[k].words);
        if (k < inherited.size()) {
            CHECK(recorded[k].bytes == inherited[k].bytes);
            continue;
        }
        CHECK(compat::hex(added[k - inherited.size()].bytes()) == compat::hex(recorded[k].bytes));
        CHECK(describe(buffer::copy_of(recorded[k].bytes)) == recorded[k].words);
    }
}

}  // namespace

TEST_CASE("nodes encode and decode the frames of 0.1 unchanged") {
    const std::vector<recorded_frame> before = load_recorded_frames("ac834ba");
    const compat::known_frames now;
    REQUIRE(before.size() >= 32);
    REQUIRE(before.size() == now.all().size());
    for (std::size_t k = 0; k < before.size(); ++k) {
        CAPTURE(before[k].words);
        CHECK(compat::told(now.all()[k]) == before[k].words);
        CHECK(compat::hex(compat::encoded(now.all()[k])) == compat::hex(before[k].bytes));
        CHECK(decode_and_describe(before[k].bytes) == before[k].words);
    }
}

TEST_CASE("nodes send and understand the frames of 0.2, including its extension messages") {
    const std::vector<recorded_frame> before = load_recorded_frames("c5f929ca");
    const compat::known_frames of_0_1;
    const compat::v2::known_frames added;
    std::vector<compat::v2::sample> now;
    for (const wire_frame& each : of_0_1.all())
        now.push_back({compat::told(each), compat::encoded(each)});
    now.insert(now.end(), added.all().begin(), added.all().end());
    REQUIRE(before.size() == now.size());
    for (std::size_t k = 0; k < before.size(); ++k) {
        CAPTURE(before[k].words);
        CHECK(now[k].words == before[k].words);
        CHECK(compat::hex(now[k].bytes) == compat::hex(before[k].bytes));
        const bool in_0_1 = k < of_0_1.all().size();
        CHECK((in_0_1
                   ? decode_and_describe(before[k].bytes)
                   : decode_and_describe_v2(buffer::copy_of(before[k].bytes))) == before[k].words);
    }
}

TEST_CASE("nodes and hosts send and understand the frames of 0.3, including protocol version 3") {
    check_added_frames("c5f929ca", "c94a52c6", compat::v3::known_frames().all(),
                       &compat::v3::decode_and_describe);
}

TEST_CASE("nodes and remote clients send and understand the frames of 0.4") {
    check_added_frames("c94a52c6", "f7617836", compat::of_0_4::known_frames(),
                       &compat::of_0_4::decode_and_describe);
}

TEST_CASE("nodes, hosts and remote clients send and understand the frames of 0.5") {
    check_added_frames("f7617836", "26c4e376", compat::of_0_5::known_frames(),
                       &compat::of_0_5::decode_and_describe);
}

TEST_CASE("the recording contains a frame of every kind") {
    std::vector<int> kinds;
    for (const recorded_frame& each : load_recorded_frames("c94a52c6"))
        kinds.push_back(int(each.bytes.at(9)));
    for (int kind = int(frame_kind::hello); kind <= int(frame_kind::snapshot_piece); ++kind)
        CHECK(std::count(kinds.begin(), kinds.end(), kind) > 0);
    for (int kind = int(detail::note_kind::about); kind <= int(detail::host_frame_kind::heartbeats);
         ++kind)
        CHECK(std::count(kinds.begin(), kinds.end(), kind) > 0);
}
