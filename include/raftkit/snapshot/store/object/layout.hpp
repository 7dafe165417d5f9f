#pragma once
// Where snapshots stand in a bucket.
//
//   <prefix>/<cluster>-<group>-<node>-<directory>/      whose they are; nobody sees another's
//       manifest/<id>                 makes the snapshot exist, and is put last
//       data/<id>-<draw>/<number>     frames, as in a file store; `draw` tells attempts apart
//       corrupt/<id>-<draw>           a manifest that was set aside; its data stay with it
//       staged/<id>                   an install that is not complete: as a manifest, but only some
//                                     frames have a place
//
// The manifest is that of ../manifest.hpp, and after it the places of the frames:
//
//   u64 magic | u32 crc (of all that follows) | u16 version | u16 zero | u64 draw
//   u32 objects | u32 runs | a run: u32 section, object | u64 first, frames, offset
//
// A run is frames of a section that follow one another in an object. The pieces of an install come
// in any order, and are stored in the order in which they come.

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <vector>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/snapshot/store/frames.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_objects {

using snapshot_disk::frame_tail_bytes;

inline constexpr u64 places_magic = 0x316c706a626f6b72;  // "rkobjpl1"
inline constexpr u16 places_version = 1;
inline constexpr u32 places_header_bytes = 32, run_bytes = 32;

inline std::string hex(u64 number) {
    std::array<char, 17> text;
    std::snprintf(text.data(), text.size(), "%016llx", static_cast<unsigned long long>(number));
    return text.data();
}
// The data directory of a node that was lost and made anew has another incarnation, but for its
// last 16 bits: its snapshots begin anew as well.
inline std::string owner_name(const identity& who) {
    return hex(who.cluster) + "-" + std::to_string(who.group) + "-" +
           std::to_string(who.self.value) + "-" + hex(who.incarnation >> 16);
}
// None: a name of somebody else's.
inline std::optional<identity> owner_in(std::string_view name) {
    std::array<u64, 4> parts{};  // cluster, group, node, directory
    const char* at = name.data();
    const char* const end = at + name.size();
    for (std::size_t part = 0; part < parts.size(); ++part)
        at = std::min(std::from_chars(at, end, parts[part], part % 3 == 0 ? 16 : 10).ptr + 1, end);
    const identity who{parts[0], parts[1], {parts[2]}, parts[3] << 16};
    return owner_name(who) == name ? std::optional(who) : std::nullopt;
}
inline std::string attempt_name(snapshot_id id, u64 draw) {
    return snapshot_disk::name_of(id) + "-" + hex(draw);
}

// Of data/<id>-<draw>/<number>, without the folder: the id.
inline std::string_view id_of_object(std::string_view name) noexcept {
    const std::string_view attempt = name.substr(0, name.find('/'));
    return attempt.substr(0, attempt.rfind('-'));
}

struct frame_run {
    u32 section = 0, object = 0;
    u64 first = 0, frames = 0;
    u64 offset = 0;  // in the object
    u64 end() const noexcept { return first + frames; }
};

struct frame_places {
    u64 draw = 0;
    u32 objects = 0;              // numbered from 0
    std::vector<frame_run> runs;  // in the order of sections and frames

    // The next object gets that frame, which has no place yet. `frame_bytes`: of a whole one.
    void add(u32 section, u64 frame, u64 offset, u64 frame_bytes) {
        const std::size_t at = run_after(section, frame);
        if (at != 0) {
            frame_run& last = runs[at - 1];
            if (last.section == section && last.object == objects && last.end() == frame &&
                last.offset + last.frames * frame_bytes == offset) {
                ++last.frames;
                return;
            }
        }
        runs.insert(runs.begin() + std::ptrdiff_t(at), {section, objects, frame, 1, offset});
    }
    // Requires: the frame has a place.
    const frame_run& run_of(u32 section, u64 frame) const noexcept {
        const std::size_t at = run_after(section, frame);
        RAFTKIT_ASSERT(at != 0 && runs[at - 1].section == section && frame < runs[at - 1].end());
        return runs[at - 1];
    }

private:
    std::size_t run_after(u32 section, u64 frame) const noexcept {
        const auto before = [](const frame_run& a, const frame_run& b) {
            return a.section != b.section ? a.section < b.section : a.first < b.first;
        };
        const frame_run wanted{section, 0, frame, 0, 0};
        return std::size_t(std::upper_bound(runs.begin(), runs.end(), wanted, before) -
                           runs.begin());
    }
};

inline void encode(const frame_places& of, std::vector<std::byte>& into) {
    const std::size_t start = into.size();
    into.resize(start + places_header_bytes + of.runs.size() * run_bytes);
    const mutable_byte_span whole = mutable_byte_span(into).subspan(start);
    byte_writer out(whole);
    out.put_u64(places_magic);
    out.put_u32(0);
    out.put_u16(places_version);
    out.put_u16(0);
    out.put_u64(of.draw);
    out.put_u32(of.objects);
    out.put_u32(static_cast<u32>(of.runs.size()));
    for (const frame_run& each : of.runs) {
        out.put_u32(each.section);
        out.put_u32(each.object);
        out.put_u64(each.first);
        out.put_u64(each.frames);
        out.put_u64(each.offset);
    }
    store_le(whole.data() + 8, mask_crc(crc32c(byte_span(whole).subspan(12))));
}

// Every frame of every section has one place, or, unless it is `whole`, at most one; anything else
// is `corrupt`.
inline result<frame_places> decode_places(byte_span bytes, const snapshot_manifest& of,
                                          bool whole = true) noexcept {
    const error damaged{errc::corrupt, 0, detail::store_errors.object_index_corrupt};
    byte_reader in(bytes);
    const u64 magic = in.take_u64();
    const u32 crc = in.take_u32();
    if (!in.ok() || magic != places_magic || crc != mask_crc(crc32c(bytes.subspan(12))))
        return damaged;
    const u16 version = in.take_u16();
    if (version != places_version)
        return error{errc::incompatible, 0, detail::store_errors.object_version, version};
    frame_places made;
    const u16 zero = in.take_u16();
    made.draw = in.take_u64();
    made.objects = in.take_u32();
    const u32 runs = in.take_u32();
    if (!in.ok() || zero != 0 || in.left() != u64{runs} * run_bytes) return damaged;
    made.runs.resize(runs);
    u32 section = 0;
    u64 frame = 0;
    const auto skip_ended = [&] {
        while (section < of.sections.size() &&
               frame * of.chunk_bytes >= of.sections[section].bytes) {
            ++section;
            frame = 0;
        }
    };
    for (frame_run& each : made.runs) {
        skip_ended();
        each.section = in.take_u32();
        each.object = in.take_u32();
        each.first = in.take_u64();
        each.frames = in.take_u64();
        each.offset = in.take_u64();
        const bool ahead = each.section == section ? each.first > frame : each.section > section;
        if (!whole && ahead) {
            section = each.section;
            frame = each.first;
            skip_ended();
        }
        const bool follows = each.section == section && each.first == frame && each.frames != 0;
        if (!follows || section == of.sections.size() || each.object >= made.objects ||
            each.frames - 1 > (of.sections[section].bytes - 1) / of.chunk_bytes - frame) {
            return damaged;
        }
        frame = each.end();
    }
    skip_ended();
    if (whole && section != of.sections.size()) return damaged;
    return made;
}

}  // namespace snapshot_objects

RAFTKIT_NAMESPACE_END
