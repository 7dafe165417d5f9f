#pragma once
// A save, step by step on the work executor: from a captured image to a snapshot that is durable
// and listed.
//
//   create -> pump a few chunks -> ... -> publish -> [verify a few chunks -> ...] -> list -> done
//      \________\___________________________\________________/
//       an error, or cancel() seen between two calls: the writer is dropped, nothing was ever
//       visible
//
// The driver runs the next step when the throttle allows; before the step that publishes (`stage()`
// says so) it asks coordinator.may_publish(), for nothing is taken back afterwards. The result
// stands in the job: the manifest, and the listing read after publish, from which compaction takes
// its bound. A failed listing leaves a good snapshot whose `listing` is
// missing, and so does a cancellation while it is read back. Image and writer die here, on the
// executor.

#include <optional>
#include <utility>

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/chunk_pump.hpp>
#include <raftkit/snapshot/jobs/work_job.hpp>
#include <raftkit/snapshot/options.hpp>
#include <raftkit/snapshot/read_through.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline constexpr u32 chunks_per_step = 4;
// A sync of the log waits for what was written before it: many short waits make no long one.
inline constexpr u32 gentle_step_bytes = 64u << 10;

template <class Image, class Store>
class save_job : public work_job {
public:
    enum class stage_t : u8 { create, pump, publish, verify, list, ended };

    // `manifest` says everything but sections, bytes and digests. Requires: `store` outlives the
    // job.
    save_job(Store& store, Image image, snapshot_manifest manifest, const snapshot_options& options,
             completion_port to)
        : work_job(&run_job_step<save_job>, to, bulk_use::save),
          store_(&store),
          image_(std::move(image)),
          wanted_(std::move(manifest)),
          pump_(options.snapshot_chunk_bytes),
          chunk_bytes_(options.snapshot_chunk_bytes),
          free_min_(options.snapshot_free_min),
          verify_(options.snapshot_verify_published) {}

    // What the next step does.
    stage_t stage() const noexcept { return stage_; }
    u64 saved_bytes() const noexcept { return pump_.bytes(); }
    /// The part of saved_bytes() that is shared with earlier snapshots, and needed no space.
    u64 shared_bytes() const noexcept { return shared_bytes_; }
    // Before the step that publishes: how long it took so far.
    void took(duration time) noexcept { wanted_.took = time; }
    // Ensures, when done without an error: published() holds. listing() may still be missing.
    const std::optional<snapshot_manifest>& published() const noexcept { return published_; }
    std::optional<std::vector<snapshot_manifest>>& listing() noexcept { return listing_; }

    /// Whether a snapshot that reads back with bad bytes is quarantined, instead of removed.
    bool keeps_bad_copy = true;

    void step() noexcept;
    void refuse(error why) noexcept {
        status = published_ ? error{} : why;
        end();
    }

private:
    auto saving() const noexcept {
        return [this] {
            return detail::call_at(wanted_.meta.id.at.index, "image", detail::advice::save);
        };
    }
    void end() noexcept;
    error advance() noexcept;
    error find_room() noexcept;
    error create() noexcept;
    error pump() noexcept;
    error link_file() noexcept;
    error publish() noexcept;
    error verify_saved() noexcept;
    error list() noexcept;

    Store* store_;
    detail::lean_optional<Image> image_;
    snapshot_manifest wanted_;
    chunk_pump<Image> pump_;
    detail::lean_optional<typename Store::writer> writer_;
    detail::lean_optional<typename Store::reader> reader_;
    std::optional<snapshot_manifest> published_;
    std::optional<std::vector<snapshot_manifest>> listing_;
    stage_t stage_ = stage_t::create;
    u32 chunk_bytes_;
    u64 free_min_;
    u64 shared_bytes_ = 0;
    bool verify_;
    bool refers_ = false;
    read_place verified_;
};

template <class Image, class Store>
void save_job<Image, Store>::step() noexcept {
    RAFTKIT_ASSERT(!done);
    bytes = 0;
    // What is published stays: a cancellation that comes later is too late, and the listing is
    // still wanted. Only what was not read back to its end is not to be relied on.
    if (cancelled() && !published_) {
        status = error{errc::cancelled, 0, "save_job"};
    } else if (cancelled() && stage_ == stage_t::verify) {
        stage_ = stage_t::ended;
    } else {
        status = advance();
    }
    if (status || stage_ == stage_t::ended) end();
}

template <class Image, class Store>
void save_job<Image, Store>::end() noexcept {
    if (status) published_.reset();
    writer_.reset();
    reader_.reset();
    image_.reset();
    stage_ = stage_t::ended;
    done = true;
}

template <class Image, class Store>
error save_job<Image, Store>::advance() noexcept {
    switch (stage_) {
        case stage_t::create: return create();
        case stage_t::pump: return pump();
        case stage_t::publish: return publish();
        case stage_t::verify: return verify_saved();
        case stage_t::list: return list();
        case stage_t::ended: break;
    }
    return {};
}

