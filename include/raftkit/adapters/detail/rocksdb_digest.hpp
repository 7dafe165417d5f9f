#pragma once
// A digest of the application's rows: the sum of their hashes. Each batch updates it, and stores it
// under the key 'h' as u64 sum | u64 log index.
//
// Invariant: the stored sum is used only if its index is the database's position. Otherwise a
// program without a digest has written since, and one scan computes the sum again.

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <raftkit/adapters/detail/rocksdb_database.hpp>
#include <raftkit/base/checksum.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class rocksdb_digest {
public:
    explicit rocksdb_digest(const rocksdb_database& database) noexcept : database_(database) {}

    u64 value() const noexcept { return sum_; }

    error open() {
        const result<bool> found = read(digest_key);
        if (!found) return found.why();
        byte_reader stored(as_bytes(value_));
        sum_ = stored.take_u64();
        if (*found && stored.take_u64() == database_.position().index.value) return {};
        sum_ = 0;
        const rocksdb::Slice prefix(&rocksdb_database::data_prefix, 1);
        const std::unique_ptr<rocksdb::Iterator> rows(
            database_.engine().NewIterator(rocksdb_database::scan_options()));
        for (rows->Seek(prefix); rows->Valid() && rows->key().starts_with(prefix); rows->Next())
            sum_ += hash_of(rows->key().ToStringView(), rows->value().ToStringView());
        return database_.error_of(rows->status());
    }

    /// Accounts for a write that the database has not seen yet. An erased key has no value.
    error update(const std::string& key, const std::optional<std::string>& value) {
        result<bool> found = false;
        (void)retry_during_shortage([&] { return (found = read(key)).why(); });
        if (found && *found) sum_ -= hash_of(key, value_);
        if (value) sum_ += hash_of(key, *value);
        return found.why();
    }

    error store(rocksdb::WriteBatch& batch, index_t at) const {
        std::array<std::byte, 2 * sizeof(u64)> encoded{};
        store_le(encoded.data(), sum_);
        store_le(encoded.data() + sizeof(u64), at.value);
        return database_.error_of(batch.Put(digest_key, as_text(encoded)));
    }

private:
    static constexpr std::string_view digest_key = "h";

    static u64 hash_of(std::string_view key, std::string_view value) noexcept {
        std::array<std::byte, sizeof(u64)> key_size{};
        store_le(key_size.data(), u64{key.size()});
        digest128_builder hash;
        for (const byte_span each : {byte_span(key_size), as_bytes(key), as_bytes(value)})
            hash.update(each);
        return hash.finish()[0];
    }
    // Returns whether `key` exists, and stores its value in `value_`.
    result<bool> read(std::string_view key) {
        const auto status = database_.engine().Get(rocksdb::ReadOptions(), key, &value_);
        if (status.ok() || status.IsNotFound()) return status.ok();
        return database_.read_error_of(status);
    }

    const rocksdb_database& database_;
    std::string value_;
    u64 sum_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
