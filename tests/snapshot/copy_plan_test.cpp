// An install fetches only what differs from the snapshots that are stored here.
#include <raftkit/snapshot/copy_plan.hpp>

#include <doctest/doctest.h>

#include <raftkit/base/prng.hpp>

#include "support/receiver_part.hpp"

using namespace receiver_part;

namespace {

section_meta section_of(const char* name, const std::string& text) {
    section_meta made;
    made.name = name;
    made.bytes = text.size();
    made.digest = digest_of(as_bytes(text));
    return made;
}
snapshot_manifest manifest_of(u64 index, std::vector<section_meta> sections, u32 chunk_bytes = 64) {
    snapshot_manifest made;
    made.meta.id = id_of(index);
    made.chunk_bytes = chunk_bytes;
    made.sections = std::move(sections);
    return made;
}
// Every byte differs from its neighbours' chunks.
std::string varied(std::size_t bytes, u64 seed) {
    prng random(seed);
    std::string made(bytes, ' ');
    for (char& each : made) each = static_cast<char>(random.next());
    return made;
}
// A follower that has a snapshot of such sections at index 10, and is offered others at 20.
template <class Follower>
void has_and_is_offered(Follower& of, const std::vector<std::string>& has,
                        const std::vector<std::string>& offered, u32 chunk_bytes = 64) {
    of.kept.insert(store_text(of.store, id_of(10), has, chunk_bytes), of.now);
    of.leader_has(20, offered, chunk_bytes);
    of.offer();
}

}  // namespace

TEST_CASE("a section is copied if its digest is stored here, compared by its name, or fetched") {
    // one row a check
    const section_meta a = section_of("a", "first"), b = section_of("b", "second"),
                       changed = section_of("a", "other"), moved = section_of("c", "second"),
                       unknown = section_of("d", "new"), empty = section_of("e", "");
    kept_snapshots kept;
    const snapshot_manifest wanted = manifest_of(30, {changed, moved, unknown, empty});
    CHECK(plan_copies(wanted, kept).empty());
    kept.insert(manifest_of(10, {a, b, empty}), {});
    const auto ways = [&](const snapshot_manifest& of) {
        std::vector<copy_way> found;
        for (const section_plan& each : plan_copies(of, kept)) found.push_back(each.way);
        return found;
    };
    using enum copy_way;
    CHECK(ways(wanted) == std::vector{compare, copy, fetch, fetch});
    CHECK(plan_copies(wanted, kept)[1].section == 1);
    CHECK(plan_copies(wanted, kept)[1].base == id_of(10));
    // Chunks of another size cannot be compared, but all of a section can be copied.
    CHECK(ways(manifest_of(30, {changed, moved}, 128)) == std::vector{fetch, copy});
    CHECK(ways(manifest_of(30, {unknown})).empty());
    CHECK(ways(manifest_of(10, {a})).empty());  // itself: it did not open
    // Compared with the newest one; copied from any.
    kept.insert(manifest_of(20, {section_of("a", "third")}), {});
    CHECK(plan_copies(wanted, kept)[0].base == id_of(20));
    CHECK(ways(wanted) == std::vector{compare, copy, fetch, fetch});
    kept.find(id_of(10))->leaving = true;
    CHECK(ways(wanted) == std::vector{compare, fetch, fetch, fetch});
    snapshot_manifest coded = wanted;
    coded.codec = 1;
    CHECK(ways(coded).empty());
}

TEST_CASE("a second install after a clustered change of 1 % fetches at most 1.5 %") {
    // with the digests that it costs to know what changed
    constexpr std::size_t bytes = std::size_t{4} << 20;
    const std::string before = varied(bytes, 1);
    std::string after = before;
    after.replace(1'234'567, bytes / 100, varied(bytes / 100, 2));
    follower of(8);
    has_and_is_offered(of, {before}, {after}, 4096);
    const shipped seen = fetch(of);
    REQUIRE(of.it.phase() == install_phase::restoring);
    CHECK(seen.bytes <= bytes * 15 / 1000);
    CHECK(seen.digests == bytes / 4096 * 16);
    CHECK(stored_text(of.store, id_of(20)) == std::vector<std::string>{after});
    CHECK(of.it.counts().reused == bytes / 4096 - seen.pieces);
    of.it.cancel(id_of(20), {20}, of.out);
    of.work_off();
    CHECK(of.store.todo->readers == 0);
}

TEST_CASE("sections that are stored here cross the wire in no form") {
    // same checksum, not sent again; also under another name
    const std::string big = varied(64 * 50 + 7, 1), other = varied(64 * 20, 2);
    follower of;
    has_and_is_offered(of, {big, other}, {other, "new", big});
    const shipped seen = fetch(of);
    CHECK(seen.pieces == 1);
    CHECK(seen.digests == 16);  // of the new one, which has an old one's name
    CHECK(stored_text(of.store, id_of(20)) == std::vector<std::string>{other, "new", big});
}

TEST_CASE("sections that grow, shrink and change at their ends are put together right") {
    for (const std::size_t was : {1u, 63u, 64u, 65u, 640u, 700u}) {
        for (const std::size_t is : {1u, 63u, 64u, 65u, 640u, 700u, 64u * 30u}) {
            CAPTURE(was);
            CAPTURE(is);
            const std::string text = varied(64 * 30, 1);
            std::string wanted = text.substr(0, is);
            wanted.back() = static_cast<char>(wanted.back() + 1);
            follower of;
            has_and_is_offered(of, {text.substr(0, was)}, {wanted});
            const shipped seen = fetch(of);
            REQUIRE(of.it.phase() == install_phase::restoring);
            CHECK(stored_text(of.store, id_of(20)) == std::vector<std::string>{wanted});
            const std::size_t same = std::min(was / 64, (is - 1) / 64);
            CHECK(seen.pieces == (is + 63) / 64 - same);
        }
    }
}

