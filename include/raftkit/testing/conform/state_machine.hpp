#pragma once
// What every StateMachine must do, checkable for any machine and any test framework. The caller
// brings places:
//
//   struct places {
//       machine fresh();                          // at its beginning, every time the same
//       std::vector<std::byte> command(u64 n);    // the nth of a stream that changes much of it
//       u64 fingerprint(const machine&);          // optional: two machines are equal if it is;
//                                                 // else digest() is asked, else the image read
//       void a_second_passes();                   // optional: for a machine with a clock of yours;
//                                                 // else the suite waits for the real one
//       void reopen(machine&);                    // optional, if it is durable: closes its files
//                                                 // and opens them again, as a restart does
//       void crash(machine&);                     // optional: the same after a power cut
//       void fail_next_commit(machine&);          // optional: causes one shortage in commit_batch
//       u32 index_bits();                         // optional: the width of the largest log index
//   };
//   places mine;
//   conform::check_state_machine(mine, [](const char* name, bool ok, const char* why) {});
//
// One check, one sentence, one reason to fail; `why` says what was seen. Under ThreadSanitizer the
// two checks with a second thread find what machine and image share.

#include <raftkit/io/clock.hpp>
#include <raftkit/io/thread.hpp>
#include <raftkit/testing/conform/detail/state_machine/restarts.hpp>
#include <raftkit/testing/conform/state_machine/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

template <class Places, class Report>
class state_machine_checks {
public:
    state_machine_checks(Places& places, Report& report) : places_(places), report_(report) {}

    void run_all() {
        const outcome first = outcome_of_commands();
        const instant then = monotonic_now();
        the_cut_of_ranges_does_not_matter();
        replies_answer_their_entries();
        capture_changes_nothing();
        an_image_stays_as_it_was();
        images_are_independent();
        the_size_of_chunks_does_not_matter();
        an_empty_state_is_a_state();
        a_restore_replaces_everything();
        a_restored_machine_goes_on();
        if constexpr (requires { places_.index_bits(); }) {
            check_large_indexes();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "large log indexes", "no index_bits()");
        }
        if constexpr (incremental_machine<machine>) deltas_follow_their_image();
        if constexpr (!in_place_machine<machine>) a_restore_happens_in_commit_alone();
        an_image_may_be_read_in_another_thread();
        a_writer_may_be_filled_in_another_thread();
        what_a_machine_says_of_itself();
        if constexpr (durable_machine<machine>)
            detail::restart_checks<machine, Places, Report>(places_, report_).run_all();
        commands_decide_everything(first, then);
    }

