#pragma once
// Reads one snapshot from a bucket. Every frame is checked before a byte of it leaves. A request
// costs the same for a byte and for a megabyte: who reads on gets `read_bytes` at a time, who reads
// here and there what he asked for. A reader is a pin; it may be used on any thread.

#include <raftkit/concepts/detail/verified_manifest.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/snapshot/detail/store/assemble_chunk.hpp>
#include <raftkit/snapshot/store/object/catalog.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Client>
class object_snapshot_reader {
    using stored_place = snapshot_objects::stored_place;

public:
    object_snapshot_reader(const Client& client, u64 read_bytes, snapshot_manifest manifest,
                           std::shared_ptr<const stored_place> place)
        : client_(client),
          read_bytes_(read_bytes),
          manifest_(std::move(manifest)),
          place_(std::move(place)) {}

    const snapshot_manifest& manifest() const noexcept { return detail::as_verified(manifest_); }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
        const auto fill = [&](u64 at, mutable_byte_span rest) -> result<std::size_t> {
            const auto skipped = std::size_t(at % manifest_.chunk_bytes);
            const auto bytes = frame(section, at / manifest_.chunk_bytes, skipped + rest.size());
            if (!bytes) return bytes.why();
            return detail::copy_prefix(bytes->subspan(skipped), rest);
        };
        return detail::assemble_chunk(manifest(), section, offset, bytes_max, fill);
    }
    // Somebody else may have emptied the bucket.
    result<void> read_from_disk() noexcept {
        frames_ = 0;
        const auto stored = snapshot_objects::load_stored(client_, place_->manifest);
        if (!stored && stored.why().code != errc::not_found) return stored.why();
        if (!stored || stored->manifest.sections != manifest_.sections)
            return error{errc::corrupt, 0, detail::store_errors.object_manifest_gone};
        return {};
    }

private:
    // With their tails.
    u64 bytes_of(u32 section, u64 first, u64 frames) const noexcept {
        const u64 left = manifest_.sections[section].bytes - first * manifest_.chunk_bytes;
        return std::min(left, frames * manifest_.chunk_bytes) +
               frames * snapshot_disk::frame_tail_bytes;
    }
    result<byte_span> frame(u32 section, u64 number, u64 wanted) {
        if (section != section_ || number < first_ || number >= first_ + frames_) {
            const result<void> got = fetch(section, number, wanted);
            if (!got) return got.why();
        }
        const byte_span stored =
            byte_span(fetched_).subspan(std::size_t(bytes_of(section, first_, number - first_)),
                                        std::size_t(bytes_of(section, number, 1)));
        if (!snapshot_disk::is_frame(manifest_.meta.id, section, number, stored))
            return error{errc::corrupt, 0, detail::store_errors.object_chunk_corrupt, number};
        return stored.first(stored.size() - snapshot_disk::frame_tail_bytes);
    }
    // Frames from `number` on that stand together.
    result<void> fetch(u32 section, u64 number, u64 wanted) {
        const bool goes_on = section == section_ ? number == first_ + frames_ : number == 0;
        const u64 stride = u64{manifest_.chunk_bytes} + snapshot_disk::frame_tail_bytes;
        const u64 bytes = goes_on ? std::max(wanted, read_bytes_) : wanted;
        const u64 most = (bytes + manifest_.chunk_bytes - 1) / manifest_.chunk_bytes;
        const snapshot_objects::frame_run& run = place_->frames.run_of(section, number);
        const u64 frames = std::min(run.end() - number, most);
        frames_ = 0;
        fetched_.resize(std::size_t(bytes_of(section, number, frames)));
        const result<u64> got = client_.get(place_->object(run.object),
                                            run.offset + (number - run.first) * stride, fetched_);
        if (!got && got.why().code != errc::not_found) return got.why();
        if (!got || *got != fetched_.size())
            return error{errc::corrupt, 0, detail::store_errors.object_chunk_missing, number};
        section_ = section;
        first_ = number;
        frames_ = frames;
        return {};
    }

    Client client_;
    u64 read_bytes_;
    snapshot_manifest manifest_;
    std::shared_ptr<const stored_place> place_;
    std::vector<std::byte> fetched_;  // these frames:
    u32 section_ = 0;
    u64 first_ = 0, frames_ = 0;
};

RAFTKIT_NAMESPACE_END
