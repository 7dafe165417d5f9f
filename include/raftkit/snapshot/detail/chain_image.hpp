#pragma once
// A snapshot image that merges a stored chain of deltas into the full state.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/concepts/state_machine.hpp>
#include <raftkit/snapshot/detail/chain_sections.hpp>
#include <raftkit/snapshot/read_through.hpp>

RAFTKIT_NAMESPACE_BEGIN

// The chain is opened on first use, because a store may be called only on the work executor.
template <class Store>
class chain_image {
public:
    chain_image(Store& store, snapshot_id id) noexcept : store_(&store), id_(id) {}

    section_meta section() const {
        open();
        section_meta described;
        if (section_ < wrappers_.size()) {
            described.name = chain_->manifest().sections[wrappers_[section_]].name;
        } else {
            const std::size_t own = section_ - wrappers_.size();
            described.name = own == 0 ? "state" : "state-" + std::to_string(own);
        }
        return described;
    }
    result<image_step> next(std::span<std::byte> chunk) noexcept {
        open();
        if (open_failure_) return open_failure_;
        const result<image_step> step =
            section_ < wrappers_.size() ? copy_wrapper(chunk) : merge_next(chunk);
        if (step && step->end_of_section) ++section_;
        return step;
    }

private:
    using own_reader = detail::application_reader<typename Store::reader>;

    void open() const {
        if (chain_ || open_failure_) return;
        result<typename Store::reader> opened = store_->open(id_);
        open_failure_ = opened.why();
        if (!opened) return;
        chain_.emplace(std::move(*opened));
        wrappers_ = detail::chain_sections(chain_->manifest()).wrappers;
    }
    result<image_step> copy_wrapper(std::span<std::byte> into) noexcept {
        place_.section = wrappers_[section_];
        const result<chunk> part = next_chunk(*chain_, place_, static_cast<u32>(into.size()));
        if (!part) return part.why();
        std::copy_n(part->bytes.bytes().data(), part->bytes.size(), into.data());
        return image_step{part->bytes.size(), part->end_of_section, false};
    }
    result<image_step> merge_next(std::span<std::byte> into) noexcept {
        if (!merged_) merged_.emplace(own_reader(std::move(*chain_)));
        return merged_->next(into);
    }

    Store* store_;
    snapshot_id id_;
    // These are mutable because section(), which must be const, is called before next().
    mutable std::optional<typename Store::reader> chain_;
    mutable detail::lean_vector<u32> wrappers_;
    mutable error open_failure_;
    std::size_t section_ = 0;
    read_place place_;
    std::optional<typename Store::merge::template image<own_reader>> merged_;
};

RAFTKIT_NAMESPACE_END
