// Fuzzes the pages of an S3 bucket listing.
#include "fuzz.hpp"

#include <raftkit/adapters/detail/s3_listing.hpp>

using namespace raftkit;

namespace {

std::string encode_page(const detail::s3_page& page) {
    constexpr std::string_view digits = "0123456789ABCDEF";
    std::string xml = "<?xml version=\"1.0\"?>\n<ListBucketResult><IsTruncated>";
    xml.append(page.last ? "false" : "true").append("</IsTruncated><NextContinuationToken>");
    for (const char each : page.next)
        xml += each == '&' ? "&amp;" : each == '<' ? "&lt;" : std::string(1, each);
    xml += "</NextContinuationToken>";
    for (const std::string& name : page.names) {
        xml += "<Contents><Key>";
        for (const char each : name) {
            const std::size_t code = static_cast<u8>(each);
            xml += each == ' ' ? "+" : std::string{'%', digits[code / 16], digits[code % 16]};
        }
        xml += "</Key></Contents>";
    }
    return xml + "</ListBucketResult>\n";
}

void check_round_trip(const detail::s3_page& page) {
    const auto again = detail::parse_s3_page(encode_page(page));
    FUZZ_PROPERTY(again && again->names == page.names);
    FUZZ_PROPERTY(again->last == page.last && again->next == page.next);
}

void run_listing(byte_span input) {
    const fuzz::exact_copy held(input);
    const std::string_view text = held.text();
    const std::string prefix(text.substr(0, 32));
    if (!prefix.empty()) check_round_trip({{prefix}, false, prefix});
    const auto page = detail::parse_s3_page(text);
    if (!page) return;
    check_round_trip(*page);
    // A listing that omits an object could make the store erase the objects that it refers to.
    for (const std::string_view tag : {"<Key>", "</Key>"}) {
        std::size_t tags = 0;
        for (auto at = text.find(tag); at != text.npos; at = text.find(tag, at + 1)) ++tags;
        FUZZ_PROPERTY(tags == page->names.size());
    }
    FUZZ_PROPERTY(!detail::parse_s3_page(text.substr(0, text.rfind('>'))));
}

std::vector<fuzz::seed> listing_seeds() {
    return {{"last", fuzz::bytes_of(encode_page({{"a/b c", "1%"}, true, ""}))},
            {"continued", fuzz::bytes_of(encode_page({{}, false, "<a&lt;="}))}};
}

}  // namespace

extern "C" const fuzz::target listing_target;
const fuzz::target listing_target{"listing", run_listing, nullptr, listing_seeds};
