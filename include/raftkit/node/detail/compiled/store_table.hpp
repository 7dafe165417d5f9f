#pragma once
// The function table of a SnapshotStore. In precompiled mode, the user's translation unit builds
// the table, and impl.cpp calls it through store_proxy, about once per chunk.
//
// The table has an entry for every optional member. If the store lacks the member, the entry does
// what a node does without it, or `capabilities` prevents the node from calling it.

#include <string>
#include <utility>
#include <vector>

#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/node/detail/compiled/erased_ptr.hpp>
#include <raftkit/node/detail/compiled/machine.hpp>
#include <raftkit/snapshot/opened_snapshot.hpp>
#include <raftkit/snapshot/store/file.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
class chain_image;  // snapshot/store/chained.hpp includes the definition.

namespace detail {

struct store_writer_calls {
    result<void> (*begin_section)(void*, const section_meta&);
    result<void> (*write)(void*, const chunk&);
    result<snapshot_manifest> (*publish)(void*);
    void (*took)(void*, duration);
    bool (*holds)(const void*, u32 section, u64 offset, u64 bytes);
    result<u64> (*recheck)(void*);
    result<void> (*suspend)(void*);
    result<bool> (*link_file)(void*, const std::string& path);
    result<bool> (*link_section)(void*, u32 number, snapshot_id base, u32 base_section);
};

struct store_reader_calls {
    const snapshot_manifest& (*manifest)(const void*);
    result<chunk> (*read)(void*, u32 section, u64 offset, u32 bytes_max);
    result<bool> (*read_into)(void*, u32 section, u64 offset, mutable_byte_span into);
    result<void> (*read_from_disk)(void*);
    result<void> (*digests)(void*, u32 section, u64 first, std::span<digest128> into);
    std::string (*shared_file)(void*, u32 section);
    // Moves the reader into `request`, which is an opened_snapshot of the user's store.
    void (*move_into)(void*, snapshot_ticket& request);
    bool (*matches_digests)(const void*);
};

struct store_calls {
    store_capabilities capabilities;
    store_writer_calls writer;
    store_reader_calls reader;
    result<store_report> (*recover)(void*, const identity&);
    result<erased_ptr> (*create)(void*, const snapshot_manifest&);
    result<erased_ptr> (*open)(void*, snapshot_id);
    result<std::vector<snapshot_manifest>> (*list)(void*);
    result<void> (*remove)(void*, snapshot_id);
    result<void> (*settle)(void*, snapshot_id);
    result<void> (*quarantine)(void*, snapshot_id);
    result<void> (*prune_quarantine)(void*, snapshot_id verified, u32 kept);
    result<erased_ptr> (*leftover)(void*, const snapshot_manifest&);
    result<void> (*forget_staged)(void*);
    result<u64> (*free_bytes)(void*);
    u64 (*stored_bytes)(const void*, const snapshot_manifest&);
    std::string (*file_of)(void*, snapshot_id, u32 section);
    image_proxy (*merged_image)(void*, snapshot_id chain);
};

// Owns a store of any type.
struct erased_store {
    erased_ptr object;
    const store_calls* calls;
};

template <class Store, class Writer = typename Store::writer>
struct store_writer_table {
    static Writer& of(void* self) noexcept { return *static_cast<Writer*>(self); }

    static auto begin_section(void* self, const section_meta& section) {
        return of(self).begin_section(section);
    }
    static auto write(void* self, const chunk& part) { return of(self).write(part); }
    static auto publish(void* self) { return of(self).publish(); }
    static void took(void* self, duration time) {
        if constexpr (timed_writer<Writer>) of(self).took(time);
    }
    static bool holds(const void* self, u32 section, u64 offset, u64 bytes) {
        if constexpr (knowing_writer<Writer>)
            return static_cast<const Writer*>(self)->holds(section, offset, bytes);
        return false;
    }
    static result<u64> recheck(void* self) {
        if constexpr (rechecking_writer<Writer>) return of(self).recheck();
        return u64{0};
    }
    static result<void> suspend(void* self) {
        if constexpr (resumable_writer<Writer>) return of(self).suspend();
        if (metadata_store<Store>)
            return error{errc::not_found, 0, snapshot_errors.witness_staging};
        return error{errc::not_found};
    }
    static result<bool> link_file(void* self, const std::string& path) {
        if constexpr (shares_files<Writer>) return of(self).link_file(path);
        return false;
    }
    static result<bool> link_section(void* self, u32 number, snapshot_id base, u32 base_section) {
        if constexpr (shares_files<Writer>)
            return of(self).link_section(number, base, base_section);
        return false;
    }
    static constexpr store_writer_calls calls{&begin_section, &write,     &publish,
                                              &took,          &holds,     &recheck,
                                              &suspend,       &link_file, &link_section};
};

template <class Store, class Reader = typename Store::reader>
struct store_reader_table {
    static Reader& of(void* self) noexcept { return *static_cast<Reader*>(self); }

