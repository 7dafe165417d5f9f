#pragma once
// A simple in-memory model of a host's groups, and a seeded workload that changes the model and a
// shared log in the same way.

#include <map>

#include <storage/shared/fixture.hpp>

namespace shared_log_fixture {

struct model_entry {
    u64 term = 0;
    u8 mark = 0;
    u32 body_bytes = 0;  // 0 stands for a membership entry.

    run encoded(u64 index) const {
        return body_bytes != 0 ? conform::storage_run(index, term, 1, mark, body_bytes)
                               : conform::storage_membership(index, term, u64{3} + mark);
    }
};

struct model_group {
    bool stored = false, was_removed = false;
    u64 incarnation = 0;
    hard_state hard;
    log_base base;
    std::vector<model_entry> entries;
    u64 fenced_at = 0;
    peer_book peers;

    u64 first() const { return base.at.index.value + 1; }
    u64 last() const { return base.at.index.value + entries.size(); }
    const model_entry& at(u64 index) const { return entries.at(index - first()); }
    log_id last_id() const {
        return entries.empty() ? base.at : log_id{{last()}, {entries.back().term}};
    }

    bool matches(const recovered_log& found) const {
        std::vector<log_id> terms;
        std::vector<u64> members, found_members;
        for (u64 index = first(); index <= last(); ++index) {
            if (terms.empty() || terms.back().term.value != at(index).term)
                terms.push_back({{index}, {at(index).term}});
            if (at(index).body_bytes == 0) members.push_back(index * 1000 + 3 + at(index).mark);
        }
        for (const configuration& each : found.members)
            found_members.push_back(each.index.value * 1000 + each.members.back().id.value);
        return stored && found.self.incarnation == incarnation && found.hard == hard &&
               found.base.at == base.at && found.base.members == base.members &&
               found.last == last_id() && found.term_runs == terms && found_members == members &&
               found.peers == peers &&
               found.fence.value_or(fence_mark{}).at_damage.value == fenced_at;
    }
    // Returns the index after the loaded entries, or 0 if they differ from the model's.
    u64 compare(u64 index, const loaded& answer) const {
        if (answer.status || answer.entries.empty()) return 0;
        for (const run& each : answer.entries) {
            if (each.view().first.value != index) return 0;
            for (auto entry = each.view().begin(); entry != each.view().end(); ++entry, ++index) {
                if (index < first() || index > last()) return 0;
                const run expected = at(index).encoded(index);
                if (run_view::record_stride(entry.record()) != expected.view().bytes ||
                    std::memcmp(entry.record(), expected.view().data(), expected.view().bytes) != 0)
                    return 0;
            }
        }
        return index;
    }
};

// For each group: the newest acknowledged state, followed by the states that a crash may also
// leave.
using promises = std::map<u64, std::vector<model_group>>;

// Checks that `group` is in one of the `allowed` states, and keeps only that state.
inline std::string check_group(test_host& host, u64 id, std::vector<model_group>& allowed) {
    const std::string name = "group " + std::to_string(id);
    const bool was_removed = host.log.was_removed(id);
    test_group group(host, id);
    std::optional<recovered_log> found;
    if (host.log.find(id)) {
        result<recovered_log> opened = group.open();
        if (!opened || opened->found) return name + " does not open";
        found = std::move(*opened);
    }
    const auto match = std::find_if(allowed.rbegin(), allowed.rend(), [&](const model_group& each) {
        return each.was_removed == was_removed && (found ? each.matches(*found) : !each.stored);
    });
    if (match == allowed.rend()) return name + " is in a state that was not written last";
    const model_group model = *match;
    allowed = {model};
    for (u64 index = model.first(); index <= model.last();) {
        index = model.compare(index, group.load(index, model.last()));
        if (index == 0) return name + " loads the wrong entries";
    }
    return {};
}

// Opens the host, and checks all of its groups. Returns "" or a description of the first mismatch.
inline std::string check_host(test_host& host, promises& made) {
    if (const result<void> opened = host.open(); !opened) return to_string(opened.why());
    for (const hosting::stored_group& each : host.log.groups()) {
        if (!made.contains(each.self.group)) return "an unknown group is stored";
    }
    for (auto& [id, allowed] : made) {
        if (std::string why = check_group(host, id, allowed); !why.empty()) return why;
    }
    return {};
}

class workload {
public:
    // Group 1 never compacts its log if `pins_log` is set.
    workload(test_host& host, promises& made, u64 seed, u64 groups, bool pins_log = false)
        : host_(&host), made_(&made), random_(seed), groups_(groups), pins_log_(pins_log) {
        for (u64 id = 1; id <= groups; ++id) made.try_emplace(id, 1);
    }
    workload(workload&&) = delete;
    ~workload() {
        host_->log.close();  // This finishes the removals, which `users_` owns.
    }

