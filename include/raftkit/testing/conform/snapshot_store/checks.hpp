#pragma once
// The checks of conform/snapshot_store.hpp.

#include <array>

#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/conform/snapshot_store/refinements.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

inline constexpr std::array<u64, 3> plain_sizes{1000, 0, 333};

template <class Places, class Report>
class snapshot_store_checks {
public:
    snapshot_store_checks(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        a_fresh_place_is_empty();
        what_was_saved_reads_back();
        the_order_is_that_of_ids();
        nothing_is_visible_before_publish();
        a_dropped_writer_leaves_nothing();
        a_writer_ends_with_its_first_error();
        publishing_twice_is_an_error();
        an_unfinished_save_is_not_published();
        pieces_of_an_install_come_in_any_order();
        a_wrong_byte_of_an_install_is_found();
        a_missing_piece_of_an_install_is_found();
        impossible_pieces_are_refused();
        an_unknown_id_is_not_found();
        an_id_is_stored_once();
        a_reader_outlives_removal();
        settle_drops_the_marker();
        quarantine_hides();
        reading_outside_is_an_error();
        published_snapshots_survive();
        check_reuse([this] { return ready(); }, report_);
        check_rereading([this] { return ready(); }, report_);
    }

private:
    using store = decltype(std::declval<Places&>().fresh());

    void say(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }
    void no_writer() { RAFTKIT_NOT_CHECKED(report_, "a writer's errors", "create() failed"); }
    store ready() {
        store made = places_.fresh();
        if (!made.recover(store_owner))
            report_("recover", false, "recover() of an empty store failed");
        return made;
    }
    static std::size_t listed(store& in) {
        const result<std::vector<snapshot_manifest>> all = in.list();
        return all ? all->size() : ~std::size_t{0};
    }

    void a_fresh_place_is_empty() {
        store made = places_.fresh();
        const result<store_report> report = made.recover(store_owner);
        say("recover() of an empty store finds nothing",
            report && report->published == 0 && report->found.empty(),
            "recover() failed, or reported snapshots or corruption");
        say("an empty store lists nothing", listed(made) == 0, "list() failed or was not empty");
    }

    void what_was_saved_reads_back() {
        bool saved = true, same = true, told = true;
        for (const u32 chunk_bytes : {1u, 7u, 64u, 1000u, 4096u}) {
            for (const u64 piece : {u64{1000}, u64{64}, u64{13}}) {
                store made = ready();
                const contents all = some_contents(plain_sizes, chunk_bytes + piece);
                const result<snapshot_manifest> published =
                    save(made, captured_manifest(5, 2, 9, chunk_bytes), all, piece);
                saved &= bool(published);
                if (!published) continue;
                const snapshot_manifest described = described_manifest(5, 2, 9, chunk_bytes, all);
                told &= published->sections == described.sections &&
                        published->meta.digest == described.meta.digest &&
                        published->meta.bytes == described.meta.bytes;
                for (const u32 bytes_max : {3u, 64u, 5000u}) {
                    const result<contents> read =
                        read_snapshot(made, published->meta.id, bytes_max);
                    same &= read && *read == all;
                }
            }
        }
        say("a save is published for any write size and chunk size", saved, "publish() failed");
        say("publish() returns the lengths and digests of the sections", told,
            "the manifest does not match the bytes that were written");
        say("a saved snapshot reads back unchanged", same,
            "reading failed or returned different bytes");
        store made = ready();
        const contents nothing(1);
        const result<snapshot_manifest> empty =
            save(made, captured_manifest(5, 2, 9, 64), nothing, 64);
        const result<contents> read = read_snapshot(made, {{{5}, {2}}, 9}, 64);
        say("an empty state can be saved and read", empty && read && *read == nothing,
            "saving or reading failed, or the snapshot was not empty");
    }

