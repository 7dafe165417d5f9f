#pragma once
// A log that has just been busy fills and shrinks files for a while. That would take the disk from
// whichever system is measured next, so each measurement waits for it to end.

#include <filesystem>
#include <map>

#include "measure.hpp"

namespace bench {

struct log_directory {
    std::string path;
    unsigned spares = 0;  // the files named spare-*.log that it has when it is idle
};

struct file_listing {
    std::map<std::string, std::uintmax_t> sizes;
    bool filling = false;
    bool spares_differ = false;

    void add(const log_directory& directory) {
        unsigned spares = 0;
        // Files come and go meanwhile; an error only shows as one more change.
        std::error_code ignored;
        for (std::filesystem::directory_iterator each(directory.path, ignored), end; each != end;
             each.increment(ignored)) {
            const std::string name = each->path().filename();
            sizes[each->path()] = each->file_size(ignored);
            if (!name.starts_with("spare-")) continue;
            if (name.ends_with(".tmp")) filling = true;
            if (name.ends_with(".log")) ++spares;
        }
        if (directory.spares != 0 && spares != directory.spares) spares_differ = true;
    }
};

// Gives up after `seconds`, and says so.
inline void wait_until_quiet(const std::vector<log_directory>& all, double seconds) {
    constexpr std::int64_t moment_ns = 100'000'000;
    // A log that was busy waits three seconds before it fills or shrinks to its number of spares.
    constexpr std::int64_t recycling_ns = 3'500'000'000;
    const std::int64_t until = now_ns() + static_cast<std::int64_t>(seconds * 1e9);
    file_listing before;
    for (std::int64_t changed = now_ns(); now_ns() < until; usleep(20'000)) {
        file_listing seen;
        for (const log_directory& each : all) seen.add(each);
        if (seen.filling || seen.sizes != before.sizes) changed = now_ns();
        if (now_ns() - changed >= (seen.spares_differ ? recycling_ns : moment_ns)) return;
        before = std::move(seen);
    }
    record_warning("the logs' files still changed after " + json::number(seconds) +
                   " s, so a round may be too slow; run it again on a quiet disk");
}

}  // namespace bench
