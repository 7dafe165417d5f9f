// list: what a store has published.

#include <algorithm>
#include <cstdio>

#include "archive.hpp"
#include "commands.hpp"

namespace inspect {

namespace {

const char* origin_name(snapshot_origin origin) {
    switch (origin) {
        case snapshot_origin::captured: return "captured";
        case snapshot_origin::installed: return "installed";
        case snapshot_origin::imported: return "imported";
    }
    return "?";
}

// With the keys what it is, else what can be seen from outside.
snapshot_manifest as_far_as_known(const std::string& path, const snapshot_manifest& stored) {
    if (!has_keys()) return stored;
    result<snapshot_manifest> plain = decrypt(stored);
    if (plain) return std::move(*plain);
    complain(path, plain.why());
    return stored;
}

struct row {
    std::string path;
    result<snapshot_manifest> stored;
};

result<std::vector<row>> rows_in(const std::string& place) {
    std::vector<row> rows;
    const auto add = [&](const std::string& path, const result<snapshot_reader_t>& one) {
        rows.push_back({path, one ? result<snapshot_manifest>(one->manifest()) : one.why()});
    };
    const auto all = published_in(posix_files(), store_of(place));
    if (const auto archive = all && !all->empty() ? std::nullopt : list_archive(place)) {
        if (!*archive) return archive->why();
        for (const archived_snapshot& each : **archive) add(each.path, each.stored);
        return rows;
    }
    if (!all) return all.why();
    for (const std::string& each : *all) add(each, open_directory(each));
    return rows;
}

}  // namespace

void print_manifest(posix_files& files, const std::string& path) {
    const auto bytes = read_whole(files, path);
    if (!bytes) return complain(path, bytes.why());
    auto manifest = decode_manifest(*bytes);
    if (!manifest) return complain(path, manifest.why());
    const auto key = key_id_of(*manifest);
    *manifest = as_far_as_known(path, *manifest);
    const snapshot_meta& meta = manifest->meta;
    std::printf(
        "  %s: at=%llu/%llu nonce=%016llx bytes=%llu sections=%u chunk=%u format=%u %s%s "
        "digest=%016llx%016llx\n",
        path.c_str(), n(meta.id.at.index.value), n(meta.id.at.term.value), n(meta.id.nonce),
        n(meta.bytes), meta.sections, manifest->chunk_bytes, meta.format, origin_name(meta.origin),
        meta.installing ? " installing" : "", n(meta.digest[0]), n(meta.digest[1]));
    std::printf("    saved=%s took=%.3fs\n", time_of(manifest->created_at_unix_ms).c_str(),
                static_cast<double>(manifest->took.ns) / 1e9);
    std::printf("    %s\n", text_of(meta.members).c_str());
    const bool shut = key_id_of(*manifest).has_value();
    if (key)
        std::printf("    encrypted with key %llu%s\n", n(*key),
                    shut ? ": add --key-file to see its sections" : "");
    if (shut) return;
    for (const section_meta& each : manifest->sections) {
        std::printf("    section %s bytes=%llu digest=%016llx%016llx\n", each.name.c_str(),
                    n(each.bytes), n(each.digest[0]), n(each.digest[1]));
    }
}

error list(const request& asked) {
    const auto rows = rows_in(asked.words[0]);
    if (!rows) return rows.why();
    const bool any_sealed = std::any_of(rows->begin(), rows->end(), [](const row& each) {
        return each.stored && key_id_of(*each.stored);
    });
    const auto end_line = [&](const std::string& key, const std::string& path) {
        if (any_sealed) std::printf(" %10s", key.c_str());
        std::printf("  %s\n", path.c_str());
    };
    std::printf("%12s %8s %14s %-20s %-9s", "index", "term", "bytes", "saved", "");
    end_line("key", "directory");
    for (const auto& [path, stored] : *rows) {
        if (!stored) {
            complain(path, stored.why());
            continue;
        }
        const snapshot_manifest what = as_far_as_known(path, *stored);
        const bool log = is_log_chunk(what);
        std::printf("%12llu %8llu %14llu %-20s %-9s", n(what.meta.id.at.index.value),
                    n(what.meta.id.at.term.value), n(what.meta.bytes),
                    log ? "-" : time_of(what.created_at_unix_ms).c_str(),
                    log ? "log" : origin_name(what.meta.origin));
        const auto key = key_id_of(*stored);
        end_line(key ? std::to_string(*key) : "-", path);
    }
    return {};
}

}  // namespace inspect
