#include <doctest/doctest.h>

#include <raftkit/adapters/sodium_cipher.hpp>
#include <raftkit/policy/codec/chain.hpp>
#include <raftkit/policy/codec/zero_runs.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/testing/conform/codec.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <thread>

#include <sys/mman.h>
#include <unistd.h>

#include <support/conform_checks.hpp>

using namespace raftkit;
using codec::sodium_cipher;
using conform_support::each_check;

namespace {

namespace fs = std::filesystem;
using sealed = codec::sealed<sodium_cipher>;
using sparse_and_sealed = codec::chain<codec::zero_runs, sealed>;
using encrypted = coded<memory_snapshots, sparse_and_sealed>;

std::string line(u64 id, char digit) {
    return std::to_string(id) + ":" + std::string(64, digit) + "\n";
}

struct file_of_keys {
    explicit file_of_keys(const std::string& text) { write(text); }
    file_of_keys(file_of_keys&&) = delete;
    ~file_of_keys() { fs::remove(path); }

    void write(const std::string& text) const {
        std::ofstream(path, std::ios::binary) << text;
        fs::permissions(path, fs::perms{0600});
    }
    sodium_cipher cipher() const {
        result<sodium_cipher> made = sodium_cipher::from_file(path);
        REQUIRE_MESSAGE(made, to_string(made.why()));
        return *made;
    }

    std::string path = fs::temp_directory_path() / ("raftkit-keys-" + std::to_string(getpid()));
};
sodium_cipher cipher_of(const std::string& text) { return file_of_keys(text).cipher(); }

encrypted around(memory_snapshots inner, const sodium_cipher& with) {
    return encrypted(std::move(inner), sparse_and_sealed({}, sealed(with)));
}
void save(encrypted& into, u64 index) {
    const conform::contents state = conform::some_contents(std::array<u64, 1>{5000}, index);
    REQUIRE(conform::save(into, conform::captured_manifest(index, 2, 9, 1000), state, 500));
}
// Newest first.
std::vector<u64> key_ids_in(memory_snapshots& inner) {
    std::vector<u64> ids;
    const auto listing = inner.list();
    for (const auto& each : *listing) ids.push_back(coded_snapshot::head_of(each)->key);
    return ids;
}
error read_all(encrypted& from) {
    const auto listing = from.list();
    if (!listing) return listing.why();
    for (const auto& each : *listing) {
        u32 section = 0;
        if (const error why = read_through(from, each.meta.id, 1000, section)) return why;
    }
    return {};
}
bool says(const error& why, const std::string& part) {
    const std::string said = to_string(why);
    if (said.find(part) == std::string::npos) MESSAGE(said);
    return said.find(part) != std::string::npos;
}

}  // namespace

TEST_CASE("chunks that a real cipher seals open with its key and at their place alone") {
    conform::codec(each_check, sealed(cipher_of(line(1, 'a'))), conform::codec_promise::authentic);
}

TEST_CASE("an encrypted store does what a store must do") {
    struct {
        sodium_cipher with = cipher_of(line(7, 'a'));
        auto fresh() const { return around(memory_snapshots(), with); }
    } places;
    conform::check_snapshot_store(places, each_check);
}

// Backups outlive programs. draft-irtf-cfrg-xchacha, A.3.1, with its key in upper case.
TEST_CASE("a sealed chunk is the nonce, then XChaCha20-Poly1305 by the digits of the file") {
    const auto bytes_of = [](const std::string& hex) {
        std::vector<std::byte> made;
        for (std::size_t at = 0; at < hex.size(); at += 2)
            made.push_back(static_cast<std::byte>(std::stoi(hex.substr(at, 2), nullptr, 16)));
        return made;
    };
    const auto chunk = bytes_of(
        "404142434445464748494a4b4c4d4e4f5051525354555657"
        "bd6d179d3e83d43b9576579493c0e939572a1700252bfaccbed2902c21396cbb731c7f1b0b4aa644"
        "0bf3a82f4eda7e39ae64c6708c54c216cb96b72e1213b4522f8c9ba40db5d945b11b69b982c1bb9e"
        "3f3fac2bc369488f76b2383565d3fff921f9664c97637da9768812f615c68b13b52e"
        "c0875924c1c7987947deafd8780acf49");
    std::vector<std::byte> plain(chunk.size() - sodium_cipher::overhead);
    const sodium_cipher cipher = cipher_of(
        line(1, 'a') + "5:808182838485868788898A8B8C8D8E8F909192939495969798999A9B9C9D9E9F");
    CHECK(cipher.open(5, bytes_of("50515253c0c1c2c3c4c5c6c7"), chunk, plain));
    CHECK(as_text(plain).starts_with("Ladies and Gentlemen of the class of '99"));
    CHECK(sodium_cipher::id == 3);
}

TEST_CASE("a place that is written again gets another nonce") {
    sealed codec(cipher_of(line(1, 'a')));
    std::vector<std::byte> first(codec.room(5)), second(first);
    REQUIRE(codec.encode({.key = 1}, as_bytes("twice"), first));
    REQUIRE(codec.encode({.key = 1}, as_bytes("twice"), second));
    CHECK(first != second);
}

