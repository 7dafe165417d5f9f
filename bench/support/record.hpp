#pragma once
// The format in which a benchmark reports its results to `run.sh`: one line of JSON per figure,
// appended to the file that BENCH_RECORDS names. `record.py` writes the same format for the
// scripts.

#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

namespace bench {

enum class better { higher, lower };

/// One system's result in each round.
struct series {
    std::string system;
    std::vector<double> rounds;
};

/// A numeric setting of a benchmark case, such as the payload size. Results that differ in only one
/// parameter are plotted as a curve.
struct parameter {
    std::string name;
    double value = 0;
};

struct figure {
    /// The name of the benchmark case. Together with the metric and the names of the systems, it
    /// identifies this result.
    std::string name;
    std::string metric;  ///< The measured quantity with its unit, such as "latency us".
    better is = better::higher;
    series of;
    series beside{};  ///< The baseline's result in each round. Empty if there is no baseline.
    /// The target for the ratio of `of` to the baseline `beside`. Without a baseline, it is the
    /// target for the measured value itself.
    std::optional<double> wanted{};
    std::vector<parameter> at{};
};

/// Returns each round's ratio to the baseline, or the plain values if there is no baseline.
inline std::vector<double> ratios_of(const figure& one) {
    if (one.beside.system.empty()) return one.of.rounds;
    std::vector<double> made;
    for (std::size_t k = 0; k < one.of.rounds.size() && k < one.beside.rounds.size(); ++k) {
        if (one.beside.rounds[k] > 0) made.push_back(one.of.rounds[k] / one.beside.rounds[k]);
    }
    return made;
}

namespace json {

inline std::string text(const std::string& of) {
    std::string made = "\"";
    for (const char each : of) {
        if (each == '"' || each == '\\') made += '\\';
        made += static_cast<unsigned char>(each) < ' ' ? ' ' : each;
    }
    return made + '"';
}
inline std::string number(double of) {
    if (!std::isfinite(of)) return "null";
    char digits[32];
    std::snprintf(digits, sizeof digits, "%.9g", of);
    return digits;
}
inline std::string object(const series& of) {
    if (of.system.empty()) return "null";
    std::string rounds;
    for (const double each : of.rounds) rounds += (rounds.empty() ? "" : ",") + number(each);
    return R"({"system":)" + text(of.system) + R"(,"rounds":[)" + rounds + "]}";
}
inline void append(const std::string& line) {
    const char* path = std::getenv("BENCH_RECORDS");
    if (path == nullptr) return;
    std::FILE* file = std::fopen(path, "ae");
    if (file != nullptr && std::fprintf(file, "%s\n", line.c_str()) > 0 && std::fclose(file) == 0)
        return;
    std::fprintf(stderr, "cannot append to %s: set BENCH_RECORDS to a file that can be written\n",
                 path);
    std::exit(1);
}

}  // namespace json

inline void record(const figure& one) {
    std::string at;
    for (const parameter& each : one.at)
        at += (at.empty() ? "" : ",") + json::text(each.name) + ":" + json::number(each.value);
    json::append(R"({"name":)" + json::text(one.name) + R"(,"metric":)" + json::text(one.metric) +
                 R"(,"better":)" + json::text(one.is == better::higher ? "higher" : "lower") +
                 R"(,"of":)" + json::object(one.of) + R"(,"beside":)" + json::object(one.beside) +
                 R"(,"wanted":)" + (one.wanted ? json::number(*one.wanted) : "null") +
                 R"(,"at":{)" + at + "}}");
}

/// Records that a system was not measured, so that readers do not assume that it was slower.
inline void record_not_run(const std::string& system, const std::string& why) {
    std::printf("%s is not run: %s\n", system.c_str(), why.c_str());
    json::append(R"({"not_run":)" + json::text(system) + R"(,"why":)" + json::text(why) + "}");
}

/// Records a caveat that affects how far the figures can be trusted.
inline void record_warning(const std::string& text) {
    std::printf("warning: %s\n", text.c_str());
    json::append(R"({"warning":)" + json::text(text) + "}");
}

}  // namespace bench
