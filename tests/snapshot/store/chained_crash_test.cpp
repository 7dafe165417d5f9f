// Chains on the simulated disk, cut off at every call: of a save, of the removal of a whole chain,
// of a consolidation, of recover(). What is listed afterwards is what was listed before the
// operation or after it, it reads back, and no link of a chain that went is left.
#include <doctest/doctest.h>

#include <raftkit/snapshot/jobs/consolidate_job.hpp>
#include <raftkit/snapshot/read_through.hpp>
#include <raftkit/testing/crash_points.hpp>

#include "snapshot/chain_support.hpp"
#include "snapshot/store_promise.hpp"

#include <map>

using namespace raftkit;
using namespace chain_support;
using testing::sim_disk;

namespace {

using listing = std::map<u64, std::vector<std::byte>>;  // index -> all of its bytes

using promise = store_crash::promise_of<listing>;

// Puts the sections of a chain one after the other: what the machine would give, for these tests.
struct joined {
    template <class Reader>
    class image {
    public:
        explicit image(Reader from) : from_(std::move(from)) {}
        result<image_step> next(std::span<std::byte> into) noexcept {
            const result<chunk> read = next_chunk(from_, at_, static_cast<u32>(into.size()));
            if (!read) return read.why();
            const byte_span bytes = read->bytes.bytes();
            std::copy(bytes.begin(), bytes.end(), into.begin());
            return image_step{read->bytes.size(), read->end, read->end};
        }

    private:
        Reader from_;
        read_place at_;
    };
};
using merging_file_store = chained<store_support::store, joined>;
static_assert(merging_store<merging_file_store> && !merging_store<file_store>);

result<void> consolidate(merging_file_store& in, bool verifies) {
    const auto list = in.list();
    if (!list) return list.why();
    const snapshot_manifest chain = list->front();
    snapshot_options options;
    options.snapshot_chunk_bytes = 64;
    options.snapshot_free_min = 0;
    options.snapshot_verify_published = verifies;
    mailbox unheard;
    consolidate_job<merging_file_store> job(in, {in, chain.meta.id}, in_place_of(chain), options,
                                            {&unheard});
    while (!job.done) job.step();
    if (job.status) return job.status;
    return job.listing() ? result<void>() : error{errc::io, 0, "not listed"};
}

std::vector<std::byte> joined_at(std::initializer_list<u64> links) {
    std::vector<std::byte> all;
    for (const auto& each : contents_of_chain(links))
        all.insert(all.end(), each.begin(), each.end());
    return all;
}

promise work(sim_disk& disk) {
    merging_file_store made(store_support::store("snap", disk.files()));
    promise now;
    const auto save_at = [&](u64 index, bool delta) {
        const auto list = made.list();
        if (!list) return false;
        return bool(
            save(made, index, list->empty() ? snapshot_id{} : list->front().meta.id, delta));
    };
    const listing first{{30, joined_at({10, 20, 30})}}, second{{50, joined_at({40, 50})}};
    listing both = first;
    both.insert(second.begin(), second.end());
    (void)(now.step({}, [&] { return bool(made.recover(conform::store_owner)); }) &&
           now.step({{10, joined_at({10})}}, [&] { return save_at(10, false); }) &&
           now.step({{20, joined_at({10, 20})}}, [&] { return save_at(20, true); }) &&
           now.step(first, [&] { return save_at(30, true); }) &&
           now.step({*first.begin(), {40, joined_at({40})}}, [&] { return save_at(40, false); }) &&
           now.step(both, [&] { return save_at(50, true); }) &&
           now.step(second, [&] { return bool(made.remove(id_at(30))); }) &&
           now.step(second, [&] { return bool(consolidate(made, false)); }) &&
           now.step({{70, joined_at({40, 50, 70})}}, [&] { return save_at(70, true); }) &&
           now.step({{70, joined_at({40, 50, 70})}},
                    [&] { return bool(consolidate(made, true)); }));
    return now;
}
constexpr u32 steps_in_work = 10;

std::string check(sim_disk& disk, promise& now) {
    file_store made(store_support::store("snap", disk.files()));
    const result<store_report> report = made.recover(conform::store_owner);
    if (!report) return "does not open";
    if (!report->found.empty()) return "a crash damaged something";
    const auto list = made.list();
    if (!list || list->size() != report->published) return "lists other snapshots than it reports";
    listing seen;
    std::size_t links = 0;  // each has one section, consolidated or not
    for (const snapshot_manifest& each : *list) {
        const auto read = conform::read_snapshot(made, each.meta.id, 50);
        if (!read) return "a listed snapshot does not verify";
        std::vector<std::byte>& all = seen[each.meta.id.at.index.value];
        if (!all.empty()) return "two snapshots of one index";
        for (const auto& section : *read) all.insert(all.end(), section.begin(), section.end());
        links += read->size();
    }
    if (!now.allows(seen)) return "neither the state before nor the one after";
    const auto names = disk.files().list("snap");
    if (!names || names->size() != links + 1) return "something is left of a chain that went";
    now.state = now.next = seen;
    return "";
}

std::string go_on(sim_disk& disk, promise& now) {
    file_store again(store_support::store("snap", disk.files()));
    if (!again.recover(conform::store_owner)) return "does not open again";
    const auto list = again.list();
    if (!list) return "can't be listed";
    const bool first = list->empty();
    if (!save(again, 80, first ? snapshot_id{} : list->front().meta.id, !first))
        return "does not save";
    std::vector<std::byte> all = first ? std::vector<std::byte>{} : now.state.rbegin()->second;
    if (!first) now.state.erase(now.state.rbegin()->first);
    const std::vector<std::byte> more = joined_at({80});
    all.insert(all.end(), more.begin(), more.end());
    now.state[80] = now.next[80] = all;
    now.next = now.state;
    return "";
}

}  // namespace

TEST_CASE("the work on chains runs to its end on a healthy disk, and one snapshot is left") {
    sim_disk disk(1);
    promise all = work(disk);
    CHECK(all.done == steps_in_work);
    CHECK(disk.files().list("snap")->size() == 2);
    disk.process_crash();
    CHECK(check(disk, all) == "");
}

// scenario D47
TEST_CASE("a crash at any call leaves whole chains, those before or those after") {
    const testing::crash_report seen = testing::enumerate(
        {.tears_max = 3}, [](sim_disk&) {}, work, check, go_on);
    CHECK(seen.why() == "");
    CHECK(seen.calls > 60);
}
