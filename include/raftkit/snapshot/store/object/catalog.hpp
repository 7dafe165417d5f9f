#pragma once
// The options of an object store, and the state that the store shares with its writers. Only the
// store's work thread may use the catalog. A reader has its own copy of the client, and shares only
// the immutable stored_place of its snapshot.

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/concepts/object_client.hpp>
#include <raftkit/snapshot/detail/store/catalog.hpp>
#include <raftkit/snapshot/store/clock.hpp>
#include <raftkit/snapshot/store/object/layout.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The options of object_snapshots.
struct object_options {
    /// The prefix of all object names.
    std::string prefix = "raftkit";
    /// The target size of a data object. A writer buffers this much in memory.
    u64 object_bytes = 16u << 20;
    /// The number of bytes that a reader requests at once while it reads sequentially.
    u64 read_bytes = 4u << 20;
    /// How long publish() waits for a new manifest to appear in the bucket's listing.
    duration listed_within = seconds(30);
    /// Seeds the random part of object names. With 0, the operating system provides the seed.
    u64 seed = 0;
    /// Prevents all changes to the bucket, for reading snapshots that another process writes.
    bool read_only = false;

    /// Fails with `invalid_option` if an option is out of range.
    result<void> validate() const noexcept {
        if (!is_object_name(prefix) || prefix.size() > 512)
            return detail::option_errors.object_prefix.with(prefix);
        if (object_bytes == 0 || object_bytes > 1u << 30)
            return detail::option_errors.object_bytes.with(object_bytes);
        if (read_bytes > 1u << 30) return detail::option_errors.object_read_bytes.with(read_bytes);
        return {};
    }
};

namespace snapshot_objects {

// The location of one snapshot in the bucket. The objects of a removed snapshot are erased only
// after all readers have released their pointers to its stored_place.
struct stored_place {
    std::string manifest, data;  // the manifest's name, and the name prefix of the data objects
    frame_places frames;

    std::string object(u32 number) const {
        std::array<char, 16> text;
        std::snprintf(text.data(), text.size(), "%08u", number);
        return data + text.data();
    }
};
// The decoded contents of a manifest object.
struct stored_snapshot {
    snapshot_manifest manifest;
    frame_places frames;
};

// Downloads an object of unknown length. An object too large to be a manifest is truncated.
template <class Client>
result<std::vector<std::byte>> get_whole(Client& client, const std::string& name) {
    constexpr std::size_t bytes_max = manifest_bytes_max + (std::size_t{256} << 20);
    std::vector<std::byte> all(std::size_t{64} << 10);
    for (std::size_t size = 0;; all.resize(size * 2)) {
        const result<u64> got = client.get(name, size, mutable_byte_span(all).subspan(size));
        if (!got) return got.why();
        size += static_cast<std::size_t>(*got);
        if (size == all.size() && size < bytes_max) continue;
        all.resize(size);
        return all;
    }
}

// Decodes a manifest object, which also records the location of each chunk. If `whole` is false,
// some chunks may be absent, as they are in the record of an unfinished install.
inline result<stored_snapshot> decode_stored(byte_span bytes, bool whole = true) {
    const u64 size = manifest_bytes_at(bytes);
    if (size > bytes.size())
        return error{errc::corrupt, 0, detail::store_errors.object_manifest_corrupt};
    result<snapshot_manifest> manifest = decode_manifest(bytes.first(std::size_t(size)));
    if (!manifest) return manifest.why();
    result<frame_places> frames = decode_places(bytes.subspan(std::size_t(size)), *manifest, whole);
    if (!frames) return frames.why();
    return stored_snapshot{std::move(*manifest), std::move(*frames)};
}
template <class Client>
result<stored_snapshot> load_stored(Client& client, const std::string& name, bool whole = true) {
    const auto bytes = get_whole(client, name);
    return bytes ? decode_stored(*bytes, whole) : result<stored_snapshot>(bytes.why());
}

template <class Client>
struct object_catalog : detail::snapshot_catalog<const stored_place> {
    struct unfinished {
        snapshot_manifest manifest;
        stored_place place;
    };

    object_catalog(Client with, object_options numbers, store_clock by)
        : client(std::move(with)),
          options(std::move(numbers)),
          clock(by),
          draws(options.seed != 0 ? options.seed : os_random()) {}