TEST_CASE(
    "what cannot be copied is fetched: digests unknown or unsaid, a base that is gone or rots") {
    const std::string before = varied(64 * 40, 1);
    std::string after = before;
    after[100] = static_cast<char>(after[100] + 1);
    enum { unknown, unsaid, no_base, no_digests, no_bytes, off };
    for (const int fault : {unknown, unsaid, no_base, no_digests, no_bytes, off}) {
        CAPTURE(fault);
        follower of;
        of.options.snapshot_reuse = fault != off;
        of.it.reconfigure(of.options);
        if (fault == no_base) of.store.todo->fail_at = "open";
        if (fault == no_digests) of.store.todo->fail_at = "digests";
        if (fault == no_bytes) {
            of.store.todo->fail_at = "read";
            of.store.todo->passes = 10;
        }
        has_and_is_offered(of, {before}, {after});
        if (fault == unsaid) {  // a leader of a version that does not know the question
            of.work_off();
            for (u32 times = 0; of.it.phase() == install_phase::comparing; ++times) {
                REQUIRE(times < 20);
                of.out.bulk.clear();
                of.advance(retry);
            }
        }
        const shipped seen = fetch(of, fault != unknown);
        REQUIRE(of.it.phase() == install_phase::restoring);
        CHECK(seen.pieces == (fault == no_bytes ? 30 : 40));
        of.store.todo->fail_at = "";
        CHECK(stored_text(of.store, id_of(20)) == std::vector<std::string>{after});
    }
}

TEST_CASE("if what was put together is wrong the next attempt takes every byte from the leader") {
    const std::string before = varied(64 * 10, 1);
    follower of;
    has_and_is_offered(of, {before}, {varied(64 * 10, 2)});
    of.work_off();
    const auto want = std::get<snapshot_want>(of.out.bulk.back().mail.body);
    REQUIRE(want.digests);
    of.out.bulk.clear();
    // Digests that say: the same as yours.
    auto mine = of.store.inner.open(id_of(10));
    std::vector<digest128> told(want.bytes / 64);
    REQUIRE(mine->digests(0, 0, told));
    buffer lies = buffer::allocate(static_cast<u32>(told.size() * 16));
    for (std::size_t at = 0; at < told.size(); ++at) store_digest(lies.data() + at * 16, told[at]);
    of.it.handle_chunk({1}, {want.term, want.id, 0, 0, bytes_view::of(lies), errc::ok, true},
                       of.now, of.out);
    (void)fetch(of);
    CHECK(of.failures() == failed{install_status::corrupt});
    of.offer();
    const shipped again = fetch(of);
    CHECK(again.pieces == 10);
    CHECK(again.digests == 0);
    CHECK(of.it.phase() == install_phase::restoring);
}

TEST_CASE(
    "wants go to a peer that holds the snapshot, and back to the leader when it lets us down") {
    // from any peer that owns the same digest
    enum { well, silent, slow, gone, unreachable };
    for (const int how : {well, silent, slow, gone, unreachable}) {
        CAPTURE(how);
        follower of(4);
        const std::string text = varied(64 * 20, 1);
        of.leader_has(20, {text});
        of.holders = {{4}, {3}};  // nobody is connected with 4
        of.it.peer_changed({3}, true, of.now, of.out);
        of.offer();
        of.work_off();
        std::vector<wanted> asked = of.wants();
        REQUIRE(asked.size() == 4);
        for (const wanted& each : asked) CHECK(each.to == 3);
        if (how == silent) of.advance(retry);
        if (how == slow) {  // one chunk in the time for four
            of.advance(retry / 2);
            of.answer(asked.front());
            of.advance(retry / 2);
        }
        if (how == gone) of.give(0, 0, "", 3, errc::not_found);
        if (how == unreachable) of.it.peer_changed({3}, false, of.now, of.out);
        if (how != well) {
            asked = of.wants();
            REQUIRE(asked.size() == (how == slow ? 3 : 4));
            for (const wanted& each : asked) CHECK(each.to == 1);
        }
        for (const wanted& each : asked) of.answer(each);
        of.work_off();
        for (asked = of.wants(); !asked.empty(); asked = of.wants()) {
            for (const wanted& each : asked) {
                CHECK(each.to == (how == well ? 3 : 1));
                of.answer(each);
            }
            of.work_off();
        }
        CHECK(of.it.phase() == install_phase::restoring);
        CHECK(of.it.counts().pieces == 20);
        CHECK(stored_text(of.store, id_of(20)) == std::vector<std::string>{text});
    }
}

TEST_CASE("a stored section that refers to a file is copied instead of fetched") {
    snapshot_manifest stored;
    stored.meta.id.at = {{1}, {1}};
    stored.sections.push_back({"table", 10, {1, 2}, section_origin::referenced, "/table", {}});
    snapshot_manifest offered = stored;
    offered.meta.id.at.index = {2};
    kept_snapshots kept;
    kept.adopt({stored}, {});
    const auto plan = plan_copies(offered, kept);
    REQUIRE(plan.size() == 1);
    CHECK(plan[0].way == copy_way::copy);
}
