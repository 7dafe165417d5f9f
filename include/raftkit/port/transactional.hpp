#pragma once
// The types that a transactional state machine exchanges with its node. Such a state machine is
// durable, commits once per batch of entries, and stores raftkit's own records in the same
// transaction (docs/guides/state-machines.md):
//
//   apply, apply ... ─▶ commit_batch(batch) ─▶ replies, reads and watches
//   startup or restore ─▶ load_records(sink)

#include <string>
#include <string_view>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace transactional {

/// A part of the deduplication table or of the replicated clock. Both strings are binary, and the
/// key has at most 265 bytes.
struct record {
    std::string_view key, value;

    /// Returns true if the state machine must delete the key. A stored value is never empty.
    bool erased() const noexcept { return value.empty(); }
};

/// Receives the stored records in load_records(). It is not thread-safe.
class record_sink {
    struct sizes {
        std::size_t key, value;
    };

public:
    class iterator {
    public:
        iterator(const sizes* at, const char* bytes) noexcept : at_(at), bytes_(bytes) {}
        record operator*() const noexcept {
            return {{bytes_, at_->key}, {bytes_ + at_->key, at_->value}};
        }
        iterator& operator++() noexcept {
            bytes_ += at_->key + at_->value;
            ++at_;
            return *this;
        }
        bool operator==(const iterator& other) const noexcept { return at_ == other.at_; }

    private:
        const sizes* at_;
        const char* bytes_;
    };

    /// Copies one record. The order of the calls does not matter.
    void add(std::string_view key, std::string_view value) {
        sizes_.push_back({key.size(), value.size()});
        bytes_.append(key).append(value);
    }
    /// Iterates over the records. The next add() invalidates the iterators and the records.
    iterator begin() const noexcept { return {sizes_.begin(), bytes_.data()}; }
    iterator end() const noexcept { return {sizes_.end(), nullptr}; }

private:
    raftkit::detail::lean_vector<sizes> sizes_;
    std::string bytes_;
};

/// The argument of commit_batch(): a log position, and the records that have changed since the
/// previous batch. No key occurs twice. The records are valid until commit_batch() returns.
class batch : public record_sink {
public:
    explicit batch(log_id last) noexcept : at_(last) {}

    /// Returns the batch's last entry, which durable_index() must return after a restart.
    log_id at() const noexcept { return at_; }

private:
    log_id at_;
};

}  // namespace transactional

RAFTKIT_NAMESPACE_END
