#pragma once
// For tests alone: takes every snapshot, says how large it was, and keeps nothing. So a test can
// measure what a save costs without a disk, or keep a log short whose node never starts again: the
// log gives up what the snapshot stood for. Nobody can install from such a node, and it installs
// nothing itself, so a node takes this store only if its policies say that they know:
//
//   struct test_policies : manual_policies {
//       static constexpr bool discards_snapshots = true;
//   };

#include <utility>
#include <vector>

#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/store/frame_builder.hpp>

RAFTKIT_NAMESPACE_BEGIN

class discard_snapshots {
public:
    static constexpr bool discards = true;

    class writer {
    public:
        explicit writer(detail::frame_builder builder) noexcept : builder_(std::move(builder)) {}

        result<void> begin_section(const section_meta& of) noexcept {
            return builder_.begin_section(of);
        }
        result<void> write(const chunk& piece) noexcept {
            return builder_.write(
                piece, [](u32, u64, byte_span, const digest128&) { return result<void>(); });
        }
        result<snapshot_manifest> publish() noexcept {
            return builder_.finish(
                [](u32, u64, mutable_byte_span) { return result<void>(gone()); });
        }
        void took(duration time) noexcept { builder_.took(time); }

    private:
        detail::frame_builder builder_;
    };
    class reader {
    public:
        const snapshot_manifest& manifest() const noexcept { return manifest_; }
        result<chunk> read(u32, u64, u32) noexcept { return gone(); }

    private:
        snapshot_manifest manifest_;
    };

    result<store_report> recover(const identity&) noexcept { return store_report{}; }
    result<writer> create(const snapshot_manifest& asked) noexcept {
        if (!asked.sections.empty()) return gone();  // an install: its state would be read next
        result<detail::frame_builder> builder = detail::frame_builder::of(asked);
        if (!builder) return builder.why();
        return writer(std::move(*builder));
    }
    result<reader> open(snapshot_id) noexcept { return gone(); }
    result<std::vector<snapshot_manifest>> list() noexcept {
        return std::vector<snapshot_manifest>();
    }
    result<void> remove(snapshot_id) noexcept { return gone(); }
    result<void> settle(snapshot_id) noexcept { return gone(); }

private:
    static error gone() noexcept { return {errc::not_found, 0, detail::store_errors.discarded}; }
};

static_assert(keeping_store<discard_snapshots> && discarding_store<discard_snapshots>);

RAFTKIT_NAMESPACE_END
