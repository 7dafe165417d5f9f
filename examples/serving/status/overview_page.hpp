#pragma once
// The HTML status page and its JSON form. The page is one self-contained file. Its script fetches
// the page again periodically, and applies the differences.

#include <string>
#include <string_view>

#include <serving/security/browser_rules.hpp>

#include "overview.hpp"

namespace serving {

inline constexpr std::string_view overview_path = "/overview";
inline constexpr std::string_view overview_data_path = "/overview.json";

struct web_response {
    const char* type = "";
    std::string headers;  ///< Additional headers, each terminated by CRLF.
    std::string body;
};
/// Returns the response for `overview_path` or `overview_data_path`.
web_response overview_response(const overview& view, std::string_view path);

/// Renders the page. `nonce` is the Content-Security-Policy nonce of its style and script.
std::string overview_page(const overview& view, const std::string& nonce);

/// Escapes text for HTML content or a double-quoted attribute. Unprintable bytes become \xNN.
std::string escape_html(std::string_view text);

}  // namespace serving
