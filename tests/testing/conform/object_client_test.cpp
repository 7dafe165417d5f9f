// The conformance suite of object clients: the simulated bucket passes it, and each of its checks
// can fail. That of S3 is tests/adapters/s3_client_test.cpp.

#include <doctest/doctest.h>

#include <raftkit/testing/conform/object_client.hpp>
#include <raftkit/testing/sim/bucket.hpp>

#include <support/conform_checks.hpp>

using namespace raftkit;
using testing::sim_bucket, testing::sim_objects;

namespace {

enum class defect {
    none,
    loses_the_last_byte,
    forgets_in_copies,
    ignores_offsets,
    wants_whole_parts,
    fails_at_the_end,
    writes_over,
    finds_what_is_gone,
    refuses_to_erase_twice,
    lists_backwards,
    lists_everything,
    begins_anew,
    lists_for_ever,
    truncates_names,
    lists_in_lower_case,
    wraps_offsets,
    hides_empty_objects,
    has_a_wildcard,
    ignores_case_of_prefix,
    copy_misses_put,
    copy_misses_erase,
};
using enum defect;

class crooked_client {
public:
    crooked_client(sim_bucket& of, defect how) : of_(&of), inner_(of), how_(how) {}
    crooked_client(const crooked_client& other)
        : of_(other.of_), inner_(other.inner_), how_(other.how_), copied_(true) {}
    crooked_client& operator=(const crooked_client&) = default;

