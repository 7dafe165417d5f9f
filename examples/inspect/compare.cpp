// diff: what changed from one snapshot to another. The state of a persistent_map (kvd's, and that
// of any machine that captures one) is compared key by key, in memory; anything else chunk by
// chunk.

#include <raftkit/snapshot/capture/map_image.hpp>
#include <raftkit/snapshot/read_through.hpp>

#include <algorithm>
#include <cstdio>

#include "commands.hpp"

namespace inspect {

namespace {

struct half {
    snapshot_reader_t from;
    u32 section = 0;
    const section_meta& meta() const { return from.manifest().sections[section]; }
};

// The magic number of a map's stream, or 0 if the section is too short for one.
result<u32> magic_of(snapshot_reader_t& from, u32 section) {
    if (from.manifest().sections[section].bytes < map_stream_header_bytes) return 0u;
    const auto head = from.read(section, 0, map_stream_header_bytes);
    if (!head) return head.why();
    return load_le<u32>(head->bytes.bytes().data());
}

result<bool> holds_map(half& of) {
    const result<u32> magic = magic_of(of.from, of.section);
    if (!magic) return magic.why();
    return *magic == map_stream_magic;
}

// The later snapshots of a chain repeat a section under its name, or as "changes" for "state".
std::string_view base_name(const section_meta& of) {
    return of.name == "changes" ? std::string_view("state") : of.name;
}

bool is_continued(const half& of) {
    const auto& all = of.from.manifest().sections;
    return std::any_of(all.begin() + of.section + 1, all.end(),
                       [&](const auto& each) { return base_name(each) == of.meta().name; });
}

// The map in that section, after the changes that later snapshots of its chain have made.
result<persistent_map> map_of(half& of) {
    map_stream_reader made(0);
    progress bar("reading");
    const auto& all = of.from.manifest().sections;
    for (u32 section = of.section; section < all.size(); ++section) {
        if (base_name(all[section]) != base_name(of.meta())) continue;
        const result<u32> magic = magic_of(of.from, section);
        if (!magic) return magic.why();
        if (*magic == map_stream_magic) made = map_stream_reader(0);
        for (u64 at = 0; at < all[section].bytes;) {
            const auto read = of.from.read(section, at, of.from.manifest().chunk_bytes);
            if (!read) return read.why();
            if (const auto fed = made.feed(read->bytes.bytes()); !fed) return fed.why();
            at += read->bytes.size();
            bar(at, all[section].bytes);
        }
    }
    if (const auto whole = made.finish(); !whole) return whole.why();
    return std::move(made.map());
}

error compare_keys(half& before, half& after) {
    const auto old_keys = map_of(before), new_keys = map_of(after);
    if (!old_keys) return old_keys.why();
    if (!new_keys) return new_keys.why();
    std::vector<std::pair<std::string, char>> changes;
    u64 counts[3] = {};  // added, removed, changed
    new_keys->for_each([&](std::string_view key, byte_span value) {
        const auto old = old_keys->find(key);
        if (old && std::equal(old->begin(), old->end(), value.begin(), value.end())) return;
        changes.emplace_back(key, old ? '~' : '+');
        ++counts[old ? 2 : 0];
    });
    old_keys->for_each([&](std::string_view key, byte_span) {
        if (new_keys->contains(key)) return;
        changes.emplace_back(key, '-');
        ++counts[1];
    });
    std::sort(changes.begin(), changes.end());
    for (const auto& [key, what] : changes)
        std::printf("    %c %s\n", what, printable(key).c_str());
    std::printf("    keys: %llu added, %llu removed, %llu changed, %llu unchanged\n", n(counts[0]),
                n(counts[1]), n(counts[2]), n(new_keys->size() - counts[0] - counts[2]));
    return {};
}

error compare_chunks(half& before, half& after) {
    const u32 chunk_bytes = after.from.manifest().chunk_bytes;
    const u64 chunks = (after.meta().bytes + chunk_bytes - 1) / chunk_bytes;
    const u64 known = chunk_bytes != before.from.manifest().chunk_bytes
                          ? 0
                          : (before.meta().bytes + chunk_bytes - 1) / chunk_bytes;
    u64 same = 0;
    for (u64 at = 0; at < std::min(chunks, known); ++at) {
        digest128 mine, its;
        if (const auto told = before.from.digests(before.section, at, {&mine, 1}); !told)
            return told.why();
        if (const auto told = after.from.digests(after.section, at, {&its, 1}); !told)
            return told.why();
        same += mine == its;
    }
    std::printf("    %llu of %llu chunks of %u bytes are unchanged\n", n(same), n(chunks),
                chunk_bytes);
    return {};
}

error compare(half& before, half& after) {
    std::printf("  section %s: %llu -> %llu bytes", printable(after.meta().name).c_str(),
                n(before.meta().bytes), n(after.meta().bytes));
    if (before.meta().bytes == after.meta().bytes && before.meta().digest == after.meta().digest &&
        !is_continued(before) && !is_continued(after)) {
        std::printf(", unchanged\n");
        return {};
    }
    std::printf("\n");
    const auto maps = holds_map(before), and_this = holds_map(after);
    if (!maps) return maps.why();
    if (!and_this) return and_this.why();
    return *maps && *and_this ? compare_keys(before, after) : compare_chunks(before, after);
}

void print_place(const char* which, const snapshot_reader_t& of) {
    const snapshot_manifest& what = of.manifest();
    std::printf("%s index=%llu term=%llu saved=%s bytes=%llu\n", which,
                n(what.meta.id.at.index.value), n(what.meta.id.at.term.value),
                time_of(what.created_at_unix_ms).c_str(), n(what.meta.bytes));
}

u32 find_section(const snapshot_reader_t& in, std::string_view name) {
    const auto& all = in.manifest().sections;
    return static_cast<u32>(
        std::find_if(all.begin(), all.end(),
                     [&](const auto& each) { return base_name(each) == name; }) -
        all.begin());
}

}  // namespace

error diff(const request& asked) {
    auto before = decrypt(open_snapshot(asked.words[0]));
    auto after = decrypt(open_snapshot(asked.words[1]));
    if (!before) return before.why();
    if (!after) return after.why();
    print_place("from", *before);
    print_place("to  ", *after);
    half old_half{std::move(*before)}, new_half{std::move(*after)};
    const auto& all = new_half.from.manifest().sections;
    for (; new_half.section < all.size(); ++new_half.section) {
        const std::string_view name = base_name(all[new_half.section]);
        if (find_section(new_half.from, name) != new_half.section) continue;
        old_half.section = find_section(old_half.from, name);
        if (old_half.section == old_half.from.manifest().sections.size()) {
            std::printf("  section %s: new, %llu bytes\n",
                        printable(all[new_half.section].name).c_str(),
                        n(all[new_half.section].bytes));
            continue;
        }
        if (const error why = compare(old_half, new_half)) return why;
    }
    for (const section_meta& each : old_half.from.manifest().sections) {
        if (find_section(new_half.from, base_name(each)) == all.size())
            std::printf("  section %s: removed\n", printable(each.name).c_str());
    }
    return {};
}

}  // namespace inspect
