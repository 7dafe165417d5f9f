#pragma once
// The checks of conform/snapshot_store.hpp that look further than one life of a store: what of a
// snapshot is kept, how one is written beside another, and how an install is gone on with.

#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

template <class Places, class Report>
class snapshot_store_endurance {
public:
    snapshot_store_endurance(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        a_save_keeps_what_it_was_given();
        a_save_goes_on_beside_an_install();
        if constexpr (requires { places_.again(); }) what_is_settled_stays_so();
        if constexpr (resumable_writer<typename store::writer>) installs_are_gone_on_with();
    }

private:
    using store = decltype(std::declval<Places&>().fresh());
    static constexpr std::array<u64, 2> sizes{700, 100};
    static constexpr snapshot_id first_id{{{5}, {2}}, 9};

    void say(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }
    store ready() {
        store made = places_.fresh();
        (void)made.recover(store_owner);
        return made;
    }

    // A snapshot without the configuration in force there is no place to start from.
    void a_save_keeps_what_it_was_given() {
        store made = ready();
        const snapshot_manifest asked = captured_manifest(5, 2, 9, 64);
        result<typename store::writer> writer = made.create(asked);
        if (!writer)
            return say("a save keeps its configuration and its time", false, "create() failed");
        (void)pump_all(*writer, some_contents(sizes, 1), 64);
        if constexpr (timed_writer<typename store::writer>) writer->took(seconds(3));
        const result<snapshot_manifest> told = writer->publish();
        say("a save keeps its configuration and its time",
            told && told->meta.id == asked.meta.id && told->meta.members == asked.meta.members &&
                told->created_at_unix_ms == asked.created_at_unix_ms &&
                told->chunk_bytes == asked.chunk_bytes && !told->meta.installing,
            "publish() failed or returned different metadata");
        const result<std::vector<snapshot_manifest>> list = made.list();
        const result<typename store::reader> reader = made.open(first_id);
        say("list() and open() return the same manifest as publish()",
            told && list && list->size() == 1 && list->front() == *told && reader &&
                reader->manifest() == *told,
            "a call failed or returned a different manifest");
        if constexpr (timed_writer<typename store::writer>)
            say("the manifest records the duration passed to took()",
                told && told->took == seconds(3),
                "publish() failed or returned a different duration");
    }

    // conflict::side_by_side lets a node do so.
    void a_save_goes_on_beside_an_install() {
        const contents saved = some_contents(sizes, 1), installed = some_contents(sizes, 2);
        const snapshot_manifest asked = described_manifest(8, 2, 9, 64, installed);
        store made = ready();
        result<typename store::writer> save = made.create(captured_manifest(5, 2, 9, 64));
        result<typename store::writer> install = made.create(asked);
        bool done = save && install;
        for (u32 section = 0; done && section < sizes.size(); ++section) {
            done = bool(save->begin_section(section_named(section)));
            for (u64 at = 0; done && at < sizes[section]; at += 50) {
                chunk next = piece_of(saved, section, at, 50);
                next.end_of_section = at + 50 == sizes[section];
                next.end = next.end_of_section && section + 1 == sizes.size();
                done = save->write(next) && install->write(piece_of(installed, section, at, 50));
            }
        }
        done = done && install->publish() && save->publish();
        const result<contents> first = read_snapshot(made, first_id, 300),
                               second = read_snapshot(made, asked.meta.id, 300);
        say("a save and an install may be written side by side",
            done && first && *first == saved && second && *second == installed,
            "one of them failed or read back different bytes");
    }

    void what_is_settled_stays_so() {
        const contents all = some_contents(sizes, 3);
        const snapshot_manifest asked = described_manifest(5, 2, 9, 64, all);
        bool settled = false;
        {
            store made = ready();
            settled = save(made, asked, all, 64) && made.settle(asked.meta.id);
        }
        store again = places_.again();
        const result<store_report> report = again.recover(store_owner);
        const result<std::vector<snapshot_manifest>> list = again.list();
        say("settle() survives a restart",
            settled && report && list && list->size() == 1 && !list->front().meta.installing,
            "the snapshot is missing or meta.installing is set again");
    }

    // ---- installs that go on --------------------------------------------------------------------
    result<void> put(typename store::writer& to, const contents& all, u32 section) {
        for (u64 at = 0; at < all[section].size(); at += 64) {
            const u64 size = std::min<u64>(64, all[section].size() - at);
            const result<void> written = to.write(piece_of(all, section, at, size));
            if (!written) return written;
        }
        return {};
    }
    // A writer of the same snapshot that has looked at all that it found.
    result<typename store::writer> resumed(store& in, const snapshot_manifest& asked) {
        result<typename store::writer> writer = in.create(asked);
        for (int i = 0; writer && i < 10'000; ++i) {
            const result<u64> looked = writer->recheck();
            if (!looked) return looked.why();
            if (*looked == 0) return writer;
        }
        return error{errc::timed_out, 0, "recheck() never returned 0"};
    }
    void installs_are_gone_on_with() {
        const contents all = some_contents(sizes, 4);
        const snapshot_manifest asked = described_manifest(5, 2, 9, 64, all);
        store made = ready();
        {
            result<typename store::writer> begun = resumed(made, asked);
            const bool left = begun && put(*begun, all, 0) && begun->suspend();
            say("an install can be suspended", left, "create(), write() or suspend() failed");
            if (!left) return void(RAFTKIT_NOT_CHECKED(report_, "resuming", "suspend() failed"));
        }
        const result<std::vector<snapshot_manifest>> list = made.list();
        say("a suspended install is not listed", list && list->empty(),
            "list() failed or returned the suspended install");
        {
            result<typename store::writer> writer = resumed(made, asked);
            say("a resumed install holds exactly the chunks written before suspend()",
                writer && writer->holds(0, 0, sizes[0]) && !writer->holds(1, 0, sizes[1]),
                "holds() denied a written chunk or claimed an unwritten one");
            const bool done = writer && put(*writer, all, 1) && writer->publish();
            const result<contents> read = read_snapshot(made, asked.meta.id, 300);
            say("a resumed install reads back unchanged", done && read && *read == all,
                "the install was not published or read back different bytes");
        }
        {
            result<typename store::writer> begun =
                resumed(made, described_manifest(6, 2, 9, 64, all));
            if (begun && put(*begun, all, 0)) (void)begun->suspend();
        }
        const contents other = some_contents(sizes, 5);
        {
            result<typename store::writer> writer =
                resumed(made, described_manifest(6, 2, 10, 64, other));
            say("an install does not resume the chunks of another snapshot",
                writer && !writer->holds(0, 0, 64), "create() failed, or holds() claimed a chunk");
        }
        if constexpr (forgetting_store<store>) {
            const snapshot_manifest next = described_manifest(7, 2, 9, 64, all);
            {
                result<typename store::writer> begun = resumed(made, next);
                if (begun && put(*begun, all, 0)) (void)begun->suspend();
            }
            const bool forgot = bool(made.forget_staged());
            result<typename store::writer> writer = resumed(made, next);
            say("forget_staged() discards the chunks of a suspended install",
                forgot && writer && !writer->holds(0, 0, sizes[0]),
                "forget_staged() failed or holds() still reports the chunks");
        }
    }

    Places& places_;
    Report& report_;
};

}  // namespace conform

RAFTKIT_NAMESPACE_END
