#include "database.hpp"

#include <algorithm>

namespace kvd {

using raftkit::i64;

bool database::erase(std::string_view key) {
    const bool expired = has_expired(key);
    if (!values_.erase(key)) return false;
    remove_expiry(key);
    if (!expired) invalidate_watches(key);
    return !expired;
}

void database::clear() {
    values_.clear();
    expiries_.clear();
}

void database::remove_expiry(std::string_view key) {
    expired_keys += has_expired(key) ? 1U : 0U;
    expiries_.erase(key);
}

void database::set_expiry(std::string_view key, const expiry& when) {
    expiries_.insert(key, when);
    invalidate_watches(key);
    // Freeing more keys than are added keeps the memory bounded at any rate of writes.
    remove_expired(2);
}

bool database::persist(std::string_view key) {
    if (has_expired(key) || !expiries_.erase(key)) return false;
    invalidate_watches(key);
    return true;
}

std::optional<watch_registration> database::valid_registration(std::string_view key) const {
    const std::optional<watch_registration> found = watches_.find(key);
    if (!found || (found->key_existed != 0) != find(key).has_value()) return std::nullopt;
    return found;
}

void database::watch(std::string_view key) {
    const auto index = static_cast<i64>(now.index);
    watch_registration entry = valid_registration(key).value_or(
        watch_registration{.first_index = index, .key_existed = find(key) ? 1 : 0});
    // A registration from the backup of another cluster can have a higher index.
    entry.first_index = std::min(entry.first_index, index);
    entry.deadline_ms = now.clock_ms + watch_lifetime_ms;
    ++entry.watchers;
    watches_.insert(key, entry);
}

bool database::release_watch(std::string_view key, raftkit::u64 index) {
    std::optional<watch_registration> entry = watches_.find(key);
    if (!entry || static_cast<raftkit::u64>(entry->first_index) > index) return false;
    const bool unchanged = valid_registration(key).has_value();
    if (unchanged && --entry->watchers > 0) {
        watches_.insert(key, *entry);
    } else {
        watches_.erase(key);
    }
    return unchanged;
}

raftkit::instant database::next_due() const {
    // A deadline of more than a century would overflow when the node converts it to its own clock.
    constexpr i64 century_ms = i64{100} * 365 * 24 * 3'600'000;
    const i64 first = std::min(expiries_.first_deadline_ms(), watches_.first_deadline_ms());
    if (first > century_ms) return raftkit::never;
    return raftkit::instant{} + raftkit::milliseconds(std::max<i64>(first + 1, 0));
}

void database::remove_expired(i64 count) {
    constexpr std::size_t bytes_per_key = 16384;
    while (count > 0 && expiries_.first_deadline_ms() < now.clock_ms) {
        const std::string key = expiries_.pop_first();
        const raftkit::u64 before = values_.bytes();
        values_.erase(key);
        count -= 1 + static_cast<i64>((before - values_.bytes()) / bytes_per_key);
        ++expired_keys;
    }
    for (; count > 0 && watches_.first_deadline_ms() < now.clock_ms; --count) watches_.pop_first();
}

}  // namespace kvd