    static const snapshot_manifest& manifest(const void* self) {
        return static_cast<const Reader*>(self)->manifest();
    }
    static auto read(void* self, u32 section, u64 offset, u32 bytes_max) {
        return of(self).read(section, offset, bytes_max);
    }
    static result<bool> read_into(void* self, u32 section, u64 offset, mutable_byte_span into) {
        return detail::read_into(of(self), section, offset, into);
    }
    static result<void> read_from_disk(void* self) {
        if constexpr (doubting_reader<Reader>) return of(self).read_from_disk();
        return {};
    }
    static result<void> digests(void* self, u32 section, u64 first, std::span<digest128> into) {
        if constexpr (digesting_reader<Reader>) return of(self).digests(section, first, into);
        return error{errc::not_found};
    }
    static std::string shared_file(void* self, u32 section) {
        if constexpr (shares_files<Reader>) return of(self).shared_file(section);
        return {};
    }
    static void move_into(void* self, snapshot_ticket& request) {
        static_cast<opened_snapshot<Store>&>(request).reader.emplace(std::move(of(self)));
    }
    static bool matches_digests(const void* self) {
        return detail::matches_digests(*static_cast<const Reader*>(self));
    }
    static constexpr store_reader_calls calls{&manifest,       &read,           &read_into,
                                              &read_from_disk, &digests,        &shared_file,
                                              &move_into,      &matches_digests};
};

template <class Store>
struct store_table {
    static Store& of(void* self) noexcept { return *static_cast<Store*>(self); }
    template <class Object>
    static result<erased_ptr> erase(result<Object> made) {
        if (!made) return made.why();
        return erased_ptr(new Object(std::move(*made)));
    }

    static auto recover(void* self, const identity& who) { return of(self).recover(who); }
    static auto create(void* self, const snapshot_manifest& manifest) {
        return erase(of(self).create(manifest));
    }
    static auto open(void* self, snapshot_id id) { return erase(of(self).open(id)); }
    static auto list(void* self) { return of(self).list(); }
    static auto remove(void* self, snapshot_id id) { return of(self).remove(id); }
    static auto settle(void* self, snapshot_id id) { return of(self).settle(id); }
    static auto quarantine(void* self, snapshot_id id) {
        return detail::quarantine_or_remove(of(self), id);
    }
    static auto prune_quarantine(void* self, snapshot_id verified, u32 kept) {
        return detail::prune_quarantine(of(self), verified, kept);
    }
    static result<erased_ptr> leftover(void* self, const snapshot_manifest& wanted) {
        if constexpr (need::leftover_store<Store>) return erase(of(self).leftover(wanted));
        return error{errc::not_found};
    }
    static result<void> forget_staged(void* self) {
        if constexpr (forgetting_store<Store>) return of(self).forget_staged();
        return {};
    }
    static result<u64> free_bytes(void* self) {
        if constexpr (measured_store<Store>) return of(self).free_bytes();
        return ~u64{0};
    }
    static u64 stored_bytes(const void* self, const snapshot_manifest& manifest) {
        if constexpr (sized_store<Store>)
            return static_cast<const Store*>(self)->stored_bytes(manifest);
        return 0;
    }
    static std::string file_of(void* self, snapshot_id id, u32 section) {
        if constexpr (locating_store<Store>) return of(self).file_of(id, section);
        return {};
    }
    static constexpr decltype(store_calls::merged_image) merged_image_or_null() noexcept {
        if constexpr (merging_store<Store>) {
            return [](void* self, snapshot_id chain) {
                return detail::make_image_proxy(chain_image<Store>(of(self), chain));
            };
        }
        return nullptr;
    }
    static constexpr store_calls calls{.capabilities = declared_store_capabilities<Store>,
                                       .writer = store_writer_table<Store>::calls,
                                       .reader = store_reader_table<Store>::calls,
                                       .recover = &recover,
                                       .create = &create,
                                       .open = &open,
                                       .list = &list,
                                       .remove = &remove,
                                       .settle = &settle,
                                       .quarantine = &quarantine,
                                       .prune_quarantine = &prune_quarantine,
                                       .leftover = &leftover,
                                       .forget_staged = &forget_staged,
                                       .free_bytes = &free_bytes,
                                       .stored_bytes = &stored_bytes,
                                       .file_of = &file_of,
                                       .merged_image = merged_image_or_null()};
};

template <class Store>
erased_store erase_store(Store store) {
    return {erased_ptr(new Store(std::move(store))), &store_table<Store>::calls};
}
#if defined(RAFTKIT_COMPILED)
extern template erased_store erase_store(file_snapshots);
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