private:
    using machine = decltype(std::declval<Places&>().fresh());
    using user = machine_user<machine, Places>;
    static constexpr u64 some = 120, more = 200, all = 260;  // entries

    void say(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }

    // The image at `at`, as bytes; and what the machine is there.
    struct still {
        detail::described_image bytes;
        digest128 print{};
    };
    still still_at(u64 at, u32 chunk_bytes = 4096) {
        user of(places_);
        of.apply_upto(at, range_cut::whole);
        still made;
        auto image = of.capture();
        if (!image) return made;
        made.bytes.template append<machine>(*image, chunk_bytes);
        made.print = of.fingerprint();
        return made;
    }
    // Restores `from` into `to`, `piece` bytes a chunk.
    bool install(user& to, const detail::described_image& from, u64 piece, u64 at) {
        auto writer = to.restore({{to.applied() + 1}, {9}}, at);
        if (!writer || !fill_writer(*writer, from, piece)) return false;
        writer->commit();
        to.now_at(at);
        return !raftkit::detail::commit_error_of(*writer);
    }
    // Returns true if `bytes` are an image of the state `expected`. Two databases with equal
    // contents rarely have equal files, so a durable state machine's image is restored if needed.
    bool is_image_of(const detail::described_image& bytes, const still& expected) {
        if (bytes.empty()) return false;
        if (bytes == expected.bytes) return true;
        if constexpr (durable_machine<machine>) {
            user restored(places_);
            return install(restored, bytes, 4096, some) && restored.fingerprint() == expected.print;
        }
        return false;
    }
    bool is_image_of(const image_reading<image_of<machine>>& reading, const still& expected) {
        detail::described_image bytes;
        bytes.add<machine>(reading);
        return is_image_of(bytes, expected);
    }

    struct outcome {
        digest128 print{};
        std::vector<byte_string> replies;
        bool succeeds = false;
    };
    outcome outcome_of_commands() {
        user of(places_);
        const digest128 fresh = of.fingerprint();
        of.apply_upto(some, range_cut::whole);
        const digest128 before = of.fingerprint();
        of.apply_upto(more, range_cut::whole);
        outcome made{of.fingerprint(), of.replies_from(1), of.succeeds};
        say("the suite's commands change the state", fresh != before && before != made.print,
            "the state did not change, so the suite cannot check anything; fix command() or "
            "fingerprint()");
        return made;
    }
    // Replicas apply an entry at different times, one that restarts perhaps days later: a machine
    // that reads a clock must not get away with one that counts in seconds.
    void commands_decide_everything(const outcome& first, instant then) {
        if constexpr (requires { places_.a_second_passes(); }) {
            places_.a_second_passes();
        } else {
            sleep_until(then + milliseconds(1010));
        }
        user later(places_);
        later.apply_upto(more, range_cut::whole);
        say("the same commands give the same state", first.print == later.fingerprint(),
            "the states differ; apply() may depend on a random number or a clock");
        say("the same commands give the same replies", first.replies == later.replies_from(1),
            "the replies differ; apply() may depend on a random number or a clock");
        say("apply succeeds", first.succeeds && later.succeeds, "apply() returned an error");
    }

    // Replicas cut their log as batches happen to come.
    void the_cut_of_ranges_does_not_matter() {
        user whole(places_);
        whole.apply_upto(more, range_cut::whole);
        bool state = true, replies = true;
        for (u64 seed = 0; seed < 4; ++seed) {
            user cut(places_);
            cut.apply_upto(more, seed == 0 ? range_cut::one_by_one : range_cut::anywhere, seed);
            state = state && cut.fingerprint() == whole.fingerprint();
            replies = replies && cut.replies_from(1) == whole.replies_from(1);
        }
        say("the state does not depend on how commands are batched", state,
            "the states differ; apply() may skip or repeat an entry");
        say("the replies do not depend on how commands are batched", replies, "the replies differ");
    }

    void replies_answer_their_entries() {
        user of(places_);
        of.apply_upto(more, range_cut::anywhere);
        say("replies are in log order, at most one for each entry", of.replies_ordered,
            "a reply was out of order or duplicated");
        say("replies are only for entries of the current batch", of.replies_within,
            "a reply named an index outside the batch");
    }

    void capture_changes_nothing() {
        user one(places_), other(places_);
        one.apply_upto(some, range_cut::whole);
        other.apply_upto(some, range_cut::whole);
        for (int i = 0; i < 3; ++i) {
            auto image = one.capture();
            if (i == 0) say("capture() succeeds", bool(image), "capture() failed");
            if (i == 1 && image) (void)read_image(*image, 64);
        }
        one.apply_upto(more, range_cut::whole);
        other.apply_upto(more, range_cut::whole);
        say("capture() does not change the state",
            one.fingerprint() == other.fingerprint() &&
                one.replies_from(1) == other.replies_from(1),
            "the state or later replies differ after a capture");
    }

    void an_image_stays_as_it_was() {
        const still then = still_at(some);
        user later(places_), meanwhile(places_);
        later.apply_upto(some, range_cut::whole);
        auto image = later.capture();
        later.apply_upto(all, range_cut::whole);
        bool same = false;
        if (image) {
            detail::described_image bytes;
            same = bytes.append<machine>(*image, 4096) && is_image_of(bytes, then);
        }
        say("an image holds the state at the time of capture()", same,
            "the image changed when later commands were applied");
        meanwhile.apply_upto(some, range_cut::whole);
        auto slow = meanwhile.capture();
        bool still_same = false;
        if (slow) {
            image_reading reading(*slow, 16);
            while (!reading.ended() && reading.step()) {
                if (meanwhile.applied() < all)
                    meanwhile.apply_upto(meanwhile.applied() + 1, range_cut::whole);
            }
            still_same = reading.ended() && is_image_of(reading, then);
        }
        say("an image does not change while it is read", still_same, "apply() changed the image");
    }

    void images_are_independent() {
        const still first_still = still_at(some), second_still = still_at(more);
        user of(places_);
        of.apply_upto(some, range_cut::whole);
        auto first = of.capture();
        of.apply_upto(more, range_cut::whole);
        auto second = of.capture();
        bool same = false;
        if (first && second) {
            image_reading later(*second, 64), earlier(*first, 48);
            bool going = true;
            while (going && !(later.ended() && earlier.ended())) {
                if (!later.ended()) going = bool(later.step());
                if (going && !earlier.ended()) going = bool(earlier.step());
            }
            same = going && is_image_of(later, second_still) && is_image_of(earlier, first_still);
        }
        say("two images are independent of each other", same,
            "reading two images alternately failed or returned different bytes");
    }

    void the_size_of_chunks_does_not_matter() {
        const still then = still_at(some);
        bool read = true, written = true;
        for (const u32 size : {1u, 7u, 64u, 1u << 20}) {
            read = read && is_image_of(still_at(some, size).bytes, then);
            user of(places_);
            written =
                written && install(of, then.bytes, size, some) && of.fingerprint() == then.print;
        }
        say("an image can be read in chunks of any size", read,
            "reading failed or returned different bytes");
        say("a restore accepts chunks of any size", written,
            "the restore failed or produced a different state");
    }

    void an_empty_state_is_a_state() {
        const still empty = still_at(0);
        user of(places_);
        of.apply_upto(some, range_cut::whole);
        say("a snapshot of the initial state can be restored",
            install(of, empty.bytes, 64, 0) && of.fingerprint() == empty.print,
            "the restore failed or left part of the old state");
    }

    void a_restore_replaces_everything() {
        const still then = still_at(some);
        user fresh(places_), dirty(places_);
        say("a snapshot can be restored into a new state machine",
            install(fresh, then.bytes, 100, some) && fresh.fingerprint() == then.print,
            "the restore failed or produced a different state");
        dirty.apply_upto(all, range_cut::whole);
        say("a restore replaces the whole state",
            install(dirty, then.bytes, 100, some) && dirty.fingerprint() == then.print,
            "the restore failed or left part of the old state");
        auto again = dirty.capture();
        bool same = false;
        if (again) {
            detail::described_image bytes;
            user second(places_);
            same = bytes.append<machine>(*again, 4096) && install(second, bytes, 100, some) &&
                   second.fingerprint() == then.print;
        }
        say("a snapshot of a restored state machine restores the same state", same,
            "the restore failed or produced a different state");
    }

    // What the image leaves out shows only later.
    void a_restored_machine_goes_on() {
        const still then = still_at(some);
        user whole(places_), restored(places_);
        whole.apply_upto(all, range_cut::whole);
        const bool installed = install(restored, then.bytes, 4096, some);
        restored.apply_upto(all, range_cut::whole);
        say("a restored state machine reaches the same state on later commands",
            installed && restored.fingerprint() == whole.fingerprint(),
            "the states differ; the snapshot may omit a field");
        say("a restored state machine gives the same replies",
            installed && restored.replies_from(some + 1) == whole.replies_from(some + 1),
            "the replies differ; the snapshot may omit a field");
    }

    void check_large_indexes() {
        user original(places_), restored(places_);
        bool same = original.restore_at_large_index(still_at(some).bytes, some);
        original.apply_upto(more, range_cut::anywhere);
        detail::described_image bytes;
        if (auto image = original.capture()) same &= bytes.append<machine>(*image, 4096);
        same = same && restored.restore_at_large_index(bytes, more) &&
               restored.fingerprint() == original.fingerprint();
        if (same) {
            original.apply_upto(all, range_cut::whole);
            restored.apply_upto(all, range_cut::whole);
            same = restored.replies_from(more + 1) == original.replies_from(more + 1);
        }
        say("snapshots and replies preserve large log indexes",
            same && original.succeeds && original.replies_within,
            "a call failed, or the states or replies differ; store all 64 bits of an index");
    }

    void deltas_follow_their_image() {
        user of(places_), restored(places_);
        detail::described_image sections = still_at(some).bytes;
        of.apply_upto(some, range_cut::whole);
        bool told = true;
        for (const u64 at : {more, all}) {
            const auto since = of.capture();
            of.apply_upto(at, range_cut::anywhere);
            if (!since) continue;
            auto delta = of.machine().capture_delta(*since);
            if (delta && delta->section().origin != section_origin::delta) sections = {};
            told = told && delta && sections.append<machine>(*delta, 100);
        }
        say("an image and the deltas after it restore the last state",
            told && install(restored, sections, 64, all) &&
                restored.fingerprint() == of.fingerprint(),
            "the restore failed or produced a different state");
    }

    void a_restore_happens_in_commit_alone() {
        const still then = still_at(some);
        user of(places_), twin(places_);
        of.apply_upto(some - 40, range_cut::whole);
        twin.apply_upto(some - 40, range_cut::whole);
        auto writer = of.restore({{of.applied() + 1}, {9}}, some);
        const bool filled = writer && fill_writer(*writer, then.bytes, 64);
        say("a restore does not change the state before commit()",
            filled && of.fingerprint() == twin.fingerprint(),
            "the state changed or write() failed");
        of.apply_upto(more, range_cut::whole);  // it goes on meanwhile
        twin.apply_upto(more, range_cut::whole);
        say("apply() works normally while a restore is in progress",
            of.fingerprint() == twin.fingerprint(), "the commands produced a different state");
        if (filled) writer->commit();
        say("commit() replaces the state, including commands applied during the restore",
            filled && of.fingerprint() == then.print, "the state differs from the snapshot");

        user kept(places_);
        kept.apply_upto(more, range_cut::whole);
        {
            auto dropped = kept.restore();
            if (dropped) (void)fill_writer(*dropped, then.bytes, 64);
        }
        say("a restore writer that is destroyed without commit() leaves the state unchanged",
            kept.fingerprint() == twin.fingerprint(), "the state changed");
    }

    void an_image_may_be_read_in_another_thread() {
        const still then = still_at(some);
        user of(places_);
        of.apply_upto(some, range_cut::whole);
        auto captured = of.capture();
        if (!captured) return;
        struct reader {
            std::optional<image_of<machine>> image;
            detail::described_image bytes;
        } reading{std::move(*captured), {}};
        thread beside;
        const auto started = beside.start(
            [](void* with) noexcept {
                auto& mine = *static_cast<reader*>(with);
                mine.bytes.template append<machine>(*mine.image, 32);
                mine.image.reset();  // images die where they are read
            },
            &reading);
        of.apply_upto(all, range_cut::anywhere);
        beside.join();
        say("an image may be read and destroyed in another thread",
            started && is_image_of(reading.bytes, then),
            "the image had different bytes, or the thread could not be started");
    }

    void a_writer_may_be_filled_in_another_thread() {
        const still then = still_at(some);
        user of(places_);
        of.apply_upto(more, range_cut::whole);
        auto begun = of.restore({{more + 1}, {9}}, some);
        say("restore() succeeds", bool(begun), "restore() failed");
        if (!begun) return;
        struct filler {
            restore_writer_of<machine>* writer;
            const detail::described_image* bytes;
            bool filled = false;
        } filling{&*begun, &then.bytes};
        thread beside;
        const auto started = beside.start(
            [](void* with) noexcept {
                auto& mine = *static_cast<filler*>(with);
                mine.filled = bool(fill_writer(*mine.writer, *mine.bytes, 32));
            },
            &filling);
        if constexpr (!in_place_machine<machine>) of.apply_upto(all, range_cut::anywhere);
        beside.join();
        if (filling.filled) begun->commit();
        say("a restore writer may be filled in another thread",
            started && filling.filled && of.fingerprint() == then.print,
            "the restore failed or produced a different state, or the thread could not be started");
    }

    void what_a_machine_says_of_itself() {
        user of(places_);
        bool behind = true, placed = true;
        for (u64 at = 0; at <= more; at += 40) {
            of.apply_upto(at, range_cut::whole);
            if constexpr (durable_machine<machine>)
                behind = behind && of.machine().durable_index().index.value <= at;
            if constexpr (positioned_image<image_of<machine>>) {
                const auto image = of.capture();
                placed = placed && image && image->at().index.value <= at;
            }
        }
        if constexpr (durable_machine<machine>)
            say("durable_index() never exceeds the applied index", behind,
                "durable_index() named an entry that was not applied yet");
        if constexpr (positioned_image<image_of<machine>>)
            say("an image's at() never exceeds the applied index", placed,
                "capture() failed or at() named an entry that was not applied yet");
    }

    Places& places_;
    Report& report_;
};

template <class Places, class Report>
void check_state_machine(Places&& places, Report&& report) {
    state_machine_checks<std::remove_reference_t<Places>, std::remove_reference_t<Report>>(places,
                                                                                           report)
        .run_all();
}

}  // namespace conform

RAFTKIT_NAMESPACE_END