    void the_order_is_that_of_ids() {
        store made = ready();
        const contents all = some_contents(plain_sizes, 1);
        const std::array<std::array<u64, 3>, 5> ids{
            {{9, 3, 1}, {10, 2, 1}, {10, 3, 16}, {100, 1, 1}, {10, 3, 9}}};
        for (const auto& [index, term, nonce] : ids)
            (void)save(made, captured_manifest(index, term, nonce, 64), all, 64);
        const result<std::vector<snapshot_manifest>> list = made.list();
        bool falls = list && list->size() == ids.size();
        for (std::size_t i = 1; falls && i < list->size(); ++i)
            falls = older((*list)[i].meta.id, (*list)[i - 1].meta.id);
        say("list() is newest first, by index, term and nonce", falls,
            "list() returned a different order or omitted snapshots");
    }

    void nothing_is_visible_before_publish() {
        store made = ready();
        result<typename store::writer> writer = made.create(captured_manifest(5, 2, 9, 64));
        if (!writer) return say("create() of a new id succeeds", false, "create() failed");
        const result<void> pumped = pump_all(*writer, some_contents(plain_sizes, 1), 64);
        say("nothing is listed before publish()", pumped && listed(made) == 0,
            "writing failed or list() returned the unpublished snapshot");
        say("nothing can be opened before publish()",
            made.open({{{5}, {2}}, 9}).why().code == errc::not_found,
            "open() did not fail with not_found");
        say("a published snapshot is listed", writer->publish() && listed(made) == 1,
            "publish() failed or list() did not return exactly that snapshot");
    }

    void a_dropped_writer_leaves_nothing() {
        store made = ready();
        const contents all = some_contents(plain_sizes, 1);
        {
            result<typename store::writer> writer = made.create(captured_manifest(5, 2, 9, 64));
            if (writer) (void)pump_all(*writer, all, 64);
        }
        say("a writer that is destroyed before publish() leaves no snapshot", listed(made) == 0,
            "list() returned a snapshot");
        say("the id of an abandoned save can be written again",
            bool(save(made, captured_manifest(5, 2, 9, 64), all, 64)), "the second save failed");
    }

    void a_writer_ends_with_its_first_error() {
        store made = ready();
        const contents all = some_contents(plain_sizes, 1);
        result<typename store::writer> writer = made.create(captured_manifest(5, 2, 9, 64));
        if (!writer) return no_writer();
        (void)writer->begin_section(section_named(0));
        const bool refused = !writer->write(piece_of(all, 0, 10, 20));  // not the next offset
        say("a gap in a save is an error", refused, "write() accepted a chunk at the wrong offset");
        say("a writer fails permanently after its first error",
            !writer->write(piece_of(all, 0, 0, 20)) && !writer->publish() && listed(made) == 0,
            "a later write() or publish() succeeded");
    }

    void publishing_twice_is_an_error() {
        store made = ready();
        result<typename store::writer> writer = made.create(captured_manifest(5, 2, 9, 64));
        if (!writer) return no_writer();
        (void)pump_all(*writer, some_contents(plain_sizes, 1), 64);
        typename store::writer moved = std::move(*writer);
        say("publish() of a moved-from writer is an error", !writer->publish() && listed(made) == 0,
            "publish() succeeded");
        const bool first = bool(moved.publish());
        say("publish() succeeds once", first && !moved.publish() && listed(made) == 1,
            "the first publish() failed or the second one succeeded");
    }

    void an_unfinished_save_is_not_published() {
        store made = ready();
        const contents all = some_contents(plain_sizes, 1);
        result<typename store::writer> writer = made.create(captured_manifest(5, 2, 9, 64));
        if (!writer) return no_writer();
        (void)writer->begin_section(section_named(0));
        chunk first = piece_of(all, 0, 0, all[0].size());
        first.end_of_section = true;
        (void)writer->write(first);
        say("a save without its final chunk is not published",
            !writer->publish() && listed(made) == 0, "the incomplete snapshot was published");
    }

