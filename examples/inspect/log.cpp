// show: who a data directory belongs to, its log frame by frame, its snapshots.

#include <raftkit/port/request_key.hpp>
#include <raftkit/server_tools.hpp>
#include <raftkit/storage/identity.hpp>
#include <raftkit/storage/shared/offline.hpp>
#include <raftkit/storage/wal/scan.hpp>

#include <algorithm>
#include <cstdio>

#include "archive.hpp"
#include "commands.hpp"

namespace inspect {

namespace {

const char* name_of(wal_disk::frame_kind kind) {
    switch (kind) {
        case wal_disk::frame_kind::data: return "data";
        case wal_disk::frame_kind::mark: return "mark";
        case wal_disk::frame_kind::seal: return "seal";
    }
    return "?";
}

void print_records(byte_span body, u32 count) {
    for (u32 left = count; left > 0 && check_record(body) == record_check::good; --left) {
        const record_header record = load_record_header(body.data());
        static const char* const kinds[] = {"command", "membership", "barrier", "replacement",
                                            "digest"};
        static const char* const local[] = {"base", "reset", "fence"};
        const char* kind = is_entry(record.kind)                   ? kinds[record.kind]
                           : record.kind >= 16 && record.kind < 19 ? local[record.kind - 16]
                                                                   : "?";
        std::printf("      %llu/%llu %s %u bytes", n(record.at.index.value),
                    n(record.at.term.value), kind, record.payload_bytes);
        if (record.kind == u8(entry_kind::membership)) {
            const auto members = decode_configuration(view_record(body.data()).body);
            if (members) std::printf(" %s", text_of(*members).c_str());
        }
        std::printf("\n");
        body = body.subspan(record_bytes(record.payload_bytes));
    }
}

void print_frame(const wal_disk::frame_header& frame, u64 offset) {
    std::printf(
        "    %8llu %s #%llu records=%u bytes=%u term=%llu vote=%llu last=%llu/%llu durable<=%llu\n",
        n(offset), name_of(frame.kind), n(frame.number), frame.records, frame.bytes,
        n(frame.term.value), n(frame.voted_for.value), n(frame.last.index.value),
        n(frame.last.term.value), n(frame.durable_before()));
}

// What its valid frames end with; nothing if it has no valid header.
std::optional<index_t> last_in(posix_files& files, const std::string& path, const auto& on_frame) {
    auto file = files.open(path, {});
    const auto size = file ? files.size(*file) : result<u64>(file.why());
    if (!size) return std::nullopt;
    wal_disk::file_window<posix_files> window(files, *file, *size);
    const auto head = window.at(0, wal_disk::segment_header_bytes);
    const auto header = head ? wal_disk::load_segment_header(*head) : std::nullopt;
    if (!header || header->is_placeholder()) return std::nullopt;
    index_t last = header->last.index;
    wal_disk::chain_place at{wal_disk::segment_header_bytes, header->last_frame, header->chain};
    for (;;) {
        const auto seen = wal_disk::read_frame(window, *header, at);
        if (!seen || seen->verdict != wal_disk::frame_verdict::valid) return last;
        on_frame(seen->body(), seen->header.records);
        last = seen->header.last.index;
        at.offset += seen->header.sectors_bytes();
        at.number = seen->header.number;
        at.chain = seen->header.header_crc;
    }
}

void print_segment(posix_files& files, const std::string& path, const request& asked) {
    auto file = files.open(path, {});
    if (!file) return complain(path, file.why());
    const auto size = files.size(*file);
    if (!size) return complain(path, size.why());
    wal_disk::file_window<posix_files> window(files, *file, *size);
    const auto head = window.at(0, wal_disk::segment_header_bytes);
    const auto header = head ? wal_disk::load_segment_header(*head) : std::nullopt;
    if (!header) return complain(path, 0, "no valid segment header");
    if (header->is_placeholder()) {
        std::printf("  %s: seq=%llu bytes=%llu named ahead (a placeholder for the next segment)\n",
                    path.c_str(), n(header->seq), n(header->bytes));
        return;
    }
    std::printf(
        "  %s: seq=%llu bytes=%llu node=%llu cluster=%016llx term=%llu vote=%llu commit>=%llu "
        "base=%llu/%llu "
        "last=%llu/%llu after frame #%llu\n",
        path.c_str(), n(header->seq), n(header->bytes), n(header->owner.self.value),
        n(header->owner.cluster), n(header->hard.term.value), n(header->hard.voted_for.value),
        n(header->hard.commit_hint.value), n(header->base.index.value), n(header->base.term.value),
        n(header->last.index.value), n(header->last.term.value), n(header->last_frame));
    if (*size != header->bytes)
        complain(path, 0, "the file's size differs from the size in its header");
    wal_disk::chain_place at{wal_disk::segment_header_bytes, header->last_frame, header->chain};
    for (;;) {
        const auto seen = wal_disk::read_frame(window, *header, at);
        if (!seen) return complain(path, seen.why());
        if (seen->verdict != wal_disk::frame_verdict::valid) break;
        print_frame(seen->header, at.offset);
        if (asked.entries) print_records(seen->body(), seen->header.records);
        at.offset += seen->header.sectors_bytes();
        at.number = seen->header.number;
        at.chain = seen->header.header_crc;
    }
    const auto tail = wal_disk::read_tail(window, *header, at);
    if (!tail) return complain(path, tail.why());
    if (tail->here) print_frame(*tail->here, at.offset);
    if (tail->proof) {
        complain(path, at.offset,
                 "the frame here is invalid, although a later header shows that it was durable");
    } else if (tail->holds_data) {
        std::printf("    %8llu an incomplete write follows, which the next start discards\n",
                    n(at.offset));
    } else {
        std::printf("    %8llu end\n", n(at.offset));
    }
}

void print_identity(posix_files& files, const std::string& path) {
    const auto bytes = read_whole(files, path);
    if (!bytes) return complain(path, bytes.why());
    const auto found = decode_identity(*bytes);
    if (!found) return complain(path, found.why());
    if (hosting::is_host(found->self)) {
        std::printf("  %s: host=%llu cluster=%016llx\n", path.c_str(), n(found->self.self.value),
                    n(found->self.cluster));
        return;
    }
    std::printf("  %s: node=%llu cluster=%016llx group=%llu incarnation=%012llx.%llu %s\n",
                path.c_str(), n(found->self.self.value), n(found->self.cluster),
                n(found->self.group), n(found->self.incarnation >> 16),
                n(found->self.incarnation & 0xffff), found->peers.joined ? "joined" : "not joined");
    for (const auto& [id, incarnation] : found->peers.incarnations) {
        if (id == server_tools::history_key)
            std::printf("    history=%012llx\n", n(server_tools::history_in(incarnation)));
        if (server_tools::is_annotation(incarnation)) continue;
        std::printf("    knows node=%llu incarnation=%012llx.%llu\n", n(id.value),
                    n(incarnation >> 16), n(incarnation & 0xffff));
    }
}

void print_file(posix_files& files, const std::string& path, const request& asked) {
    const std::string name = path.substr(path.rfind('/') + 1);
    if (name == "node.identity") return print_identity(files, path);
    if (name == "manifest.snap") return print_manifest(files, path);
    print_segment(files, path, asked);
}

// Of what is in the folder of snapshots beside them.
const char* what_is(const std::string& name) {
    if (name.starts_with(snapshot_disk::staging_prefix))
        return "being written, or left by an interrupted write";
    if (name.starts_with(snapshot_disk::trash_prefix))
        return "removed, but its disk space is not freed yet";
    if (name.starts_with(snapshot_disk::published_prefix)) return "damaged, set aside";
    return "not created by raftkit";
}

void print_shelf(posix_files& files, const std::string& store) {
    const auto snapshots = files.list(store);
    if (!snapshots) return;
    for (const std::string& name : *snapshots) {
        if (name == snapshot_disk::store_lock_name) continue;
        if (snapshot_disk::published_id(name)) {
            print_manifest(files, store + "/" + name + "/manifest.snap");
        } else {
            std::printf("  %s/%s: %s\n", store.c_str(), name.c_str(), what_is(name));
        }
    }
}

void print_content(const entry_view& entry) {
    byte_span body = entry.body;
    if (any_member::request_key id;
        entry.kind == entry_kind::command && server_tools::read_command_frame(body, id)) {
        body = server_tools::command_after_header(body);
        if (!id.session.empty())
            std::printf("session: %s\nrequest: %llu\n", printable(id.session).c_str(),
                        n(id.number));
    }
    if (entry.kind == entry_kind::command && body.size() >= sizeof(u16))
        std::printf("id, if the command is typed: %llu\n", n(load_le<u16>(body.data())));
    std::printf("content: %s\n", printable(as_text(body)).c_str());
}

}  // namespace

void warn_if_diverged(const std::string& replica, const peer_book& book) {
    if (const index_t at = server_tools::diverged_at(book))
        remark("the state of " + replica + " differed from the majority's at index " +
               std::to_string(at.value) +
               ". Export or recover from another member, or restore a backup");
}

void warn_if_node_diverged(const std::string& place) {
    posix_files files;
    const auto bytes = read_whole(files, place + "/node.identity");
    if (!bytes) return;
    if (const auto found = decode_identity(*bytes)) warn_if_diverged(place, found->peers);
}

error show_entry(const request& asked) {
    const std::string place = asked.words[0] + "/";
    posix_files files;
    const auto names = files.list(asked.words[0]);
    if (!names) return names.why();
    std::vector<std::byte> found;  // A later record of the same index replaces an earlier one.
    const auto search = [&](byte_span rest, u32 count) {
        for (; count > 0 && check_record(rest) == record_check::good; --count) {
            const record_header header = load_record_header(rest.data());
            const byte_span whole = rest.first(record_bytes(header.payload_bytes));
            if (is_entry(header.kind) && std::to_string(header.at.index.value) == asked.words[1])
                found.assign(whole.begin(), whole.end());
            rest = rest.subspan(whole.size());
        }
    };
    for (const std::string& name : *names) {
        if (wal_disk::parse_file_name(name).kind == wal_disk::file_kind::segment)
            (void)last_in(files, place + name, search);
    }
    if (found.empty())
        return refuse("the log in " + asked.words[0] + " has no entry " +
                      printable(asked.words[1]) +
                      ". inspect without a command shows its first and last index");
    print_records(found, 1);
    print_content(view_record(found.data()));
    return {};
}

bool is_of_log(const std::string& name) {
    return name == "node.identity" ||
           wal_disk::parse_file_name(name).kind == wal_disk::file_kind::segment;
}

index_t last_entry(posix_files& files, const std::string& directory) {
    auto names = files.list(directory);
    while (names && !names->empty()) {
        if (wal_disk::parse_file_name(names->back()).kind == wal_disk::file_kind::segment) {
            if (const auto last =
                    last_in(files, directory + "/" + names->back(), [](byte_span, u32) {}))
                return *last;
        }
        names->pop_back();
    }
    return {};
}

error show(const request& asked) {
    posix_files files;
    std::string place = asked.words[0];
    while (place.size() > 1 && place.ends_with('/')) place.pop_back();
    const auto names = files.list(place);
    if (!names && names.why().os != ENOTDIR) return names.why();
    const bool of_node = names && std::any_of(names->begin(), names->end(), is_of_log);
    if (!of_node && list_archive(place)) return list(asked);
    if (!names) {
        print_file(files, place, asked);
        return {};
    }
    if (is_snapshot(place, *names)) {
        print_manifest(files, place + "/" + snapshot_disk::manifest_name);
        return {};
    }
    for (const std::string& name : *names) {
        if (is_of_log(name)) print_file(files, place + "/" + name, asked);
    }
    // A data directory without a snapshot store has no other files to describe.
    if (const std::string store = store_of(place); !of_node || store != place)
        print_shelf(files, store);
    return {};
}

}  // namespace inspect
