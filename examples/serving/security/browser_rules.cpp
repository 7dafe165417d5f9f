#include "browser_rules.hpp"

#include <arpa/inet.h>

#include <algorithm>

namespace serving {

namespace {

std::string lower(std::string_view text) {
    std::string out(text);
    for (char& each : out) {
        if (each >= 'A' && each <= 'Z') each = static_cast<char>(each | 0x20);
    }
    return out;
}

std::string_view trim_blanks(std::string_view text) {
    while (!text.empty() && (text.back() == ' ' || text.back() == '\t')) text.remove_suffix(1);
    while (!text.empty() && (text.front() == ' ' || text.front() == '\t')) text.remove_prefix(1);
    return text;
}

// Returns the host in lower case, without port and trailing dot: "DB1.lan.:6101" gives "db1.lan".
std::string host_of_authority(std::string_view authority) {
    const std::size_t end = authority.starts_with('[') ? authority.find(']') : authority.find(':');
    const bool bracket = end != std::string_view::npos && authority[end] == ']';
    std::string host = lower(authority.substr(0, bracket ? end + 1 : end));
    if (host.ends_with('.')) host.pop_back();
    return host;
}

// Returns the host name in the value of an Origin header. Returns "" for the value "null", with
// which a web page can hide where it comes from.
std::string host_of_origin(std::string_view origin) {
    const std::size_t scheme = origin.find("://");
    return scheme == std::string_view::npos ? "" : host_of_authority(origin.substr(scheme + 3));
}

bool is_ip_address(const std::string& host) {
    in6_addr ignored;
    if (host.starts_with('[') && host.ends_with(']'))
        return ::inet_pton(AF_INET6, host.substr(1, host.size() - 2).c_str(), &ignored) == 1;
    return ::inet_pton(AF_INET, host.c_str(), &ignored) == 1;
}

// Names under these suffixes, like names without a dot, cannot be registered in the public DNS.
constexpr std::string_view private_suffixes[] = {".local", ".lan", ".internal", ".svc",
                                                 ".cluster.local"};

bool is_allowed_host(const std::string& host, const std::vector<std::string>& allowed_hosts) {
    if (host.empty()) return false;
    if (is_ip_address(host) || host.find('.') == std::string::npos) return true;
    const auto has_suffix = [&](std::string_view name) { return host.ends_with(name); };
    if (std::any_of(std::begin(private_suffixes), std::end(private_suffixes), has_suffix))
        return true;
    return std::any_of(allowed_hosts.begin(), allowed_hosts.end(), [&](std::string_view name) {
        return host == name ||
               (name.starts_with('.') && (has_suffix(name) || host == name.substr(1)));
    });
}

// Returns whether the request's headers look like those of a browser. Browsers send Sec-Fetch-Mode
// and Sec-Fetch-Site together or not at all. A request with only Sec-Fetch-Mode comes from a
// program such as Node.js, even if it also has Accept-Language.
bool is_browser(const sender_headers& headers) {
    if (headers.has_origin || !headers.site.empty()) return true;
    return !headers.has_mode && (headers.has_language || headers.has_mozilla);
}

}  // namespace

void sender_headers::record_header(std::string_view name, std::string_view value) {
    const std::string lower_name = lower(name);
    value = trim_blanks(value);
    if (lower_name == "host") {
        host = value;
        ++host_count;
    } else if (lower_name == "origin") {
        // A browser sends at most one Origin, so a repeated header is treated as a foreign origin.
        origin = has_origin ? "several" : std::string(value);
        has_origin = true;
    } else if (lower_name == "sec-fetch-site") {
        site = lower(value);
    } else if (lower_name.starts_with("sec-fetch-")) {
        has_mode = true;
    } else if (lower_name == "accept-language") {
        has_language = true;
    } else if (lower_name == "user-agent") {
        has_mozilla = value.starts_with("Mozilla/");
    }
}

rejection check_browser_request(const sender_headers& headers, bool is_status_page,
                                const std::vector<std::string>& allowed_hosts) {
    if (!is_browser(headers)) return {};
    const std::string host = host_of_authority(headers.host);
    if (headers.host_count != 1 || host.empty())
        return {400, "a request from a browser must have exactly one Host header"};
    const char* const advice =
        ": cross-site browser requests are rejected (use curl or another client; a proxy must "
        "forward the Host header unchanged)";
    if (headers.has_origin && host_of_origin(headers.origin) != host)
        return {403, "a web page from '" + headers.origin + "' sent a request to '" + headers.host +
                         "'" + advice};
    if (headers.site == "cross-site" && !is_status_page)
        return {403,
                "a web page from another site sent a request to '" + headers.host + "'" + advice};
    if (is_allowed_host(host, allowed_hosts)) return {};
    return {421, "the browser requested the host '" + headers.host +
                     "', which is not a known name of this server: use the server's IP address or, "
                     "if the name is correct, add " +
                     host + " to --allowed-hosts and restart the server"};
}

std::string normalize_host_name(std::string_view text) {
    constexpr std::string_view allowed = "abcdefghijklmnopqrstuvwxyz0123456789-_.";
    std::string name = lower(text);
    if (name.ends_with('.')) name.pop_back();
    const bool empty_part = name.find("..") != std::string::npos;
    if (name.find_first_not_of(allowed) != std::string::npos || empty_part) return {};
    return name;
}

}  // namespace serving
