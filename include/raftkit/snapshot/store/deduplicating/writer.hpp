#pragma once
// Writes one snapshot of a deduplicating store. A save is cut by its content as it comes, and
// chunks that the pool lacks are written. An install comes in any order, may be interrupted and
// gone on with: it is staged as a file store does it, and cut when all of it is here, a little at a
// time, by recheck().

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/io/detail/anchored_path.hpp>
#include <raftkit/snapshot/store/deduplicating/content_cut.hpp>
#include <raftkit/snapshot/store/deduplicating/recipe.hpp>
#include <raftkit/snapshot/store/impl/file.hpp>
#include <raftkit/snapshot/store/stored_sizes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// What a deduplicating store, its writers and its readers share. One work thread uses it; readers
// elsewhere only read from the pool.
template <class Files>
struct deduplicating_catalog {
    deduplicating_catalog(Files with, std::string directory, cut_options how)
        : files(with),
          root(anchored_path<Files>(std::move(directory))),
          cuts(how),
          recipes(root + "/recipes", with),
          staged(root + "/staged", with),
          pool(with, root + "/pool") {}

    Files files;
    std::string root;
    cut_options cuts;
    basic_file_snapshots<Files> recipes, staged;
    chunk_pool<Files> pool;
    stored_sizes sizes;
    // Chunks that nothing listed may need: of open readers and of writers. One that ended leaves
    // garbage.
    std::vector<std::weak_ptr<const std::vector<named_chunk>>> in_use;
    bool garbage = true;
};

}  // namespace detail

// A save in order, as recipe and chunks.
template <class Files>
class recipe_writer {
    using catalog = detail::deduplicating_catalog<Files>;
    using inner_writer = typename basic_file_snapshots<Files>::writer;

public:
    recipe_writer(std::shared_ptr<catalog> to, inner_writer inner, detail::frame_builder builder)
        : catalog_(std::move(to)), inner_(std::move(inner)), builder_(std::move(builder)) {
        catalog_->in_use.push_back(chunks_);
    }

    result<void> begin_section(const section_meta& of) noexcept {
        return builder_.begin_section(of);
    }
    result<void> write(const chunk& piece);
    // `wanted`: what an install must be; null for a save.
    result<snapshot_manifest> publish(const snapshot_manifest* wanted);
    void took(duration time) noexcept { builder_.took(time); }

private:
    result<void> cut(bool all);
    result<void> write_section(u32 number, const char* name, byte_span bytes);

    std::shared_ptr<catalog> catalog_;
    inner_writer inner_;
    detail::frame_builder builder_;
    std::shared_ptr<std::vector<named_chunk>> chunks_ =
        std::make_shared<std::vector<named_chunk>>();
    std::vector<std::byte> digests_;
    std::vector<std::byte> open_;  // of the section, not cut yet
};

template <class Files>
result<void> recipe_writer<Files>::write(const chunk& piece) {
    const result<void> written =
        builder_.write(piece, [&](u32, u64, byte_span bytes, const digest128& digest) {
            digests_.resize(digests_.size() + 16);
            store_digest(digests_.data() + digests_.size() - 16, digest);
            open_.insert(open_.end(), bytes.begin(), bytes.end());
            return cut(false);
        });
    return written && piece.end_of_section ? cut(true) : written;
}

// Only what is long enough for every answer of first_cut(), or the end of a section.
template <class Files>
result<void> recipe_writer<Files>::cut(bool all) {
    byte_span rest = open_;
    while (rest.size() >= catalog_->cuts.bytes_max || (all && !rest.empty())) {
        const byte_span one = rest.first(first_cut(rest, catalog_->cuts));
        const named_chunk named{catalog_->pool.name_of(one), static_cast<u32>(one.size())};
        const result<void> kept = catalog_->pool.keep(named.id, one);
        if (!kept) return kept;
        chunks_->push_back(named);
        rest = rest.subspan(one.size());
    }
    open_.erase(open_.begin(), open_.end() - static_cast<std::ptrdiff_t>(rest.size()));
    return {};
}

template <class Files>
result<snapshot_manifest> recipe_writer<Files>::publish(const snapshot_manifest* wanted) {
    result<snapshot_manifest> whole = builder_.finish([](u32, u64, mutable_byte_span) {
        return result<void>();  // a save comes in order
    });
    if (!whole) return whole;
    if (wanted != nullptr && whole->sections != wanted->sections)
        return error{errc::corrupt, 0, detail::store_errors.section_digest};
    if (wanted != nullptr) whole = *wanted;
    const result<void> synced = catalog_->pool.sync();
    if (!synced) return synced.why();
    for (const named_chunk& each : *chunks_) {
        if (!catalog_->pool.has(each.id))
            return error{errc::io, 0, detail::store_errors.chunk_lost};
    }
    std::vector<std::byte> manifest;
    encode(*whole, manifest);
    result<void> written = write_section(0, "recipe", encode(*chunks_));
    if (written) written = write_section(1, "digests", digests_);
    if (written) written = write_carried(inner_, recipe_sections, manifest);
    if (!written) return written.why();
    inner_.took(whole->took);
    const result<snapshot_manifest> stored = inner_.publish();
    catalog_->garbage = true;  // sizes have changed
    if (!stored) return stored;
    return whole;
}

