#pragma once
// The meaning of an HTTP message's start line and headers, according to RFC 9110 and RFC 9112.

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/io/detail/secret.hpp>
#include <raftkit/remote/http/browser_rules.hpp>
#include <raftkit/remote/http/syntax.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::http {

/// The validated head of a request or a response.
struct message_head {
    std::string method;  ///< Empty in a response.
    /// The path and query of a request, without the scheme and host of an absolute URL.
    std::string target;
    int status = 0;  ///< 0 in a request.
    bool is_http_1_0 = false;
    /// Whether another message may follow on the connection.
    bool keep_alive = false;
    /// Whether the client waits for "100 Continue" before it sends the body.
    bool expects_continue = false;
    bool is_chunked = false;
    std::uint64_t content_length = 0;  ///< 0 if the body is chunked.

    /// The names and values of all headers except Authorization.
    std::vector<std::pair<std::string, std::string>> fields;
    /// The value of the Authorization header. It is empty if the request has several.
    raftkit::detail::secret authorization;
    int authorization_count = 0;
    sender_headers sender;

    std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }
    bool has_body() const { return is_chunked || content_length != 0; }
    /// Returns the values of the headers called `name`, whose letter case does not matter.
    std::vector<std::string_view> values_of(std::string_view name) const;
};

/// The reason for rejecting headers that do not determine the length of the body.
inline constexpr const char* invalid_framing =
    "the length of the body is ambiguous: send either one Content-Length with a decimal number, or "
    "Transfer-Encoding: chunked (HTTP/1.1 only)";

/// Returns whether RFC 9110 or RFC 5789 defines `method`.
bool is_standard_method(std::string_view method);

/// Returns whether the request is a GET or HEAD of a status endpoint. Health checks are often
/// written by hand, so such a request may omit Host and end its lines with LF alone. It must then
/// have no body and is the last on its connection, so a proxy cannot disagree about what follows.
bool is_status_request(std::string_view method, std::string_view target);

/// Validates a parsed head, and stores its meaning in `into`. After a rejection, the connection
/// must be closed, because the start of the next message is unknown.
rejection interpret_head(message_kind kind, const head_syntax& syntax, message_head& into);

