#pragma once
// Copies chunks of a section from a local snapshot into a snapshot that is being installed. It
// copies either all chunks or those whose digests match the leader's, in bounded steps on the work
// executor. A second source is the leftover: the partial snapshot that an aborted install left in
// the store. An identical immutable file is verified and then linked instead of copied.
//
// A read error never fails the install: the chunk is fetched instead. Copied chunks are verified
// together with the fetched ones, against the digest of the section.

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/port/detail/file_sections.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The chunks of one section that may be copied, and their sources.
struct reuse_range {
    snapshot_id base;  ///< The local snapshot. Its index is 0 if there is none.
    u32 base_section = 0, section = 0;
    u64 chunk = 0, end = 0;          ///< A half-open range of chunks in `section`.
    std::vector<digest128> digests;  ///< The leader's digests. Empty if all chunks match.
    /// The matching section in the partial snapshot of an aborted install, if there is one.
    std::optional<u32> left_section{};
};

template <class Store>
class chunk_reuse {
public:
    static constexpr bool possible = reusing_store<Store>;

    void begin(reuse_range of) noexcept {
        range_ = std::move(of);
        first_ = range_.chunk;
        base_digests_.clear();
        verified_bytes_ = 0;
    }
    bool ended() const noexcept { return range_.chunk >= range_.end; }
    /// Closes the source readers, and deletes the partial snapshot of the aborted install if one
    /// was opened.
    void close(Store& from) noexcept {
        range_ = {};
        reader_.reset();
        const bool had_leftover = bool(leftover_);
        leftover_.reset();
        if constexpr (forgetting_store<Store>) {
            if (had_leftover) (void)from.forget_staged();
        }
    }
    /// Opens the partial snapshot that an aborted install left in the store (the leftover). Call
    /// this before creating the writer of `wanted`, because creating the writer discards the
    /// leftover.
    void take_leftover(Store& from, const snapshot_manifest& wanted) noexcept {
        if constexpr (need::leftover_store<Store>) {
            result<typename Store::reader> staged = from.leftover(wanted);
            if (staged) leftover_.emplace(std::move(*staged));
        }
    }
    const snapshot_manifest* leftover() const noexcept {
        return leftover_ ? &leftover_->manifest() : nullptr;
    }

    /// Copies about 1 MiB of chunks to the writer `into`, whose snapshot `whole` describes. Returns
    /// the number of bytes copied, or the error of a failed write.
    template <class Writer>
    result<u64> step(Store& from, Writer& into, const snapshot_manifest& whole) noexcept {
        u64 copied = 0;
        if constexpr (possible) {
            if (!prepare_base(from)) range_.base = {};
            if constexpr (detail::shares_files<Writer>) {
                if (detail::store_capabilities_of(from).links_files && may_link(into))
                    return verify_and_link(into);
            }
            while (!ended() && copied < step_bytes) {
                const u64 chunk = range_.chunk++;
                const u64 offset = chunk * whole.chunk_bytes;
                const auto bytes = static_cast<u32>(std::min<u64>(
                    whole.chunk_bytes, whole.sections[range_.section].bytes - offset));
                if (into.holds(range_.section, offset, bytes)) continue;
                buffer same = read_from_base(chunk, offset, bytes);
                if (!same.valid()) same = read_from_leftover(chunk, offset, bytes);
                if (!same.valid()) continue;
                const result<void> written =
                    into.write({range_.section, offset, std::move(same), false, false});
                if (!written) return written.why();
                copied += bytes;
            }
        }
        return copied;
    }

private:
    using reader = typename Store::reader;
    static constexpr u64 step_bytes = u64{1} << 20;

    bool prepare_base(Store& from) noexcept {
        if (!range_.base.at.index) return false;
        if (!reader_ || reader_->manifest().meta.id != range_.base) {
            reader_.reset();
            result<reader> opened = from.open(range_.base);
            if (!opened) return false;
            reader_.emplace(std::move(*opened));
        }
        if (range_.digests.empty() || !base_digests_.empty()) return true;
        const snapshot_manifest& base = reader_->manifest();
        const u64 chunks =
            (base.sections[range_.base_section].bytes + base.chunk_bytes - 1) / base.chunk_bytes;
        if (chunks <= first_) return false;
        base_digests_.resize(static_cast<std::size_t>(std::min(range_.end, chunks) - first_));
        return bool(reader_->digests(range_.base_section, first_,
                                     std::span(base_digests_.data(), base_digests_.size())));
    }
    template <class Writer>
    bool may_link(const Writer& into) const noexcept {
        if (!range_.base.at.index || !range_.digests.empty()) return false;
        const section_meta& stored = reader_->manifest().sections[range_.base_section];
        return detail::is_shared_file(stored) && verified_bytes_ < stored.bytes &&
               !into.holds(range_.section, 0, stored.bytes);
    }
    // Returns the number of bytes read. If the link fails, the next step starts to copy the file.
    template <class Writer>
    result<u64> verify_and_link(Writer& into) noexcept {
        const u64 size = reader_->manifest().sections[range_.base_section].bytes;
        const u64 bytes = std::min(step_bytes, size - verified_bytes_);
        if (!read(*reader_, range_.base_section, verified_bytes_, static_cast<u32>(bytes))
                 .valid()) {
            range_.chunk = range_.end;
            return bytes;
        }
        verified_bytes_ += bytes;
        if (verified_bytes_ < size) return bytes;
        const result<bool> linked =
            into.link_section(range_.section, range_.base, range_.base_section);
        if (!linked) return linked.why();
        if (*linked) range_.chunk = range_.end;
        return bytes;
    }
    static buffer read(reader& from, u32 section, u64 offset, u32 bytes) noexcept {
        result<chunk> got = from.read(section, offset, bytes);
        return got && got->bytes.size() == bytes ? std::move(got->bytes) : buffer();
    }
    buffer read_from_base(u64 chunk, u64 offset, u32 bytes) noexcept {
        const auto at = static_cast<std::size_t>(chunk - first_);
        const bool same = range_.digests.empty() ||
                          (at < base_digests_.size() && base_digests_[at] == range_.digests[at]);
        if (!range_.base.at.index || !same) return {};
        buffer got = read(*reader_, range_.base_section, offset, bytes);
        if (!got.valid()) range_.base = {};
        return got;
    }
    // An aborted install may have left any subset of its chunks, so each digest is queried
    // separately.
    buffer read_from_leftover(u64 chunk, u64 offset, u32 bytes) noexcept {
        digest128 staged{};
        const bool same = range_.left_section &&
                          leftover_->digests(*range_.left_section, chunk, std::span(&staged, 1)) &&
                          staged == range_.digests[static_cast<std::size_t>(chunk - first_)];
        return same ? read(*leftover_, *range_.left_section, offset, bytes) : buffer();
    }

    reuse_range range_;
    u64 first_ = 0;           // The first chunk of the range.
    u64 verified_bytes_ = 0;  // The part of a file that was read in order to link it.
    // The chunk digests of the local snapshot `range_.base`, starting at chunk `first_`.
    detail::lean_vector<digest128> base_digests_;
    detail::lean_optional<reader> reader_, leftover_;
};

RAFTKIT_NAMESPACE_END
