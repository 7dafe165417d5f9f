#pragma once
// A strict parser for S3's ListObjectsV2 response. S3 documents that a 200 response may contain
// invalid XML, and a proxy may also respond with 200. Mistaking a truncated page for a complete
// one, or an empty page for the last one, would make the store erase objects that are still needed.
//
//   <?xml ..?><ListBucketResult ..>.. <IsTruncated>true</IsTruncated>
//     <NextContinuationToken>..</NextContinuationToken>  <Contents><Key>a%2Fb</Key>..</Contents> ..
//   </ListBucketResult>

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct s3_page {
    std::vector<std::string> names;
    bool last = false;
    std::string next;  // the token of the next page, if this is not the last
};

// Returns the text of the first element `name` at or after `at`, and advances `at` past it. Returns
// nullopt if there is no complete element.
inline std::optional<std::string_view> xml_element(std::string_view text, std::string_view name,
                                                   std::size_t& at) {
    const std::string begin = "<" + std::string(name) + ">", end = "</" + std::string(name) + ">";
    const std::size_t opened = text.find(begin, at);
    if (opened == std::string_view::npos) return std::nullopt;
    const std::size_t from = opened + begin.size(), closed = text.find(end, from);
    if (closed == std::string_view::npos) return std::nullopt;
    at = closed + end.size();
    return text.substr(from, closed - from);
}
inline std::optional<std::string_view> xml_element(std::string_view text, std::string_view name) {
    std::size_t at = 0;
    return xml_element(text, name, at);
}

inline std::size_t count_xml_tags(std::string_view text, std::string_view tag) {
    std::size_t count = 0;
    for (std::size_t at = text.find(tag); at != text.npos; at = text.find(tag, at + 1)) ++count;
    return count;
}

inline std::string xml_unescape(std::string_view text) {
    constexpr std::pair<std::string_view, char> entities[] = {
        {"&amp;", '&'}, {"&lt;", '<'}, {"&gt;", '>'}, {"&quot;", '"'}, {"&apos;", '\''}};
    std::string plain;
    while (!text.empty()) {
        std::pair<std::string_view, char> next{text.substr(0, 1), text.front()};
        for (const auto& each : entities) {
            if (text.starts_with(each.first)) next = each;
        }
        plain += next.second;
        text.remove_prefix(next.first.size());
    }
    return plain;
}

// Decodes a key from a listing with `encoding-type=url`, which uses %XX, and + for a space.
inline std::string url_decode(std::string_view text) {
    const auto digit = [&](std::size_t at) {
        const std::string_view digits = "0123456789abcdef0123456789ABCDEF";
        const std::size_t found = at < text.size() ? digits.find(text[at]) : digits.npos;
        return found == digits.npos ? 16 : found % 16;
    };
    std::string plain;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const std::size_t high = digit(at + 1), low = digit(at + 2);
        const bool coded = text[at] == '%' && high < 16 && low < 16;
        plain += coded ? static_cast<char>(high * 16 + low) : text[at] == '+' ? ' ' : text[at];
        at += coded ? 2 : 0;
    }
    return plain;
}

// Parses one page of a listing. Returns nullopt if `text` is not a complete, valid page.
inline std::optional<s3_page> parse_s3_page(std::string_view text) {
    constexpr std::string_view blank = " \t\r\n";
    const std::size_t end = text.find_last_not_of(blank) + 1, root = text.find("<ListBucketResult");
    const std::size_t declared = text.find("?>"), before = declared == text.npos ? 0 : declared + 2;
    const bool begins = root != text.npos && text.find_first_not_of(blank, before) == root;
    if (!begins || !text.substr(0, end).ends_with("</ListBucketResult>")) return std::nullopt;

    s3_page page;
    const auto truncated = xml_element(text, "IsTruncated");
    if (truncated != "true" && truncated != "false") return std::nullopt;
    page.last = truncated == "false";
    if (const auto next = xml_element(text, "NextContinuationToken"))
        page.next = xml_unescape(*next);
    for (std::size_t at = 0; const auto name = xml_element(text, "Key", at);) {
        if (name->empty()) return std::nullopt;
        page.names.push_back(url_decode(*name));
    }
    // An unmatched tag would otherwise drop a name, or merge it with the next one.
    for (const std::string_view tag : {"<Key>", "</Key>"}) {
        if (count_xml_tags(text, tag) != page.names.size()) return std::nullopt;
    }
    return page;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
