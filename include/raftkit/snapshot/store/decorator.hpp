#pragma once
// What stores around stores have in common. A decorator can do what the store inside can, no more
// and no less: every refinement of concepts/snapshot_store.hpp is passed on where the inner one has
// it, and is not there where it has not.
//
//   store_decorator ──create──▶ writer_decorator ─┐
//        │    └───────open────▶ reader_decorator ─┤
//        └────────────────────────────────────────┴──▶ home: `how` and the inner store
//
// Every call that may block goes through `how`, which may wait before it, time it, make it again. A
// decorator that changes more derives a writer or a reader of its own, makes it in create() or
// open(), and deletes (`= delete`) the refinements that its bytes no longer keep.
//
// Copies are one store. Writers and readers keep it alive.

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/diagnose.hpp>
#include <raftkit/snapshot/detail/backup.hpp>
#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/snapshot/store/clock.hpp>

RAFTKIT_NAMESPACE_BEGIN

enum class store_call : u8 {
    recover,
    create,
    begin_section,
    write,
    recheck,
    suspend,
    publish,
    open,
    read,
    digests,
    list,
    remove,
    settle,
    quarantine,
    forget,
    measure,
};
inline constexpr std::size_t store_calls = std::size_t{u8(store_call::measure)} + 1;

// how(what, bytes, call) returns a result of call(). `bytes`: of the chunk that is written or read.
// Readers call it on whatever thread they are used.
struct as_it_is {
    template <class Call>
    auto operator()(store_call, u64, Call&& call) {
        return call();
    }
};

template <class Store, class How>
struct decorated_store {
    template <class... Args>
    explicit decorated_store(Store inner, Args&&... args)
        : store(std::move(inner)), how{std::forward<Args>(args)...} {}

    Store store;
    How how;
};
template <class Store, class How>
using decorated_home = std::shared_ptr<decorated_store<Store, How>>;

namespace detail {

template <class Store>
struct merge_of {
    using type = void;
};
template <class Store>
    requires requires { typename Store::merge; }
struct merge_of<Store> {
    using type = typename Store::merge;
};

// A writer that was moved from has no home any more, and says itself that it has ended.
template <class Home, class Call>
auto call_through(const Home& home, store_call what, u64 bytes, Call&& call) {
    return home == nullptr ? call() : home->how(what, bytes, call);
}

/// True if `How` never looks at the chunk that a read returns, so that a restore may read directly
/// into the state machine's memory. A custom `How` receives every chunk.
template <class How>
inline constexpr bool ignores_chunks = std::is_same_v<How, as_it_is>;

}  // namespace detail

template <class Store, class How = as_it_is>
class writer_decorator {
public:
    using inner_writer = typename Store::writer;

    writer_decorator(decorated_home<Store, How> home, inner_writer inner) noexcept
        : home_(std::move(home)), inner_(std::move(inner)) {}

    result<void> begin_section(const section_meta& of) {
        return through(store_call::begin_section, 0, [&] { return inner_.begin_section(of); });
    }
    result<void> write(const chunk& piece) {
        return through(store_call::write, piece.bytes.size(), [&] { return inner_.write(piece); });
    }
    result<snapshot_manifest> publish() {
        return through(store_call::publish, 0, [&] { return inner_.publish(); });
    }
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept
        requires knowing_writer<inner_writer>
    {
        return inner_.holds(section, offset, bytes);
    }
    result<u64> recheck()
        requires rechecking_writer<inner_writer>
    {
        return through(store_call::recheck, 0, [&] { return inner_.recheck(); });
    }
    result<void> read_back(u32 section, u64 offset, mutable_byte_span into)
        requires rereading_writer<inner_writer>
    {
        return through(store_call::recheck, into.size(),
                       [&] { return inner_.read_back(section, offset, into); });
    }
    result<void> suspend()
        requires resumable_writer<inner_writer>
    {
        return through(store_call::suspend, 0, [&] { return inner_.suspend(); });
    }
    void took(duration time) noexcept
        requires timed_writer<inner_writer>
    {
        inner_.took(time);
    }
    using file_sharing_type =
        std::conditional_t<detail::shares_files<inner_writer>, writer_decorator, void>;
    result<bool> link_file(const std::string& path)
        requires detail::shares_files<inner_writer>
    {
        return through(store_call::write, 0, [&] { return inner_.link_file(path); });
    }
    result<bool> link_section(u32 number, snapshot_id base, u32 base_section)
        requires detail::shares_files<inner_writer>
    {
        return through(store_call::write, 0,
                       [&] { return inner_.link_section(number, base, base_section); });
    }

protected:
    template <class Call>
    auto through(store_call what, u64 bytes, Call&& call) {
        return detail::call_through(home_, what, bytes, call);
    }

    decorated_home<Store, How> home_;
    inner_writer inner_;
};

template <class Store, class How = as_it_is>
class reader_decorator {
public:
    using inner_reader = typename Store::reader;

    reader_decorator(decorated_home<Store, How> home, inner_reader inner) noexcept
        : home_(std::move(home)), inner_(std::move(inner)) {}

