#pragma once
// The conformance checks of leftover(), which conform/snapshot_store.hpp runs. leftover() offers
// the chunks of a suspended snapshot install for reuse. Like a real install, the checks call it
// before they create the writer, even if no install is suspended.

#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class snapshot_store_leftovers {
public:
    snapshot_store_leftovers(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        if constexpr (need::leftover_store<store> && resumable_writer<writer>) {
            check_when_leftover_is_offered();
            check_leftover_chunks();
        } else if constexpr (need::store_leftover<store>) {
            RAFTKIT_NOT_CHECKED(report_, "leftover()", "it needs digests(), holds() and suspend()");
        }
    }

private:
    using store = decltype(std::declval<Places&>().fresh());
    using writer = typename store::writer;
    using reader = typename store::reader;
    struct chunk_position {
        u32 section;
        u64 chunk;
    };
    static constexpr u32 chunk_bytes = 64;
    static constexpr std::array<u64, 2> sizes{300, 200};
    // The received chunks have gaps between and after them. The third one is the short last chunk
    // of its section.
    static constexpr std::array<chunk_position, 4> received{{{0, 0}, {0, 2}, {0, 4}, {1, 1}}};
    static constexpr std::array<chunk_position, 4> missing{{{0, 1}, {0, 3}, {1, 0}, {1, 3}}};

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }
    store recovered_store() {
        store made = places_.fresh();
        (void)made.recover(store_owner);
        return made;
    }
    static chunk chunk_at(const contents& all, chunk_position at) {
        const u64 offset = at.chunk * chunk_bytes;
        return piece_of(all, at.section, offset,
                        std::min<u64>(chunk_bytes, sizes[at.section] - offset));
    }
    static bool finish_recheck(writer& to) {
        for (int i = 0; i < 10'000; ++i) {
            const result<u64> rechecked = to.recheck();
            if (!rechecked || *rechecked == 0) return bool(rechecked);
        }
        return false;
    }
    bool suspend_partial_install(store& in) {
        result<writer> begun = in.create(old_);
        bool done = begun && finish_recheck(*begun);
        for (const chunk_position each : received)
            done = done && begun->write(chunk_at(old_state_, each));
        return done && begun->suspend();
    }

    void check_when_leftover_is_offered() {
        store made = recovered_store();
        (void)save(made, captured_manifest(3, 2, 9, chunk_bytes), old_state_, 100);
        check("without a suspended install there is no leftover",
              made.leftover(next_).why().code == errc::not_found,
              "leftover() did not fail with not_found");
        if (!suspend_partial_install(made)) return;
        const bool refused = made.leftover(old_).why().code == errc::not_found;
        result<writer> resumed = made.create(old_);
        check("leftover() does not offer a suspended install to the same snapshot",
              refused && resumed && finish_recheck(*resumed) && resumed->holds(0, 0, chunk_bytes),
              "leftover() did not fail with not_found, or the staged chunks were lost");
    }

    void check_leftover_chunks() {
        store made = recovered_store();
        if (!suspend_partial_install(made))
            return void(RAFTKIT_NOT_CHECKED(report_, "leftover()", "suspend() failed"));
        {
            result<reader> left = made.leftover(next_);
            // A store is always allowed to fail with not_found, for example if it lacks the space
            // to keep the interrupted install beside the new one.
            if (left.why().code == errc::not_found)
                return void(RAFTKIT_NOT_CHECKED(report_, "leftover()", "the store offers none"));
            check("a leftover's manifest has the sections of the suspended install",
                  left && has_old_sections(left->manifest()),
                  "leftover() failed or returned different sections");
            if (!left) return;
            result<writer> install = made.create(next_);
            bool done = install && finish_recheck(*install);
            read_chunks(*left);
            for (const auto& some : {received, missing}) {
                for (const chunk_position each : some)
                    done = done && install->write(chunk_at(next_state_, each));
            }
            done = done && install->write(chunk_at(next_state_, {1, 2})) &&
                   finish_recheck(*install) && install->publish();
            const result<contents> read = read_snapshot(made, next_.meta.id, 300);
            check("an install can be published while a leftover is open",
                  done && read && *read == next_state_,
                  "the install failed or read back different bytes");
        }
        const snapshot_manifest third = described_manifest(11, 4, 9, chunk_bytes, old_state_);
        check("destroying a leftover's reader discards the leftover",
              made.leftover(third).why().code == errc::not_found,
              "leftover() did not fail with not_found afterwards");
    }
    bool has_old_sections(const snapshot_manifest& reported) const {
        return std::ranges::equal(reported.sections, old_.sections,
                                  [](const section_meta& one, const section_meta& other) {
                                      return one.name == other.name && one.bytes == other.bytes;
                                  });
    }
    void read_chunks(reader& left) {
        bool digests = true, bytes = true, holes = true;
        for (const chunk_position each : received) {
            const chunk wanted = chunk_at(old_state_, each);
            digest128 reported{};
            digests = digests && left.digests(each.section, each.chunk, std::span(&reported, 1)) &&
                      reported == digest_of(wanted.bytes.bytes());
            const result<chunk> got = read(left, wanted);
            bytes = bytes && got && std::ranges::equal(got->bytes.bytes(), wanted.bytes.bytes());
        }
        for (const chunk_position each : missing)
            holes = holes && !read(left, chunk_at(old_state_, each));
        check("a leftover returns the digest of each received chunk", digests,
              "digests() failed or returned a different digest");
        check("a leftover reads each received chunk while the new writer is open", bytes,
              "read() failed or returned different bytes");
        check("reading a leftover fails for a chunk that was never received", holes,
              "read() succeeded");
    }
    static result<chunk> read(reader& from, const chunk& like) {
        return from.read(like.section, like.offset, static_cast<u32>(like.bytes.size()));
    }

    Places& places_;
    Report& report_;
    const contents old_state_ = some_contents(sizes, 7), next_state_ = some_contents(sizes, 8);
    const snapshot_manifest old_ = described_manifest(5, 2, 9, chunk_bytes, old_state_),
                            next_ = described_manifest(8, 3, 9, chunk_bytes, next_state_);
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
