#pragma once
// A snapshot store that implements leftover(), which returns the chunks of an interrupted install.
// A test can inject one defect at a time into that function. The rest of the store is a
// crooked_store (crooked_store.hpp) with no defect enabled.

#include <support/crooked_store.hpp>

namespace conform_support {

enum class leftover_defect {
    none,
    offers_a_stored_one,
    takes_its_own,
    tells_no_sections,
    tells_other_digests,
    ends_at_create,
    fills_holes,
    blocks_the_install,
    offers_twice,
};

struct crooked_leftover {
    leftover_defect how;
    snapshot_manifest of;
    std::vector<chunk> came;
};

class crooked_leftover_reader {
public:
    explicit crooked_leftover_reader(crooked_store_reader whole) : whole_(std::move(whole)) {}
    explicit crooked_leftover_reader(std::shared_ptr<crooked_leftover> left)
        : left_(std::move(left)) {}

    const snapshot_manifest& manifest() const noexcept {
        return whole_ ? whole_->manifest() : left_->of;
    }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
        if (whole_) return whole_->read(section, offset, bytes_max);
        for (const chunk& each : left_->came) {
            if (each.section == section && each.offset == offset)
                return chunk{section, offset, each.bytes.share(), false, false};
        }
        if (left_->how != leftover_defect::fills_holes) return error{errc::corrupt, 0, "a hole"};
        return chunk{section, offset, buffer::copy_of(std::vector<std::byte>(bytes_max)), false,
                     false};
    }
    result<void> digests(u32 section, u64 first, std::span<digest128> into) {
        const u32 bytes = manifest().chunk_bytes;
        for (digest128& each : into) {
            const result<chunk> got = read(section, first++ * bytes, bytes);
            if (!got) return got.why();
            each = digest_of(got->bytes.bytes());
            if (left_ && left_->how == leftover_defect::tells_other_digests) ++each[0];
        }
        return {};
    }

private:
    std::optional<crooked_store_reader> whole_;
    std::shared_ptr<crooked_leftover> left_;
};

class crooked_leftovers : public crooked_store {
public:
    using reader = crooked_leftover_reader;

    crooked_leftovers(const std::shared_ptr<store_home>& home, leftover_defect how)
        : crooked_store(home), place_(home), how_(how) {}

    result<writer> create(const snapshot_manifest& asked) {
        if (const auto left = lent_.lock()) {
            if (how_ == leftover_defect::blocks_the_install) return error{errc::busy, 0, "lent"};
            if (how_ == leftover_defect::ends_at_create) left->came.clear();
        } else {
            begun_ = asked;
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
        const auto staged = place_->staged.find(store_home::key(begun_.meta.id));
        if (staged == place_->staged.end() && how_ == offers_a_stored_one)
            return open(begun_.meta.id);
        const bool own = wanted.meta.id == begun_.meta.id && how_ != takes_its_own;
        if (staged == place_->staged.end() || own) return error{errc::not_found, 0, "none"};
        const auto left = std::make_shared<crooked_leftover>(crooked_leftover{how_, begun_, {}});
        if (how_ == tells_no_sections) left->of.sections.clear();
        for (const chunk& each : staged->second)
            left->came.push_back({each.section, each.offset, each.bytes.share(), false, false});
        if (how_ != offers_twice) place_->staged.erase(staged);
        lent_ = left;
        return reader(left);
    }

private:
    std::shared_ptr<store_home> place_;
    leftover_defect how_;
    snapshot_manifest begun_;
    std::weak_ptr<crooked_leftover> lent_;
};
static_assert(need::leftover_store<crooked_leftovers>);

struct crooked_leftover_places {
    leftover_defect how;
    crooked_leftovers fresh() const { return {std::make_shared<store_home>(), how}; }
};

}  // namespace conform_support
