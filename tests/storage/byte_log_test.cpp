// byte_log::adapter conforms, and reports every kind of wrong answer from its store.

#include <doctest/doctest.h>

#include <map>
#include <optional>

#include <raftkit/base/error_text.hpp>
#include <raftkit/storage/byte_log.hpp>
#include <raftkit/testing/conform/storage.hpp>

#include <support/conform_checks.hpp>

namespace byte_log_test {

using namespace raftkit;

struct table {
    std::map<u64, std::string> rows;
    std::optional<u32> commits_left;
    error read_error;
    std::optional<u64> unreadable_key;
    u64 commits = 0, bytes_moved = 0;
};

// Also checks what byte_log::transaction promises to a store.
struct table_store {
    result<std::string> get(u64 key) const {
        if (data->read_error) return data->read_error;
        if (data->unreadable_key == key) return error{errc::io};
        if (!data->rows.contains(key)) return error{errc::not_found};
        data->bytes_moved += data->rows[key].size();
        return data->rows[key];
    }
    result<void> commit(const byte_log::transaction& change) const {
        if (data->commits_left == 0U) return error{errc::io};
        if (data->commits_left) --*data->commits_left;
        for (u64 key = change.erase_begin; key < change.erase_end; ++key)
            REQUIRE(data->rows.erase(key) == 1);
        REQUIRE(std::ranges::is_sorted(change.puts, {}, &byte_log::row::key));
        for (const auto& [key, value] : change.puts) {
            REQUIRE((data->rows.insert_or_assign(key, value).second || key == 0));
            data->bytes_moved += value.size();
        }
        ++data->commits;
        return {};
    }
    u64 bytes() const { return data->rows.size(); }
    bool ready_for(u64 count) const { return count < data->rows.size() * 1000; }

    table* data;
};
using table_log = byte_log::adapter<table_store>;

struct table_fixture {
    table_log& fresh() {
        data = {};
        return again();
    }
    table_log& again() {
        mend();
        return log.emplace(table_store{&data});
    }
    void wait() {}
    void crash(u32 call) { data.commits_left = call == 0 ? 0 : call - 1; }
    void fail() { data.commits_left = 0; }
    void mend() { data.commits_left.reset(); }
    u64 syncs() const { return data.commits; }
    u64 bytes_moved() const { return data.bytes_moved; }

