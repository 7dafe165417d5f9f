#pragma once
// A typed state machine with timers, for the tests of typed commands, timers and watches.

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>

namespace lease_tests {

namespace typed = raftkit::typed;
using raftkit::instant;

struct grant {
    std::string name;
    raftkit::duration length;
    typed::added<2, std::string> note{};
};
struct revoke {
    std::string name;
};
struct count {};

struct expiry {
    std::string name;
    raftkit::index_t index;
    instant now;
    friend bool operator==(const expiry&, const expiry&) = default;
};
struct lease_table {
    std::map<std::string, instant> deadlines;
    std::vector<expiry> expired;
    friend bool operator==(const lease_table&, const lease_table&) = default;
};

struct leases {
    using command_set =
        typed::commands<typed::id<1, grant>, typed::id<7, revoke>, typed::id<300, count, 1>>;
    static constexpr raftkit::u32 commands = 2;

    // Returns the replicated time at which the lease was granted.
    instant apply(const grant& lease, const raftkit::command& entry) {
        table.deadlines[lease.name] = entry.now + lease.length;
        return entry.now;
    }
    void apply(const revoke& lease) { table.deadlines.erase(lease.name); }
    std::size_t apply(const count&) const { return table.deadlines.size(); }

    instant next_due() const {
        instant due = raftkit::never;
        for (const auto& [name, deadline] : table.deadlines) due = std::min(due, deadline);
        return due;
    }
    void on_due(const raftkit::command& entry) {
        std::erase_if(table.deadlines, [&](const auto& lease) {
            const bool over = lease.second <= entry.now;
            if (over) table.expired.push_back({lease.first, entry.at.index, entry.now});
            return over;
        });
    }

    lease_table snapshot() const { return table; }
    void restore(lease_table&& saved) { table = std::move(saved); }

    lease_table table;
};

}  // namespace lease_tests