    Client client;
    object_options options;
    store_clock clock;
    prng draws;        // generates the random part of the name of each write attempt
    std::string root;  // the name prefix of this node's objects; empty until recover()
    // An install that this process or the previous one left unfinished.
    std::optional<unfinished> suspended;
    // Removed or abandoned snapshots, whose objects are erased once they have no readers.
    std::vector<std::shared_ptr<const stored_place>> trash;
    std::vector<std::string> left_over;  // the names of objects that await erasure
    u64 free_bytes = ~u64{0};            // the client's latest measurement

    // The node assumes that the chunks of a save take their space at once, so a writer must not
    // buffer more than a small part of the free space.
    u64 object_bytes() const noexcept {
        return std::min(options.object_bytes, free_bytes / 64 + 1);
    }
    bool ready() const noexcept { return !root.empty(); }
    std::string manifest_name(snapshot_id id) const {
        return root + "manifest/" + snapshot_disk::name_of(id);
    }
    std::string staged_name(snapshot_id id) const {
        return root + "staged/" + snapshot_disk::name_of(id);
    }
    stored_place place_for(snapshot_id id, frame_places frames) const {
        return {manifest_name(id), root + "data/" + attempt_name(id, frames.draw) + "/",
                std::move(frames)};
    }

    result<void> put_manifest(const snapshot_manifest& of, const stored_place& at) {
        return put_manifest_object(at.manifest, of, at);
    }
    // Records the progress of an install, so that it can be resumed after a restart.
    result<void> put_staged(const snapshot_manifest& of, const stored_place& at) {
        const std::string name = staged_name(of.meta.id);
        std::erase(left_over, name);
        return put_manifest_object(name, of, at);
    }
    // Schedules the objects of the unfinished install in `suspended`, if there is one, for erasure.
    void drop_suspended() {
        if (!suspended) return;
        left_over.push_back(staged_name(suspended->manifest.meta.id));
        trash.push_back(std::make_shared<const stored_place>(std::move(suspended->place)));
        suspended.reset();
    }
    // Returns the location of the unfinished install's objects if a writer of `wanted` can resume
    // that install. `described` is true if the new writer installs a snapshot, and false if it
    // saves one. An unfinished install that is not resumed is discarded when any other install
    // begins, or when a newer snapshot is saved.
    std::optional<stored_place> take_suspended(const snapshot_manifest& wanted, bool described) {
        std::optional<stored_place> found;
        if (suspended && described && suspended->manifest == wanted) {
            found = std::move(suspended->place);
            suspended.reset();
        } else if (suspended && (described || older(suspended->manifest.meta.id, wanted.meta.id))) {
            drop_suspended();
        }
        return found;
    }
    // Polls until the bucket lists `name`, because recover() finds snapshots through that listing.
    // Fails with `timed_out` after `options.listed_within`.
    result<void> wait_until_listed(const std::string& name) {
        const instant end = clock.now() + options.listed_within;
        for (duration pause = milliseconds(50);; pause = pause + pause) {
            const result<std::vector<std::string>> names = client.list(name, "");
            if (!names) return names.why();
            if (std::find(names->begin(), names->end(), name) != names->end()) return {};
            if (clock.now() >= end)
                return error{errc::timed_out, 0, detail::store_errors.object_not_listed};
            clock.sleep_until(earliest(end, clock.now() + pause));
        }
    }

    // Erases at most `count` obsolete objects, each with one request. The remaining objects are
    // left for the next call, or at the latest for the next recover().
    void sweep(u32 count) {
        for (std::size_t at = 0; at < trash.size();) {
            if (trash[at].use_count() > 1) {
                ++at;
                continue;
            }
            for (u32 number = 0; number < trash[at]->frames.objects; ++number)
                left_over.push_back(trash[at]->object(number));
            trash.erase(trash.begin() + std::ptrdiff_t(at));
        }
        for (; count != 0 && !left_over.empty(); --count) {
            if (!client.erase(left_over.back())) return;
            left_over.pop_back();
        }
    }

private:
    result<void> put_manifest_object(const std::string& name, const snapshot_manifest& of,
                                     const stored_place& at) {
        std::vector<std::byte> bytes;
        encode(of, bytes);
        encode(at.frames, bytes);
        return client.put(name, bytes);
    }
};

}  // namespace snapshot_objects

RAFTKIT_NAMESPACE_END
