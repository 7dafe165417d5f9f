// Tests the recovery from a lost quorum with a custom Storage and SnapshotStore.

#include <doctest/doctest.h>

#include <filesystem>
#include <map>
#include <string>

#include <raftkit/node/recover_components.hpp>
#include <raftkit/open_custom.hpp>

#include <compiled/support/group.hpp>

#include "../../examples/custom_policies/byte_store.hpp"
#include "../../examples/custom_policies/cabinet.hpp"

using namespace node_tests;

namespace {

struct joined_words {
    std::string text;
    void apply(std::string_view word) { text += word; }
    std::string snapshot() const { return text; }
    void restore(std::string&& copy) { text = std::move(copy); }
};

// The data of one node. Its log fails after `commits_left` commits.
struct custom_database {
    struct store : custom::byte_store {
        u64* commits_left;
        result<void> commit(const byte_log::transaction& change) const {
            if (*commits_left == 0) return error{errc::io, EIO, "the database is gone"};
            --*commits_left;
            return byte_store::commit(change);
        }
    };
    byte_log::threaded<store> log() { return byte_log::threaded(store{{&rows}, &commits_left}); }
    result<replicated<joined_words>> open(const open_options& options) {
        return raftkit::open<joined_words>(options.with(log(), snapshots));
    }

    std::map<u64, std::string> rows;
    custom::cabinet snapshots;
    u64 commits_left = ~u64{0};
};

// Opens without an error, but answers every load with no entries.
struct log_without_entries : custom::byte_storage {
    using adapter::adapter;
    result<recovered_log> open(const identity& who, completion_port given) {
        port = given;
        return adapter::open(who, given);
    }
    void load(load_request request) noexcept { port.post(loaded{request.id, {}, {}}); }
    completion_port port;
};

// A cluster of two has applied "abc", of which a snapshot holds "ab". Node 2 is lost.
struct lost_quorum {
    lost_quorum() {
        auto first = survivor.open(members.options(1)), second = lost.open(members.options(2));
        REQUIRE((first && second));
        keep_leadership(*first, members.options(1));
        for (const char* word : {"a", "b"}) REQUIRE(first->execute(word, hang_timeout));
        REQUIRE(first->snapshot(hang_timeout));
        REQUIRE(first->execute("c", hang_timeout));
        old_cluster = first->status().cluster;
        asked.directory = members.options(1).directory;
        asked.into = asked.directory + "-recovered";
        asked.dry_run = false;
        custom_database unused;
        CHECK(recover_into(unused).why().code == errc::busy);
        first->stop();  // This saves another snapshot, which a crash would not have done.
        REQUIRE(survivor.snapshots.remove(survivor.snapshots.list()->front().meta.id));
    }
    result<offline_findings> recover_into(custom_database& empty) {
        return recover_offline(survivor.log(), survivor.snapshots, empty.log(), empty.snapshots,
                               asked);
    }
    // Node 2 turns out to have survived as well.
    void check_recovery_of_other_member() {
        asked.directory = members.options(2).directory;
        asked.into = asked.directory + "-recovered";
        asked.dry_run = false;
        custom_database copy;
        REQUIRE(recover_offline(lost.log(), lost.snapshots, copy.log(), copy.snapshots, asked));
        check_recovered(copy.open(members.options(2).data_in(asked.into)));
    }
    open_options new_options() const { return members.options(1).data_in(asked.into); }
    void check_recovered(result<replicated<joined_words>> node) const {
        REQUIRE_MESSAGE(node, to_string(node.why()));
        REQUIRE(node->wait_for_leader(hang_timeout));
        REQUIRE(node->execute("d", hang_timeout));
        const auto text = [](const joined_words& state) { return state.text; };
        CHECK(node->read(text, hang_timeout).value() == "abcd");
        CHECK(node->status().cluster != old_cluster);
    }

    group members{2};
    custom_database survivor, lost;
    offline_recovery asked;
    u64 old_cluster = 0;
};

}  // namespace

TEST_CASE_FIXTURE(lost_quorum, "a node with custom components becomes a new cluster") {
    const auto old_rows = survivor.rows;
    custom_database copy;
    asked.dry_run = true;
    const result<offline_findings> planned = recover_into(copy);
    REQUIRE(planned);
    CHECK((planned->snapshot.at.index && planned->last.index > planned->snapshot.at.index));
    CHECK((copy.rows.empty() && !planned->done));

    asked.dry_run = false;
    CHECK(recover_into(copy).value().done);
    CHECK(survivor.rows == old_rows);
    check_recovered(copy.open(new_options()));
    CHECK(to_string(recover_into(copy).why()).find("already exists") != std::string::npos);
}

