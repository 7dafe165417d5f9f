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

#include <string>
#include <string_view>
#include <vector>

namespace serving {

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
/// another site, which is harmless for a status page.
rejection check_browser_request(const sender_headers& headers, bool is_status_page,
                                const std::vector<std::string>& allowed_hosts);

/// Normalizes an allowed host name, or returns "" if it is invalid. A leading dot allows the domain
/// and all of its subdomains.
std::string normalize_host_name(std::string_view text);

}  // namespace serving
