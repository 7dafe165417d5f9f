#pragma once
// The keys and values of a state machine on RocksDB, as its commands and queries see them.
// Applications include this header through <raftkit/adapters/rocksdb.hpp>.

#include <rocksdb/db.h>

#include <algorithm>
#include <concepts>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <raftkit/adapters/detail/rocksdb_database.hpp>
#include <raftkit/typed/binary.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
class rocksdb_store;
}

namespace rocks {

/// Returns `prefix` followed by 8 bytes for each number. Keys with the same prefix sort in the
/// order of their numbers. A signed and an unsigned number give different bytes. Thread-safe.
template <std::integral... Numbers>
std::string key(std::string_view prefix, Numbers... numbers) {
    std::string bytes(prefix);
    [[maybe_unused]] const auto append = [&](u64 number) {
        for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
    };
    (append(static_cast<u64>(numbers) ^ (u64{std::is_signed_v<Numbers>} << 63)), ...);
    return bytes;
}

/// A key and its value.
template <class Value = std::string>
struct row {
    std::string key;
    Value value;
};

/// Reads and writes the application's keys. Reads see all earlier writes. A string is stored as it
/// is, and any other value is encoded with typed::binary. Use the object only during the call that
/// receives it.
///
/// After a disk failure, or a value that cannot be decoded, all reads find nothing. The adapter
/// then discards the caller's result and writes, and reports the error instead.
class transaction {
public:
    transaction(const transaction&) = delete;  // The writes to a copy would be lost.

    /// Returns the value of `key`, or nothing if the key does not exist.
    template <class Value = std::string>
    std::optional<Value> get(std::string_view key) const {
        if (failure_) return std::nullopt;
        if (const auto written = writes_.find(key); written != writes_.end())
            return written->second ? decode<Value>(std::string(*written->second)) : std::nullopt;
        std::string bytes;
        const bool found = read([&] {
            const auto status =
                database_.engine().Get(rocksdb::ReadOptions(), stored_key(key), &bytes);
            return !status.IsNotFound() && succeeded(status);
        });
        return found ? decode<Value>(std::move(bytes)) : std::nullopt;
    }

    /// Returns the first `limit` rows, in bytewise order, whose keys start with `prefix` and are
    /// not less than `from`.
    template <class Value = std::string>
    std::vector<row<Value>> scan(std::string_view prefix, std::size_t limit,
                                 std::string_view from = {}) const {
        const std::string begin = stored_key(std::max(prefix, from));
        const std::string end = end_of_prefix(stored_key(prefix));
        return read([&] { return collect<Value>(begin, end, limit, false); });
    }

    /// Returns the last `limit` rows, in descending bytewise order, whose keys start with `prefix`
    /// and are less than `before`, unless that is empty.
    template <class Value = std::string>
    std::vector<row<Value>> scan_reverse(std::string_view prefix, std::size_t limit,
                                         std::string_view before = {}) const {
        std::string end = end_of_prefix(stored_key(prefix));
        if (!before.empty()) end = std::min(end, stored_key(before));
        const std::string begin = stored_key(prefix);
        return read([&] { return collect<Value>(begin, end, limit, true); });
    }

    /// Sets `key` to `value`.
    template <class Value>
    void put(std::string_view key, const Value& value) {
        std::string& bytes = pending_value(key).emplace();
        if constexpr (std::is_convertible_v<const Value&, std::string_view>) {
            bytes = std::string_view(value);
        } else {
            bytes.resize(typed::binary::size(value));
            typed::binary::encode(value, std::as_writable_bytes(std::span(bytes)));
        }
        written_bytes_ += bytes.size();
    }

    /// Removes `key` if it exists.
    void erase(std::string_view key) { pending_value(key).reset(); }

private:
    friend class raftkit::detail::rocksdb_store;
    using database = raftkit::detail::rocksdb_database;
    // An erased key has no value. Unlike rocksdb::WriteBatchWithIndex, the map yields each key once
    // and in order, which makes the insertion into the memtable much cheaper.
    using write_map = std::map<std::string, std::optional<std::string>, std::less<>>;
    static constexpr std::size_t map_node_bytes = 128;

    explicit transaction(const database& source) : database_(source) {}

