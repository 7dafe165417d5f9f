#pragma once
// Ratios measured side by side: google-benchmark interleaves the repetitions of all benchmarks at
// random, and this reporter divides the median of each by the median of its control in the same
// run. Benchmarks are named <kind>/<case>; the control of <kind>/<case> is floor/<case>.

#include <benchmark/benchmark.h>

#include <algorithm>
#include <cstdio>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "measure.hpp"
#include "neighbour.hpp"

namespace bench {

inline double median(std::vector<double> of) {
    std::sort(of.begin(), of.end());
    return of.empty() ? 0 : of[of.size() / 2];
}

class ratio_reporter : public benchmark::ConsoleReporter {
public:
    // Gives the figure of <kind>/<argument> without its rounds: name, metric and what is wanted.
    using describer = figure (*)(const std::string& kind, int argument);
    explicit ratio_reporter(describer describe)
        : ConsoleReporter(isatty(STDOUT_FILENO) != 0 ? OO_Defaults : OO_Tabular),
          describe_(describe) {}

    int exit_status() const { return failed_ ? 1 : 0; }
    void ReportRuns(const std::vector<Run>& runs) override {
        for (const Run& each : runs) {
            failed_ = failed_ || each.error_occurred;
            if (each.run_type != Run::RT_Iteration || each.error_occurred) continue;
            const double items = counter(each, "items_per_second");
            if (items > 0) {
                const std::string name = each.run_name.function_name + "/" + each.run_name.args;
                rounds_[name].push_back({1e9 / items, counter(each, width_counter)});
            }
        }
        ConsoleReporter::ReportRuns(runs);
    }
    void Finalize() override {
        std::printf(
            "\nns an item, min / median / max of the rounds that no neighbour disturbed; ratio of "
            "medians to the floor of the same run\n");
        for (const auto& [name, all] : rounds_) {
            const std::vector<double> rounds = counted(all);
            if (rounds.size() < rounds_min) {
                std::printf("%-24s only %zu of %zu rounds count: run it again\n", name.c_str(),
                            rounds.size(), all.size());
                continue;
            }
            const auto [low, high] = std::minmax_element(rounds.begin(), rounds.end());
            std::printf("%-24s %8.1f / %8.1f / %8.1f  (%zu of %zu)", name.c_str(), *low,
                        median(rounds), *high, rounds.size(), all.size());
            const auto control = rounds_.find("floor" + name.substr(name.find('/')));
            if (control != rounds_.end() && control->first != name &&
                counted(control->second).size() >= rounds_min)
                std::printf("   x %.2f", median(rounds) / median(counted(control->second)));
            std::printf("\n");
        }
        std::printf("\nthe same round by round, min / median / max\n");
        for (const auto& [name, all] : rounds_) report_figure(name, counted(all));
        print_load("now");
    }

private:
    static constexpr std::size_t rounds_min = 5;
    struct round {
        double nanoseconds, width;  // width 0: not watched
    };

    static double counter(const Run& of, const char* name) {
        const auto at = of.counters.find(name);
        return at != of.counters.end() ? double(at->second) : 0;
    }
    std::vector<double> counted(const std::vector<round>& all) const {
        double best = std::numeric_limits<double>::max();
        for (const auto& [name, rounds] : rounds_) {
            for (const round& each : rounds) best = std::min(best, each.width);
        }
        std::vector<double> made;
        for (const round& each : all) {
            if (each.width <= best * width_disturbed) made.push_back(each.nanoseconds);
        }
        return made;
    }
    void report_figure(const std::string& name, const std::vector<double>& rounds) const {
        if (rounds.empty())
            return record_not_run(name, "a neighbour disturbed every round; run it again");
        const std::string kind = name.substr(0, name.find('/'));
        const std::string argument = name.substr(kind.size() + 1);
        figure made = describe_(kind, std::stoi(argument));
        made.measured = {kind, rounds};
        const auto control = rounds_.find("floor/" + argument);
        if (kind != "floor" && control != rounds_.end())
            made.baseline = {"floor", counted(control->second)};
        if (made.baseline.rounds.empty())
            return record(
                {made.name, made.metric, made.direction, made.measured, {}, {}, made.parameters});
        std::printf("%-14s", made.name.c_str());
        print_and_record(made);
    }

    describer describe_;
    bool failed_ = false;
    std::map<std::string, std::vector<round>> rounds_;
};

}  // namespace bench
