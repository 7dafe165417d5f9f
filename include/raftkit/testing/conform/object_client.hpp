#pragma once
// What every ObjectClient must do, checkable for any client and any test framework:
//
//   conform::check_object_client(client, "a-prefix-of-its-own/",
//                                [](const char* name, bool ok, const char* why) {});
//
// It leaves nothing in the bucket. One check, one sentence, one reason to fail.

#include <algorithm>
#include <array>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/concepts/object_client.hpp>
#include <raftkit/testing/conform/detail/object_client_faults.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

template <class Client, class Report>
class object_client_checks {
public:
    object_client_checks(Client& client, std::string prefix, Report& report)
        : client_(client), prefix_(std::move(prefix)), report_(report) {}

    void run() {
        bytes_come_back();
        parts_are_read();
        a_name_has_what_was_put_last();
        what_is_gone_is_not_found();
        check_copy_sees_changes();
        check_random_objects();
        names_are_listed_in_order();
    }

    /// Uses four copies of the client at once, each with a separate object.
    void check_concurrent_copies() {
        const auto use = [this](Client copy, u64 size) {
            const std::string name = prefix_ + "concurrent" + std::to_string(size);
            const std::vector<std::byte> bytes = some(size);
            bool same = true;
            for (u32 round = 0; round < 1000 && same; ++round)
                same = (round % 50 != 0 || copy.put(name, bytes)) &&
                       read(copy, name, 0, size) == bytes;
            return copy.erase(name) && same;
        };
        std::vector<std::future<bool>> tasks;
        for (u64 number = 1; number <= 4; ++number)
            tasks.push_back(std::async(std::launch::async, use, client_, number << 15));
        const auto passed = std::ranges::count_if(tasks, [](auto& each) { return each.get(); });
        say("copies of the client can be used concurrently", passed == 4,
            "a call failed or get() returned different bytes; lock the state that copies share");
    }

private:
    using names = std::vector<std::string>;
    static constexpr u64 large = (u64{5} << 20) + 17;  // more than one part of a multipart upload

    void say(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }
    static std::vector<std::byte> some(u64 size) {
        prng random(size);
        std::vector<std::byte> bytes(static_cast<std::size_t>(size));
        for (std::byte& each : bytes) each = static_cast<std::byte>(random.next());
        return bytes;
    }
    // Reads up to `size` bytes. Returns nullopt after an error, which differs from an empty object.
    static std::optional<std::vector<std::byte>> read(Client& from, const std::string& name,
                                                      u64 offset, u64 size) {
        std::vector<std::byte> bytes(static_cast<std::size_t>(size));
        const result<u64> got = from.get(name, offset, bytes);
        if (!got || *got > size) return std::nullopt;
        bytes.resize(static_cast<std::size_t>(*got));
        return bytes;
    }
    // A listing may be late, but not for ever.
    bool lists(const std::string& below, const names& wanted) {
        for (int attempt = 0; attempt < 100; ++attempt) {
            names all;
            for (;;) {
                const result<names> page = client_.list(below, all.empty() ? "" : all.back());
                if (!page) return false;
                if (page->empty()) break;
                all.insert(all.end(), page->begin(), page->end());
                if (all.size() > 1000) return false;
            }
            if (all == wanted) return true;
        }
        return false;
    }

    void bytes_come_back() {
        const std::string name = prefix_ + "whole";
        bool same = true;
        for (const u64 size : {u64{0}, u64{1}, u64{1000}, large}) {
            const std::vector<std::byte> bytes = some(size);
            same = same && client_.put(name, bytes) && read(client_, name, 0, size + 1) == bytes;
        }
        say("get() returns what put() stored, for any size", same,
            "a call failed or get() returned different bytes; an object may be empty");
        Client copy = client_;
        say("a copy of the client reads the same objects",
            read(copy, name, 0, large) == some(large), "get() failed or returned different bytes");
        (void)client_.erase(name);
    }

    void parts_are_read() {
        const std::string name = prefix_ + "parts";
        const std::vector<std::byte> bytes = some(1000);
        (void)client_.put(name, bytes);
        const std::vector<std::byte> middle(bytes.begin() + 100, bytes.begin() + 350);
        say("get() reads a byte range", read(client_, name, 100, 250) == middle,
            "get() failed or returned different bytes");
        const std::vector<std::byte> rest(bytes.begin() + 900, bytes.end());
        say("get() truncates a range that extends past the end",
            read(client_, name, 900, 250) == rest, "get() failed or returned different bytes");
        std::array<std::byte, 10> any{};
        const result<u64> at_end = client_.get(name, 1000, any),
                          behind = client_.get(name, 5000, any);
        say("get() at or past the end succeeds with 0 bytes",
            at_end && *at_end == 0 && behind && *behind == 0, "get() failed or returned bytes");
        (void)client_.erase(name);
    }