TEST_CASE("after a reload new snapshots get the key of the last line, and old ones still open") {
    const file_of_keys keys(line(9, 'a'));
    sodium_cipher cipher = keys.cipher();
    memory_snapshots inner;
    encrypted store = around(inner, cipher);
    REQUIRE(store.recover(conform::store_owner));
    save(store, 5);
    keys.write(line(9, 'a') + line(2, 'b'));
    save(store, 6);
    REQUIRE(cipher.reload());
    save(store, 7);
    CHECK(key_ids_in(inner) == std::vector<u64>{2, 9, 9});
    CHECK(!read_all(store));

    keys.write(line(2, 'b'));
    REQUIRE(cipher.reload());
    const error why = read_all(store);
    CHECK(why.code == errc::unauthentic);
    CHECK(why.detail == 9);
    CHECK(says(why, "a snapshot needs key 9, which is not in " + keys.path + ". Copy"));
}

TEST_CASE("another key of the same id opens nothing, and that is told from a missing one") {
    memory_snapshots inner;
    encrypted store = around(inner, cipher_of(line(7, 'a')));
    REQUIRE(store.recover(conform::store_owner));
    save(store, 5);
    const file_of_keys other(line(7, 'b'));
    encrypted stranger = around(inner, other.cipher());
    const error why = read_all(stranger);
    CHECK(why.code == errc::unauthentic);
    CHECK(says(why, "key 7 in " + other.path + " does not decrypt a snapshot"));
}

TEST_CASE("a reload that fails leaves the keys as they were") {
    const file_of_keys keys(line(1, 'a'));
    sodium_cipher cipher = keys.cipher();
    keys.write(line(1, 'a') + line(2, 'b') + "3:abc");
    CHECK(says(cipher.reload().why(), keys.path + ", line 3: the key has fewer"));
    keys.write(line(1, 'c') + line(2, 'b'));
    CHECK(says(cipher.reload().why(), "key 1 in " + keys.path + " has changed"));
    fs::remove(keys.path);
    CHECK(says(cipher.reload().why(), "can't open " + keys.path));
    CHECK(cipher.key() == 1);
}

TEST_CASE("threads seal and open while the keys change") {
    std::string text = line(0, 'a');
    const file_of_keys keys(text);
    sodium_cipher cipher = keys.cipher();
    std::atomic<bool> ends{false};
    std::atomic<int> failed{0}, rounds{0};
    const auto work = [&](sealed codec) {
        std::vector<std::byte> coded(codec.room(5)), plain(5);
        for (; !ends; ++rounds) {
            const chunk_place at{.key = codec.key()};
            failed +=
                !codec.encode(at, as_bytes("chunk"), coded) || !codec.decode(at, coded, plain);
        }
    };
    std::thread first(work, sealed(cipher)), second(work, sealed(cipher));
    for (u64 id = 1; id <= 30; ++id) {
        keys.write(text += line(id, 'b'));
        CHECK(cipher.reload());
        for (const int seen = rounds; rounds == seen;) std::this_thread::yield();
    }
    ends = true;
    first.join();
    second.join();
    CHECK(failed == 0);
    CHECK(cipher.key() == 30);
}

TEST_CASE("a key file is its owner's alone, but root may let a group read it") {
    for (const u32 mode : {0600u, 0400u, 0700u}) CHECK(detail::is_private(mode, 1000));
    for (const u32 mode : {0640u, 0604u, 0620u}) CHECK(!detail::is_private(mode, 1000));
    for (const u32 mode : {0600u, 0640u, 0440u}) CHECK(detail::is_private(mode, 0));
    for (const u32 mode : {0644u, 0660u, 0650u}) CHECK(!detail::is_private(mode, 0));

    const file_of_keys keys(line(1, 'a'));
    fs::permissions(keys.path, fs::perms{0644});
    CHECK(says(sodium_cipher::from_file(keys.path).why(),
               keys.path + " (mode 0644) is accessible to other users. Run chmod 600"));
    fs::permissions(keys.path, fs::perms{0640});
    CHECK(bool(sodium_cipher::from_file(keys.path)) == (geteuid() == 0));
}

TEST_CASE("keys come through a pipe, once, and from a file that has no name") {
    const std::string text = line(4, 'a');
    std::array<int, 2> ends{};
    REQUIRE(::pipe(ends.data()) == 0);
    const posix_file from(ends[0]), nameless(::memfd_create("keys", 0));
    for (const int each : {ends[1], nameless.fd()})
        REQUIRE(::write(each, text.data(), text.size()) == std::ssize(text));
    ::close(ends[1]);
    auto piped = sodium_cipher::from_file("/dev/fd/" + std::to_string(from.fd()));
    REQUIRE(piped);
    CHECK(says(piped->reload().why(), "is a pipe, which cannot be read again"));
    CHECK(piped->key() == 4);
    CHECK(sodium_cipher::from_file("/dev/fd/" + std::to_string(nameless.fd())));
}

TEST_CASE("what is no key file is refused, also without an end, and a key is not repeated") {
    CHECK(says(sodium_cipher::from_file("/dev/zero").why(), "/dev/zero is larger than 64 KiB"));
    CHECK(says(sodium_cipher::from_file(".").why(), ". is a directory"));
    CHECK(to_string(sodium_cipher::from_file(line(1, 'a')).why()) ==
          "a key was given instead of the path of a key file. Save the key in a file, and give the "
          "path of that file");
}

TEST_CASE("a key file with a relative path is reloaded after chdir") {
    const file_of_keys keys(line(1, 'a'));
    const fs::path previous = fs::current_path(), path = keys.path;
    fs::current_path(path.parent_path());
    result<sodium_cipher> cipher = sodium_cipher::from_file(path.filename());
    fs::current_path(previous);
    CHECK(cipher.value().reload());
}
