#pragma once
// The checks of conform/snapshot_store.hpp for places that can lose their power: which snapshots
// are there when it fails while one is published, settled or removed.

#include <raftkit/testing/conform/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

template <class Places, class Report>
class snapshot_store_power_cuts {
public:
    snapshot_store_power_cuts(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        in_publish();
        in_settle_and_remove();
    }

private:
    using store = decltype(std::declval<Places&>().fresh());
    static constexpr std::array<u64, 2> sizes{700, 100};
    static constexpr snapshot_id first_id{{{5}, {2}}, 9}, second_id{{{8}, {2}}, 9};
    static constexpr u32 moments = 24;

    void say(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }

    // The log is given up behind what publish() said.
    void in_publish() {
        bool kept = true, whole = true;
        for (const snapshot_manifest& asked :
             {captured_manifest(8, 2, 9, 64), described_manifest(8, 2, 9, 64, second_)}) {
            const auto write = [&](store& made) { return bool(save(made, asked, second_, 200)); };
            for (u32 moment = 0; moment <= moments; ++moment) {
                const remains left = after(moment, write);
                kept = kept && left.opens && left.first && (left.second || !left.told);
                whole =
                    whole && left.whole && left.marked == (left.second && asked.meta.installing);
            }
        }
        say("a published snapshot survives a power cut", kept,
            "the snapshot is missing, or the store cannot be opened or cannot repeat the save");
        say("a snapshot is published atomically", whole,
            "an incomplete or wrong snapshot is listed after a power cut");
    }

    // The snapshot that is being settled may be the only one.
    void in_settle_and_remove() {
        const snapshot_manifest asked = described_manifest(8, 2, 9, 64, second_);
        bool settle_keeps = true, remove_keeps = true, stays = true;
        for (u32 moment = 0; moment <= moments; ++moment) {
            const auto install = [&](store& made) { return bool(save(made, asked, second_, 200)); };
            const remains settled = after(
                moment, [](store& made) { return bool(made.settle(second_id)); }, install);
            const remains removed = after(
                moment, [](store& made) { return bool(made.remove(first_id)); }, install);
            settle_keeps =
                settle_keeps && settled.opens && settled.whole && settled.first && settled.second;
            remove_keeps = remove_keeps && removed.opens && removed.whole && removed.second;
            stays = stays && !(settled.told && settled.marked) && !(removed.told && removed.first);
        }
        say("a power cut in settle() leaves all snapshots intact", settle_keeps,
            "a snapshot is missing or corrupt, or the store cannot be opened");
        say("remove() is atomic in a power cut and leaves other snapshots intact", remove_keeps,
            "a snapshot is missing or corrupt, or the store cannot be opened");
        say("a completed settle() or remove() survives a power cut", stays,
            "the power cut undid the call");
    }

    struct remains {
        bool told = false;  // the change said that it was done
        bool opens = false, whole = true, first = false, second = false;
        bool marked = false;  // the second one is an install that is not settled
    };
    // What is left of a snapshot and what `before` added when the power fails in `change`.
    template <class Change, class Before>
    remains after(u32 moment, Change change, Before before) {
        remains left;
        {
            store made = places_.fresh();
            const bool ready = made.recover(store_owner) &&
                               save(made, captured_manifest(5, 2, 9, 64), first_, 200) &&
                               before(made);
            if (!ready) return left;
            if (moment < moments) places_.crash(moment);
            left.told = change(made);
            if (moment == moments) places_.crash(0);  // However many calls the change has made.
        }
        store again = places_.again();
        const result<store_report> report = again.recover(store_owner);
        const result<std::vector<snapshot_manifest>> list = again.list();
        left.opens = report && list;
        if (!left.opens) return left;
        for (const snapshot_manifest& each : *list) {
            const result<contents> read = read_snapshot(again, each.meta.id, 300);
            const bool is_first = each.meta.id == first_id;
            (is_first ? left.first : left.second) = true;
            left.marked = left.marked || each.meta.installing;
            left.whole = left.whole && read && *read == (is_first ? first_ : second_) &&
                         each.meta.members == captured_manifest(1, 1, 1, 1).meta.members;
        }
        // The remains of an interrupted snapshot must not block the next attempt.
        if (!left.second)
            left.opens = bool(save(again, captured_manifest(8, 2, 9, 64), second_, 200));
        return left;
    }
    template <class Change>
    remains after(u32 moment, Change change) {
        return after(moment, change, [](store&) { return true; });
    }

    Places& places_;
    Report& report_;
    const contents first_ = some_contents(sizes, 1), second_ = some_contents(sizes, 2);
};

}  // namespace conform

RAFTKIT_NAMESPACE_END