TEST_CASE_FIXTURE(lost_quorum, "custom components can be recovered into the default ones") {
    wal_options small = *new_options().storage;
    small.directory = asked.into;
    REQUIRE(recover_offline(survivor.log(), survivor.snapshots, wal(small),
                            file_snapshots(asked.into + "/snap"), asked));
    check_recovered(raftkit::open<joined_words>(new_options()));
}

TEST_CASE_FIXTURE(lost_quorum, "no node opens an interrupted copy, and a new attempt succeeds") {
    for (u64 commits = 0;; ++commits) {
        custom_database copy;
        copy.commits_left = commits;
        const bool is_done = bool(recover_into(copy));
        copy.commits_left = ~u64{0};
        if (is_done) {
            CHECK(commits >= 4);  // The identity, the base, the entries and the configuration.
            return check_recovered(copy.open(new_options()));
        }
        const std::string refusal = to_string(copy.open(new_options()).why());
        CHECK_MESSAGE(refusal.find("did not finish") != std::string::npos, refusal);
        if (commits == 0) continue;
        CHECK(to_string(recover_into(copy).why()).find("with empty ones") != std::string::npos);
    }
}

TEST_CASE_FIXTURE(lost_quorum, "a recovery never writes into the old components") {
    const auto old_rows = survivor.rows;
    CHECK(to_string(recover_into(survivor).why()).find("with empty ones") != std::string::npos);
    custom_database copy;
    copy.snapshots = survivor.snapshots;
    CHECK(to_string(recover_into(copy).why()).find("with empty ones") != std::string::npos);
    CHECK(survivor.rows == old_rows);
}

TEST_CASE_FIXTURE(lost_quorum, "the recovery of files says that a node has a custom Storage") {
    const std::string advice = to_string(recover_offline(posix_files{}, asked).why());
    CHECK_MESSAGE(advice.find("custom Storage") != std::string::npos, advice);
}

TEST_CASE_FIXTURE(lost_quorum, "the new data directory may hold the new database already") {
    std::filesystem::create_directories(asked.into + "/database");
    custom_database copy;
    REQUIRE(recover_into(copy));
    CHECK(to_string(recover_into(copy).why()).find("already exists") != std::string::npos);
    check_recovered(copy.open(new_options()));
}

TEST_CASE_FIXTURE(lost_quorum, "a member with custom components cannot be started twice") {
    auto running = survivor.open(members.options(1));
    REQUIRE(running);
    open_options again = members.options(1);
    again.listen = free_address();  // A custom network may not notice that its address is in use.
    CHECK(survivor.open(again).why().code == errc::busy);
    custom_database other;
    CHECK(other.open(members.options(2).data_in(again.directory)));
    custom_database renamed, moved;  // These are members with the same id in other clusters.
    open_options other_name = again, other_address = again;
    other_name.node.cluster_name = "other";
    other_address.addresses.front().second = other_address.listen = free_address();
    CHECK(renamed.open(other_name));
    CHECK(moved.open(other_address));
    running->stop();
    CHECK(survivor.open(again));
}

TEST_CASE_FIXTURE(lost_quorum, "the recovery says why it cannot discard a Storage's corrupt tail") {
    custom_database copy;
    asked.dry_run = asked.discard_corrupt_tail = true;
    CHECK(recover_into(copy));
    survivor.rows.at(recover_into(copy)->last.index.value).front() ^= 1;
    const error why = recover_into(copy).why();
    CHECK(why.code == errc::corrupt);
    CHECK(to_string(why).find("discard_corrupt_tail does not apply") != std::string::npos);
    CHECK(to_string(why).find("Recover from another member") != std::string::npos);
    check_recovery_of_other_member();
}

TEST_CASE_FIXTURE(lost_quorum, "another member is recovered if a Storage has lost its entries") {
    custom_database copy;
    const error why = recover_offline(log_without_entries({&survivor.rows}), survivor.snapshots,
                                      copy.log(), copy.snapshots, asked)
                          .why();
    CHECK(to_string(why).find("Recover another member") != std::string::npos);
    check_recovery_of_other_member();
}
