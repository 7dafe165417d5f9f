#pragma once
// A store whose snapshots go through a codec: smaller, or encrypted (policy/codec).
//
//   using snapshots = coded<file_snapshots, codec::zero_runs>;
//   // Writes by the first, reads both.
//   using changing = coded<file_snapshots, codec::zstd, codec::zero_runs>;
//
//   plain chunk ──codec.encode──▶ store inside ──codec.decode──▶ plain chunk
//
// Whoever uses it sees plain snapshots: their lengths and digests, so that transfers, and chunks
// that are copied instead of fetched, are the same as without it; peers may have other codecs. A
// chunk is read without the ones before it, and memory is bounded by a few of them. Snapshots that
// were stored without a codec are read too, so that one can be introduced, and `codec::identity` as
// the first one takes it back: it writes plain snapshots.
//
// recover() says `incompatible` if a codec is missing for what is stored, and `unauthentic` if its
// key is: nothing is lost then, and a try with the right ones finds it.

#include <tuple>
#include <type_traits>

#include <raftkit/snapshot/detail/store/inner_recovery.hpp>
#include <raftkit/snapshot/store/coded/reader.hpp>
#include <raftkit/snapshot/store/coded/writer.hpp>
#include <raftkit/snapshot/store/decorator.hpp>
#include <raftkit/snapshot/store/stored_sizes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace coded_snapshot {

// The codecs that a program has, by their ids.
template <class... Codecs>
class codec_set {
public:
    explicit codec_set(Codecs... each) : all_(std::move(each)...) {}

    const auto& first() const noexcept { return std::get<0>(all_); }
    // use(codec) -> result<T>, or `incompatible`.
    template <class T, class Use>
    result<T> with(u32 id, Use&& use) {
        result<T> made = error{errc::incompatible, 0, detail::store_errors.coded_unknown_codec, id};
        const auto ask = [&](auto& codec) {
            const bool same = std::remove_cvref_t<decltype(codec)>::id == id;
            if (same) made = use(codec);
            return same;
        };
        std::apply([&](auto&... codec) { (void)(ask(codec) || ...); }, all_);
        return made;
    }
    result<u32> decode(u32 id, const chunk_place& at, byte_span coded, mutable_byte_span into) {
        return with<u32>(id, [&](auto& codec) { return codec.decode(at, coded, into); });
    }

private:
    std::tuple<Codecs...> all_;
};

}  // namespace coded_snapshot

template <class Store, class Codec, class... Older>
class coded : public store_decorator<Store> {
    static_assert(detail::diagnose_codec<Codec>::checked &&
                  (detail::diagnose_codec<Older>::checked && ...));
    static_assert(((Codec::id != Older::id) && ...),
                  "raftkit: the current codec of a `coded` store must not have the same id as one "
                  "of its older codecs");
    using base = store_decorator<Store>;
    using codecs = coded_snapshot::codec_set<Codec, Older...>;
    static constexpr bool plain = Codec::id == 0;

public:
    using reader = coded_reader<typename base::reader, codecs>;
    using writer = std::conditional_t<plain, typename base::writer,
                                      coded_writer<typename base::writer, Codec, reader>>;
    static constexpr bool keeps_deltas = false;  // a store of chains goes around this one

    explicit coded(Store inner) : coded(std::move(inner), Codec{}, Older{}...) {}
    coded(Store inner, Codec codec, Older... older)
        : base(std::move(inner)), codecs_(std::move(codec), std::move(older)...) {}

    result<store_report> recover(const identity& who) {
        result<store_report> seen = recovery_.by([&] { return base::recover(who); });
        if (!seen) return seen;
        if (const result<void> sorted = sort_staged(*seen); !sorted) return sorted.why();
        const result<std::vector<snapshot_manifest>> listed = list();
        if (!listed) return listed.why();
        recovery_.end();
        return seen;
    }
    result<writer> create(const snapshot_manifest& asked);
    result<reader> open(snapshot_id id);
    result<std::vector<snapshot_manifest>> list();
    result<void> forget_staged() {
        if constexpr (forgetting_store<Store>) {
            if (const result<void> gone = base::forget_staged(); !gone) return gone;
        }
        return take_staged(nullptr).why();
    }

