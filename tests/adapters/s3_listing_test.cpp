#include <doctest/doctest.h>

#include <raftkit/adapters/detail/s3_listing.hpp>

using namespace raftkit;

namespace {

std::string listing_xml(const std::string& inside) {
    return "<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"s3\">" + inside +
           "</ListBucketResult>\n";
}
const std::string not_truncated = "<IsTruncated>false</IsTruncated>",
                  truncated = "<IsTruncated>true</IsTruncated>";

}  // namespace

TEST_CASE("a listing page decodes object names and reports whether it is the last page") {
    const auto page = detail::parse_s3_page(
        listing_xml(not_truncated + "<Key>a%2fb+c%C3%a4</Key><Key>100%</Key>"));
    REQUIRE(page);
    CHECK(page->last);
    CHECK(page->names == std::vector<std::string>{"a/b cä", "100%"});
    const auto empty = detail::parse_s3_page(
        listing_xml("<NextContinuationToken>&lt;a&amp;lt;b=</NextContinuationToken>" + truncated));
    REQUIRE(empty);
    CHECK_FALSE(empty->last);
    CHECK(empty->names.empty());
    CHECK(empty->next == "<a&lt;b=");
    CHECK(detail::parse_s3_page("<ListBucketResult>" + not_truncated + "</ListBucketResult>"));
}

TEST_CASE("a truncated listing page or another document is rejected") {
    const std::string whole = listing_xml(not_truncated + "<Key>a</Key>");
    for (std::size_t size = 0; size + 1 < whole.size(); ++size) {
        CAPTURE(size);
        CHECK_FALSE(detail::parse_s3_page(whole.substr(0, size)));
    }
    for (const std::string& other :
         {"<html>" + whole + "</html>", "<html><body>" + not_truncated + "</body></html>",
          listing_xml(""), listing_xml("<IsTruncated>no</IsTruncated>"),
          listing_xml(not_truncated + "<Key></Key>"), listing_xml(not_truncated + "<Key>a"),
          listing_xml(not_truncated + "a</Key>"), listing_xml(not_truncated + "<Key>a<Key>b</Key>"),
          std::string("<Error><Code>InternalError</Code></Error>")}) {
        CAPTURE(other);
        CHECK_FALSE(detail::parse_s3_page(other));
    }
}
