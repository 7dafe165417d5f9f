// Tests of inspect on a directory of encrypted snapshots. tests/backup/key_file_test.cpp covers
// buckets.

#include <doctest/doctest.h>

#include <raftkit/adapters/sodium_cipher.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/policy/codec/chain.hpp>
#include <raftkit/policy/codec/zero_runs.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/snapshot/store/deduplicating.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/shared/log.hpp>
#include <raftkit/storage/wal/runner.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/conform/storage/user.hpp>

#include <backup/shell.hpp>

using namespace raftkit;
using backup_tests::has;
using backup_tests::shell;

namespace {

// Tampers with encrypted chunks before the store computes its checksums, so the checksums match.
struct tampering_codec : codec::sealed<codec::sodium_cipher> {
    using sealed::sealed;
    result<u32> encode(const chunk_place& at, byte_span plain, mutable_byte_span into) noexcept {
        const result<u32> size = sealed::encode(at, plain, into);
        if (forges && at.section == 0) into[30] ^= std::byte{1};
        return size;
    }
    bool forges = false;
};

// Appends a key to the file `keys` and saves a snapshot encrypted with it in `store`.
void save(shell& here, u64 index, u64 key, bool forged) {
    (void)here.run("umask 077; printf '%d:%064d\\n' " + std::to_string(key) + " " +
                   std::to_string(key) + " >> keys");
    const auto cipher = codec::sodium_cipher::from_file(here.place / "keys");
    REQUIRE(cipher);
    tampering_codec seal(*cipher);
    seal.forges = forged;
    using both = codec::chain<codec::zero_runs, tampering_codec>;
    coded<file_snapshots, both> store(file_snapshots(here.place / "store"), both({}, seal));
    REQUIRE(store.recover({}));
    const std::string text = "the state at " + std::to_string(index);
    const conform::contents all{{as_bytes(text).begin(), as_bytes(text).end()}};
    REQUIRE(conform::save(store, conform::captured_manifest(index, 1, index, 64), all, 64));
}

// Creates the directory `host` with one group and its 9 entries after `index`. Returns the group.
identity create_host(shell& here, u64 index) {
    wal_options options;
    options.directory = here.place / "host";
    options.segment_bytes = 1U << 20;
    mailbox unread;
    hosting::shared_log log(options, posix_files{}, inline_runner{}, {});
    REQUIRE(log.open({7, 0, {1}}, {&unread}));
    hosting::group_log group = log.log_of(1);
    const identity self = group.open({7, 1, {1}}, {&unread}).value().self;
    log.adopt(1);
    const hard_state hard{{1}, {}, {}};
    const snapshot_meta saved = conform::captured_manifest(index, 1, index, 64).meta;
    const log_base base{saved.id.at, saved.members};
    const run entries = conform::storage_run(index + 1, 1, 9, 1, 24);
    REQUIRE(!group.persist({{1}, &hard, nullptr, nullptr, &base, {&entries.view(), 1}}).status);
    (void)log.advance(monotonic_now());
    REQUIRE(log.is_durable(1));
    return self;
}

}  // namespace

TEST_CASE("recovering a host keeps the snapshots on which an encrypted one may be based") {
    shell here;
    const identity group = create_host(here, 6);
    (void)here.run("mkdir -p host/snap/" + hosting::snapshot_directory_name(group));
    save(here, 3, 41, false);
    save(here, 6, 42, false);
    const std::string output =
        here.run("mv store/snap-* host/snap/*/ && inspect recover host new --yes");
    REQUIRE_MESSAGE(here.status == 0, output);
    CHECK(here.run("inspect list new/snap/*/ | awk '{ print $1, $(NF - 1) }'") ==
          "index key\n6 42\n3 41\n");
}

