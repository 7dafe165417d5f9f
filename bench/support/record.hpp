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
    better direction = better::higher;
    series measured;
    series baseline{};  ///< The baseline's result in each round. Empty if there is no baseline.
    /// The target for the ratio of `measured` to `baseline`. Without a baseline, it is the
    /// target for the measured value itself.
    std::optional<double> target{};
    std::vector<parameter> parameters{};
};

/// Returns each round's ratio to the baseline, or the plain values if there is no baseline.
inline std::vector<double> ratios_of(const figure& fig) {
    if (fig.baseline.system.empty()) return fig.measured.rounds;
    std::vector<double> out;
    for (std::size_t k = 0; k < fig.measured.rounds.size() && k < fig.baseline.rounds.size(); ++k) {
        if (fig.baseline.rounds[k] > 0)
            out.push_back(fig.measured.rounds[k] / fig.baseline.rounds[k]);
    }
    return out;
}

namespace json {

inline std::string text(const std::string& value) {
    std::string out = "\"";
    for (const char each : value) {
        if (each == '"' || each == '\\') out += '\\';
        out += static_cast<unsigned char>(each) < ' ' ? ' ' : each;
    }
    return out + '"';
}
inline std::string number(double value) {
    if (!std::isfinite(value)) return "null";
    char digits[32];
    std::snprintf(digits, sizeof digits, "%.9g", value);
    return digits;
}
inline std::string object(const series& results) {
    if (results.system.empty()) return "null";
    std::string rounds;
    for (const double each : results.rounds) rounds += (rounds.empty() ? "" : ",") + number(each);
    return R"({"system":)" + text(results.system) + R"(,"rounds":[)" + rounds + "]}";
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

inline void record(const figure& fig) {
    std::string parameters;
    for (const parameter& each : fig.parameters)
        parameters += (parameters.empty() ? "" : ",") + json::text(each.name) + ":" +
                      json::number(each.value);
    json::append(R"({"name":)" + json::text(fig.name) + R"(,"metric":)" + json::text(fig.metric) +
                 R"(,"better":)" +
                 json::text(fig.direction == better::higher ? "higher" : "lower") + R"(,"of":)" +
                 json::object(fig.measured) + R"(,"beside":)" + json::object(fig.baseline) +
                 R"(,"wanted":)" + (fig.target ? json::number(*fig.target) : "null") +
                 R"(,"at":{)" + parameters + "}}");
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