    result<void> put(const std::string& name, byte_span bytes) {
        std::vector<std::byte> all(bytes.begin(), bytes.end());
        if (how_ == loses_the_last_byte && !all.empty()) all.pop_back();
        std::array<std::byte, 1> any{};
        if (how_ == writes_over && inner_.get(name, 0, any)) {
            std::vector<std::byte>& there = of_->bytes_of(name);
            if (there.size() > all.size()) all.insert(all.end(), there.begin() + 30, there.end());
        }
        return inner_.put(how_ == truncates_names ? name.substr(0, 128) : name, all);
    }
    result<u64> get(const std::string& name, u64 offset, mutable_byte_span into) {
        if (how_ == forgets_in_copies && copied_) return error{errc::io, 0, "a copy"};
        if (copied_ && name == last_name_) {
            const bool exists = bool(inner_.get(name, offset, into));
            if (how_ == (exists ? copy_misses_put : copy_misses_erase)) {
                std::ranges::copy(last_bytes_, into.begin());
                return u64{last_bytes_.size()};
            }
        }
        if (how_ == wraps_offsets) offset %= 1U << 13;
        const result<u64> got = inner_.get(name, how_ == ignores_offsets ? 0 : offset, into);
        if (copied_ && got) {
            last_name_ = name;
            last_bytes_.assign(into.data(), into.data() + *got);
        }
        if (how_ == hides_empty_objects && got && *got == 0 && offset == 0)
            return error{errc::not_found};
        if (how_ == finds_what_is_gone && !got) return u64{0};
        if (how_ == wants_whole_parts && got && *got != 0 && *got < into.size() && offset != 0)
            return error{errc::io, 0, "a part"};
        if (how_ == fails_at_the_end && got && *got == 0) return error{errc::io, 0, "the end"};
        return got;
    }
    result<std::vector<std::string>> list(const std::string& prefix, const std::string& after) {
        const std::string begin = how_ == begins_anew && after.ends_with("a0") ? "" : after;
        std::string pattern = how_ == lists_everything ? prefix.substr(0, 2) : prefix;
        if (how_ == has_a_wildcard && pattern.ends_with('_')) pattern.pop_back();
        if (how_ == ignores_case_of_prefix) std::ranges::replace(pattern, 'C', 'c');
        auto names = inner_.list(pattern, begin);
        if (how_ == lists_backwards) std::reverse(names->begin(), names->end());
        if (how_ == lists_in_lower_case) {
            for (std::string& name : *names) std::ranges::replace(name, 'Q', 'q');
        }
        return names;
    }
    result<void> erase(const std::string& name) {
        std::array<std::byte, 1> any{};
        if (how_ == refuses_to_erase_twice && !inner_.get(name, 0, any))
            return error{errc::not_found, 0, "gone"};
        if (how_ == lists_for_ever && name.find("list") != std::string::npos) return {};
        return inner_.erase(name);
    }

private:
    sim_bucket* of_;
    sim_objects inner_;
    defect how_;
    bool copied_ = false;
    std::string last_name_;
    std::vector<std::byte> last_bytes_;
};

constexpr const char* random_objects = "objects with random names and sizes can be read and listed";
constexpr const char* other_copy = "get() reflects put() and erase() in another copy";
constexpr conform_support::defect_case<defect> cases[] = {
    {loses_the_last_byte, "loses the last byte", "get() returns what put() stored, for any size"},
    {forgets_in_copies, "has no copies", "a copy of the client reads the same objects"},
    {ignores_offsets, "ignores offsets", "get() reads a byte range"},
    {wants_whole_parts, "gives whole parts only",
     "get() truncates a range that extends past the end"},
    {fails_at_the_end, "fails at the end", "get() at or past the end succeeds with 0 bytes"},
    {writes_over, "writes over what was there", "put() replaces the whole object"},
    {finds_what_is_gone, "finds what is gone", "get() of an erased object fails with not_found"},
    {refuses_to_erase_twice, "refuses to erase twice", "erase() of a missing object succeeds"},
    {lists_backwards, "lists backwards", "list() returns names page by page in byte order"},
    {lists_everything, "lists everything", "list() returns exactly the names with the prefix"},
    {begins_anew, "begins anew", "list() continues after a given name"},
    {lists_for_ever, "lists what was erased", "erased objects eventually disappear from list()"},
    {truncates_names, "truncates long names", random_objects},
    {lists_in_lower_case, "lists a capital in lower case", random_objects},
    {wraps_offsets, "drops the high bits of an offset", random_objects},
    {hides_empty_objects, "reports an empty object as missing",
     "get() returns what put() stored, for any size"},
    {has_a_wildcard, "treats _ as a wildcard", "list() returns exactly the names with the prefix"},
    {ignores_case_of_prefix, "ignores the case of a prefix",
     "list() returns exactly the names with the prefix"},
    {copy_misses_put, "caches an object that another copy replaces", other_copy},
    {copy_misses_erase, "caches an object that another copy erases", other_copy},
};

}  // namespace

TEST_CASE("the simulated bucket conforms, however late it lists") {
    for (const u64 late : {0u, 40u}) {
        sim_bucket bucket;
        bucket.late = late;
        conform::check_object_client(sim_objects(bucket), "here/", conform_support::each_check);
        CHECK(bucket.names().empty());
        CHECK(bucket.complaint() == "");
    }
}

TEST_CASE("what is wrong about an object client is caught by name") {
    conform_support::check_each_is_caught(cases, [](defect how, auto& report) {
        sim_bucket bucket;
        conform::check_object_client(crooked_client(bucket, how), "here/", report);
    });
}

TEST_CASE("a simulated bucket complains of what a real one might refuse") {
    sim_bucket bucket;
    sim_objects client(bucket);
    std::array<std::byte, 4> some{};
    CHECK(client.get("never", 0, some).why().code == errc::not_found);
    CHECK(bucket.complaint() == "");
    CHECK(client.get("never", 0, {}).why().code == errc::not_found);
    CHECK(bucket.complaint() == "get() was called with an empty buffer: never");
    sim_bucket strict;
    strict.object_bytes_max = 3;
    CHECK(sim_objects(strict).put("a b", some).why().code == errc::too_large);
    CHECK(strict.complaint() == "some object stores reject this name: a b");
}
