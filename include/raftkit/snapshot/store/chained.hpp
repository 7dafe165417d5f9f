#pragma once
// A store that takes deltas: a save of an incremental_machine writes what has changed since the
// last snapshot. Around any store, which keeps each delta as a snapshot of its own (chain.hpp).
//
//   node ── list, open ──▶ whole snapshots, one a chain: retention, transfers, restores, the
//            │             scrubber and the peers know nothing of deltas
//            ▼
//   chained: links by `made_from`
//            ▼
//   Store:   whole 100   delta 200   delta 300   whole 800   delta 900
//
// A chain is one thing: kept as a whole, removed as a whole. What takes it away takes the whole
// snapshot first: without it the deltas are nothing, so that a crash in between leaves rubbish,
// which the next recover() removes, and never half of a state. Damage takes the link that has it,
// and what was made from it.
//
// With a `Merge` a chain that is long enough becomes one whole snapshot of the same position, out
// of what is stored (consolidate_job.hpp). The manifest of that one is the plan of what follows: it
// says whose place it takes, and is durable before the first link goes. The next list() carries it
// out, after whatever crash.

#include <mutex>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/snapshot/chain.hpp>
#include <raftkit/snapshot/detail/chain_image.hpp>
#include <raftkit/snapshot/detail/store/inner_recovery.hpp>
#include <raftkit/snapshot/store/decorator.hpp>

RAFTKIT_NAMESPACE_BEGIN

// Who reads a chain finds out which link is damaged; quarantine() is told of the snapshot alone.
// Readers are used on any thread.
class broken_links : public as_it_is {
public:
    void note(snapshot_id id, error why) noexcept {
        if (why.code != errc::corrupt) return;
        const std::lock_guard held(lock_);
        if (std::find(ids_.begin(), ids_.end(), id) == ids_.end()) ids_.push_back(id);
    }
    // The first of them that is known to be damaged; else the last one.
    snapshot_id take(const snapshot_chain& of) noexcept {
        const std::lock_guard held(lock_);
        for (const snapshot_manifest* each : of) {
            if (std::erase(ids_, each->meta.id) != 0) return each->meta.id;
        }
        return of.back()->meta.id;
    }

private:
    std::mutex lock_;
    std::vector<snapshot_id> ids_;
};

// Only the machine makes a whole snapshot of a chain.
struct no_merge {};

template <class Store, class Merge = no_merge>
class chained : public store_decorator<Store, broken_links> {
    using base = store_decorator<Store, broken_links>;
    using listing = std::vector<snapshot_manifest>;

public:
    class writer;
    class reader;
    using merge = Merge;
    static constexpr bool keeps_deltas = true;  // chaining_store

    explicit chained(Store inner) : base(std::move(inner)) {}

    result<store_report> recover(const identity& who);
    result<writer> create(const snapshot_manifest& asked) {
        return this->template created<writer>(asked, asked);
    }
    // Also one that is not listed any more, because a delta was made from it.
    result<reader> open(snapshot_id id);
    result<reader> leftover(const snapshot_manifest& wanted)
        requires need::leftover_store<Store>
    {
        result<typename Store::reader> staged = home_->store.leftover(wanted);
        if (!staged) return staged.why();
        snapshot_manifest whole = staged->manifest();
        std::vector<typename Store::reader> links;
        links.push_back(std::move(*staged));
        return reader(home_, std::move(whole), std::move(links));
    }
    result<listing> list();
    result<void> remove(snapshot_id id);
    result<void> quarantine(snapshot_id id)
        requires quarantining_store<Store>;
    std::string file_of(snapshot_id id, u32 section) const
        requires locating_store<Store>;

private:
    using base::home_;