TEST_CASE("recovering a host avoids an encrypted snapshot whose base may be corrupt") {
    shell here;
    const identity group = create_host(here, 3);
    (void)here.run("mkdir -p host/snap/" + hosting::snapshot_directory_name(group));
    for (const u64 index : {3U, 6U, 9U}) save(here, index, 40 + index, false);
    (void)here.run("rm store/snap-*6/section-000.snap && mv store/snap-* host/snap/*/");
    CHECK(has(here.run("inspect recover host new --yes"), "DAMAGED"));
    CHECK(here.run("inspect list new/snap/*/ | awk '{ print $1 }'") == "index\n3\n");
}

TEST_CASE("another host is recovered if the only encrypted snapshot may lack its base") {
    shell here;
    const identity group = create_host(here, 6);
    (void)here.run("mkdir -p host/snap/" + hosting::snapshot_directory_name(group));
    for (const u64 index : {3U, 6U}) save(here, index, 40 + index, false);
    (void)here.run(
        "mv store/snap-* host/snap/*/ && cp -r host other && "
        "rm host/snap/*/snap-*3/section-000.snap");
    const std::string advice = "If the recovered group does not open, use another host or a backup";
    CHECK(has(here.run("inspect recover host doubtful --yes"), advice));
    CHECK_FALSE(has(here.run("inspect recover other new --yes"), advice));
    CHECK(here.status == 0);
    CHECK(here.run("inspect list new/snap/*/ | awk '{ print $1 }'") == "index\n6\n3\n");
    CHECK(has(here.run("inspect export new/snap/*/ - --key-file keys"), "the state at 6"));
}

TEST_CASE("recovering a host needs the base of a compressed delta, and copies both") {
    shell here;
    const std::string name = hosting::snapshot_directory_name(create_host(here, 6));
    (void)here.run("mkdir host/snap");
    coded<file_snapshots, codec::zero_runs> store(file_snapshots(here.place / "host/snap" / name));
    REQUIRE(store.recover({}));
    const snapshot_manifest full = conform::captured_manifest(3, 1, 3, 64);
    REQUIRE(conform::save(store, full, {std::vector<std::byte>(100)}, 64));
    snapshot_manifest delta = conform::captured_manifest(6, 1, 6, 64);
    delta.made_from = full.meta.id;
    auto writer = store.create(delta).value();
    section_meta changes = conform::section_named(0);
    changes.origin = section_origin::delta;
    REQUIRE(writer.begin_section(changes));
    REQUIRE(writer.write({0, 0, buffer::copy_of(as_bytes("delta")), true, true}));
    REQUIRE(writer.publish());

    const std::string output = here.run(
        "inspect recover host new --yes && inspect verify new && "
        "inspect diff host/snap/*/ new/snap/*/");
    CHECK_MESSAGE(here.status == 0, output);
    CHECK(has(here.run("rm -r host/snap/*/snap-*3 && inspect recover host other"),
              "no usable state"));
}

TEST_CASE("recover and unpack keep the deduplicating store of a group") {
    shell here;
    const std::string name = hosting::snapshot_directory_name(create_host(here, 3));
    (void)here.run("mkdir host/snap");
    deduplicating_snapshots store(here.place / "host/snap" / name);
    REQUIRE(store.recover({}));
    REQUIRE(conform::save(store, conform::captured_manifest(3, 1, 3, 64),
                          {std::vector<std::byte>(100)}, 64));
    for (const char* command :
         {"inspect recover host new --yes && ls new/snap/*/pool && inspect verify new",
          "inspect unpack host 1 alone && inspect verify alone"}) {
        const std::string output = here.run(command);
        CHECK_MESSAGE(here.status == 0, output);
    }
}

TEST_CASE("an export for feature level 1 rejects the deltas of a typed state") {
    shell here;
    {
        file_snapshots store(here.place / "store");
        REQUIRE(store.recover({}));
        auto writer = store.create(conform::captured_manifest(3, 1, 3, 64)).value();
        section_meta changes;
        changes.name = core::typed_delta_section_name;
        REQUIRE(writer.begin_section(changes));
        REQUIRE(writer.write({0, 0, buffer::copy_of(as_bytes("delta")), true, true}));
        REQUIRE(writer.publish());
    }
    CHECK(has(here.run("inspect export store old --level 1"), "snapshot_chain_max = 1"));
    CHECK(here.status != 0);
}

