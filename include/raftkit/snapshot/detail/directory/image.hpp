#pragma once
// The image of a directory snapshot. It yields the index (index.hpp) and then the files of a
// checkpoint, and deletes the checkpoint when it is destroyed.
//
// A linked file that is not declared immutable may change with the live state, and the image fails
// if it does. Its digest is taken as soon as the checkpoint is written, because a timestamp can
// miss writes through a mapping. That may block the event loop, so after the first 16 MiB, the
// files are compared only by their size and modification time.

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/checksum.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/concepts/state_machine.hpp>
#include <raftkit/snapshot/detail/directory/index.hpp>
#include <raftkit/snapshot/detail/directory/work_directory.hpp>
#include <raftkit/snapshot/store/durable_files.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// The job of a state machine whose checkpoint() has already filled the directory.
struct written_checkpoint {
    static result<void> write(const std::string&) noexcept { return {}; }
};

inline std::atomic<bool> has_warned_of_link{false};

template <class Files, class Job>
class directory_image {
public:
    /// The first call to next() runs `job`, unless write_checkpoint() has already done so.
    directory_image(owned<work_directory<Files>> work, Job job, immutable_test is_immutable,
                    file_check verify = {})
        : work_(std::move(work)),
          job_(new Job(std::move(job))),
          is_immutable_(is_immutable),
          verify_(std::move(verify)) {}

    /// Runs the job, and fixes the contents of the image.
    error write_checkpoint() {
        if (work_->path().empty()) {
            if (const error why = work_->create().why()) return why;
        }
        if (const error why = job_->write(work_->path()).why()) return why;
        job_.reset();
        auto index = detail::index_directory(work_->files(), work_->path(), is_immutable_);
        if (!index) return index.why();
        index_ = std::move(*index);
        encoded_index_ = encode_directory_index(index_);
        for (directory_index::file& each : index_.files) {
            if (const error why = each.is_immutable ? error{} : record_if_linked(each)) return why;
        }
        return {};
    }

    section_meta section() const {
        section_meta meta;
        meta.name = section_ == 0 ? std::string(directory_index_name)
                                  : file_section_name(file().path, file().is_immutable);
        return meta;
    }
    result<image_step> next(std::span<std::byte> into) {
        if (job_) {
            if (const error why = write_checkpoint()) return why;
        }
        const u64 size = section_ == 0 ? encoded_index_.size() : file().bytes;
        into = into.first(static_cast<std::size_t>(std::min<u64>(into.size(), size - offset_)));
        if (section_ == 0) {
            std::copy_n(as_bytes(encoded_index_).data() + offset_, into.size(), into.data());
        } else if (!into.empty()) {
            if (const error why = read_file(into)) return why;
        }
        offset_ += into.size();
        const image_step step{static_cast<u32>(into.size()), offset_ == size,
                              offset_ == size && section_ == index_.files.size()};
        if (step.end_of_section) handle_.reset();
        if (const error why = step.end_of_section ? verify_file() : error{}) return why;
        if (step.end_of_section && !step.end) {
            ++section_;
            offset_ = 0;
        }
        return step;
    }

    // The next two functions implement the image_of_files concept.
    std::string immutable_file() const { return file_path(); }
    u64 skip_immutable_file() noexcept {
        is_skipped_ = true;
        return offset_ = file().bytes;
    }

private:
    const directory_index::file& file() const noexcept { return index_.files[section_ - 1]; }
    std::string file_path() const { return work_->path() + "/" + file().path; }

    error record_if_linked(directory_index::file& each) {
        const std::string path = work_->path() + "/" + each.path;
        const result<u64> links = work_->files().link_count(path);
        if (!links || *links == 1) return links.why();
        if (!has_warned_of_link.exchange(true)) {
            (void)std::fprintf(
                stderr,
                "raftkit: a snapshot fails if the checkpoint's hard link %s changes. Accept "
                "the file in is_immutable() if it never changes, and otherwise copy it\n",
                each.path.c_str());
        }
        if (each.bytes > digest_bytes_left_) {
            const result<file_status> status = work_->files().status_of(path);
            if (!status) return status.why();
            each.linked_modified_ns = status->modified_ns;
            if (each.linked_modified_ns != 0) return {};
        }
        digest_bytes_left_ -= std::min(digest_bytes_left_, each.bytes);
        auto opened = work_->files().open(path, {});
        if (!opened) return opened.why();
        std::vector<std::byte> bytes(std::min<u64>(each.bytes, 256U << 10));
        digest128_builder digest;
        for (u64 offset = 0; offset < each.bytes; offset += bytes.size()) {
            const result<u64> read = work_->files().read_at(*opened, offset, bytes);
            if (!read) return read.why();
            digest.update(byte_span(bytes).first(*read));
        }
        each.linked_digest = digest.finish();
        return {};
    }
    // The engine verifies a file after it has been read, so that no corruption can arise between
    // the two checks. A skipped file keeps the checksums of an earlier snapshot.
    error verify_file() {
        if (std::exchange(is_skipped_, false) || section_ == 0 || !verify_) return {};
        return attribute_to_state(verify_(file_path()).why());
    }
    // The live state shares an immutable file with the checkpoint, and so shares its corruption.
    error attribute_to_state(error why) const {
        if (why.code != errc::corrupt || !file().is_immutable) return why;
        return about({errc::corrupt, 0, checkpoint_errors.file_corrupt},
                     work_->state_path() + "/" + file().path);
    }
    // Prefers an immutable file, because a newly written one may still be only in the page cache.
    std::string other_file_path() const {
        std::string path;
        for (const directory_index::file& each : index_.files) {
            if (&each == &file() || each.bytes == 0) continue;
            path = work_->path() + "/" + each.path;
            if (each.is_immutable) break;
        }
        return path;
    }
    error read_file(std::span<std::byte> into) {
        if (!handle_) {
            auto opened = work_->files().open(file_path(), {});
            if (!opened) return opened.why();
            handle_.emplace(std::move(*opened));
        }
        const auto load = [&] { return work_->files().read_at(*handle_, offset_, into); };
        const result<u64> read = load();
        if (!read && file().is_immutable) {
            return attribute_to_state(snapshot_disk::classify_read_error(
                work_->files(), read.why(), offset_, other_file_path(), load));
        }
        if (!read) return read.why();
        const bool is_last = offset_ + into.size() == file().bytes;
        const result<u64> size = is_last ? work_->files().size(*handle_) : file().bytes;
        if (!size) return size.why();
        bool is_unchanged = *read == into.size() && *size == file().bytes;
        if (file().linked_digest) {
            digest_.update(into);
            if (is_last && std::exchange(digest_, {}).finish() != file().linked_digest)
                is_unchanged = false;
        }
        if (is_last && file().linked_modified_ns != 0) {
            const result<file_status> status = work_->files().status_of(file_path());
            if (!status) return status.why();
            is_unchanged = is_unchanged && status->modified_ns == file().linked_modified_ns;
        }
        if (is_unchanged) return {};
        return about({errc::io, 0, checkpoint_errors.file_changed}, file().path);
    }

    owned<work_directory<Files>> work_;
    owned<Job> job_;  // Null once the checkpoint is written.
    immutable_test is_immutable_;
    file_check verify_;
    bool is_skipped_ = false;
    directory_index index_;
    std::string encoded_index_;
    std::size_t section_ = 0;
    u64 offset_ = 0, digest_bytes_left_ = u64{16} << 20;
    digest128_builder digest_;  // Covers the bytes before `offset_`, if the file has a digest.
    std::optional<typename Files::handle> handle_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
