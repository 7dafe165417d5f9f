#pragma once
// Collects the events and the first failure of a simulation, and produces the report.

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

#include <raftkit/testing/sim/trace.hpp>
#include <raftkit/testing/simulation/options.hpp>
#include <raftkit/testing/simulation/timeline.hpp>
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
    /// Records an event in both the report and the timeline.
    void event(node_id node, lane_row row, std::string_view style, const std::string& what) {
        event(what);
        draw(node, row, style, what);
    }
    /// Records an event in the timeline only.
    void draw(node_id node, lane_row row, std::string_view style, const std::string& what) {
        if (ok()) timeline_.events.push_back({time_->now(), node, row, style, what});
    }
    /// Starts the step of the scenario that `what` describes.
    void step(const std::string& what) {
        if (ok()) step_ = what;
        draw({}, lane_row::step, "step", what);
    }
    // Records a failure. Only the first one is kept, because later ones are its consequences.
    void fail(const std::string& what, std::string_view hint) {
        if (!ok()) return;
        failure_ = what + "\n  Hint: " + std::string(hint);
        if (!step_.empty()) failure_ += "\n  Failed step: " + step_ + ".";
        timeline_.failed_at = time_->now();
        timeline_.failed_node = running_node;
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

    /// Writes the timeline of a failed run to `path`. Returns a line for the report that names the
    /// file, or says why it could not be written.
    std::string write_timeline(const std::string& path) const {
        const std::string page = timeline_.page(heading() + "FAILED", "  " + failure_);
        std::FILE* file = std::fopen(path.c_str(), "wb");
        bool written =
            file != nullptr && std::fwrite(page.data(), 1, page.size(), file) == page.size();
        if (file != nullptr) written = std::fclose(file) == 0 && written;
        if (written) return "  Timeline: " + path + "\n";
        const std::string reason = std::strerror(errno);
        return "  The timeline could not be written to " + path + ": " + reason + ".\n";
    }

    simulation_report counts;
    node_id running_node;  // the node whose code is running, or 0

private:
    std::string success_text() const {
        const auto unless_zero = [](const char* name, u64 count) {
            return count != 0 ? name + std::to_string(count) : "";
        };
        return "passed (commands " + std::to_string(counts.commands) + ", restarts " +
               std::to_string(counts.restarts) + ", power cuts " +
               std::to_string(counts.power_cuts) + ", partitions " +
               std::to_string(counts.partitions) + ", snapshots " +
               std::to_string(counts.snapshots) + ", installs " + std::to_string(counts.installs) +
               unless_zero(", retries ", counts.retries) + unless_zero(", reads ", counts.reads) +
               unless_zero(", membership changes ", counts.membership_changes) +
               unless_zero(", clock jumps ", counts.clock_jumps) +
               unless_zero(", timers fired ", counts.timers_fired) + ")\n" + unchecked_;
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
    timeline timeline_;
    std::string failure_, unchecked_, step_;
};

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
