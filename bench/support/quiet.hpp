#pragma once
// A log that has just been busy fills and shrinks files for a while. That would take the disk from
// whichever system is measured next, so each measurement waits for it to end.

#include <filesystem>
#include <map>

#include "support/cluster.hpp"

namespace bench {

struct file_listing {
    std::map<std::string, std::uintmax_t> sizes;
    bool filling = false;         // a spare is being made
    bool spares_missing = false;  // a log has fewer than it is set to keep
};

inline void list_files(const cluster& of, file_listing& into) {
    for (const std::string& directory : of.directories()) {
        unsigned spares = 0;
        // Files come and go meanwhile; an error only shows as one more change.
        std::error_code ignored;
        for (std::filesystem::directory_iterator each(directory, ignored), end; each != end;
             each.increment(ignored)) {
            const std::string name = each->path().filename();
            into.sizes[each->path()] = each->file_size(ignored);
            if (!name.starts_with("spare-")) continue;
            if (name.ends_with(".tmp")) into.filling = true;
            if (name.ends_with(".log")) ++spares;
        }
        if (spares < of.spares()) into.spares_missing = true;
    }
}

// Returns false if files were still changing when the time was up.
inline bool wait_until_quiet(const std::vector<std::unique_ptr<cluster>>& all, double seconds) {
    constexpr std::int64_t moment_ns = 100'000'000;
    // A log may choose to stay below its number of spares; then it starts no fill for this long.
    constexpr std::int64_t spares_missing_ns = 1'000'000'000;
    const std::int64_t until = now_ns() + static_cast<std::int64_t>(seconds * 1e9);
    file_listing before;
    for (std::int64_t changed = now_ns(); now_ns() < until; usleep(20'000)) {
        file_listing seen;
        for (const auto& each : all) list_files(*each, seen);
        if (seen.filling || seen.sizes != before.sizes) changed = now_ns();
        if (now_ns() - changed >= (seen.spares_missing ? spares_missing_ns : moment_ns))
            return true;
        before = std::move(seen);
    }
    return false;
}

}  // namespace bench