    const snapshot_manifest& manifest() const noexcept { return inner_.manifest(); }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
        return through(store_call::read, bytes_at(section, offset, bytes_max),
                       [&] { return inner_.read(section, offset, bytes_max); });
    }
    /// Fills `into` with verified bytes. If the result is false, the caller must use read().
    result<bool> read_into([[maybe_unused]] u32 section, [[maybe_unused]] u64 offset,
                           [[maybe_unused]] mutable_byte_span into) {
        if constexpr (detail::ignores_chunks<How> && detail::has_read_into<inner_reader>) {
            return through(store_call::read, into.size(), [&]() -> result<bool> {
                return inner_.read_into(section, offset, into);
            });
        }
        return false;
    }
    result<void> read_from_disk() noexcept
        requires doubting_reader<inner_reader>
    {
        return through(store_call::read, 0, [&] { return inner_.read_from_disk(); });
    }
    result<void> digests(u32 section, u64 first, std::span<digest128> into)
        requires digesting_reader<inner_reader>
    {
        return through(store_call::digests, 0,
                       [&] { return inner_.digests(section, first, into); });
    }
    using file_sharing_type =
        std::conditional_t<detail::shares_files<inner_reader>, reader_decorator, void>;
    std::string shared_file(u32 section) const
        requires detail::shares_files<inner_reader>
    {
        return inner_.shared_file(section);
    }

protected:
    template <class Call>
    auto through(store_call what, u64 bytes, Call&& call) {
        return detail::call_through(home_, what, bytes, call);
    }
    u64 bytes_at(u32 section, u64 offset, u32 bytes_max) const noexcept {
        const std::vector<section_meta>& all = manifest().sections;
        if (section >= all.size() || offset > all[section].bytes) return 0;
        return std::min<u64>({bytes_max, all[section].bytes - offset, stored_chunk_bytes_max});
    }

    decorated_home<Store, How> home_;
    inner_reader inner_;
};

template <class Store, class How = as_it_is>
class store_decorator {
    static_assert(detail::diagnose_snapshot_store<Store>::checked);

public:
    using writer = writer_decorator<Store, How>;
    using reader = reader_decorator<Store, How>;
    using merge = typename detail::merge_of<Store>::type;
    static constexpr bool keeps_none = !keeping_store<Store>, discards = discarding_store<Store>;
    static constexpr bool keeps_metadata_only = metadata_store<Store>;
    static constexpr bool keeps_deltas = chaining_store<Store>;

    template <class... Args>
    explicit store_decorator(Store inner, Args&&... how)
        : home_(std::make_shared<decorated_store<Store, How>>(std::move(inner),
                                                              std::forward<Args>(how)...)) {}

    result<store_report> recover(const identity& who) {
        return through(store_call::recover, [&] { return inner().recover(who); });
    }
    result<writer> create(const snapshot_manifest& asked) { return created<writer>(asked); }
    result<reader> open(snapshot_id id) { return opened<reader>(id); }
    result<std::vector<snapshot_manifest>> list() {
        return through(store_call::list, [&] { return inner().list(); });
    }
    result<void> remove(snapshot_id id) {
        return through(store_call::remove, [&] { return inner().remove(id); });
    }
    result<void> settle(snapshot_id id) {
        return through(store_call::settle, [&] { return inner().settle(id); });
    }
    result<void> quarantine(snapshot_id id)
        requires quarantining_store<Store>
    {
        return through(store_call::quarantine, [&] { return inner().quarantine(id); });
    }
    result<void> prune_quarantine(snapshot_id verified, u32 kept) {
        return detail::prune_quarantine(inner(), verified, kept);
    }
    result<reader> leftover(const snapshot_manifest& wanted)
        requires need::leftover_store<Store>
    {
        auto made = inner().leftover(wanted);  // mostly there is none, and that is no failure
        if (!made) return made.why();
        return reader(home_, std::move(*made));
    }
    result<void> forget_staged()
        requires forgetting_store<Store>
    {
        return through(store_call::forget, [&] { return inner().forget_staged(); });
    }
    result<u64> free_bytes()
        requires measured_store<Store>
    {
        return through(store_call::measure, [&] { return inner().free_bytes(); });
    }
    u64 stored_bytes(const snapshot_manifest& of) const noexcept
        requires sized_store<Store>
    {
        return home_->store.stored_bytes(of);
    }
    std::string file_of(snapshot_id id, u32 section) const
        requires locating_store<Store>
    {
        return home_->store.file_of(id, section);
    }
    /// Decodes the backup that `begin_with` names, as the inner store does.
    template <class Reader>
    auto decode_backup(result<Reader> stored, const std::string& directory) {
        return detail::decode_backup(inner(), std::move(stored), directory);
    }

protected:
    template <class Writer, class... Args>
    result<Writer> created(const snapshot_manifest& asked, Args&&... args) {
        auto made = through(store_call::create, [&] { return inner().create(asked); });
        if (!made) return made.why();
        return Writer(home_, std::move(*made), std::forward<Args>(args)...);
    }
    template <class Reader, class... Args>
    result<Reader> opened(snapshot_id id, Args&&... args) {
        auto made = through(store_call::open, [&] { return inner().open(id); });
        if (!made) return made.why();
        return Reader(home_, std::move(*made), std::forward<Args>(args)...);
    }
    template <class Call>
    auto through(store_call what, Call&& call) {
        return home_->how(what, 0, call);
    }
    Store& inner() noexcept { return home_->store; }

    decorated_home<Store, How> home_;
};

namespace detail {
// A store with a reader of its own inherits a leftover() that does not fit it, and has none.
template <class Function, class Store, class How>
inline constexpr bool is_user_declared_function<Function store_decorator<Store, How>::*> = false;
}  // namespace detail

RAFTKIT_NAMESPACE_END
