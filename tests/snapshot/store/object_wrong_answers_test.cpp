// Tests with a bucket that sometimes answers wrongly, as a broken index, a cache or a proxy might.
// A single wrong answer must never make recover() erase an object that is still needed.
#include <doctest/doctest.h>

#include <snapshot/object_support.hpp>

using namespace raftkit;
using namespace object_support;
using names = std::vector<std::string>;

namespace {

enum class wrong_answer { empty_listing, short_listing, not_found, other_bytes, no_bytes };

struct wrong_answer_plan {
    wrong_answer how;
    u64 at = 0;            // the sequence number of the answer to falsify
    std::string always{};  // also falsify every listing whose prefix contains this string
    u64 answers = 0;
    bool lied = false;
};

// A bucket client that falsifies answers. Its copies share one `wrong_answer_plan`.
class unreliable_objects {
public:
    unreliable_objects(sim_bucket& of, wrong_answer_plan& by) : inner_(of), by_(&by) {}

    result<void> put(const std::string& name, byte_span bytes) { return inner_.put(name, bytes); }
    result<void> erase(const std::string& name) { return inner_.erase(name); }
    result<u64> get(const std::string& name, u64 offset, mutable_byte_span into) {
        const result<u64> got = inner_.get(name, offset, into);
        const bool about_get = by_->how >= wrong_answer::not_found;
        if (++by_->answers != by_->at || !about_get || !got) return got;
        by_->lied = true;
        if (by_->how == wrong_answer::not_found) return error{errc::not_found, 0, "a lie"};
        if (by_->how == wrong_answer::no_bytes) return u64{0};
        for (std::byte& each : into) each ^= std::byte{1};
        return got;
    }
    result<names> list(const std::string& prefix, const std::string& after) {
        result<names> found = inner_.list(prefix, after);
        const bool always = !by_->always.empty() && prefix.find(by_->always) != std::string::npos;
        const bool now = ++by_->answers == by_->at && by_->how <= wrong_answer::short_listing;
        if ((!always && !now) || found->empty()) return found;
        by_->lied = true;
        if (by_->how == wrong_answer::short_listing) return names(found->begin(), found->end() - 1);
        return names();
    }

private:
    sim_objects inner_;
    wrong_answer_plan* by_;
};

// Stores two snapshots, a quarantined snapshot and a suspended install.
void fill(sim_bucket& bucket) {
    store made = opened(bucket);
    for (const u64 index : {5u, 6u, 7u}) REQUIRE(conform::save(made, captured_at(index), all, 200));
    REQUIRE(made.quarantine(id_at(6)));
    auto begun = made.create(conform::described_manifest(9, 2, 27, 100, all));
    REQUIRE(begun);
    for (u64 at = 0; at < 1200; at += 100)
        REQUIRE(begun->write(conform::piece_of(all, 0, at, 100)));
    REQUIRE(begun->suspend());
}

// Recovers and uses a store whose bucket answers wrongly. Returns the snapshots that read intact.
result<names> recover_and_read(sim_bucket& bucket, wrong_answer_plan& by) {
    object_snapshots<unreliable_objects> made(unreliable_objects(bucket, by), {.object_bytes = 500},
                                              quick_clock::clock);
    if (const auto ready = made.recover(conform::store_owner); !ready) return ready.why();
    names read;
    for (int calls = 0; calls < 9; ++calls) REQUIRE(made.list());
    const auto listed = made.list();
    for (const snapshot_manifest& each : *listed) {
        const auto bytes = conform::read_snapshot(made, each.meta.id, 300);
        if (bytes && *bytes == all) read.push_back(snapshot_disk::name_of(each.meta.id));
    }
    return read;
}

}  // namespace

TEST_CASE("no single wrong answer makes the store erase a needed object") {
    u64 wrong_answers = 0;
    for (const wrong_answer how :
         {wrong_answer::empty_listing, wrong_answer::short_listing, wrong_answer::not_found,
          wrong_answer::other_bytes, wrong_answer::no_bytes}) {
        for (u64 nth = 1;; ++nth) {
            CAPTURE(int(how));
            CAPTURE(nth);
            sim_bucket bucket;
            fill(bucket);
            const names before = bucket.names();
            wrong_answer_plan by{.how = how, .at = nth};
            (void)recover_and_read(bucket, by);
            REQUIRE(bucket.names() == before);
            store next = store_in(bucket);
            CHECK(next.recover(conform::store_owner)->resumable == 1);
            CHECK(next.list()->size() == 2);
            wrong_answers += by.lied ? 1 : 0;
            if (by.answers < nth) break;
        }
    }
    CHECK(wrong_answers > 20);
}

TEST_CASE("snapshots whose manifests are never listed are found through their other objects") {
    sim_bucket bucket;
    fill(bucket);
    const names before = bucket.names();
    for (const wrong_answer how : {wrong_answer::empty_listing, wrong_answer::short_listing}) {
        wrong_answer_plan by{.how = how, .always = "manifest/"};
        const result<names> read = recover_and_read(bucket, by);
        REQUIRE(read);
        CHECK(read->size() == 2);
        CHECK(by.lied);
        CHECK(bucket.names() == before);
    }
}