    void pieces_of_an_install_come_in_any_order() {
        bool published = true, same = true, kept = true;
        for (u64 seed = 1; seed <= 6; ++seed) {
            store made = ready();
            prng random(seed);
            const contents all = some_contents(plain_sizes, seed);
            const snapshot_manifest asked =
                described_manifest(5, 2, 9, seed % 2 == 0 ? 64 : 100, all);
            result<typename store::writer> writer = made.create(asked);
            if (!writer)
                return say("create() accepts the manifest of an install", false, "create() failed");
            const u64 cut = seed % 3 == 0 ? 37 : asked.chunk_bytes;
            std::vector<std::pair<u32, u64>> pieces;
            for (u32 section = 0; section < all.size(); ++section) {
                for (u64 at = 0; at < all[section].size(); at += cut)
                    pieces.insert(pieces.end(), 2, {section, at});
            }
            for (std::size_t i = pieces.size(); i > 1; --i)
                std::swap(pieces[i - 1], pieces[random.below(i)]);
            for (const auto& [section, at] : pieces) {
                const u64 size = std::min<u64>(cut, all[section].size() - at);
                published &= bool(writer->write(piece_of(all, section, at, size)));
            }
            const result<snapshot_manifest> done = writer->publish();
            published &= bool(done);
            kept &= done && *done == asked;
            const result<contents> read = read_snapshot(made, asked.meta.id, 500);
            same &= read && *read == all;
        }
        say("an install accepts chunks in any order, repeated, and split anywhere", published,
            "write() or publish() failed");
        say("an install keeps the manifest that it was given", kept,
            "publish() failed or returned a different manifest");
        say("an installed snapshot reads back unchanged", same,
            "reading failed or returned different bytes");
    }

    // Changes or drops each chunk of an install in turn. The install must fail, with `corrupt` if
    // a chunk was changed, and a second attempt with the right chunks must succeed.
    template <class Change>
    bool install_is_refused(Change&& change) {
        const contents all = some_contents(std::array<u64, 3>{150, 0, 70}, 3);
        const snapshot_manifest asked = described_manifest(5, 2, 9, 64, all);
        for (const auto& wrong : {std::pair<u32, u64>{0, 0}, {0, 64}, {0, 128}, {2, 0}, {2, 64}}) {
            store made = ready();
            error first;
            bool changed = false;
            if (result<typename store::writer> writer = made.create(asked)) {
                for (u32 section = 0; section < all.size(); ++section) {
                    for (u64 at = 0; !first && at < all[section].size(); at += 64) {
                        chunk piece =
                            piece_of(all, section, at, std::min<u64>(64, all[section].size() - at));
                        if (std::pair(section, at) == wrong && !(changed = change(piece))) continue;
                        first = writer->write(piece).why();
                    }
                }
                const error published = writer->publish().why();
                if (!first) first = published;
            }
            if (!first || (changed && first.code != errc::corrupt) || listed(made) != 0 ||
                !save(made, asked, all, 64))
                return false;
        }
        return true;
    }

    void a_wrong_byte_of_an_install_is_found() {
        const bool refused = install_is_refused([](chunk& piece) {
            piece.bytes.data()[piece.bytes.size() - 1] ^= std::byte{1};
            return true;
        });
        say("an install that does not match its digest is rejected", refused,
            "a snapshot with a wrong byte did not fail with `corrupt`, or a retry failed");
    }

    void a_missing_piece_of_an_install_is_found() {
        say("an install with a missing chunk is not published",
            install_is_refused([](chunk&) { return false; }),
            "the incomplete snapshot was published, or a retry failed");
    }

