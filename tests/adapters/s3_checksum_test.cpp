#include <doctest/doctest.h>

#include <raftkit/adapters/detail/s3_checksum.hpp>

#include <string>
#include <vector>

using namespace raftkit;

TEST_CASE("Content-MD5 is that of RFC 1321, in Base64") {
    const auto sum = [](const std::string& text) {
        return detail::content_md5(std::as_bytes(std::span(text)));
    };
    CHECK(sum("") == "1B2M2Y8AsgTpgAmY7PhCfg==");
    CHECK(sum("abc") == "kAFQmDzST7DWlj99KOF/cg==");
    CHECK(sum("message digest") == "+WtpfXy3k41SWi8xqvFh0A==");
}

TEST_CASE("Content-MD5 is correct for lengths around a block boundary") {
    const struct {
        std::size_t size;
        const char* sum;
    } rows[] = {{55, "jSQoAoimllWf2NWqG22Mbg=="},  {56, "7yxytyVMkkWeSY7d1Kzlcw=="},
                {63, "xMjG1RP04WBOsYUIoXaTZA=="},  {64, "ovyzmiU7m3hbH5dRj6N2gw=="},
                {119, "FkDe6knrsljsbt4Y1LLS1w=="}, {120, "Bfh597VCp+vwYFrf9n1EIw=="},
                {1000, "3oCf95TpG2j56RorcDC8sA=="}};
    for (const auto& row : rows) {
        CAPTURE(row.size);
        std::vector<std::byte> bytes(row.size);
        for (std::size_t at = 0; at < row.size; ++at) bytes[at] = static_cast<std::byte>(at * 7);
        CHECK(detail::content_md5(bytes) == row.sum);
    }
}