// A full disk stops the log, too. How large a state is nobody knows before it is written: the last
// snapshot says nothing of one that has shrunk since. So it is asked again before every step.
template <class Image, class Store>
error save_job<Image, Store>::find_room() noexcept {
    if constexpr (measured_store<Store>) {
        if (free_min_ == 0) return {};
        const result<u64> free = store_->free_bytes();
        if (!free) return free.why();
        if (*free < free_min_)
            return {errc::no_space, 0, detail::snapshot_errors.save_no_space, *free};
    }
    return {};
}

template <class Image, class Store>
error save_job<Image, Store>::create() noexcept {
    if (const error why = find_room()) return why;
    result<typename Store::writer> made = store_->create(wanted_);
    if (!made) return made.why();
    writer_.emplace(std::move(*made));
    stage_ = stage_t::pump;
    return {};
}

template <class Image, class Store>
error save_job<Image, Store>::pump() noexcept {
    if (const error why = find_room()) return why;
    const u32 chunks = low_priority ? 1 : chunks_per_step;
    const u32 most = low_priority ? gentle_step_bytes : ~u32{0};
    for (u32 count = 0; count < chunks && !pump_.ended(); ++count) {
        if (cancelled()) return {errc::cancelled, 0, "save_job"};
        if (pump_.at_section()) {
            const section_meta section =
                detail::call_machine([this] { return pump_.describe(*image_); }, saving());
            refers_ |= section.origin == section_origin::referenced;
            result<void> begun = writer_->begin_section(section);
            if (!begun) return begun.why();
            if (const error why = detail::is_immutable_file(section) ? link_file() : error{})
                return why;
        }
        result<chunk> pulled =
            detail::call_machine([&] { return pump_.pull(*image_, most); }, saving());
        if (!pulled) return pulled.why();
        bytes += pulled->bytes.size();
        result<void> written = writer_->write(*pulled);
        if (!written) return written.why();
    }
    if (!pump_.ended()) return {};
    // It may pin much memory, and publishing takes its time. But files that it refers to may go
    // with it, and nobody else names them yet.
    if (!refers_) image_.reset();
    stage_ = stage_t::publish;
    return {};
}

// Offers an immutable file to the store, and skips its bytes if the store knows its checksums.
template <class Image, class Store>
error save_job<Image, Store>::link_file() noexcept {
    if constexpr (detail::image_of_files<Image> && detail::shares_files<typename Store::writer>) {
        const std::string path = image_->immutable_file();
        if (path.empty()) return {};  // A proxy's image may lack the member.
        const result<bool> is_known = writer_->link_file(path);
        if (!is_known) return is_known.why();
        const u64 skipped = *is_known ? image_->skip_immutable_file() : 0;
        pump_.skip(skipped);
        shared_bytes_ += skipped;
    }
    return {};
}

template <class Image, class Store>
error save_job<Image, Store>::publish() noexcept {
    if constexpr (timed_writer<typename Store::writer>) writer_->took(wanted_.took);
    result<snapshot_manifest> stored = writer_->publish();
    if (!stored) return stored.why();  // an error while closing is an error of the save
    published_ = std::move(*stored);
    writer_.reset();
    stage_ = verify_ ? stage_t::verify : stage_t::list;
    return {};
}

// Reads the published snapshot back, and quarantines it if that fails.
template <class Image, class Store>
error save_job<Image, Store>::verify_saved() noexcept {
    const snapshot_id id = published_->meta.id;
    const auto refuse = [&](error why) {
        reader_.reset();
        const bool is_evidence = keeps_bad_copy && detail::has_bad_bytes(why);
        (void)(is_evidence ? detail::quarantine_or_remove(*store_, id) : store_->remove(id));
        return why;
    };
    if (!reader_) {
        result<typename Store::reader> opened = store_->open(id);
        if (!opened) return refuse(opened.why());
        reader_.emplace(std::move(*opened));
        if constexpr (doubting_reader<typename Store::reader>) {
            if (result<void> sound = reader_->read_from_disk(); !sound) return refuse(sound.why());
        }
    }
    for (u32 count = 0; count < chunks_per_step && !verified_.ended; ++count) {
        const result<u32> read = read_on(*reader_, verified_, chunk_bytes_);
        if (const error why = read.why()) {
            if (!detail::is_caused_by(why, detail::store_errors.section_truncated))
                return refuse(why);
            return refuse(
                {errc::corrupt, 0, detail::snapshot_errors.saved_section_truncated, why.detail});
        }
        bytes += *read;
    }
    if (!verified_.ended) return {};
    reader_.reset();
    stage_ = stage_t::list;
    return {};
}

template <class Image, class Store>
error save_job<Image, Store>::list() noexcept {
    result<std::vector<snapshot_manifest>> listed = store_->list();
    if (listed) listing_ = std::move(*listed);
    stage_ = stage_t::ended;
    return {};
}

RAFTKIT_NAMESPACE_END
