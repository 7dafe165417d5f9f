#pragma once
// A temporary directory for one checkpoint or one restore. It lies next to the state directory, so
// that files can be linked and renamed between the two.
//
//   <state>/                  the live state
//   <state>.work/<n>.lock     locked while directory <n> is in use
//                <n>/new/     the checkpoint, or the state that is being restored
//                <n>/old/     the previous state, after replace_state_directory()
//
// A directory whose lock is free was left by a crash or a failed deletion.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/checkpoint.hpp>
#include <raftkit/io/detail/anchored_path.hpp>
#include <raftkit/snapshot/store/durable_files.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Files>
class work_directory {
public:
    work_directory(Files files, std::string state)
        : files_(std::move(files)), state_(anchored_path<Files>(std::move(state))) {
        while (state_.ends_with('/')) state_.pop_back();
    }
    work_directory(work_directory&&) = delete;
    ~work_directory() {
        if (lock_ && !has_unsynced_rename_) (void)snapshot_disk::remove_tree(files_, own_);
    }

    Files& files() noexcept { return files_; }
    const std::string& state_path() const noexcept { return state_; }
    /// Returns the directory to fill. The path is empty until create() has succeeded.
    const std::string& path() const noexcept { return path_; }

    result<void> create() {
        if (const error why = check_replaceable()) return why;
        if (const error why = files_.make_directory(root()).why()) return why;
        remove_leftovers();
        for (u32 number = 0; !lock_; ++number) {
            own_ = root() + "/" + std::to_string(number);
            auto locked = files_.lock(own_ + ".lock");
            if (locked.why().code == errc::busy) continue;
            if (!locked) return locked.why();
            const error absence = files_.status_of(own_).why();
            if (absence && absence.code != errc::not_found) return absence;
            if (absence) lock_.emplace(std::move(*locked));
        }
        for (const std::string& each : {own_, own_ + "/new"}) {
            if (const error why = files_.make_directory(each).why()) return why;
        }
        path_ = own_ + "/new";
        return {};
    }

    /// Deletes the directories that are not in use. The next call retries after a failure.
    void remove_leftovers() {
        const result<std::vector<std::string>> names = files_.list(root());
        if (!names) return;
        for (const std::string& name : *names) {
            if (name.find_first_not_of("0123456789") != std::string::npos) continue;
            const auto locked = files_.lock(root() + "/" + name + ".lock");
            // Until the renames are durable, a power failure could bring the old state back.
            if (locked && sync_renames(root() + "/" + name))
                (void)snapshot_disk::remove_tree(files_, root() + "/" + name);
        }
    }

    /// Makes path() the state directory. A crash between the two renames leaves no state directory.
    result<void> replace_state_directory() {
        if (const error why = files_.sync_directory(path_).why()) return why;
        has_unsynced_rename_ = true;
        const error why = snapshot_disk::move_directory(files_, state_, own_ + "/old").why();
        if (why && why.code != errc::not_found) return why;
        result<void> done = snapshot_disk::move_directory(files_, path_, state_);
        if (done) done = sync_renames(own_);
        has_unsynced_rename_ = !done;
        return done;
    }

private:
    std::string root() const { return state_ + ".work"; }
    // Both ends of a rename are synced. A directory that kept both names would be deleted as a
    // leftover.
    result<void> sync_renames(const std::string& temporary) {
        if (const error why = files_.sync_directory(temporary).why()) return why;
        return files_.sync_directory(snapshot_disk::directory_above(state_));
    }
    // A checkpoint runs this check too, so that a mistake shows before the first install.
    error check_replaceable() {
        const std::string name = state_.substr(state_.rfind('/') + 1);
        const result<file_status> status = files_.status_of(state_);
        if (name.empty() || name == "." || name == ".." || (status && !status->is_directory))
            return about({errc::invalid_option, 0, checkpoint_errors.not_replaceable}, state_);
        result<std::vector<std::string>> names = files_.list(state_);
        if (!names) return names.why().code == errc::not_found ? error{} : names.why();
        names->push_back(".");
        for (const std::string& each : *names) {
            const result<file_status> entry = files_.status_of(state_ + "/" + each);
            if (entry && entry->is_directory &&
                files_.status_of(state_ + "/" + each + "/node.identity"))
                return about({errc::invalid_option, 0, checkpoint_errors.contains_node}, state_);
        }
        return {};
    }

    Files files_;
    std::string state_, own_, path_;
    std::optional<typename Files::handle> lock_;
    bool has_unsynced_rename_ = false;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