    std::optional<std::string>& pending_value(std::string_view key) {
        written_bytes_ += map_node_bytes + key.size();
        return writes_[std::string(key)];
    }
    write_map take_writes() noexcept {
        written_bytes_ = 0;
        return std::exchange(writes_, {});
    }

    // The node cannot repeat `apply`, but a read that could not open a file can be repeated.
    template <class Attempt>
    auto read(const Attempt& attempt) const {
        decltype(attempt()) value{};
        if (failure_) return value;
        (void)raftkit::detail::retry_during_shortage([&] {
            failure_ = {};
            value = attempt();
            return is_query_ ? error{} : failure_;
        });
        return value;
    }

    // Returns up to `limit` rows whose stored keys are at least `begin` and less than `end`.
    template <class Value>
    std::vector<row<Value>> collect(const std::string& begin, const std::string& end,
                                    std::size_t limit, bool is_reverse) const {
        if (limit == 0 || begin >= end) return {};
        const rocksdb::Slice lower(begin), upper(end);
        rocksdb::ReadOptions options = database::scan_options();
        options.iterate_lower_bound = &lower;
        options.iterate_upper_bound = &upper;
        const std::unique_ptr<rocksdb::Iterator> stored(database_.engine().NewIterator(options));
        const auto first = writes_.lower_bound(std::string_view(begin).substr(1));
        const auto last = end.front() == database::data_prefix
                              ? writes_.lower_bound(std::string_view(end).substr(1))
                              : writes_.end();
        std::vector<row<Value>> rows;
        const auto add = [&](std::string_view key, std::string bytes) {
            if (std::optional<Value> value = decode<Value>(std::move(bytes)))
                rows.push_back({std::string(key), std::move(*value)});
            return !failure_ && rows.size() < limit;
        };
        if (is_reverse) {
            stored->SeekToLast();
            merge(*stored, std::reverse_iterator(last), std::reverse_iterator(first), true, add);
        } else {
            stored->Seek(lower);
            merge(*stored, first, last, false, add);
        }
        if (failure_) rows.clear();
        return rows;
    }

    // Merges the stored rows with the pending writes, until `wants_more` returns false.
    void merge(rocksdb::Iterator& stored, auto written, auto written_end, bool is_reverse,
               const auto& wants_more) const {
        for (; succeeded(stored.status()); is_reverse ? stored.Prev() : stored.Next()) {
            const bool at_end = !stored.Valid();
            const std::string_view key = at_end ? "" : stored.key().ToStringView().substr(1);
            bool is_replaced = false;
            for (; written != written_end; ++written) {
                if (!at_end && (is_reverse ? written->first < key : written->first > key)) break;
                is_replaced = written->first == key;
                if (written->second && !wants_more(written->first, *written->second)) return;
            }
            if (at_end || (!is_replaced && !wants_more(key, stored.value().ToString()))) return;
        }
    }

    // The result is valid until the next call.
    const std::string& stored_key(std::string_view key) const {
        return key_.assign(1, database::data_prefix).append(key);
    }
    // Requires: `prefix` has a byte other than 0xff.
    static std::string end_of_prefix(std::string prefix) {
        prefix.resize(prefix.find_last_not_of('\xff') + 1);
        prefix.back() = static_cast<char>(prefix.back() + 1);
        return prefix;
    }
    bool succeeded(const auto& status) const {
        if (!status.ok() && !failure_) failure_ = database_.read_error_of(status);
        return status.ok();
    }
    template <class Value>
    std::optional<Value> decode(std::string&& bytes) const {
        if constexpr (std::is_same_v<Value, std::string>) {
            return std::move(bytes);
        } else {
            if (Value value{}; typed::binary::decode(raftkit::as_bytes(bytes), value)) return value;
            const error why{errc::incompatible, 0, raftkit::detail::rocksdb_errors.value_type};
            failure_ = raftkit::detail::about(why, database_.directory());
            return std::nullopt;
        }
    }

    const database& database_;
    write_map writes_;
    std::size_t written_bytes_ = 0;  // The memory of `writes_`, including overwritten values.
    mutable error failure_;
    mutable std::string key_;
    bool is_query_ = false;
};

}  // namespace rocks

RAFTKIT_NAMESPACE_END
