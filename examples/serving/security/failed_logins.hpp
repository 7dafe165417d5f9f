#pragma once
// Tracks the addresses that have recently sent many wrong passwords. Such an address is not locked
// out. Its logins only wait behind those from other addresses.

#include <algorithm>
#include <map>
#include <string>

#include <raftkit/base/instant.hpp>

namespace serving {

class failed_logins {
public:
    // The number of wrong passwords that marks an address as guessing. It is more than a person
    // would mistype.
    static constexpr raftkit::u32 failures_max = 8;
    static constexpr std::size_t hosts_max = 1024;
    static constexpr raftkit::duration window = raftkit::minutes(1);

    void record_failure(const std::string& host, raftkit::instant now) {
        if (by_host_.size() >= hosts_max && !by_host_.contains(host)) by_host_.clear();
        record& entry = by_host_[host];
        entry = {now - entry.last < window ? std::min(entry.failures + 1, failures_max) : 1, now};
    }
    bool is_guessing(const std::string& host, raftkit::instant now) const {
        const auto found = by_host_.find(host);
        return found != by_host_.end() && found->second.failures == failures_max &&
               now - found->second.last < window;
    }

private:
    struct record {
        raftkit::u32 failures = 0;
        raftkit::instant last{};
    };

    std::map<std::string, record> by_host_;
};

}  // namespace serving