namespace detail {

// This is enough for a name and the longest password in base64.
inline constexpr std::size_t authorization_bytes_max = 2048;

inline bool equals_ignoring_case(std::string_view one, std::string_view other) {
    const auto fold = [](char each) { return each >= 'A' && each <= 'Z' ? each | 0x20 : each; };
    return std::ranges::equal(one, other, {}, fold, fold);
}

// Returns the non-empty elements of the comma-separated lists in all headers called `name`.
inline std::vector<std::string_view> list_elements(const message_head& head,
                                                   std::string_view name) {
    std::vector<std::string_view> elements;
    for (std::string_view value : head.values_of(name)) {
        while (!value.empty()) {
            const std::string_view element = trim_whitespace(take_until(value, ","));
            if (!element.empty()) elements.push_back(element);
        }
    }
    return elements;
}

inline std::size_t count_elements(const std::vector<std::string_view>& list,
                                  std::string_view wanted) {
    return static_cast<std::size_t>(std::ranges::count_if(
        list, [&](std::string_view each) { return equals_ignoring_case(each, wanted); }));
}

inline void copy_fields(const head_syntax& syntax, message_head& head) {
    head.fields.reserve(syntax.fields.size());
    for (const auto& [name, value] : syntax.fields) {
        if (equals_ignoring_case(name, "Authorization")) {
            const std::size_t kept = ++head.authorization_count == 1 ? authorization_bytes_max : 0;
            head.authorization = raftkit::detail::secret(value.substr(0, kept));
        } else {
            head.fields.emplace_back(name, value);
            head.sender.record_header(name, value.substr(0, header_value_bytes_max));
        }
    }
}

// RFC 9112, section 9.3. Proxy-Connection has no effect, but Beast validates it, and both parsers
// must accept the same messages.
inline rejection interpret_connection(message_head& head) {
    const std::vector<std::string_view> options = list_elements(head, "Connection");
    if (!std::ranges::all_of(options, is_token) ||
        !std::ranges::all_of(list_elements(head, "Proxy-Connection"), is_token))
        return {400, "the Connection header is malformed: separate its options with commas"};
    head.keep_alive = count_elements(options, "close") == 0 &&
                      (!head.is_http_1_0 || count_elements(options, "keep-alive") != 0);
    return {};
}

// RFC 9112, sections 6.1 and 6.3. Wherever the RFC offers a choice, the message is rejected,
// because a proxy in front of this server might choose differently.
inline rejection interpret_framing(message_head& head) {
    const std::vector<std::string_view> lengths = head.values_of("Content-Length");
    const std::vector<std::string_view> encodings = head.values_of("Transfer-Encoding");
    if (encodings.empty()) {
        if (lengths.empty()) return {};
        const char* const end = lengths[0].data() + lengths[0].size();
        const auto [rest, failure] = std::from_chars(lengths[0].data(), end, head.content_length);
        if (lengths.size() > 1 || failure != std::errc() || rest != end)
            return {400, invalid_framing};
        return {};
    }
    if (!lengths.empty() || head.is_http_1_0) return {400, invalid_framing};
    head.is_chunked = encodings.size() == 1 && equals_ignoring_case(encodings[0], "chunked");
    if (head.is_chunked) return {};
    const std::vector<std::string_view> codings = list_elements(head, "Transfer-Encoding");
    if (codings.size() > 1 && count_elements(codings, "chunked") == 1 &&
        equals_ignoring_case(codings.back(), "chunked"))
        return {501, "the only supported Transfer-Encoding is chunked: send the body uncompressed"};
    return {400, invalid_framing};
}

// Checks for a host with an optional port (RFC 3986, section 3.2). The host may be empty.
inline bool is_valid_authority(std::string_view text) {
    const bool bracketed = text.starts_with('[');
    if (bracketed && text.find(']') == std::string_view::npos) return false;
    const std::string_view host =
        bracketed ? take_until(text, "]").substr(1) : text.substr(0, text.find(':'));
    if (!bracketed) text.remove_prefix(host.size());
    const auto is_host_character = [](char each) {
        return is_alphanumeric_or(each, "-._~!$&'()*+,;=%:");
    };
    return std::ranges::all_of(host, is_host_character) &&
           (text.empty() || (text[0] == ':' && std::ranges::all_of(text.substr(1), is_digit)));
}

// RFC 9112, section 3.2.
inline rejection interpret_host(std::string_view target, message_head& head) {
    const std::vector<std::string_view> hosts = head.values_of("Host");
    if (hosts.empty() && !head.is_http_1_0) {
        if (head.has_body() || !is_status_request(head.method, target))
            return {400, "the Host header is missing: add it, because HTTP/1.1 requires it"};
        head.keep_alive = false;
    }
    if (hosts.size() > 1) return {400, "the request has several Host headers: send only one"};
    if (!hosts.empty() && !is_valid_authority(hosts[0]))
        return {400, "the Host header is malformed: send HOST or HOST:PORT"};
    return {};
}

// RFC 9112, section 3.2. Characters such as quotes are accepted although a URL must escape them,
// because curl and browsers send them unescaped in a query.
inline rejection interpret_target(std::string_view target, message_head& head) {
    if (target.find('#') != std::string_view::npos)
        return {400, "the URL contains '#': remove the fragment, or write the character as %23"};
    if (target.starts_with('/') || (target == "*" && head.method == "OPTIONS")) {
        head.target = target;
        return {};
    }
    const std::string_view scheme = take_until(target, "://");
    const std::string_view authority = target.substr(0, target.find_first_of("/?"));
    if ((!equals_ignoring_case(scheme, "http") && !equals_ignoring_case(scheme, "https")) ||
        authority.empty() || authority[0] == ':' || !is_valid_authority(authority)) {
        return {400,
                "the request target is malformed: send a path that starts with '/', or an http or "
                "https URL without credentials"};
    }
    target.remove_prefix(authority.size());
    if (!target.starts_with('/')) head.target.push_back('/');
    head.target += target;
    // The host in the URL takes precedence over the Host header.
    head.sender.host = authority.substr(0, header_value_bytes_max);
    head.sender.host_count = 1;
    return {};
}

// RFC 9110, section 10.1.1.
inline rejection interpret_expectation(message_head& head) {
    const std::vector<std::string_view> expectations = list_elements(head, "Expect");
    if (count_elements(expectations, "100-continue") != expectations.size())
        return {417, "the only supported expectation is 100-continue: remove the Expect header"};
    head.expects_continue = !expectations.empty() && !head.is_http_1_0 && head.has_body();
    return {};
}

inline rejection interpret_request(const head_syntax& syntax, message_head& head) {
    head.method = syntax.method;
    if (rejection why = interpret_host(syntax.target, head); why.status != 0) return why;
    if (head.method == "CONNECT")
        return {501, "CONNECT is not supported, because this server is not a proxy"};
    if (!is_standard_method(head.method))
        return {501, "the request method is unknown: use a method such as GET, in upper case"};
    if (rejection why = interpret_target(syntax.target, head); why.status != 0) return why;
    return interpret_expectation(head);
}

// A body that ends when the connection closes is rejected, because it might be truncated.
inline rejection interpret_response(const head_syntax& syntax, message_head& head) {
    head.status = syntax.status;
    if (head.status / 100 == 1 || head.status == 204 || head.status == 304) {
        head.is_chunked = false;
        head.content_length = 0;
    } else if (!head.is_chunked && head.values_of("Content-Length").empty()) {
        return {400, invalid_framing};
    }
    return {};
}

}  // namespace detail

inline std::vector<std::string_view> message_head::values_of(std::string_view name) const {
    std::vector<std::string_view> values;
    for (const auto& [each_name, value] : fields) {
        if (detail::equals_ignoring_case(each_name, name)) values.emplace_back(value);
    }
    return values;
}

inline bool is_standard_method(std::string_view method) {
    constexpr std::string_view methods[] = {"GET",     "HEAD",    "POST",  "PUT",  "DELETE",
                                            "CONNECT", "OPTIONS", "TRACE", "PATCH"};
    return std::ranges::find(methods, method) != std::end(methods);
}

inline bool is_status_request(std::string_view method, std::string_view target) {
    constexpr std::string_view paths[] = {"/readyz", "/metrics",  "/status",
                                          "/nodes",  "/overview", "/overview.json"};
    return (method == "GET" || method == "HEAD") &&
           std::ranges::find(paths, take_until(target, "?")) != std::end(paths);
}

inline rejection interpret_head(message_kind kind, const head_syntax& syntax, message_head& into) {
    into.is_http_1_0 = syntax.is_http_1_0;
    detail::copy_fields(syntax, into);
    if (rejection why = detail::interpret_connection(into); why.status != 0) return why;
    if (rejection why = detail::interpret_framing(into); why.status != 0) return why;
    return kind == message_kind::request ? detail::interpret_request(syntax, into)
                                         : detail::interpret_response(syntax, into);
}

}  // namespace remote::http
RAFTKIT_NAMESPACE_END
