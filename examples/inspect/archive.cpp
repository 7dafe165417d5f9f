#include "archive.hpp"

#include <filesystem>

#include <raftkit/snapshot/archived_log.hpp>
#include <raftkit/snapshot/store/object.hpp>

#include <backup/folder_bucket.hpp>

namespace inspect {

namespace {

namespace fs = std::filesystem;
using paths = std::vector<std::string>;

constexpr const char* prefix = "past";

// A read-only bucket that contains only one folder of the archive: the backup history of one node.
// Listing this bucket does not scan the folders of other nodes.
class history_bucket {
public:
    history_bucket(const std::string& folder, const identity& owner)
        : inner_(folder),
          history_prefix_(prefix + ("/" + snapshot_objects::owner_name(owner)) + "/") {}

    result<void> put(const std::string&, byte_span) { return read_only; }
    result<void> erase(const std::string&) { return read_only; }
    result<u64> get(const std::string& name, u64 offset, mutable_byte_span into) {
        return inner_.get(strip_prefix(name), offset, into);
    }
    result<paths> list(const std::string& begin, const std::string& after) {
        result<paths> names = inner_.list(strip_prefix(begin), strip_prefix(after));
        if (!names) return names;
        for (std::string& each : *names) each.insert(0, history_prefix_);
        return names;
    }

private:
    static constexpr error read_only{errc::invalid_option, 0, "inspect changes no archive"};
    std::string strip_prefix(const std::string& name) const {
        return name.starts_with(history_prefix_) ? name.substr(history_prefix_.size()) : "";
    }

    backup::folder_bucket inner_;
    std::string history_prefix_;
};

// Returns the identity of the node whose backup history is in the folder `history`, parsed from the
// folder's name. The path is resolved first, so `.` and symbolic links work too.
std::optional<identity> archive_owner(const fs::path& history) {
    std::error_code unknown;
    return snapshot_objects::owner_in(fs::canonical(history, unknown).filename().string());
}

paths find_histories(const std::string& location) {
    posix_files files;
    paths level{location}, found;
    // `location` is the folder of a backup history, its parent (a prefix) or its grandparent (a
    // bucket), so search up to three levels.
    for (int depth = 0; depth < 3 && found.empty(); ++depth) {
        paths below;
        for (const std::string& each : level) {
            const auto names = files.list(each);
            if (!names) continue;
            if (archive_owner(each)) found.push_back(each);
            for (const std::string& name : *names) below.push_back(fs::path(each) / name);
        }
        level = std::move(below);
    }
    return found;
}

error read_history(const std::string& history, std::vector<archived_snapshot>& into) {
    const identity owner = *archive_owner(history);
    object_snapshots<history_bucket> store({history, owner}, {.prefix = prefix, .read_only = true});
    const auto report = store.recover(owner);
    if (!report) return report.why();
    const auto listing = store.list();
    if (!listing) return listing.why();
    const auto path_of = [&](const std::string& object) {
        return (fs::path(history) / "manifest" / fs::path(object).filename()).string();
    };
    for (const snapshot_manifest& each : *listing) {
        const snapshot_id id = each.meta.id;
        into.push_back({path_of(store.file_of(id, 0)), snapshot_reader_t::wrap(store.open(id))});
    }
    for (const damage& each : report->found)
        into.push_back({path_of(each.file), error{errc::corrupt, 0, each.where}});
    return {};
}

}  // namespace

std::optional<result<std::vector<archived_snapshot>>> list_archive(const std::string& location) {
    const fs::path path = location;
    const bool is_manifest = path.parent_path().filename() == "manifest";
    const std::string above = path.parent_path().parent_path().string();
    const paths histories = find_histories(!is_manifest ? location : above.empty() ? "." : above);
    if (histories.empty()) return std::nullopt;
    std::vector<archived_snapshot> all;
    for (const std::string& each : histories) {
        if (const error why = read_history(each, all)) return why;
    }
    if (!is_manifest) return all;
    std::erase_if(all, [&](const archived_snapshot& each) {
        return fs::path(each.path).filename() != path.filename();
    });
    if (all.empty())
        return refuse(location +
                      " is not in the archive: inspect list shows the archive's contents");
    return all;
}

bool is_log_chunk(const snapshot_manifest& manifest) {
    return (manifest.meta.id.nonce & archived_log_nonce) != 0;
}

}  // namespace inspect
