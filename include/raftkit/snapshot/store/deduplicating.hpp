#pragma once
// A store in which snapshots share what they have in common, wherever it stands in them: for states
// that change little between two saves, from machines that know no deltas. Advanced: start with
// file_snapshots, and measure what this one would save.
//
//   state ──content_cut──▶ chunks of 16 to 256 KiB ──▶ pool/      each once, by its name
//                              │ names, in order
//                              ▼
//                          recipes/   a file store: publishing, listing, crashes are its business
//                          staged/    another one: installs that are not complete yet
//
// Chunks are durable before a recipe names them. What nobody names any more is found by marking:
// from all listed snapshots, open readers and writers. So a snapshot costs what is new in it, and
// its removal gives back what it had alone. The price: two snapshots are damaged together where
// they are the same. A damaged chunk heals with the next save that has it.

#include <algorithm>

#include <raftkit/snapshot/detail/store/assemble_chunk.hpp>
#include <raftkit/snapshot/store/deduplicating/writer.hpp>
#include <raftkit/snapshot/store/read_range.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Files>
class deduplicating {
    using catalog = detail::deduplicating_catalog<Files>;
    using inner_reader = typename basic_file_snapshots<Files>::reader;

public:
    using writer = deduplicating_writer<Files>;
    class reader;

    // `directory`: its own, e.g. "data/snap"; it is created below an existing one. Requires:
    // `cuts` is valid.
    explicit deduplicating(std::string directory, cut_options cuts = {}, Files files = {})
        : catalog_(std::make_shared<catalog>(std::move(files), std::move(directory), cuts)) {}

    result<store_report> recover(const identity& who);
    result<writer> create(const snapshot_manifest& asked);
    result<reader> open(snapshot_id id);
    result<std::vector<snapshot_manifest>> list();
    result<void> remove(snapshot_id id) { return left_by(catalog_->recipes.remove(id)); }
    result<void> quarantine(snapshot_id id) { return left_by(catalog_->recipes.quarantine(id)); }
    /// Implements detail::prune_quarantine(), and keeps as many corrupt packs as snapshots.
    result<void> prune_quarantine(snapshot_id verified, u32 kept);
    result<void> settle(snapshot_id id) { return catalog_->recipes.settle(id); }
    result<void> forget_staged() { return catalog_->staged.forget_staged(); }
    result<u64> free_bytes() {
        collect();
        return catalog_->recipes.free_bytes();
    }
    // Any thread. What no other snapshot has; known from the next listing on.
    u64 stored_bytes(const snapshot_manifest& of) const noexcept {
        return catalog_->sizes.of(of.meta.id, of.meta.bytes);
    }
    std::string file_of(snapshot_id id, u32) const { return catalog_->recipes.file_of(id, 0); }
    /// Decodes the backup that `begin_with` names. `stored` reads `directory`, which is either a
    /// plain snapshot or a snapshot in the folder `recipes` of another deduplicating store. Blocks,
    /// and does not change that store. Fails with `not_found` if its folder `pool` is missing.
    static result<reader> decode_backup(result<inner_reader> stored, const std::string& directory)
        requires std::is_same_v<Files, posix_files>
    {
        if (!stored) return stored.why();
        if (stored->manifest().codec != recipe_codec)
            return reader(nullptr, std::move(*stored), nullptr);
        result<recipe> found = load_recipe(*stored);
        if (!found) return found.why();
        const auto source = std::make_shared<catalog>(Files{}, directory + "/../..", cut_options{});
        if (const error why = source->pool.open_read_only().why()) return why;
        return reader(source, std::move(*stored),
                      std::make_shared<const recipe>(std::move(*found)));
    }

private:
    result<void> left_by(result<void> gone) {
        catalog_->garbage = true;
        collect();
        return gone;
    }
    result<bool> is_whole(snapshot_id id);
    void collect() noexcept;

    std::shared_ptr<catalog> catalog_;
};

using deduplicating_snapshots = deduplicating<posix_files>;

// Any thread. Removal leaves its chunks until it is gone.
template <class Files>
class deduplicating<Files>::reader {
public:
    reader(std::shared_ptr<catalog> from, inner_reader inner,
           std::shared_ptr<const recipe> of) noexcept
        : catalog_(std::move(from)), inner_(std::move(inner)), of_(std::move(of)) {}

    const snapshot_manifest& manifest() const noexcept {
        return of_ ? of_->plain : inner_.manifest();
    }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max);
    result<void> digests(u32 section, u64 first, std::span<digest128> into);
    result<void> read_from_disk() noexcept {
        from_disk_ = true;
        last_.clear();
        return inner_.read_from_disk();
    }

