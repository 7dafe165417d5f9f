#pragma once
// A replicated map from keys to small records that have a deadline. It stores the expiry times of
// keys, and the registrations of WATCH.
//
// Invariant: `by_deadline_` has exactly one element for each record. Snapshots contain only the
// records, and a restore rebuilds the index.

#include <array>
#include <bit>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/snapshot/capture/persistent_map.hpp>

namespace kvd {

/// `Record` is a struct of i64 members, one of which is `deadline_ms`. A snapshot stores the
/// members in their order, in little-endian form.
template <class Record>
class deadline_map {
public:
    static constexpr raftkit::i64 no_deadline = std::numeric_limits<raftkit::i64>::max();

    explicit deadline_map(raftkit::u64 seed) : records_(seed) {}

    /// Builds the map from the records of a snapshot. Returns nothing if a record is malformed.
    static std::optional<deadline_map> from_records(raftkit::persistent_map records) {
        deadline_map map(records.seed());
        bool valid = true;
        records.for_each([&](std::string_view key, raftkit::byte_span bytes) {
            valid &= bytes.size() == sizeof(Record);
            if (valid) map.by_deadline_.emplace(decode(bytes).deadline_ms, key);
        });
        if (!valid) return std::nullopt;
        map.records_.swap(records);
        return map;
    }

    const raftkit::persistent_map& records() const { return records_; }
    bool empty() const { return records_.empty(); }

    std::optional<Record> find(std::string_view key) const {
        if (empty()) return std::nullopt;
        const auto bytes = records_.find(key);
        return bytes ? std::optional(decode(*bytes)) : std::nullopt;
    }

    /// Inserts or replaces the record of `key`.
    void insert(std::string_view key, const Record& record) {
        const std::optional<Record> old = find(key);
        if (!old || old->deadline_ms != record.deadline_ms) {
            if (old) remove_from_index(*old, key);
            // A new deadline is often the latest one.
            by_deadline_.emplace_hint(by_deadline_.end(), record.deadline_ms, key);
        }
        records_.insert(key, encode(record));
        free_cleared(2);
    }

    /// Removes the record of `key`. Returns whether there was one.
    bool erase(std::string_view key) {
        const std::optional<Record> old = find(key);
        if (!old) return false;
        remove_from_index(*old, key);
        return records_.erase(key);
    }

    /// Returns the earliest deadline, or `no_deadline`.
    raftkit::i64 first_deadline_ms() const {
        return by_deadline_.empty() ? no_deadline : by_deadline_.begin()->first;
    }

    /// Removes the record with the earliest deadline, and returns its key. Equal deadlines are
    /// ordered by key, so every replica picks the same record. The map must not be empty.
    std::string pop_first() {
        std::string key = std::move(by_deadline_.extract(by_deadline_.begin()).value().second);
        records_.erase(key);
        return key;
    }

    /// Removes all records in constant time. Later calls free their memory a little at a time.
    void clear() {
        records_.clear();
        if (!by_deadline_.empty()) cleared_.push_back(std::exchange(by_deadline_, {}));
    }

    /// Frees up to `count` index elements that clear() has left behind.
    void free_cleared(unsigned count) {
        for (; count > 0 && !cleared_.empty(); --count) {
            cleared_.back().erase(cleared_.back().begin());
            if (cleared_.back().empty()) cleared_.pop_back();
        }
    }

private:
    using fields = std::array<raftkit::i64, sizeof(Record) / sizeof(raftkit::i64)>;
    using index_key = std::pair<raftkit::i64, std::string_view>;
    struct by_deadline_and_key {
        using is_transparent = void;
        bool operator()(const index_key& left, const index_key& right) const {
            return left < right;
        }
    };
    using index = std::set<std::pair<raftkit::i64, std::string>, by_deadline_and_key>;

    static Record decode(raftkit::byte_span bytes) {
        fields values{};
        for (std::size_t k = 0; k < values.size(); ++k)
            values[k] = raftkit::load_le<raftkit::i64>(bytes.data() + k * sizeof(raftkit::i64));
        return std::bit_cast<Record>(values);
    }
    static std::array<std::byte, sizeof(Record)> encode(const Record& record) {
        const auto values = std::bit_cast<fields>(record);
        std::array<std::byte, sizeof(Record)> bytes{};
        for (std::size_t k = 0; k < values.size(); ++k)
            raftkit::store_le(bytes.data() + k * sizeof(raftkit::i64), values[k]);
        return bytes;
    }
    void remove_from_index(const Record& record, std::string_view key) {
        by_deadline_.erase(by_deadline_.find(index_key(record.deadline_ms, key)));
    }

    raftkit::persistent_map records_;
    index by_deadline_;
    std::vector<index> cleared_;  // None of these is empty.
};

}  // namespace kvd