    void impossible_pieces_are_refused() {
        const contents all = some_contents(plain_sizes, 3);
        bool refused = true, stays_failed = true;
        for (const auto& [section, offset] : {std::pair<u32, u64>{3, 0},
                                              {0, 990},
                                              {0, u64{1} << 32},
                                              {0, ~u64{0} - 5},
                                              {1, 0},
                                              {~0u, 0}}) {
            store made = ready();
            result<typename store::writer> writer =
                made.create(described_manifest(5, 2, 9, 64, all));
            if (!writer) return no_writer();
            chunk piece = piece_of(all, 0, 0, 20);
            piece.section = section;
            piece.offset = offset;
            const bool rejected = !writer->write(piece);
            if (rejected) stays_failed &= !writer->write(piece_of(all, 0, 0, 64));
            refused &= rejected && !writer->publish();
        }
        say("chunks outside the sections of the manifest are rejected", refused,
            "write() or publish() succeeded");
        say("an install fails permanently after its first error", stays_failed,
            "write() accepted a valid chunk after it had rejected an invalid one");
    }

    void an_unknown_id_is_not_found() {
        store made = ready();
        (void)save(made, captured_manifest(5, 2, 9, 64), some_contents(plain_sizes, 1), 64);
        const snapshot_id other{{{5}, {2}}, 8};
        const bool none = made.open(other).why().code == errc::not_found &&
                          made.remove(other).why().code == errc::not_found &&
                          made.settle(other).why().code == errc::not_found;
        say("open(), remove() and settle() of an unknown id fail with not_found", none,
            "a call succeeded or returned a different error");
    }

    void an_id_is_stored_once() {
        store made = ready();
        const contents all = some_contents(plain_sizes, 1);
        (void)save(made, captured_manifest(5, 2, 9, 64), all, 64);
        const bool refused =
            !save(made, captured_manifest(5, 2, 9, 64), some_contents(plain_sizes, 2), 64);
        const result<contents> read = read_snapshot(made, {{{5}, {2}}, 9}, 500);
        say("a second save with the same id is rejected",
            refused && listed(made) == 1 && read && *read == all,
            "the second save succeeded or changed the first snapshot");
        result<typename store::writer> early = made.create(captured_manifest(6, 2, 9, 64));
        const bool late = bool(save(made, captured_manifest(6, 2, 9, 64), all, 64));
        const bool also_early = early && pump_all(*early, all, 64) && early->publish();
        say("only one of two writers with the same id can publish", !(late && also_early),
            "both calls of publish() succeeded");
    }

    void a_reader_outlives_removal() {
        store made = ready();
        const contents all = some_contents(plain_sizes, 1);
        (void)save(made, captured_manifest(5, 2, 9, 64), all, 64);
        result<typename store::reader> reader = made.open({{{5}, {2}}, 9});
        if (!reader) return say("open() of a published snapshot succeeds", false, "open() failed");
        const bool removed = bool(made.remove({{{5}, {2}}, 9}));
        say("remove() takes effect immediately",
            removed && listed(made) == 0 && !made.open({{{5}, {2}}, 9}),
            "remove() failed, or the snapshot can still be listed or opened");
        const result<contents> read = read_all(*reader, 100);
        say("an open reader keeps working after remove()", read && *read == all,
            "reading failed or returned different bytes");
        const contents other = some_contents(plain_sizes, 2);
        const bool saved = bool(save(made, captured_manifest(5, 2, 9, 64), other, 64));
        const result<contents> before = read_all(*reader, 100);
        reader = error{errc::stopped};  // Closing the old reader must not remove the new snapshot.
        const result<contents> after = read_snapshot(made, {{{5}, {2}}, 9}, 100);
        say("a removed id can be written again while it is read",
            saved && before && *before == all && after && *after == other,
            "the second save failed, or one snapshot's reader did not return its bytes");
    }

