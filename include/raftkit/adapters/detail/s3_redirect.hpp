#pragma once
// Validates a temporary redirect (307), which S3 sends, for example, for a newly created bucket:
//
//   https://s3.amazonaws.com/backups/a  ─▶  https://backups.s3-eu-west-1.amazonaws.com/a?rk=e2c6
//
// S3 never redirects outside its own domain. A redirect to another domain comes from an
// intermediary, such as a proxy, and is not followed. Its target therefore receives neither the
// data nor the session token.

#include <curl/curl.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class url_parts {
public:
    explicit url_parts(const std::string& text) : url_(curl_url()) {
        if (curl_url_set(url_.get(), CURLUPART_URL, text.c_str(), 0) != CURLUE_OK) url_.reset();
    }
    std::string operator[](CURLUPart which) const {
        char* found = nullptr;
        if (url_ != nullptr) curl_url_get(url_.get(), which, &found, 0);
        std::string part = found == nullptr ? "" : found;
        curl_free(found);
        return part;
    }

private:
    struct url_deleter {
        void operator()(CURLU* url) const noexcept { curl_url_cleanup(url); }
    };
    std::unique_ptr<CURLU, url_deleter> url_;
};

// Sorts the query parameters of `url`, as the request signature requires.
inline std::string sort_query_parameters(const std::string& url) {
    const std::size_t mark = url.find('?');
    if (mark == url.npos) return url;
    std::vector<std::string> parts;
    for (std::size_t at = mark + 1; at <= url.size(); at += parts.back().size() + 1)
        parts.push_back(url.substr(at, url.find('&', at) - at));
    std::sort(parts.begin(), parts.end());
    std::string ordered = url.substr(0, mark);
    for (const std::string& each : parts) ordered += (&each == &parts[0] ? '?' : '&') + each;
    return ordered;
}

// Returns the URL to follow when a request for `url` was redirected to `location`. Returns nullopt
// unless `location` is in the domain of `url`, has the same scheme, and contains no credentials.
inline std::optional<std::string> s3_redirect_target(const std::string& url,
                                                     const std::string& location) {
    const url_parts from(url), to(location);
    std::string domain = from[CURLUPART_HOST];
    const std::size_t amazon = domain.find(".amazonaws.com");
    if (amazon != domain.npos) domain.erase(0, amazon + 1);
    const std::string host = to[CURLUPART_HOST];
    const bool same_domain = !domain.empty() && (host == domain || host.ends_with("." + domain));
    const bool same_scheme = to[CURLUPART_SCHEME] == from[CURLUPART_SCHEME];
    const bool has_no_credentials = to[CURLUPART_USER].empty() && to[CURLUPART_PASSWORD].empty();
    if (!same_domain || !same_scheme || !has_no_credentials) return std::nullopt;
    return sort_query_parameters(location);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
