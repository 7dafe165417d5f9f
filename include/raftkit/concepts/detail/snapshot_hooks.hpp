#pragma once
// Calls the optional members of images, restore writers and stores. Most of them let a directory
// snapshot (checkpoints.hpp) pass a file by its path. If either side lacks a member, the file's
// bytes are passed as chunks instead.

#include <concepts>
#include <string>
#include <utility>

#include <raftkit/base/result.hpp>
#include <raftkit/concepts/detail/verified_manifest.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Machine>
concept begins_checkpoints = requires(Machine& machine) { machine.begin_checkpoint(); };
template <class Machine>
concept directory_machine =
    requires(Machine& machine) { machine.state_directory(); } &&
    (begins_checkpoints<Machine> ||
     requires(Machine& machine, const std::string& path) { machine.checkpoint(path); }) &&
    !requires(Machine& machine) { machine.capture(); } &&
    !requires(Machine& machine) { machine.snapshot(); };

template <class Member, class Class>
Class* declaring_class(Member Class::*);
/// Holds if one class declares both members. It fails for a class that overrides one of them and
/// inherits the other, because the inherited member would bypass the override.
template <auto First, auto Second>
concept declared_together = std::same_as<decltype(detail::declaring_class(First)),
                                         decltype(detail::declaring_class(Second))>;

// ---- Images ----

/// At the start of an immutable file's section, immutable_file() returns the file's path.
/// skip_immutable_file() moves to the end of that section, and returns its size.
template <class Image>
concept image_of_files = requires(Image& image) {
    { image.immutable_file() } -> std::same_as<std::string>;
    { image.skip_immutable_file() } -> std::same_as<u64>;
};

// ---- Restore writers ----

template <class Writer>
concept reads_manifest =
    requires(Writer& writer, const snapshot_manifest& manifest) { writer.on_manifest(manifest); };
/// Passes the snapshot's manifest to the writer. Call it before the first chunk.
template <class Writer>
result<void> announce_manifest(Writer& writer, const snapshot_manifest& manifest) {
    if constexpr (requires { result<void>(writer.on_manifest(manifest)); }) {
        return writer.on_manifest(manifest);
    } else {
        if constexpr (reads_manifest<Writer>) writer.on_manifest(manifest);
        return {};
    }
}
/// Offers the file at `path` as the next section. If the result is true, the writer ignores the
/// bytes of that section, and needs only its last chunk.
template <class Writer>
bool link_stored_file(Writer& writer, const std::string& path) {
    if constexpr (requires { writer.link_stored_file(path); }) return writer.link_stored_file(path);
    return false;
}
template <class Writer>
concept has_chunk_destination =
    requires { requires declared_together<&Writer::write, &Writer::chunk_destination>; };
template <class Reader>
concept has_read_into = requires(Reader& reader, u32 section, u64 offset, mutable_byte_span into) {
    { reader.read_into(section, offset, into) } -> need::gives<bool>;
    requires declared_together<&Reader::read, &Reader::read_into>;
};

/// Returns the memory into which the writer wants a chunk to be read, or an empty span.
template <class Writer>
mutable_byte_span chunk_destination(Writer& writer, u32 section, u64 offset, u32 bytes) {
    if constexpr (has_chunk_destination<Writer>)
        return writer.chunk_destination(section, offset, bytes);
    return {};
}
/// Returns the reason why commit() has failed. The state machine is then unusable.
template <class Writer>
error commit_error_of(const Writer& writer) noexcept {
    if constexpr (requires { error(writer.commit_error()); }) return writer.commit_error();
    return {};
}

// ---- Stores ----

/// A store's writer or reader that has the file store's members for hard links. The class names
/// itself, because a class that derives from it may change the bytes, and must not inherit this.
template <class T>
concept shares_files = std::same_as<typename T::file_sharing_type, T>;

/// Holds for a reader that overrides read() and inherits manifest(), and for the wrappers of one.
/// Such a reader may decode what its base class has stored, and the digests describe those bytes.
template <class Reader>
constexpr bool overrides_read() noexcept {
    if constexpr (requires { requires !declared_together<&Reader::read, &Reader::manifest>; }) {
        return true;
    } else if constexpr (requires { typename Reader::inner_reader; }) {
        return overrides_read<typename Reader::inner_reader>();
    } else {
        return false;
    }
}
/// Returns whether the digests in the manifest of `reader` are known to describe the bytes that it
/// returns. A reader that reports the digests of one of raftkit's readers may decode that
/// reader's bytes, which have been verified already.
template <class Reader>
bool matches_digests(const Reader& reader) noexcept {
    if constexpr (requires { reader.matches_digests(); }) return reader.matches_digests();
    if (shares_files<Reader>) return true;
    return !overrides_read<Reader>() && !detail::has_verified_manifest(reader);
}

/// Fills `into` with verified bytes. If the result is false, the caller must use read() instead.
template <class Reader>
result<bool> read_into(Reader& reader, u32 section, u64 offset, mutable_byte_span into) {
    if constexpr (has_read_into<Reader>) return reader.read_into(section, offset, into);
    return false;
}

/// Takes a corrupt snapshot off the store's list, and keeps its data if the store can.
template <class Store>
result<void> quarantine_or_remove(Store& store, snapshot_id id) {
    if constexpr (quarantining_store<Store>) {
        return store.quarantine(id);
    } else {
        return store.remove(id);
    }
}

/// Deletes the quarantined snapshots that `verified` supersedes, except for the newest `kept` ones,
/// if the store can. If `kept` is 0, fails with `no_space` while any other one occupies space.
template <class Store>
result<void> prune_quarantine(Store& store, snapshot_id verified, u32 kept) {
    if constexpr (requires { store.prune_quarantine(verified, kept); })
        return store.prune_quarantine(verified, kept);
    return {};
}

/// Undoes the compression, encryption or deduplication that `store` applies to its snapshots.
template <class Store, class Reader>
auto decode_backup([[maybe_unused]] Store& store, result<Reader> stored,
                   [[maybe_unused]] const std::string& directory) {
    if constexpr (requires { store.decode_backup(std::move(stored), directory); }) {
        return store.decode_backup(std::move(stored), directory);
    } else {
        return stored;
    }
}

/// Calls the argument of node::bootstrap_if_new(). A backup_source needs the node's store.
template <class Source, class Store>
auto open_import(Source& source, [[maybe_unused]] Store& store) {
    if constexpr (requires { source.open_backup_for(store); }) {
        return source.open_backup_for(store);
    } else {
        return source();
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
