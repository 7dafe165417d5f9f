// Checks that cross-origin browser requests, and only those, are rejected. This file has the unit
// tests, and tests/e2e/sqlited.py tests the same rules over HTTP.

#include <doctest/doctest.h>

#include <initializer_list>
#include <utility>

#include <raftkit/remote/http/browser_rules.hpp>

using namespace raftkit::remote::http;

namespace {

using headers = std::initializer_list<std::pair<const char*, std::string>>;

int status_of(const headers& sent, const std::vector<std::string>& names = {}) {
    sender_headers by;
    for (const auto& [name, value] : sent) by.record_header(name, value);
    return check_browser_request(by, false, names).status;
}

}  // namespace

TEST_CASE("a request with the Origin null counts as cross-origin") {
    CHECK(status_of({{"Host", "db1:6101"}, {"Origin", "null"}}) == 403);
    CHECK(status_of({{"Host", "null"}, {"Origin", "null"}}) == 403);
}

TEST_CASE("hosts are compared ignoring the port, letter case and a trailing dot") {
    CHECK(status_of({{"host", "DB1.lan.:6101"}, {"ORIGIN", "http://db1.LAN"}}) == 0);
    CHECK(status_of({{"Host", "[::1]:6101"}, {"Origin", "http://[::1]"}}) == 0);
    CHECK(status_of({{"Host", "[::1]:6101"}, {"Origin", "http://[::2]"}}) == 403);
}

TEST_CASE("a request with Sec-Fetch-Mode but no Sec-Fetch-Site is not treated as a browser's") {
    const std::string name = "db.example.com";
    CHECK(status_of({{"Host", name}, {"Accept-Language", "*"}}) == 421);
    CHECK(status_of({{"Host", name}, {"Accept-Language", "*"}, {"Sec-Fetch-Mode", "cors"}}) == 0);
    CHECK(status_of({{"Host", name}, {"Sec-Fetch-Site", "none"}, {"Sec-Fetch-Mode", "cors"}}) ==
          421);
}

TEST_CASE("an allowed name with a leading dot also matches all its subdomains") {
    const std::vector<std::string> names{normalize_host_name("Db.Example.com."),
                                         normalize_host_name(".intern.example")};
    for (const auto& [host, status] :
         std::initializer_list<std::pair<const char*, int>>{{"db.example.com", 0},
                                                            {"a.db.example.com", 421},
                                                            {"xdb.example.com", 421},
                                                            {"a.b.intern.example", 0},
                                                            {"intern.example", 0},
                                                            {"xintern.example", 421}}) {
        CAPTURE(host);
        CHECK(status_of({{"Host", host}, {"User-Agent", "Mozilla/5.0"}}, names) == status);
    }
}

TEST_CASE("normalize_host_name rejects text that is not a host name") {
    for (const char* text : {"", ".", "a..b", "a:1", "http://a", "a b", "*", "*.a", "[::1]"}) {
        CAPTURE(text);
        CHECK(normalize_host_name(text).empty());
    }
}

TEST_CASE("a browser needs one Host, which is an IP address or a name outside the public DNS") {
    const auto status_for = [](const char* host) {
        return status_of({{"Host", host}, {"User-Agent", "Mozilla/5.0"}});
    };
    for (const char* host : {"10.0.0.1:80", "[::ffff:10.0.0.1]:80", "db", "AZ.LAN", "db.svc"})
        CHECK_MESSAGE(status_for(host) == 0, host);
    CHECK(status_for("db.plan") == 421);
    CHECK(status_for(":80") == 400);
    CHECK(status_of({{"Host", "db"}, {"Host", "db"}, {"Accept-Language", "en"}}) == 400);
    CHECK(status_of({{"Host", "db"}, {"Sec-Fetch-Site", "cross-site"}}) == 403);
    CHECK(status_of({{"Host", "db"}, {"Origin", "http://db"}, {"Origin", "http://db"}}) == 403);
    CHECK(normalize_host_name("AZ.example") == "az.example");
}