    // Returns "" or a description of the first wrong answer. Stops early if the log fails.
    std::string run_steps(u64 steps) {
        for (; steps > 0 && problem_.empty() && !host_->log.failure(); --steps) {
            act(random_.between(1, groups_));
            collect();
            if (random_.chance(500'000)) host_->turn();
            collect();
            if (random_.chance(400'000)) host_->work();
            host_->thread.now = host_->thread.now + milliseconds(random_.chance(20'000) ? 1100 : 7);
        }
        return problem_;
    }
    // Waits until all writes are acknowledged.
    void settle() {
        do collect();
        while (host_->step());
        collect();
    }

private:
    struct user {
        std::unique_ptr<test_group> open;
        std::unique_ptr<removal> removing;
        std::map<u64, u64> loads;  // The first index of each request.
    };

    void act(u64 id) {
        user& of = users_[id];
        model_group next = made_->at(id).back();
        const u64 choice = random_.below(100);
        const bool shrinks = !pins_log_ || id != 1;
        if (!of.open) {
            if (choice < 15 && next.stored && shrinks) return remove(id, of);
            return open(id, of, next);
        }
        if (choice < 3) {
            of.loads.clear();
            return of.open.reset();
        }
        if (choice < 20) return load(of, next);
        if (choice < 32) {
            if (next.entries.empty() || !shrinks) return;
            const u64 index = random_.between(next.first(), next.last());
            const log_base base = base_at(index, next.at(index).term);
            next.entries.erase(next.entries.begin(),
                               next.entries.end() - static_cast<i64>(next.last() - index));
            of.open->log.compact(next.base = base);
        } else if (choice < 48) {
            change_state(*of.open, next, choice < 34 && shrinks);
        } else if (!append(*of.open, next, choice < 56)) {
            return;
        }
        made_->at(id).push_back(next);
    }

    void open(u64 id, user& of, model_group next) {
        auto group = std::make_unique<test_group>(*host_, id);
        const result<recovered_log> found = group->open();
        if (!found && (found.why().code == errc::busy || host_->log.failure())) return;
        if (!found || found->found || (next.stored && !next.matches(*found))) {
            problem_ = "group " + std::to_string(id) + " was reopened in another state";
            return;
        }
        of.open = std::move(group);
        if (std::exchange(next.stored, true)) return;
        next.incarnation = found->self.incarnation;
        made_->at(id).push_back(next);
    }
    void remove(u64 id, user& of) {
        if (of.removing) return;
        of.removing = std::make_unique<removal>();
        if (!host_->log.remove(id, *of.removing)) return of.removing.reset();
        made_->at(id).emplace_back().was_removed = true;
    }
    void load(user& of, const model_group& model) {
        if (model.entries.empty()) return;
        const u64 first = random_.between(model.first(), model.last());
        of.loads[++requests_] = first;
        of.open->log.load({{requests_}, {first}, {first + random_.below(20)}, 2000});
    }

    void change_state(test_group& group, model_group& next, bool resets) {
        persist_batch batch;
        fence_mark fence;
        const u64 choice = resets ? 0 : random_.below(4);
        if (choice == 2) {
            next.peers = {true, {{{1}, random_.next()}}, random_.chance(500'000)};
            batch.peers = &next.peers;
        } else if (choice == 3) {
            fence.at_damage = {next.fenced_at = random_.below(3)};
            batch.fence = &fence;
        } else {
            next.hard = {next.hard.term.next(), {random_.below(4)}, {}};
            batch.hard = &next.hard;
        }
        if (resets) {
            next.base = base_at(next.first() + random_.below(30), next.hard.term.value);
            next.entries.clear();
            batch.reset = &next.base;
        }
        group.write(batch);
    }
    bool append(test_group& group, model_group& next, bool truncates) {
        if (!group.log.ready_for(1500)) return false;
        if (truncates && !next.entries.empty())
            next.entries.resize(next.entries.size() - 1 -
                                random_.below(std::min<u64>(next.entries.size(), 9)));
        if (truncates || !next.hard.term) next.hard = {next.hard.term.next(), {}, {}};
        std::vector<run> runs;
        std::vector<run_view> views;
        for (u64 left = random_.between(1, 4); left > 0; --left) {
            const u64 bytes = random_.chance(80'000) ? 0 : random_.between(9, 300);
            next.entries.push_back({next.hard.term.value, static_cast<u8>(random_.below(200)),
                                    static_cast<u32>(bytes)});
            views.push_back(runs.emplace_back(next.entries.back().encoded(next.last())).view());
        }
        group.write({{}, &next.hard, nullptr, nullptr, nullptr, views});
        return true;
    }

    // Checks the answers to loads, and drops the states that an acknowledgement has ruled out.
    void collect() {
        for (auto& [id, of] : users_) {
            std::vector<model_group>& allowed = made_->at(id);
            if (of.removing && of.removing->outcome) {
                if (!*of.removing->outcome && !host_->log.is_durable(id) && !of.open)
                    problem_ = "a removal finished before it was durable";
                of.removing.reset();
            }
            if (of.open) check_loads(of, allowed.back());
            if (!host_->log.is_durable(id) || host_->log.failure()) continue;
            if (of.open && !of.open->is_acknowledged()) problem_ = "a batch was not acknowledged";
            allowed.erase(allowed.begin(), allowed.end() - 1);
        }
    }
    void check_loads(user& of, const model_group& model) {
        of.open->poll();
        for (const loaded& answer : std::exchange(of.open->answers, {})) {
            const u64 first = of.loads.at(answer.id.value);
            of.loads.erase(answer.id.value);
            const bool right = first < model.first()  ? answer.status.code == errc::compacted
                               : first > model.last() ? answer.status.code == errc::not_found
                                                      : model.compare(first, answer) != 0;
            if (!right && answer.status.os == 0) problem_ = "a load got the wrong answer";
        }
    }

    test_host* host_;
    promises* made_;
    prng random_;
    u64 groups_;
    bool pins_log_;
    u64 requests_ = 0;
    std::map<u64, user> users_;
    std::string problem_;
};

}  // namespace shared_log_fixture
