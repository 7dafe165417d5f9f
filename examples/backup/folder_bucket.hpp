#pragma once
// A bucket that is a folder: another disk, or one that is mounted from elsewhere. What an
// ObjectClient has to do stands in concepts/object_client.hpp, and `backup drill` tries it.

#include <algorithm>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/concepts/object_client.hpp>
#include <raftkit/io/files.hpp>

namespace backup {

using namespace raftkit;

class folder_bucket {
public:
    explicit folder_bucket(std::string root) : root_(std::move(root)) {}

    // Written beside its place and renamed: whole or not at all, also after a power cut.
    result<void> put(const std::string& name, byte_span bytes) {
        const std::string path = root_ + "/" + name, draft = path + draft_ending;
        if (const error why = make_folders(name)) return why;
        auto file = files_.open(draft, {.write = true, .create = true});
        if (!file) return file.why();
        result<void> done = files_.truncate(*file, 0);
        if (done) done = files_.write_at(*file, 0, {&bytes, 1});
        if (done) done = files_.sync_data(*file);
        if (done) done = files_.rename(draft, path);
        return done ? files_.sync_directory(folder_of(path)) : done;
    }
    result<u64> get(const std::string& name, u64 offset, mutable_byte_span into) {
        auto file = files_.open(root_ + "/" + name, {});
        return file ? files_.read_at(*file, offset, into) : file.why();
    }
    result<std::vector<std::string>> list(const std::string& prefix, const std::string& after) {
        // Half a listing is none: whoever reads it takes the rest for erased.
        const auto half = [](const std::error_code& why) {
            return error{errc::io, why.value(), "folder_bucket.list: a folder or file in it"};
        };
        constexpr auto missing = std::errc::no_such_file_or_directory;
        std::vector<std::string> names;
        std::error_code failed, unknown;
        const std::filesystem::path all = root_;
        std::filesystem::recursive_directory_iterator at(all, failed), end;
        if (failed == missing) return names;  // nothing was ever put
        for (; !failed && at != end; at.increment(failed)) {
            const std::string name = at->path().lexically_relative(all).string();
            const bool wanted = name.starts_with(prefix) && name > after;
            if (!wanted || name.ends_with(draft_ending)) continue;
            if (at->is_regular_file(unknown)) names.push_back(name);
            if (unknown && unknown != missing) return half(unknown);  // missing: just erased
        }
        if (failed) return half(failed);
        std::sort(names.begin(), names.end());
        return names;
    }
    result<void> erase(const std::string& name) {
        const std::string path = root_ + "/" + name;
        result<void> gone = files_.remove(path);
        // A missing file is synced too, because an earlier erase() may have failed to do that.
        if (gone || gone.why().code == errc::not_found)
            gone = files_.sync_directory(folder_of(path));
        return gone.why().code == errc::not_found ? result<void>() : gone;
    }

private:
    static constexpr const char* draft_ending = "~";  // no object's name has one

    static std::string folder_of(const std::string& path) {
        return path.substr(0, path.rfind('/'));
    }
    error make_folders(const std::string& name) {
        std::error_code unknown;
        const bool first = !std::filesystem::exists(root_, unknown);
        for (std::size_t end = 0; end != std::string::npos; end = name.find('/', end + 1)) {
            const std::string folder = root_ + "/" + name.substr(0, end);
            if (const auto made = files_.make_directory(folder); !made) return made.why();
            if (end == 0 && !first) continue;
            const std::string parent = end == 0 ? root_ + "/.." : folder_of(folder);
            if (const auto kept = files_.sync_directory(parent); !kept) return kept.why();
        }
        return {};
    }

    std::string root_;
    posix_files files_;
};
static_assert(object_client<folder_bucket>);

}  // namespace backup