    table data;
    std::optional<table_log> log;
};
using table_user = conform::storage_user<table_log, table_fixture>;

// A log with the entries 1 to 3.
struct filled_table : table_fixture {
    filled_table() {
        table_user user(fresh(), *this);
        REQUIRE((user.open() && user.append(conform::storage_run(1, 1, 2, 7)) &&
                 user.append(conform::storage_membership(3, 1, 3))));
    }
    error reopen() { return table_user(again(), *this).open().why(); }
};

TEST_CASE("byte_log::adapter conforms") {
    table_fixture fixture;
    conform::check_storage(fixture, conform_support::each_check);
}

TEST_CASE("byte_log keeps the format of the headers that applications have stored") {
    const byte_log::header head{{1, 2, {3}, 4},
                                {{5}, {6}, {7}},
                                {true, {{8}, {9}}, {10}},
                                {true, {{{11}, 12}}, true},
                                {{{13}, {14}}, conform::storage_members(15)},
                                {{16}, {17}}};
    CHECK(crc32c(as_bytes(byte_log::encode_header(head))) == 3100608040U);
}

TEST_CASE_FIXTURE(filled_table, "byte_log rejects each altered, truncated or extended value") {
    for (auto& [key, value] : data.rows) {
        const std::string intact = value;
        std::vector<std::string> wrong{intact + std::string(8, '\0'), data.rows.at((key + 1) % 4)};
        for (std::size_t at = 0; at < intact.size(); ++at) {
            wrong.push_back(intact.substr(0, at));
            wrong.emplace_back(intact)[at] ^= 4;
        }
        const u64 commits = data.commits, expected = key;
        for (const std::string& each : wrong) {
            value = each;
            const error why = reopen();
            REQUIRE((why.code == errc::corrupt && why.detail == expected));
        }
        CHECK(data.commits == commits);
        value = intact;
    }
    CHECK_FALSE(reopen());
}

TEST_CASE_FIXTURE(filled_table, "byte_log names the key of a lost entry, even of the last one") {
    data.rows.erase(3);
    CHECK(to_string(reopen()).starts_with("the log store has lost the value of key 3"));
}

TEST_CASE_FIXTURE(filled_table, "byte_log notices an entry that its store did not overwrite") {
    const std::string outdated = data.rows.at(2);
    {
        table_user user(again(), *this);
        REQUIRE((user.open() && user.append(conform::storage_run(2, 2, 1, 8))));
    }
    data.rows[2] = outdated;
    CHECK(reopen().code == errc::corrupt);
}

TEST_CASE_FIXTURE(table_fixture, "byte_log erases what an interrupted compaction has left") {
    {
        table_user user(fresh(), *this);
        REQUIRE((user.open() && user.append(conform::storage_run(1, 1, 10, 7))));
        auto before = data.rows;
        user.compact(8, 1);
        data.rows.merge(before);
    }
    data.unreadable_key = 6;
    CHECK(table_user(again(), *this).open().why().code == errc::io);
    data.unreadable_key.reset();
    u64 left = 2;
    SUBCASE("down to the first key") {}
    SUBCASE("down to a gap") {
        data.rows.erase(4);
        left += 3;
    }
    table_user user(again(), *this);
    REQUIRE(user.open());
    user.compact(9, 1);
    CHECK(data.rows.size() == left);
}

TEST_CASE_FIXTURE(filled_table, "byte_log verifies the entries of a load") {
    table_user user(again(), *this);
    REQUIRE(user.open());
    data.rows[2].pop_back();
    CHECK(user.load(1, 3).status.code == errc::corrupt);
    data.rows.erase(2);
    CHECK(user.load(1, 3).status.code == errc::corrupt);
    data.read_error = {errc::io};
    CHECK(user.load(1, 3).status.code == errc::io);
}

TEST_CASE_FIXTURE(filled_table, "byte_log does not take an unreadable store for a new one") {
    const auto before = data.rows;
    data.read_error = {errc::io};
    CHECK(reopen().code == errc::io);
    CHECK(data.rows == before);
}

TEST_CASE_FIXTURE(filled_table, "byte_log tells a later format from corruption") {
    const auto original = data.rows;
    const char* advice = "";
    SUBCASE("in the header") {
        std::string& value = data.rows[0];
        ++value[record_header_bytes];  // the version
        seal_record(std::as_writable_bytes(std::span(value)).data(), {}, 0, 0,
                    static_cast<u32>(value.size()) - record_header_bytes);
        advice = "another version of raftkit. Start the node with that version";
    }
    SUBCASE("in a configuration") {
        configuration newer = conform::storage_members(3);
        newer.level = core::level_newest + 1;
        std::vector<std::byte> body;
        encode(newer, body);
        block_pool pool;
        run_builder builder(pool);
        data.rows[3] = as_text(builder.append({{3}, {1}}, entry_kind::membership, body, 0).span());
        advice = "Start this node with the same application version as the other members";
    }
    const auto newer = data.rows;
    const error why = reopen();
    CHECK(why.code == errc::incompatible);
    CHECK_MESSAGE(to_string(why).ends_with(advice), to_string(why));
    CHECK(data.rows == newer);
    data.rows = original;
    CHECK_FALSE(reopen());
}

TEST_CASE_FIXTURE(filled_table, "byte_log forwards the optional members of its store") {
    table_user user(again(), *this);
    REQUIRE((user.open() && user.append(conform::storage_run(4, 1, 1, 8))));
    CHECK(user.seen().log_bytes == 5);
    CHECK(user.of().ready_for(4999));
    CHECK_FALSE(user.of().ready_for(5000));
}

struct measuring_store {
    static result<std::string> get(u64) { return error{errc::not_found}; }
    static result<void> commit(const byte_log::transaction&) { return {}; }
    result<u64> free_bytes() const { return free; }

    result<u64> free;
};

TEST_CASE("a byte log admits what fits into its store's free space, or everything after an error") {
    byte_log::adapter measured(measuring_store{u64{1000}});
    CHECK((measured.ready_for(1000) && !measured.ready_for(1001)));
    CHECK(byte_log::adapter(measuring_store{error{errc::io}}).ready_for(u64{1} << 40));
}

}  // namespace byte_log_test