private:
    result<void> fetch_last(std::size_t number);

    std::shared_ptr<catalog> catalog_;
    inner_reader inner_;
    std::shared_ptr<const recipe> of_;  // Null for a backup that is not deduplicated.
    bool from_disk_ = false;
    std::vector<std::byte> last_;  // the chunk of which a part was asked for
    std::size_t last_number_ = 0;
};

template <class Files>
result<store_report> deduplicating<Files>::recover(const identity& who) {
    catalog& in = *catalog_;
    const result<void> made = snapshot_disk::make_durable_directory(in.files, in.root);
    if (!made) return made.why();
    result<store_report> report = in.recipes.recover(who);
    if (!report) return report;
    const result<store_report> staged = in.staged.recover(who);
    if (!staged) return staged;
    report->resumable = staged->resumable;
    std::vector<std::string> damaged;
    const result<void> pooled = in.pool.recover(damaged);
    if (!pooled) return pooled.why();
    const result<std::vector<snapshot_manifest>> listed = in.recipes.list();
    if (!listed) return listed.why();
    for (const snapshot_manifest& each : *listed) {
        const result<bool> whole = is_whole(each.meta.id);
        if (!whole) return whole.why();
        if (*whole) continue;
        const error why{errc::corrupt, 0, detail::store_errors.chunks_missing};
        report->found.push_back(damage_in(each.meta.id, why, damaged.empty() ? "" : damaged[0]));
        const result<void> aside = in.recipes.quarantine(each.meta.id);
        if (!aside) return aside.why();
        --report->published;
        ++report->quarantined;
    }
    collect();
    return report;
}

// Only quarantined snapshots can need a corrupt pack, so it stays until all of them are superseded.
template <class Files>
result<void> deduplicating<Files>::prune_quarantine(snapshot_id verified, u32 kept) {
    const result<void> pruned = catalog_->recipes.prune_quarantine(verified, kept);
    const auto names = catalog_->files.list(catalog_->root + "/recipes");
    const auto is_newer = [&](const std::string& name) {
        return snapshot_disk::quarantined_id(name).value_or(verified).at.index > verified.at.index;
    };
    if (!names || std::ranges::any_of(*names, is_newer) || !catalog_->recipes.open(verified))
        return pruned;
    const std::string pool = catalog_->root + "/pool";
    std::vector<std::string> packs =
        catalog_->files.list(pool).value_or(std::vector<std::string>{});
    std::erase_if(packs, [](const std::string& name) { return !name.ends_with(".corrupt"); });
    for (std::size_t i = 0; i + kept < packs.size(); ++i)  // The names are sorted.
        (void)catalog_->files.remove(pool + "/" + packs[i]);
    return pruned;
}

template <class Files>
result<bool> deduplicating<Files>::is_whole(snapshot_id id) {
    result<inner_reader> inner = catalog_->recipes.open(id);
    if (!inner) return inner.why();
    const result<recipe> found = load_recipe(*inner);
    if (!found && found.why().code != errc::corrupt) return found.why();
    return found && std::ranges::all_of(found->chunks, [&](const named_chunk& each) {
               return catalog_->pool.has(each.id);
           });
}

template <class Files>
auto deduplicating<Files>::create(const snapshot_manifest& asked) -> result<writer> {
    collect();
    result<detail::frame_builder> builder = detail::frame_builder::of(asked);
    if (!builder) return builder.why();
    auto inner = catalog_->recipes.create(to_carry(asked, recipe_codec));
    if (!inner) return inner.why();
    catalog_->staged.forget_staged_below(asked.meta.id);
    const snapshot_manifest wanted = builder->manifest();
    std::optional<typename basic_file_snapshots<Files>::writer> staged;
    if (builder->described()) {
        auto begun = catalog_->staged.create(wanted);
        if (!begun) return begun.why();
        staged.emplace(std::move(*begun));
        snapshot_manifest as_save = wanted;
        as_save.sections.clear();
        builder = detail::frame_builder::of(std::move(as_save));
        if (!builder) return builder.why();
    }
    return writer(recipe_writer<Files>(catalog_, std::move(*inner), std::move(*builder)),
                  std::move(staged), wanted);
}