    static error not_there(snapshot_id id) noexcept {
        return {errc::not_found, 0, detail::store_errors.chain_no_snapshot, id.at.index.value};
    }
    // That one, and what is nothing without it; the oldest first.
    static std::vector<snapshot_id> family_of(const listing& stored, snapshot_id id);
    template <class TakeAway>
    static result<void> take_away(const std::vector<snapshot_id>& gone, TakeAway&& how);
    // All that no other one was made from as well.
    result<void> remove_chain(const listing& stored, snapshot_id id);
    // What is stored, when what was replaced is gone.
    result<listing> cleared();
    detail::inner_recovery recovery_;
};

// Sections of a delta after its first one are marked as if they were whole: a mark is where a delta
// begins.
template <class Store, class Merge>
class chained<Store, Merge>::writer : public writer_decorator<Store, broken_links> {
public:
    using inner_writer = typename Store::writer;

    writer(decorated_home<Store, broken_links> home, inner_writer inner, snapshot_manifest asked)
        : writer_decorator<Store, broken_links>(std::move(home), std::move(inner)),
          asked_(std::move(asked)) {}

    result<void> begin_section(const section_meta& of);
    result<snapshot_manifest> publish();

private:
    using writer_decorator<Store, broken_links>::home_;
    using writer_decorator<Store, broken_links>::inner_;

    // A whole one that takes the place of the chain that it was made from.
    bool replaces() const noexcept { return asked_.made_from.at == asked_.meta.id.at; }

    void drop() noexcept {  // its store forgets what it was given
        [[maybe_unused]] const inner_writer ended = std::move(inner_);
    }

    snapshot_manifest asked_;
    bool begun_ = false;
};

template <class Store, class Merge>
class chained<Store, Merge>::reader {
public:
    using inner_reader = typename Store::reader;

    // `links`: the whole one first.
    reader(decorated_home<Store, broken_links> home, snapshot_manifest whole,
           std::vector<inner_reader> links) noexcept
        : home_(std::move(home)), whole_(std::move(whole)), links_(std::move(links)) {}

    const snapshot_manifest& manifest() const noexcept { return whole_; }
    bool matches_digests() const noexcept {
        return !detail::some_of(links_,
                                [](const auto& each) { return !detail::matches_digests(each); });
    }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) noexcept;
    /// Reads directly into a restore writer's memory. Returns false if read() must be used instead.
    result<bool> read_into(u32 section, u64 offset, mutable_byte_span into) noexcept {
        inner_reader* const link = link_of(section);
        if (link == nullptr) return false;
        const result<bool> filled = detail::read_into(*link, section, offset, into);
        home_->how.note(link->manifest().meta.id, filled.why());
        return filled;
    }
    result<void> read_from_disk() noexcept
        requires doubting_reader<inner_reader>
    {
        for (inner_reader& each : links_) {
            const result<void> sound = each.read_from_disk();
            home_->how.note(each.manifest().meta.id, sound.why());
            if (!sound) return sound;
        }
        return {};
    }
    result<void> digests(u32 section, u64 first, std::span<digest128> into)
        requires digesting_reader<inner_reader>;

private:
    // The link that has it; `section` becomes what it is called there. Null: there is no such one.
    inner_reader* link_of(u32& section) noexcept;

    decorated_home<Store, broken_links> home_;
    snapshot_manifest whole_;
    std::vector<inner_reader> links_;
};

template <class Store, class Merge>
std::vector<snapshot_id> chained<Store, Merge>::family_of(const listing& stored, snapshot_id id) {
    std::vector<snapshot_id> all{id};
    for (auto each = stored.rbegin(); each != stored.rend(); ++each) {
        if (is_delta(*each) && std::find(all.begin(), all.end(), each->made_from) != all.end())
            all.push_back(each->meta.id);
    }
    return all;
}

// The first one decides; the others are rubbish from then on, if not now, then for recover().
template <class Store, class Merge>
template <class TakeAway>
result<void> chained<Store, Merge>::take_away(const std::vector<snapshot_id>& gone,
                                              TakeAway&& how) {
    const result<void> first = how(gone.front());
    for (std::size_t next = 1; first && next < gone.size(); ++next) (void)how(gone[next]);
    return first;
}

