#pragma once
// Real hosts in one process, with directories on disk and TCP connections on loopback.

#include <doctest/doctest.h>

#include <cstdlib>
#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>

#include <raftkit/core/configuration_change.hpp>
#include <raftkit/groups.hpp>

#include <support/reserved_port.hpp>
#include <support/retrying.hpp>
#include <support/waiting.hpp>

namespace group_tests {

using namespace raftkit;
using testing_support::election_errors;
using testing_support::eventually;
using testing_support::hang_timeout;
using testing_support::retry_on;
using testing_support::succeeded;

/// A set of words. Its commands are idempotent, so a test may repeat them after an election.
struct words {
    std::string apply(std::string_view word) {
        if (!contains(word)) text.append(word).append("\n");
        return std::string(word);
    }
    bool contains(std::string_view word) const {
        return text.find("\n" + std::string(word) + "\n") != std::string::npos;
    }
    std::string snapshot() const { return text; }
    void restore(std::string&& copy) { text = std::move(copy); }

    std::string text = "\n";
};

/// Returns the value of `outcome`, and fails the test with the error's message if there is none.
template <class T>
T must(result<T> outcome) {
    REQUIRE_MESSAGE(outcome, to_string(outcome.why()));
    if constexpr (!std::is_void_v<T>) return std::move(*outcome);
}

/// Checks that `why` has the code `expected`, and that its message contains `text`.
inline void check_error(error why, errc expected, std::string_view text) {
    const std::string message = to_string(why);
    CHECK_MESSAGE(why.code == expected, message);
    CHECK_MESSAGE(message.find(text) != std::string::npos, message);
}

/// Returns whether an election or a stalled host can make a leader fail a call with `why`.
inline bool is_caused_by_election(error why) {
    const auto cause = static_cast<errc>(why.detail);
    switch (why.code) {
        case errc::not_leader:
        case errc::leader_changed:
        case errc::reply_lost:
        case errc::change_in_progress:
        case errc::busy: return true;
        case errc::outcome_unknown:
            return cause == errc::not_leader || cause == errc::compacted ||
                   cause == errc::not_member || cause == errc::invalid_change;
        case errc::invalid_change: return why.where == std::string_view(core::no_majority_answers);
        default: return false;
    }
}

/// The replicas of one group, by the id of their host.
template <class Machine = words>
struct replicas : std::map<u64, replicated<Machine>> {
    replicated<Machine>& operator[](u64 host) { return this->at(host); }
    void put(u64 host, result<replicated<Machine>> opened) {
        this->insert_or_assign(host, must(std::move(opened)));
    }

    /// Calls `call(replica)` on the replica that leads. The call must be idempotent, because it is
    /// repeated after an election.
    template <class Call>
    void on_leader(Call call) {
        error last;
        const bool is_done = eventually([&] {
            for (auto& [host, replica] : *this) {
                if (replica.status().role != role_kind::leader) continue;
                last = call(replica).why();
                if (!last) return true;
                REQUIRE_MESSAGE(is_caused_by_election(last), to_string(last));
            }
            return false;
        });
        REQUIRE_MESSAGE(is_done, to_string(last));
    }
    void add(const std::string& word) {
        on_leader([&](auto& leader) { return leader.execute(word, hang_timeout); });
    }
    /// Waits until the replica on `host` has applied `word`.
    bool applies(u64 host, const std::string& word) {
        const auto contains = [&](const words& state) { return state.contains(word); };
        return eventually([&] {
            const result<bool> found = this->at(host).read_local(contains, hang_timeout);
            return succeeded(found.why(), {errc::not_started}) && *found;
        });
    }
    u64 cluster() const { return this->begin()->second.status().cluster; }
};

/// The directories, addresses and options of the hosts 1 to `count`. No host runs at first.
class hosts {
public:
    explicit hosts(u64 count) {
        root_ = std::filesystem::temp_directory_path() / "raftkit-groups-XXXXXX";
        REQUIRE(::mkdtemp(root_.data()) != nullptr);
        disk.segment_bytes = 1U << 20;
        common.storage = &disk;
        common.log = false;
        common.node.heartbeat_interval = milliseconds(20);
        common.node.election_timeout_min = milliseconds(300);
        common.node.election_timeout_max = milliseconds(600);
        for (u64 id = 1; id <= count; ++id) common.peer(id, testing_support::reserve_address());
    }
    hosts(hosts&&) = delete;
    ~hosts() {
        running_.clear();
        std::filesystem::remove_all(root_);
    }

    /// Keeps a group in its first term, even if its hosts are slow. A new group still elects a
    /// leader at once. Call it before a host starts.
    void use_long_election_timeouts() {
        common.node.election_timeout_min = seconds(10);
        common.node.election_timeout_max = seconds(15);
    }

    std::string directory(u64 id) const { return root_ + "/" + std::to_string(id); }
    const std::string& address(u64 id) const { return common.addresses.at(id - 1).second; }
    host_options options(u64 id) const {
        return host_options(common).self(id).data_in(directory(id));
    }

    group_host& put(u64 id, result<group_host> opened) {
        return running_.insert_or_assign(id, must(std::move(opened))).first->second;
    }
    group_host& start(u64 id) { return put(id, open_host(options(id))); }
    void start_all() {
        for (const auto& [id, address] : common.addresses) start(id.value);
    }
    void stop(u64 id) { running_.erase(id); }
    void wipe(u64 id) {
        stop(id);
        std::filesystem::remove_all(directory(id));
    }
    group_host& operator[](u64 id) { return running_.at(id); }

    /// Opens `group` with members(`ids`) on each of those hosts.
    template <class Machine = words>
    replicas<Machine> create(u64 group, const std::vector<u64>& ids) {
        replicas<Machine> created;
        for (const u64 id : ids)
            created.put(id, running_.at(id).open<Machine>(group_options(group).members(ids)));
        return created;
    }

    /// Returns the names of the directories that hold the snapshots of the host's replicas.
    std::set<std::string> snapshot_directories(u64 id) const {
        std::set<std::string> names;
        for (const auto& entry : std::filesystem::directory_iterator(directory(id) + "/snap"))
            names.insert(entry.path().filename());
        return names;
    }
    /// Returns the value of the host's metric `name`, which must have only one series.
    u64 metric(u64 id, const std::string& name) {
        std::string text;
        running_.at(id).metrics(text);
        const std::size_t line = text.find("\nraftkit_" + name + "{");
        REQUIRE_MESSAGE(line != std::string::npos, name);
        return std::stoull(text.substr(text.find("} ", line) + 2));
    }

    wal_options disk;
    host_options common;

private:
    std::string root_;
    std::map<u64, group_host> running_;
};

}  // namespace group_tests