template <class Files>
auto deduplicating<Files>::open(snapshot_id id) -> result<reader> {
    result<inner_reader> inner = catalog_->recipes.open(id);
    if (!inner) return inner.why();
    result<recipe> found = load_recipe(*inner);
    if (!found) return found.why();
    const auto shared = std::make_shared<const recipe>(std::move(*found));
    catalog_->in_use.push_back(
        std::shared_ptr<const std::vector<named_chunk>>(shared, &shared->chunks));
    return reader(catalog_, std::move(*inner), shared);
}

template <class Files>
result<std::vector<snapshot_manifest>> deduplicating<Files>::list() {
    collect();
    result<std::vector<snapshot_manifest>> listed = catalog_->recipes.list();
    if (!listed) return listed;
    for (snapshot_manifest& each : *listed) {
        result<snapshot_manifest> plain = decode_carried(carried_in(each, recipe_sections), each);
        if (!plain) return plain.why();
        each = std::move(*plain);
    }
    return listed;
}

// Marks all that is needed. What can't be read now may be needed: then everything stays.
template <class Files>
void deduplicating<Files>::collect() noexcept {
    catalog& in = *catalog_;
    const std::size_t ended =
        std::erase_if(in.in_use, [](const auto& each) { return each.expired(); });
    if (!in.garbage && ended == 0) return;
    in.garbage = true;
    const result<std::vector<snapshot_manifest>> listed = in.recipes.list();
    if (!listed) return;
    in.pool.begin_marking();
    u32 users = 0;
    stored_sizes::sizes taken;
    for (const snapshot_manifest& each : *listed) {
        result<inner_reader> inner = in.recipes.open(each.meta.id);
        if (!inner) return;
        const result<recipe> found = load_recipe(*inner);
        if (!found) return;
        in.pool.mark(found->chunks, users++);
        taken.emplace_back(each.meta.id, in.recipes.stored_bytes(each));
    }
    for (const auto& each : in.in_use) {
        if (const auto used = each.lock()) in.pool.mark(*used, users++);
    }
    const std::vector<u64> alone = in.pool.sweep(users);
    for (std::size_t at = 0; at < taken.size(); ++at) taken[at].second += alone[at];
    in.sizes.replace(std::move(taken));
    in.garbage = in.pool.has_trash();
}

template <class Files>
result<chunk> deduplicating<Files>::reader::read(u32 section, u64 offset, u32 bytes_max) {
    if (!of_) return inner_.read(section, offset, bytes_max);
    const auto fill = [&](u64 at, mutable_byte_span rest) -> result<std::size_t> {
        for (u32 before = 0; before < section; ++before) at += of_->plain.sections[before].bytes;
        const auto [number, begin] = of_->chunk_at(at);
        const named_chunk& one = of_->chunks[number];
        const std::size_t part = std::min<std::size_t>(rest.size(), begin + one.bytes - at);
        if (part == one.bytes) {
            const result<void> read = catalog_->pool.read(one.id, rest.first(part), from_disk_);
            if (!read) return read.why();
        } else {
            const result<void> read = fetch_last(number);
            if (!read) return read.why();
            std::memcpy(rest.data(), last_.data() + (at - begin), part);
        }
        return part;
    };
    return detail::assemble_chunk(of_->plain, section, offset, bytes_max, fill);
}

template <class Files>
result<void> deduplicating<Files>::reader::fetch_last(std::size_t number) {
    if (!last_.empty() && last_number_ == number) return {};
    last_number_ = number;
    last_.resize(of_->chunks[number].bytes);
    const result<void> read = catalog_->pool.read(of_->chunks[number].id, last_, from_disk_);
    if (!read) last_.clear();
    return read;
}

template <class Files>
result<void> deduplicating<Files>::reader::digests(u32 section, u64 first,
                                                   std::span<digest128> into) {
    if (!of_) return inner_.digests(section, first, into);
    if (const error why = check_digests(of_->plain, section, first, into.size())) return why;
    if (into.empty()) return {};
    const u64 at = chunk_number(of_->plain, section, first) * 16;
    const result<buffer> bytes = read_whole(inner_, 1, at, static_cast<u32>(into.size() * 16));
    if (!bytes) return bytes.why();
    for (std::size_t each = 0; each < into.size(); ++each)
        into[each] = load_digest(bytes->bytes().data() + each * 16);
    return {};
}

static_assert(snapshot_store<deduplicating_snapshots> &&
              quarantining_store<deduplicating_snapshots> &&
              measured_store<deduplicating_snapshots> && sized_store<deduplicating_snapshots> &&
              resumable_writer<deduplicating_snapshots::writer> &&
              reusing_store<deduplicating_snapshots>);

RAFTKIT_NAMESPACE_END
