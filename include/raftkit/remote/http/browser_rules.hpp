#pragma once
// Any web page can make a visitor's browser send a request to this server, even on 127.0.0.1. These
// rules reject cross-site requests from browsers. They never reject a client that is not a browser,
// whichever host name it uses.
//
// A request from a page is recognized by headers that the page cannot forge: `Origin` (Fetch
// standard) and `Sec-Fetch-*` (Fetch Metadata). With DNS rebinding, however, the page's own host
// name resolves to this server. The browser then treats the request as same-origin, and sends
// neither header over plain HTTP. A browser must therefore also use a host name that is known to
// belong to this server.

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <raftkit/io/address.hpp>
#include <raftkit/remote/http/syntax.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::http {

/// The headers of a request that identify its sender.
struct sender_headers {
    std::string host, origin, site;  // Host, Origin, Sec-Fetch-Site
    int host_count = 0;              // the number of Host headers
    bool has_origin = false, has_mode = false, has_language = false, has_mozilla = false;

    /// Records one header. The caller may truncate `value` to `header_value_bytes_max`.
    void record_header(std::string_view name, std::string_view value);
};
/// An upper bound on the length of the relevant header names and of a host name.
inline constexpr std::size_t header_value_bytes_max = 512;

struct rejection {
    int status = 0;  ///< The HTTP status, or 0 if the request is accepted.
    std::string reason;
};
/// Checks whether a request is a cross-site request from a browser, or uses an unknown host name.
/// `allowed_hosts` must be normalized by normalize_host_name(). `is_status_page` allows a link from
/// another site, which is harmless for a status page. A rejection calls the list `option`.
rejection check_browser_request(const sender_headers& headers, bool is_status_page,
                                const std::vector<std::string>& allowed_hosts,
                                const char* option = "allowed_hosts");

/// Normalizes an allowed host name, or returns "" if it is invalid. A leading dot allows the domain
/// and all of its subdomains.
std::string normalize_host_name(std::string_view text);

namespace detail {

inline std::string lower(std::string_view text) {
    std::string out(text);
    for (char& each : out) {
        if (each >= 'A' && each <= 'Z') each = static_cast<char>(each | 0x20);
    }
    return out;
}

// Returns the host in lower case, without port and trailing dot: "DB1.lan.:6101" gives "db1.lan".
inline std::string host_of_authority(std::string_view authority) {
    const std::size_t end = authority.starts_with('[') ? authority.find(']') : authority.find(':');
    const bool bracket = end != std::string_view::npos && authority[end] == ']';
    std::string host = lower(authority.substr(0, bracket ? end + 1 : end));
    if (host.ends_with('.')) host.pop_back();
    return host;
}

// Returns the host name in the value of an Origin header. Returns "" for the value "null", with
// which a web page can hide where it comes from.
inline std::string host_of_origin(std::string_view origin) {
    const std::size_t scheme = origin.find("://");
    return scheme == std::string_view::npos ? "" : host_of_authority(origin.substr(scheme + 3));
}

// Names under these suffixes, like names without a dot, cannot be registered in the public DNS.
inline constexpr std::string_view private_suffixes[] = {".local", ".lan", ".internal", ".svc",
                                                        ".cluster.local"};

inline bool is_allowed_host(const std::string& host,
                            const std::vector<std::string>& allowed_hosts) {
    if (host.empty()) return false;
    if (parse_address(host + ":0") || host.find('.') == std::string::npos) return true;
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
inline bool is_browser(const sender_headers& headers) {
    if (headers.has_origin || !headers.site.empty()) return true;
    return !headers.has_mode && (headers.has_language || headers.has_mozilla);
}

}  // namespace detail

inline void sender_headers::record_header(std::string_view name, std::string_view value) {
    const std::string lower_name = detail::lower(name);
    value = trim_whitespace(value);
    if (lower_name == "host") {
        host = value;
        ++host_count;
    } else if (lower_name == "origin") {
        // A browser sends at most one Origin, so a repeated header is treated as a foreign origin.
        origin = has_origin ? "several" : std::string(value);
        has_origin = true;
    } else if (lower_name == "sec-fetch-site") {
        site = detail::lower(value);
    } else if (lower_name.starts_with("sec-fetch-")) {
        has_mode = true;
    } else if (lower_name == "accept-language") {
        has_language = true;
    } else if (lower_name == "user-agent") {
        has_mozilla = value.starts_with("Mozilla/");
    }
}

inline rejection check_browser_request(const sender_headers& headers, bool is_status_page,
                                       const std::vector<std::string>& allowed_hosts,
                                       const char* option) {
    if (!detail::is_browser(headers)) return {};
    const std::string host = detail::host_of_authority(headers.host);
    if (headers.host_count != 1 || host.empty())
        return {400, "a request from a browser must have exactly one Host header"};
    const char* const advice =
        ": cross-site browser requests are rejected (use curl or another client; a proxy must "
        "forward the Host header unchanged)";
    if (headers.has_origin && detail::host_of_origin(headers.origin) != host)
        return {403, "a web page from '" + headers.origin + "' sent a request to '" + headers.host +
                         "'" + advice};
    if (headers.site == "cross-site" && !is_status_page)
        return {403,
                "a web page from another site sent a request to '" + headers.host + "'" + advice};
    if (detail::is_allowed_host(host, allowed_hosts)) return {};
    return {421, "the browser requested the host '" + headers.host +
                     "', which is not a known name of this server: use the server's IP address or, "
                     "if the name is correct, add " +
                     host + " to " + option + " and restart the server"};
}

inline std::string normalize_host_name(std::string_view text) {
    constexpr std::string_view allowed = "abcdefghijklmnopqrstuvwxyz0123456789-_.";
    std::string name = detail::lower(text);
    if (name.ends_with('.')) name.pop_back();
    const bool empty_part = name.find("..") != std::string::npos;
    if (name.find_first_not_of(allowed) != std::string::npos || empty_part) return {};
    return name;
}

}  // namespace remote::http
RAFTKIT_NAMESPACE_END
