#pragma once
// Collects the events and the first failure of a simulation, and produces the report.

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <raftkit/testing/sim/trace.hpp>
#include <raftkit/testing/simulation/options.hpp>
#include <raftkit/testing/words.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

inline std::string node_name(node_id id) { return "node " + words(id); }

// Returns `text` in quotes, with unprintable bytes escaped. A long text is shortened to the part
// around offset `at`.
inline std::string excerpt(std::string_view text, std::size_t at = 0) {
    constexpr std::size_t width = 64;
    constexpr std::string_view digits = "0123456789abcdef";
    const std::size_t from = text.size() > width && at > width / 2 ? at - width / 2 : 0;
    std::string made = from != 0 ? "...\"" : "\"";
    for (const char each : text.substr(from, width)) {
        const auto code = static_cast<unsigned char>(each);
        if (code >= ' ' && code <= '~') {
            made += each;
        } else if (each == '\n') {
            made += "\\n";
        } else {
            made += {'\\', 'x', digits[code / 16], digits[code % 16]};
        }
    }
    return made + (from + width < text.size() ? "\"..." : "\"");
}

class journal {
public:
    journal(u64 seed, const scheduler& time) noexcept : seed_(seed), time_(&time) {}

    bool ok() const noexcept { return failure_.empty(); }
    void mix(u64 word) noexcept { events_.note(word ^ static_cast<u64>(time_->now().ns)); }
    void event(const std::string& what) {
        if (!ok()) return;
        mix(crc32c(as_bytes(what)));
        events_.say(time_->now(), what);
    }
    // Records a failure. Only the first one is kept, because later ones are its consequences.
    void fail(const std::string& what, std::string_view hint) {
        if (ok()) failure_ = what + "\n  Hint: " + std::string(hint);
    }
    void not_checked(const std::string& what) {
        const std::string line = "  Not checked: " + what + ".\n";
        if (unchecked_.find(line) == std::string::npos) unchecked_ += line;
    }

    std::string heading() const {
        return "raftkit: simulation with seed " + std::to_string(seed_) + ": ";
    }
    simulation_report report() const {
        simulation_report made = counts;
        made.ok = ok();
        made.fingerprint = events_.fingerprint();
        made.text = heading() + (ok() ? success_text() : failure_text());
        return made;
    }

    simulation_report counts;

private:
    std::string success_text() const {
        return "passed (commands " + std::to_string(counts.commands) + ", restarts " +
               std::to_string(counts.restarts) + ", power cuts " +
               std::to_string(counts.power_cuts) + ", partitions " +
               std::to_string(counts.partitions) + ", snapshots " +
               std::to_string(counts.snapshots) + ", installs " + std::to_string(counts.installs) +
               (counts.retries != 0 ? ", retries " + std::to_string(counts.retries) : "") + ")\n" +
               unchecked_;
    }
    std::string failure_text() const {
        const std::string text = "FAILED\n  " + failure_ +
                                 "\n  To reproduce the failure, run seed " + std::to_string(seed_) +
                                 " with the same workload and arguments.\n";
        return events_.lines().empty()
                   ? text
                   : text + "  Most recent events (simulated time):\n" + events_.tail(10);
    }

    u64 seed_;
    const scheduler* time_;
    trace events_{true};
    std::string failure_, unchecked_;
};

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
