#pragma once
// What an object store, its writers and its readers share. One work thread uses it; a reader has
// its own copy of the client, and of the rest only what does not change.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/concepts/object_client.hpp>
#include <raftkit/snapshot/detail/store/catalog.hpp>
#include <raftkit/snapshot/store/clock.hpp>
#include <raftkit/snapshot/store/object/layout.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct object_options {
    std::string prefix = "raftkit";        // of all names
    u64 object_bytes = 16u << 20;          // of a snapshot in one object: what a writer keeps
    u64 read_bytes = 4u << 20;             // that a reader asks for at once, when it goes on
    duration listed_within = seconds(30);  // a bucket may be late to list what it has
    u64 seed = 0;                          // of what tells attempts apart; 0: from the system
    bool read_only = false;                // changes nothing: another process writes there

    result<void> validate() const noexcept {
        const auto wrong = [](const char* why) { return error{errc::invalid_option, 0, why}; };
        if (!is_object_name(prefix) || prefix.size() > 512)
            return wrong("object.prefix: letters, digits and -_./, at most 512");
        if (object_bytes == 0 || object_bytes > 1u << 30)
            return wrong("object.object_bytes: 1 B to 1 GiB");
        if (read_bytes > 1u << 30) return wrong("object.read_bytes: at most 1 GiB");
        return {};
    }
};

namespace snapshot_objects {

// Where one snapshot stands; it is there until nobody refers to this.
struct stored_place {
    std::string manifest, data;  // names; objects are data + their number
    frame_places frames;

    std::string object(u32 number) const {
        std::array<char, 16> text;
        std::snprintf(text.data(), text.size(), "%08u", number);
        return data + text.data();
    }
};
struct stored_snapshot {
    snapshot_manifest manifest;
    frame_places frames;
};

// All of an object, whose length nobody knows; of one that is too long for a manifest, the begin.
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

inline result<stored_snapshot> decode_stored(byte_span bytes, bool whole = true) {
    const u64 size = manifest_bytes_at(bytes);
    if (size > bytes.size()) return error{errc::corrupt, 0, "snapshot/store/object: a manifest"};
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
    prng draws;        // names of attempts
    std::string root;  // with its owner, from recover() on
    std::optional<unfinished>
        suspended;  // an install that ended early, of this process or the last
    std::vector<std::shared_ptr<const stored_place>> trash;  // erased when their readers are gone
    std::vector<std::string> left_over;                      // names to erase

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
        return put_places(at.manifest, of, at);
    }
    // What an install has so far, for the next process.
    result<void> put_staged(const snapshot_manifest& of, const stored_place& at) {
        const std::string name = staged_name(of.meta.id);
        std::erase(left_over, name);
        return put_places(name, of, at);
    }
    void drop_suspended() {
        if (!suspended) return;
        left_over.push_back(staged_name(suspended->manifest.meta.id));
        trash.push_back(std::make_shared<const stored_place>(std::move(suspended->place)));
        suspended.reset();
    }
    // What a writer of `wanted` goes on with. One at a time: what is not gone on with makes room,
    // also for a save that is newer.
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
    // recover() of the next process looks where list() looks.
    result<void> wait_until_listed(const std::string& name) {
        const instant end = clock.now() + options.listed_within;
        for (duration pause = milliseconds(50);; pause = pause + pause) {
            const result<std::vector<std::string>> names = client.list(name, "");
            if (!names) return names.why();
            if (std::find(names->begin(), names->end(), name) != names->end()) return {};
            if (clock.now() >= end)
                return error{errc::timed_out, 0, "snapshot/store/object: the bucket does not list"};
            clock.sleep_until(earliest(end, clock.now() + pause));
        }
    }

    // Erases at most so many objects of what is gone: each is a request. What is left is left to
    // the next call, at last to the next recover().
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
    result<void> put_places(const std::string& name, const snapshot_manifest& of,
                            const stored_place& at) {
        std::vector<std::byte> bytes;
        encode(of, bytes);
        encode(at.frames, bytes);
        return client.put(name, bytes);
    }
};

}  // namespace snapshot_objects

RAFTKIT_NAMESPACE_END
