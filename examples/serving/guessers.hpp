#pragma once
// Tracks the addresses that have recently sent many wrong passwords. Such an address is not locked
// out. Its logins only wait behind those from other addresses.

#include <algorithm>
#include <map>
#include <string>

#include <raftkit/base/instant.hpp>

namespace serving {

class guessers {
public:
    // The number of wrong passwords that marks an address as guessing. It is more than a person
    // would mistype.
    static constexpr raftkit::u32 wrong_max = 8;
    static constexpr std::size_t hosts_max = 1024;
    static constexpr raftkit::duration memory = raftkit::minutes(1);

    void was_wrong(const std::string& host, raftkit::instant now) {
        if (all_.size() >= hosts_max && !all_.contains(host)) all_.clear();
        record& of = all_[host];
        of = {now - of.last < memory ? std::min(of.wrong + 1, wrong_max) : 1, now};
    }
    bool has(const std::string& host, raftkit::instant now) const {
        const auto found = all_.find(host);
        return found != all_.end() && found->second.wrong == wrong_max &&
               now - found->second.last < memory;
    }

private:
    struct record {
        raftkit::u32 wrong = 0;
        raftkit::instant last{};
    };

    std::map<std::string, record> all_;
};

}  // namespace serving
