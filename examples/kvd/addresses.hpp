#pragma once
// The addresses to which clients are redirected. Like Redis, kvd writes an IPv6 host without
// brackets, and client libraries split the address at its last colon.

#include <string>

namespace kvd {

struct address {
    std::string host, port;

    bool known() const { return port != "0"; }
    std::string text() const { return host + ":" + port; }
};

address split_address(const std::string& text);

}  // namespace kvd
