#pragma once
// The keys and values as commands see them, with expiry times and the registrations of WATCH. A key
// without either costs no more than its entry in `values_`.
//
// A key is absent as soon as the replicated clock has passed its deadline. Its memory is freed
// later, in small steps that are the same on every replica.
//
// WATCH stores a registration for the key, and every change of the key deletes that registration.
// EXEC succeeds only if the registration that its WATCH joined still exists. Deleted keys therefore
// need no tombstones.

#include <optional>
#include <string_view>

#include <raftkit/base/instant.hpp>
#include <raftkit/snapshot/capture/persistent_map.hpp>

#include "deadline_map.hpp"

namespace kvd {

/// The time at which a command runs.
struct command_time {
    raftkit::i64 clock_ms = 0;  ///< The replicated clock.
    raftkit::i64 unix_ms = 0;   ///< The leader's wall clock. It is 0 for a read outside the log.
    raftkit::u64 index = 0;     ///< The log index. It is 0 for a read outside the log.
};

struct expiry {
    /// The last time of the replicated clock at which the key exists.
    raftkit::i64 deadline_ms = 0;
    /// The reply to PEXPIRETIME. It does not affect the expiry.
    raftkit::i64 unix_ms = 0;
};

struct watch_registration {
    raftkit::i64 deadline_ms = 0;  ///< When to delete the registration if it was never released.
    raftkit::i64 first_index = 0;  ///< The log index of the WATCH that created the registration.
    raftkit::i64 watchers = 0;
    raftkit::i64 key_existed = 0;  ///< Expiry and FLUSHALL are detected by comparing this flag.
};

class database {
public:
    /// How long a WATCH stays valid. The limit frees the registrations of a crashed node's clients.
    static constexpr raftkit::i64 watch_lifetime_ms = 3'600'000;

    explicit database(raftkit::u64 seed) : values_(seed), expiries_(seed), watches_(seed) {}
    database(raftkit::persistent_map values, deadline_map<expiry> expiries,
             deadline_map<watch_registration> watches)
        : values_(std::move(values)),
          expiries_(std::move(expiries)),
          watches_(std::move(watches)) {}

    /// The time of the current command. Set it before calling any function below.
    command_time now;

    /// Returns the value of `key`, unless the key is missing or has expired. The view is valid
    /// until the next change.
    std::optional<std::string_view> find(std::string_view key) const {
        const auto value = values_.find(key);
        if (!value || has_expired(key)) return std::nullopt;
        return raftkit::as_text(*value);
    }
    bool has_expired(std::string_view key) const {
        return expiries_.first_deadline_ms() < now.clock_ms && is_past(expiries_.find(key));
    }

    /// Sets the value of `key`, and removes its expiry time.
    void set(std::string_view key, std::string_view value) {
        if (!expiries_.empty()) remove_expiry(key);
        update(key, value);
    }
    /// Sets the value of `key`. If the key exists, it keeps its expiry time.
    void update(std::string_view key, std::string_view value) {
        if (has_expired(key)) remove_expiry(key);
        invalidate_watches(key);
        values_.insert(key, raftkit::as_bytes(value));
    }
    /// Removes `key`. Returns whether it existed.
    bool erase(std::string_view key);
    void clear();

    /// Sets the expiry time of an existing key. Invalidates the views that find() has returned.
    void set_expiry(std::string_view key, const expiry& when);
    /// Removes the expiry time of `key`. Returns whether the key exists and had an expiry time.
    bool persist(std::string_view key);

    /// Registers a watcher of `key`, which is identified by the current log index.
    void watch(std::string_view key);
    /// Releases the watch from log index `index`. Returns true if the key has not changed since.
    bool release_watch(std::string_view key, raftkit::u64 index);

    /// Returns the time of the replicated clock at which remove_expired() next has work to do.
    raftkit::instant next_due() const;
    /// Frees up to `count` expired keys and registrations. A large value counts as several keys.
    void remove_expired(raftkit::i64 count);
    /// Frees a little of the memory that clear() has left behind.
    void free_cleared() { expiries_.free_cleared(16); }

    /// Returns all stored keys, including those that have expired but are not freed yet.
    const raftkit::persistent_map& values() const { return values_; }
    const deadline_map<expiry>& expiries() const { return expiries_; }
    const deadline_map<watch_registration>& watches() const { return watches_; }

    /// The number of expired keys that this process has freed. The number is not replicated.
    raftkit::u64 expired_keys = 0;

private:
    bool is_past(const std::optional<expiry>& when) const {
        return when && when->deadline_ms < now.clock_ms;
    }
    void remove_expiry(std::string_view key);
    void invalidate_watches(std::string_view key) {
        if (!watches_.empty()) watches_.erase(key);
    }
    std::optional<watch_registration> valid_registration(std::string_view key) const;

    raftkit::persistent_map values_;
    deadline_map<expiry> expiries_;
    deadline_map<watch_registration> watches_;
};

}  // namespace kvd