template <class Store, class Merge>
result<void> chained<Store, Merge>::remove_chain(const listing& stored, snapshot_id id) {
    snapshot_chain links = chain_of(stored, id);
    if (links.empty()) return not_there(id);
    while (links.size() > 1 && successors_of(stored, links[links.size() - 2]->meta.id) == 1)
        links.pop_back();
    return take_away(family_of(stored, links.back()->meta.id),
                     [&](snapshot_id each) { return base::remove(each); });
}

// A removal that fails is tried again by the next call; it costs space, nothing else.
template <class Store, class Merge>
result<typename chained<Store, Merge>::listing> chained<Store, Merge>::cleared() {
    result<listing> stored = base::list();
    if (!stored) return stored;
    bool removed = false;
    for (const snapshot_manifest& each : *stored) {
        if (is_delta(each) || each.made_from == snapshot_id{}) continue;
        removed |= bool(remove_chain(*stored, each.made_from));
    }
    if (removed) return base::list();
    return stored;
}

template <class Store, class Merge>
result<store_report> chained<Store, Merge>::recover(const identity& who) {
    result<store_report> report = recovery_.by([&] { return base::recover(who); });
    if (!report) return report;
    const result<listing> stored = cleared();
    if (!stored) return stored.why();
    recovery_.end();
    report->published = 0;
    for (const snapshot_manifest& each : *stored) {
        const snapshot_id id = each.meta.id;
        if (!chain_of(*stored, id).empty()) {
            if (successors_of(*stored, id) == 0) ++report->published;
            continue;
        }
        if constexpr (quarantining_store<Store>) {
            // What it was made from was found damaged: a person may be able to use both.
            if (report->quarantined != 0 && base::quarantine(id)) {
                ++report->quarantined;
                report->found.push_back(
                    damage_in(id, {errc::corrupt, 0, detail::store_errors.chain_base_corrupt}, {}));
                continue;
            }
        }
        if (base::remove(id)) ++report->removed;
    }
    return report;
}

template <class Store, class Merge>
result<typename chained<Store, Merge>::listing> chained<Store, Merge>::list() {
    const result<listing> stored = cleared();
    if (!stored) return stored;
    return resolve_all(*stored);
}

template <class Store, class Merge>
result<typename chained<Store, Merge>::reader> chained<Store, Merge>::open(snapshot_id id) {
    const result<listing> stored = base::list();
    if (!stored) return stored.why();
    const snapshot_chain links = chain_of(*stored, id);
    if (links.empty()) return not_there(id);
    std::vector<typename Store::reader> readers;
    for (const snapshot_manifest* each : links) {
        result<typename Store::reader> opened = home_->store.open(each->meta.id);
        if (!opened) {
            home_->how.note(each->meta.id, opened.why());
            return opened.why();
        }
        readers.push_back(std::move(*opened));
    }
    return reader(home_, resolve(links), std::move(readers));
}

template <class Store, class Merge>
result<void> chained<Store, Merge>::remove(snapshot_id id) {
    const result<listing> stored = base::list();
    if (!stored) return stored.why();
    if (successors_of(*stored, id) != 0) return not_there(id);  // a link, not a snapshot
    return remove_chain(*stored, id);
}

// The chain before the damage is sound, and may be all that a start has until the state is saved
// anew. What is behind it is not: kept as a chain, it would take the place of a sound one.
template <class Store, class Merge>
result<void> chained<Store, Merge>::quarantine(snapshot_id id)
    requires quarantining_store<Store>
{
    const result<listing> stored = base::list();
    if (!stored) return stored.why();
    const snapshot_chain links = chain_of(*stored, id);
    if (links.empty()) return not_there(id);
    return take_away(family_of(*stored, home_->how.take(links)),
                     [&](snapshot_id each) { return base::quarantine(each); });
}