TEST_CASE("the key of each snapshot is listed without a key file") {
    shell here;
    save(here, 3, 41, false);
    save(here, 6, 42, false);
    CHECK(here.run("inspect list store | awk '{ print $1, $(NF - 1) }'") ==
          "index key\n6 42\n3 41\n");
    CHECK(has(here.run("inspect show store"),
              "encrypted with key 41: add --key-file to see its sections\n"));
    CHECK(has(here.run("inspect show store --key-file keys"), "section state-0 bytes=14 "));
    CHECK(here.status == 0);
}

TEST_CASE("reading an encrypted snapshot needs --key-file, and the error names that option") {
    shell here;
    save(here, 6, 42, false);
    for (const std::string command : {"verify store", "diff store store", "extract store files",
                                      "export store old --level 1"}) {
        CAPTURE(command);
        CHECK(has(here.run("inspect " + command), "key 42. Use --key-file to name the file"));
        CHECK(here.status == 3);
        (void)here.run("inspect " + command + " --key-file keys");
        CHECK(here.status == 0);
    }
    CHECK(here.run("cat files/*") == "the state at 6");
}

TEST_CASE("restore-group accepts an encrypted backup once it has been converted as advised") {
    shell here;
    create_host(here, 3);
    save(here, 6, 42, false);
    const std::string restore = "raftctl --group 1 --yes restore-group host ";
    CHECK(has(here.run(restore + "store"), "with inspect export --key-file and inspect import"));
    const std::string output =
        here.run("inspect export --key-file keys store file && inspect import file plain && " +
                 restore + "plain");
    CHECK_MESSAGE(here.status == 0, output);
}

TEST_CASE("an export is decrypted with the key file and stays encrypted without it") {
    shell here;
    save(here, 6, 42, false);
    CHECK(has(here.run("inspect export store - --key-file keys"), "the state at 6"));
    CHECK(
        has(here.run("inspect export store shut"), "stays encrypted with key 42. Add --key-file"));
    CHECK(!has(here.run("cat shut"), "the state"));
    CHECK(has(here.run("inspect import shut back && inspect verify back --key-file keys"),
              ": intact, 14 bytes"));
}

TEST_CASE("another snapshot is exported if the transfer of an encrypted one was interrupted") {
    shell here;
    save(here, 3, 41, false);
    const tampering_codec seal(codec::sodium_cipher::from_file(here.place / "keys").value());
    using both = codec::chain<codec::zero_runs, tampering_codec>;
    coded<file_snapshots, both> store(file_snapshots(here.place / "store"), both({}, seal));
    REQUIRE(store.recover({}));
    const conform::contents all{std::vector<std::byte>(128)};
    auto writer = store.create(conform::described_manifest(6, 1, 6, 64, all)).value();
    REQUIRE(writer.write(conform::piece_of(all, 0, 0, 64)));
    REQUIRE(writer.suspend());
    CHECK(has(here.run("inspect export store/snap-*6 - --key-file keys"),
              "its transfer was interrupted: name another one"));
    CHECK(has(here.run("inspect export store/snap-*3 - --key-file keys"), "the state at 3"));
}

TEST_CASE("a tampered chunk with valid checksums is reported as corrupt if the key is given") {
    shell here;
    save(here, 6, 42, true);
    CHECK(has(here.run("inspect verify store"), ": checksums match (not decrypted)"));
    const std::string said = here.run("inspect verify store --key-file keys");
    CHECK(here.status == 1);
    CHECK(said.starts_with("  DAMAGED store/snap-"));
    CHECK(said.ends_with(": a chunk was changed after it was sealed\n"));
    (void)here.run("inspect export store out --key-file keys");
    CHECK(here.status == 1);
}
