#pragma once
// The keys that one connection watches. The replicated side of WATCH is in database.hpp.

#include <map>
#include <string>
#include <string_view>

#include <raftkit/base/bytes.hpp>

namespace kvd {

struct watch_list {
    /// The limit for `bytes`. EXEC copies the list into its log entry.
    static constexpr std::size_t bytes_max = std::size_t{512} * 1024;

    /// The indexes of a WATCH that has failed, and of one that has not completed yet. Every
    /// registration is newer than `failed`, so a transaction that depends on such a key is aborted.
    static constexpr raftkit::u64 failed = 0, in_progress = ~raftkit::u64{0};

    /// Returns the space that a watched key needs in a log entry, with its index and two lengths.
    static std::size_t bytes_of(std::string_view key) { return key.size() + 16; }

    /// Returns true if EXEC does not depend on any WATCH.
    bool empty() const { return keys.empty() && !was_rejected; }

    /// For each key, the log index of its WATCH.
    std::map<std::string, raftkit::u64, std::less<>> keys;
    std::size_t bytes = 0;
    /// True if a WATCH has failed and its keys are not in `keys`, for example because of
    /// `bytes_max`. The next transaction is then aborted.
    bool was_rejected = false;
};

}  // namespace kvd