template <class Store, class Merge>
std::string chained<Store, Merge>::file_of(snapshot_id id, u32 section) const
    requires locating_store<Store>
{
    const result<listing> stored = home_->store.list();
    if (stored) {
        for (const snapshot_manifest* each : chain_of(*stored, id)) {
            const u32 count = static_cast<u32>(each->sections.size());
            if (section < count) return home_->store.file_of(each->meta.id, section);
            section -= count;
        }
    }
    return home_->store.file_of(id, section);
}

// ---- writing ----

template <class Store, class Merge>
result<void> chained<Store, Merge>::writer::begin_section(const section_meta& of) {
    if (home_ == nullptr || !asked_.sections.empty()) return inner_.begin_section(of);
    section_meta told = of;
    if (std::exchange(begun_, true)) {
        if (of.origin == section_origin::delta) told.origin = section_origin::owned;
        return inner_.begin_section(told);
    }
    const bool made_from_one = asked_.made_from != snapshot_id{} && !replaces();
    if ((of.origin == section_origin::delta) == made_from_one) return inner_.begin_section(told);
    drop();
    if (of.origin == section_origin::delta)
        return error{errc::invalid_option, 0, detail::store_errors.chain_without_base};
    // All of the state was less than what has changed: it needs no other snapshot.
    asked_.made_from = {};
    result<inner_writer> again = home_->store.create(asked_);
    if (!again) return again.why();
    inner_ = std::move(*again);
    return inner_.begin_section(told);
}

template <class Store, class Merge>
result<snapshot_manifest> chained<Store, Merge>::writer::publish() {
    if (home_ == nullptr || asked_.made_from == snapshot_id{}) return inner_.publish();
    const result<listing> stored = home_->store.list();
    if (!stored) return stored.why();
    // Retention may have been faster: then it would be nothing, and the log behind it gone.
    snapshot_chain links = chain_of(*stored, asked_.made_from);
    if (links.empty()) {
        drop();
        return error{errc::not_found, 0, detail::store_errors.chain_base_removed};
    }
    result<snapshot_manifest> published = inner_.publish();
    if (!published) return published;
    if (replaces()) links.clear();
    links.push_back(&*published);
    return resolve(links);
}

// ---- reading ----

template <class Store, class Merge>
typename Store::reader* chained<Store, Merge>::reader::link_of(u32& section) noexcept {
    for (inner_reader& each : links_) {
        const u32 count = static_cast<u32>(each.manifest().sections.size());
        if (section < count) return &each;
        section -= count;
    }
    return nullptr;
}

template <class Store, class Merge>
result<chunk> chained<Store, Merge>::reader::read(u32 section, u64 offset, u32 bytes_max) noexcept {
    u32 there = section;
    inner_reader* const link = link_of(there);
    if (link == nullptr)
        return error{errc::invalid_option, 0, detail::store_errors.chain_read_no_section, section};
    result<chunk> read = link->read(there, offset, bytes_max);
    home_->how.note(link->manifest().meta.id, read.why());
    if (!read) return read;
    read->section = section;
    read->end = read->end_of_section && section + 1 == whole_.sections.size();
    return read;
}

template <class Store, class Merge>
result<void> chained<Store, Merge>::reader::digests(u32 section, u64 first,
                                                    std::span<digest128> into)
    requires digesting_reader<inner_reader>
{
    u32 there = section;
    inner_reader* const link = link_of(there);
    if (link == nullptr)
        return error{errc::invalid_option, 0, detail::store_errors.chain_digests_no_section,
                     section};
    const u32 chunk_bytes = whole_.chunk_bytes;
    if (link->manifest().chunk_bytes == chunk_bytes) return link->digests(there, first, into);
    for (digest128& each : into) {  // it was saved with other numbers
        const result<chunk> read = link->read(there, first++ * chunk_bytes, chunk_bytes);
        if (!read) return read.why();
        if (read->bytes.empty())
            return error{errc::invalid_option, 0, detail::store_errors.chain_past_end, first};
        each = digest_of(read->bytes.bytes());
    }
    return {};
}

RAFTKIT_NAMESPACE_END
