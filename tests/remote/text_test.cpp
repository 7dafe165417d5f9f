// The formatting and escaping of text for the status page.
#include <raftkit/remote/text.hpp>

#include <doctest/doctest.h>

#include <utility>

namespace text_test {

using namespace raftkit::remote;

TEST_CASE("a size is shown in the largest unit that it reaches") {
    CHECK(size_text(1023) == "1023 B");
    CHECK(size_text(1024) == "1.0 KiB");
    CHECK(size_text(3U << 19) == "1.5 MiB");
    CHECK(size_text(raftkit::u64{1} << 60) == "1024.0 PiB");
}

TEST_CASE("only the shortest encoding of a Unicode scalar value is valid UTF-8") {
    const std::pair<std::string_view, raftkit::u32> valid[] = {{"\x7f", 0x7f},
                                                               {"\xc2\x80", 0x80},
                                                               {"\xdf\xbf", 0x7ff},
                                                               {"\xe0\xa0\x80", 0x800},
                                                               {"\xed\x9f\xbf", 0xd7ff},
                                                               {"\xee\x80\x80", 0xe000},
                                                               {"\xef\xbf\xbf", 0xffff},
                                                               {"\xf0\x90\x80\x80", 0x10000},
                                                               {"\xf4\x8f\xbf\xbf", 0x10ffff}};
    for (const auto& [bytes, code] : valid) {
        const utf8_character found = first_character(bytes);
        CHECK((found.is_valid && found.bytes == bytes && found.code == code));
        if (bytes.size() > 1)
            CHECK_FALSE(first_character(bytes.substr(0, bytes.size() - 1)).is_valid);
    }
    for (const char* bytes :
         {"\x80", "\xbf\xbf", "\xc1\xbf", "\xc2 ", "\xe0\x9f\xbf", "\xed\xa0\x80", "\xed\xbf\xbf",
          "\xf0\x8f\xbf\xbf", "\xf4\x90\x80\x80", "\xf9\x80\x80\x80"}) {
        const utf8_character found = first_character(bytes);
        CHECK((!found.is_valid && found.bytes.size() == 1));
    }
}

TEST_CASE("every special character is escaped for HTML and for JSON") {
    const std::string_view text = "&<>\"'\\ \x1f\x7f\xff\xc3\xa9";
    CHECK(escape_html(text) == "&#38;&#60;&#62;&#34;&#39;\\ \\x1f\\x7f\\xff\xc3\xa9");
    CHECK(json_text(text) == "&\\u003c>\\\"'\\\\ \\u001f\\u007f\\ufffd\xc3\xa9");
    json_writer json;
    json.open().open("a", '[').add(nullptr, "1").add_string(nullptr, "\"").close(']');
    CHECK(json.add("b", "null").close().text == R"({"a":[1,"\""],"b":null})");
}

}  // namespace text_test