    void a_name_has_what_was_put_last() {
        const std::string name = prefix_ + "again";
        (void)client_.put(name, some(1000));
        const bool put = bool(client_.put(name, some(30)));
        say("put() replaces the whole object", put && read(client_, name, 0, 1000) == some(30),
            "a call failed or get() returned old bytes");
        (void)client_.erase(name);
    }

    void what_is_gone_is_not_found() {
        const std::string name = prefix_ + "gone";
        std::array<std::byte, 10> any{};
        (void)client_.put(name, some(30));
        const bool erased = bool(client_.erase(name));
        say("get() of an erased object fails with not_found",
            erased && client_.get(name, 0, any).why().code == errc::not_found,
            "erase() failed or get() gave a different result");
        say("erase() of a missing object succeeds", bool(client_.erase(name)), "erase() failed");
    }

    void check_copy_sees_changes() {
        const std::string name = prefix_ + "shared";
        Client copy = client_;
        bool is_current = true;
        for (const u64 size : {u64{30}, u64{40}})
            is_current = is_current && client_.put(name, some(size)) &&
                         read(copy, name, 0, 100) == some(size);
        is_current = client_.erase(name) && is_current && !read(copy, name, 0, 100);
        say("get() reflects put() and erase() in another copy", is_current,
            "a call failed or get() returned old bytes; copies must not have separate caches");
    }

    // The numbers and the suffix keep the names apart for a client that stores objects as files.
    void check_random_objects() {
        constexpr std::string_view alphabet =
            "-_.0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
        prng random(1);
        names wanted;
        bool same = true;
        for (u32 number = 0; number < 12; ++number) {
            std::string name = prefix_ + "random/";
            for (u64 depth = random.between(1, 4); depth > 0; --depth) {
                for (u64 size = random.between(1, 80); size > 0; --size)
                    name += alphabet[random.below(alphabet.size())];
                name += std::to_string(number) + (depth > 1 ? "/" : ".o");
            }
            const std::vector<std::byte> bytes =
                some(random.between(1, u64{2} << random.below(18)));
            const u64 offset = random.below(bytes.size());
            const u64 size = random.between(1, bytes.size() - offset);
            const byte_span part = byte_span(bytes).subspan(offset, size);
            same = same && client_.put(name, bytes) &&
                   read(client_, name, offset, size) == std::vector(part.begin(), part.end());
            wanted.push_back(name);
        }
        std::sort(wanted.begin(), wanted.end());
        say("objects with random names and sizes can be read and listed",
            same && lists(prefix_ + "random/", wanted),
            "a call failed, or returned different bytes or names");
        for (const std::string& name : wanted) (void)client_.erase(name);
    }

    void names_are_listed_in_order() {
        names wanted;
        for (const char* each :
             {"list/a-", "list/a.b", "list/a0", "list/b/1", "list/b/2", "list/c"})
            wanted.push_back(prefix_ + each);
        for (std::size_t at = wanted.size(); at > 0; --at)
            (void)client_.put(wanted[at - 1], some(3));
        (void)client_.put(prefix_ + "lisu", some(3));
        say("list() returns names page by page in byte order", lists(prefix_ + "list/", wanted),
            "list() returned different names or a different order");
        say("list() returns exactly the names with the prefix",
            lists(prefix_ + "list/b/", {wanted[3], wanted[4]}) &&
                lists(prefix_ + "list/c", {wanted[5]}) && lists(prefix_ + "list/b_", {}) &&
                lists(prefix_ + "list/C", {}),
            "list() returned extra names or omitted some; case matters, and _ is not a wildcard");
        const result<names> behind = client_.list(prefix_ + "list/", wanted[2]);
        say("list() continues after a given name",
            behind && !behind->empty() && behind->front() == wanted[3],
            "the page began with a different name");
        (void)client_.erase(prefix_ + "lisu");
        for (const std::string& each : wanted) (void)client_.erase(each);
        say("erased objects eventually disappear from list()", lists(prefix_, {}),
            "list() still returned an erased object after 100 attempts");
    }

    Client& client_;
    std::string prefix_;
    Report& report_;
};

/// Checks `client` with objects whose names begin with `prefix`, and erases them afterwards. Calls
/// `report(name, ok, why)` for each check. The checks that inject faults are reported as skipped.
template <class Client, class Report>
void check_object_client(Client&& client, std::string prefix, Report&& report) {
    object_client_checks<std::remove_reference_t<Client>, std::remove_reference_t<Report>>(
        client, std::move(prefix), report)
        .run();
    struct no_fixture {
    } none;
    detail::object_client_faults(none, report).run();
}

/// Checks the clients that `fixture.fresh()` and `fixture.again()` return, and injects faults
/// through the fixture's optional members. See docs/reference/test-tools.md.
template <class Fixture, class Report>
void check_object_client(Fixture&& fixture, Report&& report) {
    {
        auto client = fixture.fresh();
        object_client_checks checks(client, "conform/", report);
        checks.run();
        checks.check_concurrent_copies();
    }
    detail::object_client_faults(fixture, report).run();
}

}  // namespace conform

RAFTKIT_NAMESPACE_END
