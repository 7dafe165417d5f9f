#pragma once
// A snapshot store that implements leftover(), which returns the chunks of an interrupted install.
// A test can inject one defect at a time into that function. The rest of the store is a
// crooked_store (crooked_store.hpp) with no defect enabled.

#include <support/crooked_store.hpp>

namespace conform_support {

enum class leftover_defect {
    none,
    offers_published_snapshot,
    offers_same_snapshot,
    reports_no_sections,
    reports_wrong_digests,
    discards_at_create,
    fills_holes,
    blocks_the_install,
    offers_twice,
};

struct crooked_leftover {
    leftover_defect how;
    snapshot_manifest of;
    std::vector<chunk> received;
};

class crooked_leftover_reader {
public:
    explicit crooked_leftover_reader(crooked_store_reader whole) : published_(std::move(whole)) {}
    explicit crooked_leftover_reader(std::shared_ptr<crooked_leftover> left)
        : leftover_(std::move(left)) {}

    const snapshot_manifest& manifest() const noexcept {
        return published_ ? published_->manifest() : leftover_->of;
    }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
        if (published_) return published_->read(section, offset, bytes_max);
        for (const chunk& each : leftover_->received) {
            if (each.section == section && each.offset == offset)
                return chunk{section, offset, each.bytes.share(), false, false};
        }
        if (leftover_->how != leftover_defect::fills_holes)
            return error{errc::corrupt, 0, "a hole"};
        return chunk{section, offset, buffer::copy_of(std::vector<std::byte>(bytes_max)), false,
                     false};
    }
    result<void> digests(u32 section, u64 first, std::span<digest128> into) {
        const u32 bytes = manifest().chunk_bytes;
        for (digest128& each : into) {
            const result<chunk> got = read(section, first++ * bytes, bytes);
            if (!got) return got.why();
            each = digest_of(got->bytes.bytes());
            if (leftover_ && leftover_->how == leftover_defect::reports_wrong_digests) ++each[0];
        }
        return {};
    }

private:
    std::optional<crooked_store_reader> published_;
    std::shared_ptr<crooked_leftover> leftover_;
};

class crooked_leftovers : public crooked_store {
public:
    using reader = crooked_leftover_reader;

    crooked_leftovers(const std::shared_ptr<store_home>& home, leftover_defect how)
        : crooked_store(home), home_(home), defect_(how) {}

    result<writer> create(const snapshot_manifest& asked) {
        if (const auto left = open_leftover_.lock()) {
            if (defect_ == leftover_defect::blocks_the_install) return error{errc::busy, 0, "lent"};
            if (defect_ == leftover_defect::discards_at_create) left->received.clear();
        } else {
            last_created_ = asked;
        }
        return crooked_store::create(asked);
    }
    result<reader> open(snapshot_id id) {
        result<crooked_store_reader> whole = crooked_store::open(id);
        if (!whole) return whole.why();
        return reader(std::move(*whole));
    }
    result<reader> leftover(const snapshot_manifest& wanted) {
        using enum leftover_defect;
        const auto staged = home_->staged.find(store_home::key(last_created_.meta.id));
        if (staged == home_->staged.end() && defect_ == offers_published_snapshot)
            return open(last_created_.meta.id);
        const bool own = wanted.meta.id == last_created_.meta.id && defect_ != offers_same_snapshot;
        if (staged == home_->staged.end() || own) return error{errc::not_found, 0, "none"};
        const auto left =
            std::make_shared<crooked_leftover>(crooked_leftover{defect_, last_created_, {}});
        if (defect_ == reports_no_sections) left->of.sections.clear();
        for (const chunk& each : staged->second)
            left->received.push_back({each.section, each.offset, each.bytes.share(), false, false});
        if (defect_ != offers_twice) home_->staged.erase(staged);
        open_leftover_ = left;
        return reader(left);
    }

private:
    std::shared_ptr<store_home> home_;
    leftover_defect defect_;
    snapshot_manifest last_created_;
    std::weak_ptr<crooked_leftover> open_leftover_;
};
static_assert(need::leftover_store<crooked_leftovers>);

struct crooked_leftover_places {
    leftover_defect how;
    crooked_leftovers fresh() const { return {std::make_shared<store_home>(), how}; }
};

}  // namespace conform_support
