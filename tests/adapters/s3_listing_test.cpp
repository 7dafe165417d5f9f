#include <doctest/doctest.h>

#include <raftkit/adapters/detail/s3_listing.hpp>

using namespace raftkit;

namespace {

std::string answer(const std::string& inside) {
    return "<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"s3\">" + inside +
           "</ListBucketResult>\n";
}
const std::string last = "<IsTruncated>false</IsTruncated>",
                  more = "<IsTruncated>true</IsTruncated>";

}  // namespace

TEST_CASE("a listing page decodes object names and reports whether it is the last page") {
    const auto page =
        detail::parse_s3_page(answer(last + "<Key>a%2fb+c%C3%a4</Key><Key>100%</Key>"));
    REQUIRE(page);
    CHECK(page->last);
    CHECK(page->names == std::vector<std::string>{"a/b cä", "100%"});
    const auto empty = detail::parse_s3_page(
        answer("<NextContinuationToken>&lt;a&amp;lt;b=</NextContinuationToken>" + more));
    REQUIRE(empty);
    CHECK_FALSE(empty->last);
    CHECK(empty->names.empty());
    CHECK(empty->next == "<a&lt;b=");
    CHECK(detail::parse_s3_page("<ListBucketResult>" + last + "</ListBucketResult>"));
}

TEST_CASE("a truncated listing page or another document is rejected") {
    const std::string whole = answer(last + "<Key>a</Key>");
    for (std::size_t size = 0; size + 1 < whole.size(); ++size) {
        CAPTURE(size);
        CHECK_FALSE(detail::parse_s3_page(whole.substr(0, size)));
    }
    for (const std::string& other :
         {"<html>" + whole + "</html>", "<html><body>" + last + "</body></html>", answer(""),
          answer("<IsTruncated>no</IsTruncated>"), answer(last + "<Key></Key>"),
          std::string("<Error><Code>InternalError</Code></Error>")}) {
        CAPTURE(other);
        CHECK_FALSE(detail::parse_s3_page(other));
    }
}
