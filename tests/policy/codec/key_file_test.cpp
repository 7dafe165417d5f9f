#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>
#include <raftkit/policy/codec/key_file.hpp>

#include <string>
#include <utility>
#include <vector>

using namespace raftkit;

namespace {

const std::string key_1 = "0123456789abcdef" + std::string(48, 'c');
const std::string key_2 = "fedcba9876543210" + std::string(48, 'c');

// Returns the keys in canonical form, or the error message.
std::string parse_to_text(const std::string& text) {
    const auto keys = codec::key_file::parse(text, "my.keys");
    if (!keys) return to_string(keys.why());
    std::string plain;
    for (const codec::key_line& each : *keys)
        plain += std::to_string(each.id) + ":" + std::string(each.digits) + "\n";
    return plain;
}

}  // namespace

TEST_CASE("a key file yields the same keys in the same order despite editor variations") {
    const std::string first = "9:" + key_1, second = "2:" + key_2, mark = "\xef\xbb\xbf";
    const std::string clean = first + "\n" + second + "\n";
    for (const std::string& text : {
             clean,
             first + "\n" + second,
             first + "\r\n" + second + "\r\n",
             first + "\r" + second + "\r",
             mark + first + "\r\n" + mark + second + "\r\n\x1a",
             "\n \t\n# 3:" + key_1 + "\n" + first + "# old: keep\n\n  # Gr\xfc\xdf" + "e\n" +
                 second,
             "  09 :\t" + key_1 + " \t\n2:\xc2\xa0" + key_2 + "\xe2\x80\x8b\n\n",
         }) {
        CAPTURE(text);
        CHECK(parse_to_text(text) == clean);
    }
}

TEST_CASE("an invalid key file is rejected with file, line and cause, but no key digits") {
    const std::string good = "# keys\r\n1:" + key_1 + "\r\n";
    std::string utf16 = "\xff\xfe";
    for (const char each : good) utf16 += {each, '\0'};
    const std::vector<std::pair<std::string, std::string>> all = {
        {"", "my.keys contains no key. Add one"},
        {"\xef\xbb\xbf\r\n# none\n", "my.keys contains no key"},
        {utf16, "my.keys is UTF-16 or binary. Save it as UTF-8"},
        {good + std::string(codec::key_file::bytes_max, '\n'), "my.keys is larger than 64 KiB"},
        {good + key_2, "my.keys, line 3: the line is not ID:HEX. Put"},
        {good + key_2 + ":2", "my.keys, line 3: the id is not a number. Write"},
        {good + ":" + key_2, "line 3: the id is not a number"},
        {good + "-2:" + key_2, "line 3: the id is not a number"},
        {good + "18446744073709551617:" + key_2, "line 3: the id is not a number"},
        {good + "2:" + key_2 + "3:" + key_2, "line 3: the line has two colons. Put"},
        {good + "2:\"" + key_2 + "\"", "line 3: the key contains characters other"},
        {good + "2:0x" + key_2.substr(2), "line 3: the key contains characters other"},
        {good + "2:", "line 3: the key has fewer than 64"},
        {good + "2:" + key_2.substr(1), "line 3: the key has fewer than 64 hex digits. Copy"},
        {good + "2:" + key_2 + "0", "line 3: the key has more than 64"},
        {good + "\n01:" + key_2, "my.keys, lines 2 and 4: two keys have the same id. Give"},
    };
    for (const auto& each : all) {
        const std::string said = parse_to_text(each.first);
        CAPTURE(said);
        CHECK(said.find(each.second) != std::string::npos);
        for (const char* digits : {"0123", "fedc", "3210", "cccc"})
            CHECK(said.find(digits) == std::string::npos);
    }
}