    // Any thread. What is not listed yet counts as if it had no codec.
    u64 stored_bytes(const snapshot_manifest& of) const noexcept {
        return sizes_->of(of.meta.id, of.meta.bytes);
    }
    std::string file_of(snapshot_id id, u32) const
        requires locating_store<Store>
    {
        return base::file_of(id, 0);  // the chunks of all sections
    }
    /// Decodes the backup that `begin_with` names with this store's codecs. Fails as open() does.
    template <class Reader>
    auto decode_backup(result<Reader> stored, const std::string& directory) {
        return decode(base::decode_backup(std::move(stored), directory));
    }

private:
    template <class Inner>
    result<coded_reader<Inner, codecs>> decode(result<Inner> inner) {
        if (!inner) return inner.why();
        const snapshot_manifest& stored = inner->manifest();
        if (coded_snapshot::is_staged(stored)) {
            return error{errc::not_found, 0, detail::store_errors.coded_no_snapshot,
                         stored.meta.id.at.index.value};
        }
        result<snapshot_manifest> manifest = plain_of(stored);
        if (!manifest) return manifest.why();
        return coded_reader<Inner, codecs>::begin(std::move(*inner), std::move(*manifest), codecs_);
    }
    result<snapshot_manifest> plain_of(const snapshot_manifest& stored) {
        if (stored.codec == 0) return stored;
        return codecs_.template with<snapshot_manifest>(
            stored.codec, [&](auto& codec) { return coded_snapshot::manifest_in(codec, stored); });
    }
    result<void> sort_staged(store_report& seen);
    result<std::optional<reader>> take_staged(const detail::frame_builder* next);

    codecs codecs_;
    detail::inner_recovery recovery_;
    std::shared_ptr<stored_sizes> sizes_ = std::make_shared<stored_sizes>();
};

template <class Store, class Codec, class... Older>
auto coded<Store, Codec, Older...>::create(const snapshot_manifest& asked) -> result<writer> {
    if constexpr (plain) {
        return base::create(asked);
    } else {
        result<detail::frame_builder> builder = detail::frame_builder::of(asked);
        if (!builder) return builder.why();
        result<std::optional<reader>> found = take_staged(&*builder);
        if (!found) return found.why();
        result<typename base::writer> inner = base::create(to_carry(asked, Codec::id));
        if (!inner) return inner.why();
        writer made(std::move(*inner), std::move(*builder), codecs_.first(), std::move(*found));
        const result<void> begun = made.begin();
        if (!begun) return begun.why();
        return made;
    }
}

// Of installs that ended early the newest may help, if nothing whole is newer.
template <class Store, class Codec, class... Older>
result<void> coded<Store, Codec, Older...>::sort_staged(store_report& seen) {
    const result<std::vector<snapshot_manifest>> stored = base::list();
    if (!stored) return stored.why();
    bool helps = !plain;
    for (const snapshot_manifest& each : *stored) {
        const bool staged = coded_snapshot::is_staged(each), kept = std::exchange(helps, false);
        if (!staged) continue;
        --seen.published;
        ++(kept ? seen.resumable : seen.removed);
        if (kept) continue;
        if (const result<void> gone = base::remove(each.meta.id); !gone) return gone;
    }
    return {};
}

// What a writer of `next` goes on with; what it makes useless goes, as does all without one. The
// new one has the same id: the reader keeps the old one's bytes.
template <class Store, class Codec, class... Older>
auto coded<Store, Codec, Older...>::take_staged(const detail::frame_builder* next)
    -> result<std::optional<reader>> {
    std::optional<reader> found;
    const result<std::vector<snapshot_manifest>> stored = base::list();
    if (!stored) return stored.why();
    for (const snapshot_manifest& each : *stored) {
        if (!coded_snapshot::is_staged(each)) continue;
        const bool install = next != nullptr && next->described();
        if (next != nullptr && !install && !older(each.meta.id, next->manifest().meta.id)) continue;
        const result<snapshot_manifest> what = plain_of(each);
        if (install && what && *what == next->manifest()) {
            result<typename base::reader> inner = base::open(each.meta.id);
            if (!inner) return inner.why();
            result<reader> made = reader::begin(std::move(*inner), *what, codecs_);
            if (made) found.emplace(std::move(*made));
        }
        if (const result<void> gone = base::remove(each.meta.id); !gone) return gone.why();
    }
    return found;
}

template <class Store, class Codec, class... Older>
auto coded<Store, Codec, Older...>::open(snapshot_id id) -> result<reader> {
    return decode(base::open(id));
}

template <class Store, class Codec, class... Older>
result<std::vector<snapshot_manifest>> coded<Store, Codec, Older...>::list() {
    result<std::vector<snapshot_manifest>> listed = base::list();
    if (!listed) return listed;
    std::erase_if(*listed, [](const auto& each) { return coded_snapshot::is_staged(each); });
    stored_sizes::sizes taken;
    for (snapshot_manifest& each : *listed) {
        u64 bytes = each.meta.bytes;
        if constexpr (sized_store<Store>) bytes = base::stored_bytes(each);
        taken.emplace_back(each.meta.id, bytes);
        result<snapshot_manifest> manifest = plain_of(each);
        if (!manifest) return manifest.why();
        each = std::move(*manifest);
    }
    sizes_->replace(std::move(taken));
    return listed;
}

RAFTKIT_NAMESPACE_END
