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

enum class s3_repeat : u8 {
    no,
    later,             // S3 reports the condition as temporary
    with_credentials,  // retry after fetching new credentials
};

struct s3_refusal {
    error why;                // its `detail` is the HTTP status
    std::string_view code{};  // S3's error code; empty if the response has none
    s3_repeat repeat = s3_repeat::no;
};

struct s3_reason {
    std::string_view code;
    errc means;
    const char* where;
    s3_repeat repeat = s3_repeat::no;
};
inline constexpr const char* s3_refused = s3_errors.rejected;
inline constexpr const char* s3_not_now = s3_errors.unavailable;
inline constexpr s3_reason s3_reasons[] = {
    {"NoSuchBucket", errc::invalid_option, s3_errors.no_bucket},
    {"NoSuchKey", errc::not_found, s3_errors.no_object},
    {"EntityTooLarge", errc::too_large, s3_refused},

    {"SlowDown", errc::io, s3_not_now, s3_repeat::later},
    {"ServiceUnavailable", errc::io, s3_not_now, s3_repeat::later},
    {"InternalError", errc::io, s3_not_now, s3_repeat::later},
    {"OperationAborted", errc::io, s3_not_now, s3_repeat::later},
    {"ConditionalRequestConflict", errc::io, s3_not_now, s3_repeat::later},
    {"RequestTimeout", errc::timed_out, s3_not_now, s3_repeat::later},
    {"BadDigest", errc::io, s3_errors.corrupt_upload, s3_repeat::later},
    {"IncompleteBody", errc::io, s3_errors.corrupt_upload, s3_repeat::later},

    // Clock skew is reported as a temporary error, because a host's clock is often wrong only until
    // its first synchronization.
    {"RequestTimeTooSkewed", errc::io, s3_errors.clock_skew},
    {"ExpiredToken", errc::unauthentic, s3_errors.credentials_expired, s3_repeat::with_credentials},
    {"TokenRefreshRequired", errc::unauthentic, s3_errors.credentials_expired,
     s3_repeat::with_credentials},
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
inline std::string_view s3_code_of(std::string_view text) {
    const std::size_t begins = text.find("<Error");
    if (begins == text.npos) return {};
    const std::string_view code = xml_element(text.substr(begins), "Code").value_or("");
    const bool word = std::all_of(code.begin(), code.end(), [](char each) {
        return (each >= 'a' && each <= 'z') || (each >= 'A' && each <= 'Z');
    });
    return word && code.size() <= 64 ? code : std::string_view();
}

// Classifies an S3 response. The result's `why` holds no error if the request succeeded. S3 can
// send an error body after a 200 status. A 404 or 416 without an S3 error code says nothing about
// the object, because it may come from a proxy.
inline s3_refusal s3_refusal_of(long status, std::string_view text) {
    const bool fine = status >= 200 && status < 300;
    if (fine && text.find("<Error") == text.npos) return {};
    const std::string_view code = s3_code_of(text);
    const auto because = [&](errc means, const char* where, s3_repeat repeat = s3_repeat::no) {
        return s3_refusal{{means, 0, where, static_cast<u64>(status)}, code, repeat};
    };
    const auto known = std::find_if(std::begin(s3_reasons), std::end(s3_reasons),
                                    [&](const s3_reason& each) { return each.code == code; });
    if (known != std::end(s3_reasons)) return because(known->means, known->where, known->repeat);
    if (status == 404 || status == 416) return because(errc::io, s3_errors.proxy_error);
    if (status == 401 || status == 403) return because(errc::unauthentic, s3_refused);
    if (status == 413) return because(errc::too_large, s3_refused);
    if (status == 507) return because(errc::no_space, s3_refused);
    // These statuses can indicate a temporary failure. Among them, 307 is a temporary redirect, and
    // 409 is a conflict with a concurrent request.
    const bool passes = status < 300 || status == 307 || status == 408 || status == 409 ||
                        status == 429 || status >= 500;
    if (!passes) return because(errc::invalid_option, s3_refused);
    if (code.empty() || status == 501) return because(errc::io, s3_refused);
    return because(errc::io, s3_not_now, s3_repeat::later);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
