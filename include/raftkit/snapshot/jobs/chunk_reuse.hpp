#pragma once
// Copies chunks of a section from a snapshot that is stored here into one that is being installed:
// all of them, or those whose digests are the ones that the leader told. On the work executor, a
// bounded step at a time.
//
// It never fails for what it reads: what our disk lost, or told wrong, is fetched. What it writes
// is verified with the rest, by the section's digest.

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/base/lean_optional.hpp>
#include <raftkit/concepts/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct reuse_range {
    snapshot_id base;  // stored here
    u32 base_section = 0, section = 0;
    u64 chunk = 0, end = 0;          // of the section, half-open
    std::vector<digest128> digests;  // the leader's; empty: all are the same
};

template <class Store>
class chunk_reuse {
public:
    static constexpr bool possible = reusing_store<Store>;

    void begin(reuse_range of) noexcept {
        range_ = std::move(of);
        first_ = range_.chunk;
        ours_.clear();
    }
    bool ended() const noexcept { return range_.chunk >= range_.end; }
    // Lets go of the snapshot that it reads.
    void close() noexcept {
        range_ = {};
        reader_.reset();
    }

    // Returns the bytes copied. `whole`: what is being installed.
    template <class Writer>
    result<u64> step(Store& from, Writer& into, const snapshot_manifest& whole) noexcept {
        u64 copied = 0;
        if constexpr (possible) {
            if (!ready(from)) range_.chunk = range_.end;
            while (!ended() && copied < step_bytes) {
                const u64 chunk = range_.chunk++;
                const u64 offset = chunk * whole.chunk_bytes;
                const u64 bytes =
                    std::min<u64>(whole.chunk_bytes, whole.sections[range_.section].bytes - offset);
                if (!same(chunk) || into.holds(range_.section, offset, bytes)) continue;
                result<chunk_t> read =
                    reader_->read(range_.base_section, offset, static_cast<u32>(bytes));
                if (!read || read->bytes.size() != bytes) {
                    range_.chunk = range_.end;
                    break;
                }
                const result<void> written =
                    into.write({range_.section, offset, std::move(read->bytes), false, false});
                if (!written) return written.why();
                copied += bytes;
            }
        }
        return copied;
    }

private:
    using chunk_t = raftkit::chunk;
    static constexpr u64 step_bytes = u64{1} << 20;

    bool ready(Store& from) noexcept {
        if (!reader_ || reader_->manifest().meta.id != range_.base) {
            reader_.reset();
            result<typename Store::reader> opened = from.open(range_.base);
            if (!opened) return false;
            reader_.emplace(std::move(*opened));
        }
        if (range_.digests.empty() || !ours_.empty()) return true;
        const snapshot_manifest& base = reader_->manifest();
        const u64 chunks =
            (base.sections[range_.base_section].bytes + base.chunk_bytes - 1) / base.chunk_bytes;
        range_.end = std::min(range_.end, chunks);
        if (ended()) return false;
        ours_.resize(static_cast<std::size_t>(range_.end - range_.chunk));
        return bool(reader_->digests(range_.base_section, range_.chunk,
                                     std::span(ours_.data(), ours_.size())));
    }
    bool same(u64 chunk) const noexcept {
        if (range_.digests.empty()) return true;
        const auto at = static_cast<std::size_t>(chunk - first_);
        return ours_[at] == range_.digests[at];
    }

    reuse_range range_;
    u64 first_ = 0;                        // where it began
    detail::lean_vector<digest128> ours_;  // from there on
    detail::lean_optional<typename Store::reader> reader_;
};

RAFTKIT_NAMESPACE_END
