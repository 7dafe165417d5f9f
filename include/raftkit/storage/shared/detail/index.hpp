#pragma once
// Maps the live entries of one group to the records that contain them. An entry between the group's
// base and its last index that the index does not contain is lost.
//
// Every change also updates the live bytes in the host's extent_table.

#include <map>

#include <raftkit/storage/shared/detail/extents.hpp>
#include <raftkit/storage/shared/detail/record.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

// The live entries of one record.
struct location {
    index_t first;
    u64 sequence = 0;
    u32 count = 0;
    u32 entry_bytes = 0;  // An estimate, if only some of the record's entries are live.

    index_t last() const noexcept { return {first.value + count - 1}; }
    u64 live_bytes() const noexcept { return u64{entry_bytes} + record_overhead_bytes; }
};

class entry_index {
public:
    explicit entry_index(extent_table& extents) noexcept : extents_(&extents) {}

    // Adds entries, or gives a new location to entries that a `copy` record has moved.
    void put(const location& where) {
        count_in(where);
        if (!strays_.empty()) {
            if (const auto stray = strays_.find(where.first); stray != strays_.end())
                return count_out(std::exchange(stray->second, where));
        }
        if (sorted_.empty() || sorted_.back().last() < where.first) {
            sorted_.push_back(where);
        } else if (location& old = sorted_[position_of(where.first)];
                   old.first == where.first && old.count == where.count) {
            count_out(std::exchange(old, where));
        } else {
            strays_.emplace(where.first, where);
        }
    }
    // Discards the entries after `last`.
    void truncate_after(index_t last) noexcept {
        while (!sorted_.empty() && sorted_.back().last() > last) {
            if (!narrow(sorted_.back(), {}, last)) sorted_.pop_back();
        }
        while (!strays_.empty() && strays_.rbegin()->second.last() > last) {
            if (!narrow(strays_.rbegin()->second, {}, last))
                strays_.erase(std::prev(strays_.end()));
        }
    }
    // Discards the entries up to `base`.
    void forget_through(index_t base) {
        while (!sorted_.empty() && sorted_.front().first <= base) {
            if (!narrow(sorted_.front(), base.next(), index_max)) sorted_.pop_front();
        }
        while (!strays_.empty() && strays_.begin()->first <= base) {
            location stray = strays_.begin()->second;
            strays_.erase(strays_.begin());
            if (narrow(stray, base.next(), index_max) &&
                !strays_.emplace(stray.first, stray).second)
                count_out(stray);
        }
        if (sorted_.capacity() > 1024 && sorted_.size() * 16 < sorted_.capacity()) rebuild();
    }
    // Ends the replay. Returns false if two records claim different ranges with a common entry.
    bool finish_replay() {
        if (!strays_.empty()) rebuild();
        for (u64 at = sorted_.first(); at + 1 < sorted_.end(); ++at) {
            if (sorted_[at].last() >= sorted_[at + 1].first) return false;
        }
        return true;
    }
    // Discards the entries that are in the records of `corrupt`, and returns the smallest range of
    // indexes that contains them. Both ends are 0 if there are no such entries.
    std::pair<index_t, index_t> lose(const extent& corrupt) {
        std::pair<index_t, index_t> lost;
        u64 kept = sorted_.first();
        for (u64 at = sorted_.first(); at != sorted_.end(); ++at) {
            const location each = sorted_[at];
            if (each.sequence < corrupt.first || each.sequence > corrupt.last) {
                sorted_[kept++] = each;
                continue;
            }
            lost = {lost.first ? lost.first : each.first, each.last()};
            count_out(each);
        }
        while (sorted_.end() != kept) sorted_.pop_back();
        return lost;
    }

    // Returns the location of the first entry at or after `index`, or null.
    const location* find_from(index_t index) const noexcept {
        const u64 at = position_of(index);
        return at != sorted_.end() ? &sorted_[at] : nullptr;
    }
    // Returns the location of the entry `index`, or null.
    const location* find(index_t index) const noexcept {
        const location* found = find_from(index);
        return found != nullptr && found->first <= index ? found : nullptr;
    }
    // Returns the last index up to which no entry after `base` is lost.
    index_t intact_through(index_t base) const noexcept {
        for (u64 at = position_of(base.next());
             at != sorted_.end() && sorted_[at].first <= base.next(); ++at)
            base = sorted_[at].last();
        return base;
    }
    u64 entries() const noexcept { return entries_; }
    u64 live_bytes() const noexcept { return live_bytes_; }

private:
    u64 position_of(index_t index) const noexcept {
        u64 low = sorted_.first(), high = sorted_.end();
        while (low < high) {
            const u64 middle = low + (high - low) / 2;
            sorted_[middle].last() < index ? low = middle + 1 : high = middle;
        }
        return low;
    }
    void count_in(const location& where) noexcept {
        extents_->add_live(where.sequence, where.live_bytes());
        entries_ += where.count;
        live_bytes_ += where.live_bytes();
    }
    void count_out(const location& where) noexcept {
        extents_->remove_live(where.sequence, where.live_bytes());
        entries_ -= where.count;
        live_bytes_ -= where.live_bytes();
    }
    // Limits `where` to the entries from `first` to `last`. Returns false if none remains.
    bool narrow(location& where, index_t first, index_t last) noexcept {
        count_out(where);
        first = std::max(first, where.first);
        last = std::min(last, where.last());
        if (first > last) return false;
        const u64 count = last.value - first.value + 1;
        where = {first, where.sequence, static_cast<u32>(count),
                 static_cast<u32>(where.entry_bytes * count / where.count)};
        count_in(where);
        return true;
    }
    // Merges the strays into a new ring that is no larger than necessary.
    void rebuild() {
        ring<location> merged;
        auto stray = strays_.begin();
        for (; !sorted_.empty(); sorted_.pop_front()) {
            for (; stray != strays_.end() && stray->first < sorted_.front().first; ++stray)
                merged.push_back(stray->second);
            merged.push_back(sorted_.front());
        }
        for (; stray != strays_.end(); ++stray) merged.push_back(stray->second);
        strays_.clear();
        sorted_ = std::move(merged);
    }

    extent_table* extents_;
    ring<location> sorted_;
    // Only during replay: copies whose originals are gone, and that precede entries in `sorted_`.
    // Inserting each of them there would take quadratic time.
    std::map<index_t, location> strays_;
    u64 entries_ = 0, live_bytes_ = 0;
};

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