template <class Files>
result<void> recipe_writer<Files>::write_section(u32 number, const char* name, byte_span bytes) {
    const result<void> begun = inner_.begin_section({name, 0, {}, {}, {}, {}});
    if (!begun) return begun;
    u64 offset = 0;
    do {
        const byte_span part = bytes.first(std::min<std::size_t>(bytes.size(), stored_chunk_bytes));
        bytes = bytes.subspan(part.size());
        buffer copy = buffer::copy_of(part);
        if (!copy.valid()) return error{errc::no_space, 0, "snapshot.publish: no memory"};
        const u64 at = std::exchange(offset, offset + part.size());
        const result<void> written =
            inner_.write({number, at, std::move(copy), bytes.empty(), false});
        if (!written) return written;
    } while (!bytes.empty());
    return {};
}

template <class Files>
class deduplicating_writer {
    using staged_writer = typename basic_file_snapshots<Files>::writer;

public:
    deduplicating_writer(recipe_writer<Files> to, std::optional<staged_writer> staged,
                         snapshot_manifest wanted)
        : to_(std::move(to)), staged_(std::move(staged)), wanted_(std::move(wanted)) {}
    deduplicating_writer(deduplicating_writer&& other) noexcept
        : to_(std::exchange(other.to_, std::nullopt)),
          staged_(std::exchange(other.staged_, std::nullopt)),
          wanted_(std::move(other.wanted_)),
          place_(other.place_) {}
    deduplicating_writer& operator=(deduplicating_writer&&) noexcept = default;

    result<void> begin_section(const section_meta& of) {
        if (!to_) return ended();
        return ended_with(staged_ ? staged_->begin_section(of) : to_->begin_section(of));
    }
    result<void> write(const chunk& piece) {
        if (!to_) return ended();
        return ended_with(staged_ ? staged_->write(piece) : to_->write(piece));
    }
    result<snapshot_manifest> publish();
    void took(duration time) noexcept {
        if (to_) to_->took(time);
    }
    // resumable_writer
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept {
        return staged_ && staged_->holds(section, offset, bytes);
    }
    result<u64> recheck();
    result<void> suspend() {
        if (!staged_) return ended();
        const result<void> kept = staged_->suspend();
        (void)ended_with(ended());
        return kept;
    }

private:
    static error ended() noexcept {
        return {errc::invalid_option, 0, detail::store_errors.dedup_writer_ended};
    }
    // The first error is a writer's end.
    result<void> ended_with(result<void> how) noexcept {
        if (!how) to_.reset();
        if (!how) staged_.reset();
        return how;
    }
    bool is_here() const noexcept {
        for (u32 section = 0; section < wanted_.sections.size(); ++section) {
            if (!staged_->holds(section, 0, wanted_.sections[section].bytes)) return false;
        }
        return true;
    }
    result<u64> cut_staged();

    std::optional<recipe_writer<Files>> to_;  // none after publish and after an error
    std::optional<staged_writer> staged_;     // of an install
    snapshot_manifest wanted_;
    read_place place_;  // of what is staged: the next chunk to be cut
};

template <class Files>
result<u64> deduplicating_writer<Files>::recheck() {
    if (!to_) return ended();
    result<u64> looked = u64{0};
    if (staged_) looked = staged_->recheck();
    if (staged_ && looked && *looked == 0 && is_here()) looked = cut_staged();
    if (!looked) (void)ended_with(looked.why());
    return looked;
}

// How many bytes it cut; 0: there are no more.
template <class Files>
result<u64> deduplicating_writer<Files>::cut_staged() {
    u64 bytes = 0;
    while (!place_.ended && bytes < snapshot_disk::recheck_bytes) {
        const section_meta& of = wanted_.sections[place_.section];
        result<void> done;
        if (place_.offset == 0) done = to_->begin_section(of);
        const u32 size =
            static_cast<u32>(std::min<u64>(of.bytes - place_.offset, wanted_.chunk_bytes));
        chunk next{place_.section, place_.offset, buffer::allocate(size), false, false};
        if (!next.bytes.valid())
            return error{errc::no_space, 0, "snapshot.publish: no memory for a chunk", size};
        if (done && size != 0)
            done = staged_->read_back(next.section, next.offset, {next.bytes.data(), size});
        place_.offset += size;
        if (place_.offset == of.bytes) place_ = {place_.section + 1, 0, false};
        next.end_of_section = place_.offset == 0;
        next.end = place_.ended = place_.section == wanted_.sections.size();
        if (done) done = to_->write(next);
        if (!done) return done.why();
        bytes += size;
    }
    return bytes;
}

template <class Files>
result<snapshot_manifest> deduplicating_writer<Files>::publish() {
    result<u64> left = recheck();
    while (left && *left != 0) left = recheck();
    if (!left) return left.why();
    result<snapshot_manifest> whole =
        error{errc::corrupt, 0, detail::store_errors.section_incomplete, place_.section};
    if (!staged_ || place_.ended) whole = to_->publish(staged_ ? &wanted_ : nullptr);
    (void)ended_with(ended());
    return whole;
}

RAFTKIT_NAMESPACE_END
