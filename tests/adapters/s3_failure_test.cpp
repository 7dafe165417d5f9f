#include <doctest/doctest.h>

#include <raftkit/adapters/detail/s3_failure.hpp>

#include <string>

using namespace raftkit;
using detail::s3_retry;

namespace {

std::string error_xml(const std::string& code) {
    return "<?xml version=\"1.0\"?>\n<Error><Code>" + code +
           "</Code><Message>No.</Message><Resource>/b/NoSuchKey</Resource></Error>";
}

}  // namespace

TEST_CASE("each S3 error maps to an error code and a retry decision") {
    struct row {
        long status;
        const char* code;
        errc means;
        s3_retry repeat = s3_retry::no;
    };
    constexpr s3_retry later = s3_retry::later, renewed = s3_retry::with_credentials;
    const row rows[] = {
        // The error occurred after S3 had already sent the status 200.
        {200, "InternalError", errc::io, later},
        {307, "TemporaryRedirect", errc::io, later},
        {400, "BadDigest", errc::io, later},
        {400, "RequestTimeout", errc::timed_out, later},
        {409, "OperationAborted", errc::io, later},
        {409, "ConditionalRequestConflict", errc::io, later},
        {500, "InternalError", errc::io, later},
        {503, "SlowDown", errc::io, later},
        {400, "ExpiredToken", errc::unauthentic, renewed},
        {403, "RequestTimeTooSkewed", errc::io},
        {301, "PermanentRedirect", errc::invalid_option},
        {400, "InvalidRequest", errc::invalid_option},
        {400, "AuthorizationHeaderMalformed", errc::invalid_option},
        {403, "AccessDenied", errc::unauthentic},
        {403, "SignatureDoesNotMatch", errc::unauthentic},
        {403, "InvalidObjectState", errc::unauthentic},
        {404, "NoSuchKey", errc::not_found},
        {404, "NoSuchBucket", errc::invalid_option},
        {501, "NotImplemented", errc::io},
    };
    for (const row& each : rows) {
        CAPTURE(each.code);
        const std::string text = error_xml(each.code);
        const detail::s3_failure said = detail::classify_s3_response(each.status, text);
        CHECK(said.why.code == each.means);
        CHECK(said.why.detail == u64(each.status));
        CHECK(said.code == each.code);
        CHECK(said.repeat == each.repeat);
    }
}

TEST_CASE("a response without a valid S3 error code is retried by its status, and not quoted") {
    for (const long status : {408L, 429L, 500L, 502L, 503L, 504L}) {
        CAPTURE(status);
        const detail::s3_failure said = detail::classify_s3_response(status, "<html>Sorry</html>");
        CHECK(said.why.code == errc::io);
        CHECK(said.repeat == s3_retry::later);
    }
    for (const long status : {307L, 404L, 409L, 501L, 505L}) {
        CAPTURE(status);
        const detail::s3_failure said =
            detail::classify_s3_response(status, "<html>SlowDown</html>");
        CHECK(said.why.code == errc::io);
        CHECK(said.repeat == s3_retry::no);
        CHECK(said.code.empty());
    }
    for (const std::string& code :
         {std::string("AKIA0123"), std::string("a b"), std::string("<i>"), std::string(65, 'a')}) {
        CAPTURE(code);
        CHECK(detail::parse_s3_error_code(error_xml(code)).empty());
    }
    CHECK_FALSE(detail::classify_s3_response(200, "<Code>InternalError</Code>").why);
}
