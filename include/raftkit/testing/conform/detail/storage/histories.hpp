#pragma once
// Checks for conform/storage.hpp that apply random changes both to a storage and to a model, and
// compare every field. The seeds are fixed, so a failure is reproducible.

#include <optional>

#include <raftkit/testing/conform/detail/storage/model.hpp>
#include <raftkit/testing/conform/storage/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class storage_histories {
public:
    storage_histories(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        check("random batches, compactions, loads and restarts preserve every field", 6, [this] {
            for (int step = 0; step < 50 && problem_ == nullptr; ++step) take_random_step();
            restart();
        });
        check("an entry of more than 1 MiB is stored", 1, [this] { store_large_entry(); });
        if constexpr (requires { places_.crash(1); }) {
            check("every kind of batch is atomic and durable, in the order of the tickets",
                  12 * batch_kinds, [this] { cut_power(); });
        }
        if constexpr (requires { places_.fail(); }) {
            check("no kind of batch is acknowledged after its write has failed", 2 * batch_kinds,
                  [this] { fail_write(); });
        }
    }

private:
    using store = std::remove_reference_t<decltype(std::declval<Places&>().fresh())>;

    template <class History>
    void check(const char* name, u64 seeds, History history) {
        problem_ = nullptr;
        for (seed_ = 0; seed_ < seeds && problem_ == nullptr; ++seed_) {
            start();
            if (problem_ == nullptr) history();
            user_.reset();
            memory_.clear();
        }
        report_(name, problem_ == nullptr, problem_ != nullptr ? problem_ : "");
    }
    void note(const char* problem) {
        if (problem_ == nullptr) problem_ = problem;
    }

    void start() {
        random_ = random_values(seed_);
        identity who{random_.next(), random_.next(), random_.node_ids(2)[1], 0};
        result<recovered_log> found = user_.emplace(places_.fresh(), places_).open(who);
        if (!found) {  // The storage of a hosted group is made for one group id.
            user_.reset();
            who.group = storage_owner.group;
            found = user_.emplace(places_.fresh(), places_).open(who);
        }
        if (!found) return note("open() of a new storage failed");
        model_ = {};
        model_.self = who;
        model_.self.incarnation = found->self.incarnation;
        note(model_.difference(*found));
        for (int i = 0; i < 2; ++i) submit(batch_kind::append);
        await_batches();
    }
    void take_random_step() {
        const u64 choice = random_.below(10);
        if (choice < 2) return restart();
        if (choice < 4) return load_ranges();
        const u64 durable = random_.between(model_.committed(), model_.last());
        if (choice == 4) return compact(random_.one_in(3) ? model_.last() : durable);
        if (random_.one_in(3)) model_.hard.commit_hint = {durable};
        for (u64 left = random_.between(1, 3); left > 0; --left) submit(random_kind());
        if (random_.one_in(4)) compact(model_.committed());  // while the batches are under way
        await_batches();
    }
    void compact(u64 upto) {
        if (upto == model_.base.at.index.value) return;
        model_.compact(upto, random_);
        log_base& lent = memory_.emplace_back().base = model_.base;
        user_->of().compact(lent);
        lent = {};
        user_->turn();
    }
    batch_kind random_kind() {
        return random_.one_in(3) ? batch_kind::append : batch_kind(random_.below(batch_kinds));
    }

    void submit(batch_kind kind) {
        persist_batch batch = user_->batch();
        batch_memory& memory = memory_.emplace_back();
        model_.change(kind, random_, batch, memory);
        if constexpr (requires { requires store::stores_incarnation; }) {
            if (batch.peers != nullptr && random_.one_in(2))
                batch.incarnation = model_.self.incarnation ^= core::return_mark;
        }
        std::vector<run_view> views;
        views.reserve(memory.entries.size());
        for (const auto& each : memory.entries) views.push_back(each.view());
        batch.append = views;
        user_->spoils_pointers = true;
        user_->begin(batch);
        memory = {.hard{}, .fence{}, .peers{}, .base{}, .entries = std::move(memory.entries)};
        submitted_ = batch.id;
    }
    void await_batches() {
        if (!user_->await(submitted_)) note("a batch failed or was never acknowledged");
    }
    // A leader has a load under way for each follower, and keeps the results while it sends them.
    void load_ranges() {
        std::deque<load_request> requests;
        for (int i = 0; i < 4; ++i) {
            const u64 first =
                std::max<u64>(1, random_.between(model_.base.at.index.value, model_.last() + 1));
            requests.push_back(user_->begin_load(first, first + random_.size_up_to(1000),
                                                 1 + random_.size_up_to(3000)));
        }
        std::deque<loaded> answers;
        for (const load_request& each : requests) answers.push_back(user_->await(each));
        for (std::size_t i = 0; i < requests.size(); ++i)
            note(model_.difference(requests[i], answers[i]));
    }
    void load_all() {
        for (u64 next = model_.base.at.index.value + 1; next <= model_.last();) {
            const load_request request = user_->begin_load(next, model_.last(), 1U << 20);
            const loaded answer = user_->await(request);
            note(model_.difference(request, answer));
            if (problem_ != nullptr) return;
            next = answer.entries.back().view().end_index().value;
        }
    }

    // Reopens the storage, which must have the state of the model, or one of the `earlier` states.
    void restart(const std::vector<storage_model>& earlier = {}) {
        user_.reset();
        user_.emplace(places_.again(), places_);
        identity who = model_.self;
        who.incarnation = 0;
        if constexpr (need::storage_stored_identity<store>) {
            const result<identity> stored = user_->of().stored_identity();
            if (!stored || stored->cluster != who.cluster || stored->group != who.group ||
                stored->self != who.self)
                note("stored_identity() failed or returned a different identity");
        }
        const result<recovered_log> found = user_->open(who);
        if (!found) return note("open() failed after a restart");
        // Two states can differ only in entries that open() does not report, so the newest is used.
        for (auto each = earlier.rbegin(); each != earlier.rend(); ++each) {
            if (model_.difference(*found) != nullptr && each->difference(*found) == nullptr)
                model_ = *each;
        }
        note(model_.difference(*found));
        for (const configuration& each : found->members) {
            if (need::storage_shed_superseded<store> && each.level > found->highest_level)
                note("`highest_level` is below the level of a membership entry");
        }
        if (problem_ == nullptr) load_all();
    }

    void store_large_entry() {
        const log_id at{{model_.last() + 1}, model_.hard.term};
        const auto& entry = memory_.emplace_back().entries.emplace_back(
            storage_run(at.index.value, at.term.value, 1, 1, (1U << 20) + 1));
        model_.entries.push_back(entry.view());
        if (!user_->append(raftkit::run(entry.view()), &model_.hard))
            return note("the batch failed or was never acknowledged");
        restart();
    }
    // The power fails during two batches, or just after the first batch has been acknowledged.
    void cut_power() {
        const auto moment = static_cast<u32>(std::max<u64>(seed_ / batch_kinds, 4) - 4);
        std::vector<storage_model> states{model_};
        if (moment != 0) places_.crash(moment);
        submit(batch_kind(seed_ % batch_kinds));
        const ticket first = submitted_;
        if (moment == 0) {
            await_batches();
            places_.crash(0);
        } else {
            states.push_back(model_);
            submit(random_kind());
            user_->run_briefly();
        }
        if (user_->seen().upto >= first) states.erase(states.begin());
        if (user_->seen().upto >= submitted_) states.clear();
        restart(states);
        if (problem_ != nullptr) return;
        submit(batch_kind::append);
        await_batches();
        if (problem_ == nullptr) restart();
    }
    void fail_write() {
        const ticket before = submitted_;
        places_.fail();
        submit(batch_kind(seed_ % batch_kinds));
        (void)user_->await(submitted_);
        if (!user_->seen().status) note("persisted::status carried no error");
        places_.mend();
        for (u64 kind = 0; kind < batch_kinds; ++kind) submit(batch_kind(kind));
        user_->run_briefly();
        if (user_->seen().upto != before) note("the failed batch or a later one was acknowledged");
    }

    Places& places_;
    Report& report_;
    u64 seed_ = 0;
    random_values random_{0};
    storage_model model_;
    std::deque<batch_memory> memory_;
    std::optional<storage_user<store, Places>> user_;
    ticket submitted_;
    const char* problem_ = nullptr;  // the first one that the current check has seen
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
