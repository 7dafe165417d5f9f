#include "output.hpp"

#include <algorithm>
#include <atomic>
#include <cstdio>

#include <raftkit/io/clock.hpp>
#include <raftkit/remote/text.hpp>

namespace raftctl {

json& json::add(std::string_view key, const std::string& encoded) {
    members_.append(members_.empty() ? "\"" : ",\"").append(key).append("\":").append(encoded);
    return *this;
}

json& json::set(std::string_view key, std::string_view text) {
    return add(key, '"' + raftkit::remote::json_text(text) + '"');
}

json& json::set(std::string_view key, const std::vector<json>& objects) {
    std::string encoded;
    for (const json& each : objects) encoded.append(encoded.empty() ? "" : ",").append(each.text());
    return add(key, '[' + encoded + ']');
}

std::string format_table(const table& rows) {
    std::vector<std::size_t> widths;
    for (const auto& row : rows) {
        widths.resize(std::max(widths.size(), row.size()));
        for (std::size_t at = 0; at + 1 < row.size(); ++at)
            widths[at] = std::max(widths[at], row[at].size());
    }
    std::string text;
    for (const auto& row : rows) {
        if (!text.empty()) text += '\n';
        for (std::size_t at = 0; at + 1 < row.size(); ++at)
            text.append(row[at]).append(widths[at] + 2 - row[at].size(), ' ');
        text += row.back();
    }
    return text;
}

void report(const arguments& args, const std::string& text, const json& object) {
    std::puts((args.json ? object.text() : text).c_str());
}

void progress(const std::string& line) {
    static std::atomic<raftkit::i64> next_at_ns{0};
    const raftkit::instant now = raftkit::monotonic_now();
    if (now.ns < next_at_ns) return;
    next_at_ns = (now + raftkit::seconds(1)).ns;
    warn(line);
}

void warn(const std::string& line) { std::fprintf(stderr, "raftctl: %s\n", line.c_str()); }

}  // namespace raftctl
