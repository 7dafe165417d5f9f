#pragma once
// The checks of conform/snapshot_store.hpp for what a store may offer beside the rest.

#include <raftkit/testing/conform/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

// reusing_store: what a later install need not fetch.
template <class Ready, class Report>
void check_reuse(Ready&& ready, Report& report) {
    using store = decltype(ready());
    if constexpr (reusing_store<store>) {
        store made = ready();
        const std::array<u64, 2> sizes{700, 64};
        const contents all = some_contents(sizes, 5);
        (void)save(made, captured_manifest(5, 2, 9, 64), all, 100);
        result<typename store::reader> reader = made.open({{{5}, {2}}, 9});
        bool right = bool(reader), refused = false;
        if (reader) {
            std::array<digest128, 4> told{};  // 448 to 700: the last chunk is short
            right = bool(reader->digests(0, 7, told));
            for (u64 each = 0; each < told.size(); ++each) {
                const u64 from = (7 + each) * 64;
                const chunk bytes = piece_of(all, 0, from, std::min<u64>(64, 700 - from));
                right = right && told[each] == digest_of(bytes.bytes.bytes());
            }
            refused = !reader->digests(0, 8, told) && !reader->digests(2, 0, told);
        }
        report("digests() returns the digest of each chunk's bytes", right,
               right ? "" : "digests() failed or returned different digests");
        report("digests() fails for chunks past the end", refused,
               refused ? "" : "digests() succeeded");
    }
    if constexpr (knowing_writer<typename store::writer>) {
        store made = ready();
        const contents all = some_contents(std::array<u64, 2>{700, 64}, 5);
        result<typename store::writer> writer = made.create(described_manifest(8, 2, 9, 64, all));
        const bool knows = writer && !writer->holds(0, 0, 64) &&
                           writer->write(piece_of(all, 0, 64, 128)) && writer->holds(0, 64, 128) &&
                           !writer->holds(0, 0, 128) && !writer->holds(0, 64, 129) &&
                           !writer->holds(1, 64, 1);
        report("holds() reports exactly the ranges that were written", knows,
               knows ? "" : "holds() gave a wrong answer");
    }
}

// rereading_writer: what a store around this one builds on.
template <class Ready, class Report>
void check_rereading(Ready&& ready, Report& report) {
    using store = decltype(ready());
    if constexpr (rereading_writer<typename store::writer>) {
        store made = ready();
        const contents all = some_contents(std::array<u64, 1>{300}, 6);
        result<typename store::writer> writer = made.create(captured_manifest(5, 2, 9, 64));
        bool right = writer && writer->begin_section(section_named(0));
        for (u64 at = 0; right && at < 210; at += 70)
            right = bool(writer->write(piece_of(all, 0, at, 70)));
        std::array<std::byte, 100> back{};  // of whole chunks, and of one that is not yet
        right = right && writer->read_back(0, 105, back) &&
                std::ranges::equal(back, piece_of(all, 0, 105, 100).bytes.bytes());
        report("read_back() returns written bytes before publish()", right,
               right ? "" : "a call failed or read_back() returned different bytes");
        const bool refused = right && !writer->read_back(0, 111, back);
        report("read_back() fails for bytes that were not written", refused,
               refused ? "" : "read_back() succeeded, or the previous check failed");
    }
}

}  // namespace conform

RAFTKIT_NAMESPACE_END
