#pragma once
// An ObjectClient for object_snapshots, with one file for each object in the directory `objects`.
//
// An object's name may be too long for a file name. The file is therefore named after a hash, and
// begins with a line that holds the object's name.

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/result.hpp>

namespace testing_support {

/// Copies may be used on different threads.
class directory_objects {
public:
    using u64 = raftkit::u64;

    /// Opens or creates the objects in an existing directory.
    static raftkit::result<directory_objects> open(const std::string& directory) {
        directory_objects objects(directory + "/objects");
        std::error_code failed;
        std::filesystem::create_directory(objects.root_, failed);
        if (!failed) std::filesystem::remove(objects.draft(), failed);
        if (failed) return failure(failed.value());
        if (const raftkit::error why = sync_directory(directory)) return why;
        return objects;
    }

    raftkit::result<void> put(const std::string& name, raftkit::byte_span bytes) {
        const std::lock_guard hold(*guard_);
        const descriptor file(draft(), O_WRONLY | O_CREAT | O_TRUNC);
        const bool is_stored = file.fd >= 0 && file.write_all(raftkit::as_bytes(name + '\n')) &&
                               file.write_all(bytes) && fdatasync(file.fd) == 0 &&
                               rename(draft().c_str(), path_of(name).c_str()) == 0;
        if (is_stored) return sync_directory(root_);
        const raftkit::error why = failure();
        unlink(draft().c_str());
        return why;
    }
    raftkit::result<u64> get(const std::string& name, u64 offset,
                             raftkit::mutable_byte_span into) const {
        const descriptor file(path_of(name), O_RDONLY);
        if (file.fd >= 0) return file.read_at(name.size() + 1 + offset, into);
        return errno == ENOENT ? raftkit::error{raftkit::errc::not_found, 0, "objects"} : failure();
    }
    raftkit::result<std::vector<std::string>> list(const std::string& prefix,
                                                   const std::string& after) {
        const std::lock_guard hold(*guard_);
        std::vector<std::string> names;
        std::error_code failed;
        for (std::filesystem::directory_iterator each(root_, failed), end; !failed && each != end;
             each.increment(failed)) {
            raftkit::result<std::string> name = name_in(each->path());
            if (!name) return name.why();
            if (name->starts_with(prefix) && *name > after) names.push_back(std::move(*name));
        }
        if (failed) return failure(failed.value());
        std::ranges::sort(names);
        return names;
    }
    raftkit::result<void> erase(const std::string& name) {
        const std::lock_guard hold(*guard_);
        if (unlink(path_of(name).c_str()) != 0 && errno != ENOENT) return failure();
        return sync_directory(root_);
    }
    raftkit::result<u64> free_bytes() const {
        std::error_code failed;
        const std::filesystem::space_info disk = std::filesystem::space(root_, failed);
        if (failed) return failure(failed.value());
        return u64{disk.available};
    }

private:
    static constexpr std::size_t name_bytes_max = 1024;

    struct descriptor {
        descriptor(const std::string& path, int flags)
            : fd(::open(path.c_str(), flags | O_CLOEXEC, 0600)) {}
        descriptor(descriptor&&) = delete;
        descriptor& operator=(descriptor&&) = delete;
        ~descriptor() {
            if (fd >= 0) close(fd);
        }
        bool write_all(raftkit::byte_span bytes) const {
            while (!bytes.empty()) {
                const ssize_t written = write(fd, bytes.data(), bytes.size());
                if (written < 0) return false;
                bytes = bytes.subspan(static_cast<std::size_t>(written));
            }
            return true;
        }
        raftkit::result<u64> read_at(u64 offset, raftkit::mutable_byte_span into) const {
            u64 done = 0;
            for (ssize_t count = 1; count != 0; done += static_cast<u64>(count)) {
                count = pread(fd, into.data() + done, into.size() - done,
                              static_cast<off_t>(offset + done));
                if (count < 0) return failure();
            }
            return done;
        }
        int fd;
    };

    explicit directory_objects(std::string root) : root_(std::move(root)) {}

    std::string draft() const { return root_ + "/draft"; }
    std::string path_of(const std::string& name) const {
        return root_ + '/' + std::to_string(std::hash<std::string>()(name));
    }
    static raftkit::result<std::string> name_in(const std::string& path) {
        const descriptor file(path, O_RDONLY);
        if (file.fd < 0) return failure();
        std::array<std::byte, name_bytes_max> start{};
        const raftkit::result<u64> count = file.read_at(0, start);
        if (!count) return count.why();
        const std::string_view text = raftkit::as_text(raftkit::byte_span(start).first(*count));
        return std::string(text.substr(0, text.find('\n')));
    }
    static raftkit::error sync_directory(const std::string& path) {
        const descriptor directory(path, O_RDONLY | O_DIRECTORY);
        return directory.fd >= 0 && fsync(directory.fd) == 0 ? raftkit::error{} : failure();
    }
    static raftkit::error failure(int number = errno) {
        return {number == ENOSPC ? raftkit::errc::no_space : raftkit::errc::io, number, "objects"};
    }

    std::string root_;
    std::shared_ptr<std::mutex> guard_ = std::make_shared<std::mutex>();
};

}  // namespace testing_support
