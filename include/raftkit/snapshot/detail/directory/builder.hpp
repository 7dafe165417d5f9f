#pragma once
// Rebuilds the directory of a checkpoint from the sections of its snapshot, on the work thread. The
// directory's contents are durable once the last chunk is written.
//
// The index may come from a peer or a backup. Its paths are validated, every file is created
// exclusively, and no symbolic link is ever created, so no write can leave the directory.

#include <array>
#include <optional>
#include <string>
#include <utility>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/snapshot/detail/directory/index.hpp>
#include <raftkit/snapshot/detail/directory/work_directory.hpp>
#include <raftkit/snapshot/store/steady_writes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Files>
class directory_builder {
public:
    directory_builder(owned<work_directory<Files>> work, immutable_test is_immutable,
                      file_check verify) noexcept
        : work_(std::move(work)), is_immutable_(is_immutable), verify_(std::move(verify)) {}

    /// Links the next file if both the snapshot and this state machine declare it immutable.
    bool link_stored_file(const std::string& stored) {
        if (section_ == 0 || section_ > index_.files.size()) return false;
        if (!file().is_immutable || !is_immutable_(file().path)) return false;
        is_linked_ = bool(files().hard_link(stored, file_path()));
        // On NFS, a call that reports an error may have created the link.
        if (!is_linked_) (void)files().remove(file_path());
        return is_linked_;
    }
    result<void> write(const chunk& part) {
        const error invalid{errc::corrupt, 0, checkpoint_errors.index_corrupt};
        if (part.section != section_ || is_complete()) return invalid;
        const bool ends = part.end_of_section || part.end;
        const error why = section_ == 0 ? write_index(part, ends) : write_file(part, ends);
        if (why || !ends) return why;
        if (part.end != (section_ == index_.files.size())) return invalid;
        if (section_ != 0 && verify_) {
            if (const error rejected = verify_(file_path()).why()) return rejected;
        }
        if (part.end && verify_.check_directory != nullptr) {
            const result<void> opens =
                verify_.check_directory(verify_.verifier.get(), work_->path());
            if (!opens) return opens;
        }
        if (const error unsynced = part.end ? sync_directories() : error{}) return unsynced;
        is_linked_ = false;
        ++section_;
        return {};
    }

protected:
    bool is_complete() const noexcept { return section_ > index_.files.size(); }
    work_directory<Files>& work() noexcept { return *work_; }

private:
    Files& files() noexcept { return work_->files(); }
    const directory_index::file& file() const noexcept { return index_.files[section_ - 1]; }
    std::string file_path() const { return work_->path() + "/" + file().path; }

    error write_index(const chunk& part, bool ends) {
        encoded_index_.append(as_text(part.bytes.bytes()));
        // An index above the limit cannot be valid, so decoding it fails.
        if (!ends && encoded_index_.size() <= directory_index_bytes_max) return {};
        result<directory_index> index = decode_directory_index(std::exchange(encoded_index_, {}));
        if (!index) return index.why();
        index_ = std::move(*index);
        if (const error why = work_->create().why()) return why;
        for (const std::string& each : index_.directories) {
            if (const error why = files().make_directory(work_->path() + "/" + each).why())
                return why;
        }
        return {};
    }
    error write_file(const chunk& part, bool ends) {
        if (is_linked_) return {};
        if (!handle_) {
            auto created = files().open(file_path(), {.write = true, .exclusive = true});
            if (!created) return created.why();
            handle_.emplace(std::move(*created));
        }
        const std::array<byte_span, 1> bytes{part.bytes.bytes()};
        const error why = writes_.write(files(), *handle_, part.offset, bytes).why();
        if (why || !ends) return why;
        const result<void> synced = files().sync_data(*handle_);
        handle_.reset();
        return synced.why();
    }
    error sync_directories() {
        for (const std::string& each : index_.directories) {
            if (const error why = files().sync_directory(work_->path() + "/" + each).why())
                return why;
        }
        return files().sync_directory(work_->path()).why();
    }

    owned<work_directory<Files>> work_;
    immutable_test is_immutable_;
    file_check verify_;
    std::string encoded_index_;
    directory_index index_;
    std::size_t section_ = 0;
    bool is_linked_ = false;
    std::optional<typename Files::handle> handle_;
    snapshot_disk::steady_writes writes_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