    void settle_drops_the_marker() {
        store made = ready();
        const contents all = some_contents(plain_sizes, 1);
        const snapshot_manifest asked = described_manifest(5, 2, 9, 64, all);
        (void)save(made, asked, all, 64);
        const auto marked = [](store& in) {
            const result<std::vector<snapshot_manifest>> list = in.list();
            return list && list->size() == 1 && list->front().meta.installing;
        };
        const bool before = marked(made);
        const bool settled = made.settle(asked.meta.id) && made.settle(asked.meta.id);
        say("meta.installing is set until settle(), which is idempotent",
            before && settled && !marked(made), "settle() failed or the flag had the wrong value");
        const result<contents> read = read_snapshot(made, asked.meta.id, 500);
        say("settle() keeps the bytes", read && *read == all,
            "reading failed or returned different bytes");
    }

    void quarantine_hides() {
        if constexpr (quarantining_store<store>) {
            store made = ready();
            (void)save(made, captured_manifest(5, 2, 9, 64), some_contents(plain_sizes, 1), 64);
            const bool hidden = made.quarantine({{{5}, {2}}, 9}) && listed(made) == 0 &&
                                !made.open({{{5}, {2}}, 9});
            say("quarantine() hides a snapshot", hidden,
                "quarantine() failed, or the snapshot can still be listed or opened");
        }
    }

    void reading_outside_is_an_error() {
        store made = ready();
        const contents all = some_contents(plain_sizes, 1);
        (void)save(made, captured_manifest(5, 2, 9, 64), all, 64);
        result<typename store::reader> reader = made.open({{{5}, {2}}, 9});
        if (!reader) return void(RAFTKIT_NOT_CHECKED(report_, "bounds of read()", "open() failed"));
        const bool refused = !reader->read(3, 0, 10) && !reader->read(0, 1001, 10) &&
                             !reader->read(0, u64{1} << 32, 10) && !reader->read(0, 0, 0);
        say("read() fails for a position outside the snapshot or a length of 0", refused,
            "read() succeeded");
        const result<chunk> rest = reader->read(0, 1000, 10);
        say("read() at the end of a section returns an empty chunk with end_of_section",
            rest && rest->bytes.empty() && rest->end_of_section,
            "read() failed or returned a different chunk");
    }

    void published_snapshots_survive() {
        if constexpr (requires { places_.again(); }) {
            const contents all = some_contents(plain_sizes, 1),
                           other = some_contents(plain_sizes, 2);
            {
                store made = ready();
                (void)save(made, captured_manifest(5, 2, 9, 64), all, 64);
                const snapshot_manifest asked = described_manifest(7, 2, 9, 64, other);
                (void)save(made, asked, other, 64);
                (void)save(made, captured_manifest(3, 2, 9, 64), all, 64);
                (void)made.remove({{{3}, {2}}, 9});
                result<typename store::writer> writer = made.create(captured_manifest(8, 2, 9, 64));
                if (writer) (void)pump_all(*writer, all, 64);
            }
            store again = places_.again();
            const result<store_report> report = again.recover(store_owner);
            const result<std::vector<snapshot_manifest>> list = again.list();
            const bool both = report && list && list->size() == 2 &&
                              (*list)[0].meta.id.at.index == index_t{7} &&
                              (*list)[1].meta.id.at.index == index_t{5};
            say("a restart finds published snapshots, but no removed or unpublished ones", both,
                "recover() failed or list() returned different snapshots");
            if (!both)
                return void(RAFTKIT_NOT_CHECKED(report_, "what survives", "the list differs"));
            say("meta.installing survives a restart",
                (*list)[0].meta.installing && !(*list)[1].meta.installing, "the flag changed");
            const result<contents> first = read_snapshot(again, (*list)[1].meta.id, 500);
            const result<contents> second = read_snapshot(again, (*list)[0].meta.id, 500);
            say("the contents of snapshots survive a restart",
                first && *first == all && second && *second == other,
                "reading failed or returned different bytes");
        }
    }

    Places& places_;
    Report& report_;
};

}  // namespace conform

RAFTKIT_NAMESPACE_END
