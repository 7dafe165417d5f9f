#pragma once
// Converts an S3 error response into an error, and decides whether to retry the request:
//
//   <Error><Code>SlowDown</Code><Message>..</Message> ..</Error>
//
// Only the <Code> element is read, because the others may quote the request and its session token.

#include <algorithm>
#include <iterator>
#include <string_view>

#include <raftkit/adapters/detail/s3_listing.hpp>
#include <raftkit/base/detail/errors/adapters.hpp>
#include <raftkit/base/error.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

enum class s3_retry : u8 {
    no,
    later,             // the failure is temporary
    with_credentials,  // retry after fetching new credentials
};

struct s3_failure {
    error why;                // its `detail` is the HTTP status
    std::string_view code{};  // S3's error code; empty if the response has none
    s3_retry repeat = s3_retry::no;
};

struct s3_error_rule {
    std::string_view code;
    errc error_code;
    const char* where;
    s3_retry repeat = s3_retry::no;
};
inline constexpr const char* s3_rejected = s3_errors.rejected;
inline constexpr const char* s3_unavailable = s3_errors.unavailable;
inline constexpr s3_error_rule s3_error_rules[] = {
    {"NoSuchBucket", errc::invalid_option, s3_errors.no_bucket},
    {"NoSuchKey", errc::not_found, s3_errors.no_object},
    {"EntityTooLarge", errc::too_large, s3_rejected},

    {"SlowDown", errc::io, s3_unavailable, s3_retry::later},
    {"ServiceUnavailable", errc::io, s3_unavailable, s3_retry::later},
    {"InternalError", errc::io, s3_unavailable, s3_retry::later},
    {"OperationAborted", errc::io, s3_unavailable, s3_retry::later},
    {"ConditionalRequestConflict", errc::io, s3_unavailable, s3_retry::later},
    {"RequestTimeout", errc::timed_out, s3_unavailable, s3_retry::later},
    {"BadDigest", errc::io, s3_errors.corrupt_upload, s3_retry::later},
    {"IncompleteBody", errc::io, s3_errors.corrupt_upload, s3_retry::later},

    // Clock skew is reported as a temporary error, because a host's clock is often wrong only until
    // its first synchronization.
    {"RequestTimeTooSkewed", errc::io, s3_errors.clock_skew},
    {"ExpiredToken", errc::unauthentic, s3_errors.credentials_expired, s3_retry::with_credentials},
    {"TokenRefreshRequired", errc::unauthentic, s3_errors.credentials_expired,
     s3_retry::with_credentials},
    {"InvalidAccessKeyId", errc::unauthentic, s3_errors.credentials_unknown},
    {"InvalidToken", errc::unauthentic, s3_errors.credentials_unknown},
    {"SignatureDoesNotMatch", errc::unauthentic, s3_errors.credentials_unknown},
    {"AccessDenied", errc::unauthentic, s3_errors.access_denied},
    {"AuthorizationHeaderMalformed", errc::invalid_option, s3_errors.wrong_region},
    {"IllegalLocationConstraintException", errc::invalid_option, s3_errors.wrong_region},
    {"PermanentRedirect", errc::invalid_option, s3_errors.wrong_region},
};

// Returns the <Code> of an S3 error response. The result is empty unless the code consists of 1 to
// 64 letters.
inline std::string_view parse_s3_error_code(std::string_view text) {
    const std::size_t begins = text.find("<Error");
    if (begins == text.npos) return {};
    const std::string_view code = xml_element(text.substr(begins), "Code").value_or("");
    const bool is_alphabetic = std::all_of(code.begin(), code.end(), [](char each) {
        return (each >= 'a' && each <= 'z') || (each >= 'A' && each <= 'Z');
    });
    return is_alphabetic && code.size() <= 64 ? code : std::string_view();
}

// Classifies an S3 response. The result's `why` holds no error if the request succeeded. S3 can
// send an error body after a 200 status. A 404 or 416 without an S3 error code says nothing about
// the object, because it may come from a proxy.
inline s3_failure classify_s3_response(long status, std::string_view text) {
    const bool is_success = status >= 200 && status < 300;
    if (is_success && text.find("<Error") == text.npos) return {};
    const std::string_view code = parse_s3_error_code(text);
    const auto make_failure = [&](errc error_code, const char* where,
                                  s3_retry repeat = s3_retry::no) {
        return s3_failure{{error_code, 0, where, static_cast<u64>(status)}, code, repeat};
    };
    const auto known = std::find_if(std::begin(s3_error_rules), std::end(s3_error_rules),
                                    [&](const s3_error_rule& each) { return each.code == code; });
    if (known != std::end(s3_error_rules))
        return make_failure(known->error_code, known->where, known->repeat);
    if (status == 404 || status == 416) return make_failure(errc::io, s3_errors.proxy_error);
    if (status == 401 || status == 403) return make_failure(errc::unauthentic, s3_rejected);
    if (status == 413) return make_failure(errc::too_large, s3_rejected);
    if (status == 507) return make_failure(errc::no_space, s3_rejected);
    // These statuses can indicate a temporary failure. Among them, 307 is a temporary redirect, and
    // 409 is a conflict with a concurrent request.
    const bool is_temporary = status < 300 || status == 307 || status == 408 || status == 409 ||
                              status == 429 || status >= 500;
    if (!is_temporary) return make_failure(errc::invalid_option, s3_rejected);
    // A load balancer or gateway reports its own temporary failures without an S3 error code.
    const bool is_gateway_failure =
        status == 408 || status == 429 || (status >= 500 && status <= 504);
    if ((code.empty() && !is_gateway_failure) || status == 501)
        return make_failure(errc::io, s3_rejected);
    return make_failure(errc::io, s3_unavailable, s3_retry::later);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
