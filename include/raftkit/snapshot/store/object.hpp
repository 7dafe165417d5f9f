#pragma once
// Snapshots as objects of a bucket: for S3 and what speaks like it, or any other ObjectClient
// (adapters/s3_client.hpp is one). Objects appear whole or not at all, and cannot be appended to or
// renamed; so each snapshot is a few large ones, and its manifest, which comes last, makes it
// exist.
//
//   create ─▶ data/<id>-<draw>/0, 1, .. ─▶ publish: manifest/<id> ─▶ open, list
//                │    │ suspend, crash                    │      │ quarantine
//    error, drop │    ▼                            remove │      ▼
//                │  staged/<id>: an install waits         │   corrupt/<id>-<draw>
//                ▼  to be gone on with                    │
//              erased: at once, or by recover()  ◀────────┘
//
// Whose snapshots they are stands in their names, so that any number of groups and nodes share a
// bucket. Nothing keeps a second process with the same identity out: a node's log does. Who only
// looks (`read_only`) sees what there was at its recover(), and disturbs nobody.

#include <raftkit/concepts/diagnose.hpp>
#include <raftkit/snapshot/store/object/reader.hpp>
#include <raftkit/snapshot/store/object/writer.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Client>
class object_snapshots {
    static_assert(detail::diagnose_object_client<Client>::said);
    using catalog = snapshot_objects::object_catalog<Client>;

public:
    using writer = object_snapshot_writer<Client>;
    using reader = object_snapshot_reader<Client>;

    explicit object_snapshots(Client client, object_options options = {}, store_clock clock = {})
        : catalog_(std::make_shared<catalog>(std::move(client), std::move(options), clock)) {}

    // Whose snapshots a bucket has: for who looks for those of a node that was lost.
    static result<std::vector<identity>> owners(Client& client, const std::string& prefix);

    // `incompatible`, and nothing is changed, if a newer version wrote one of the snapshots.
    result<store_report> recover(const identity& who);
    result<writer> create(const snapshot_manifest& asked);
    result<reader> open(snapshot_id id);
    result<std::vector<snapshot_manifest>> list();
    result<void> remove(snapshot_id id);
    result<void> settle(snapshot_id id);
    result<void> quarantine(snapshot_id id);
    result<void> forget_staged();  // of an install that nobody went on with
    u64 stored_bytes(const snapshot_manifest& of) const noexcept {
        return snapshot_disk::stored_bytes(of);
    }
    std::string file_of(snapshot_id id, u32) const { return catalog_->manifest_name(id); }

private:
    using names = std::vector<std::string>;
    static constexpr u32 erased_per_call = 32;

    result<store_report> find_all();
    result<void> probe();
    result<names> names_below(const char* folder);
    static names with_unlisted(const names& manifests, const names& data);
    result<void> list_stored(snapshot_id id, const names& data);
    result<snapshot_objects::stored_snapshot> load_again(const std::string& name,
                                                         bool whole = true);
    result<void> find_suspended(const names& staged, names& wanted);
    bool has_more(const char* folder, std::string_view id, const names& known);
    template <class Wanted>
    u32 find_left_over(const names& data, Wanted&& wanted);
    result<void> set_aside(snapshot_id id, u64 draw);
    error unwritable() const noexcept {
        if (!catalog_->ready()) return detail::store_not_recovered();
        if (!catalog_->options.read_only) return {};
        return {errc::invalid_option, 0, "object_snapshots: read_only"};
    }

    std::shared_ptr<catalog> catalog_;
};

template <class Client>
result<typename object_snapshots<Client>::writer> object_snapshots<Client>::create(
    const snapshot_manifest& asked) {
    if (const error why = unwritable()) return why;
    result<detail::frame_builder> builder = catalog_->builder_for(asked);
    if (!builder) return builder.why();
    return writer(catalog_, std::move(*builder));
}

template <class Client>
result<typename object_snapshots<Client>::reader> object_snapshots<Client>::open(snapshot_id id) {
    if (!catalog_->ready()) return detail::store_not_recovered();
    auto* const found = catalog_->find(id);
    if (found == nullptr) return detail::no_such_snapshot(id);
    return reader(catalog_->client, catalog_->options.read_bytes, found->manifest, found->place);
}

template <class Client>
result<std::vector<snapshot_manifest>> object_snapshots<Client>::list() {
    if (!catalog_->ready()) return detail::store_not_recovered();
    catalog_->sweep(erased_per_call);
    return catalog_->manifests();
}

template <class Client>
result<void> object_snapshots<Client>::remove(snapshot_id id) {
    if (const error why = unwritable()) return why;
    auto* const found = catalog_->find(id);
    if (found == nullptr) return detail::no_such_snapshot(id);
    const result<void> gone = catalog_->client.erase(found->place->manifest);
    if (!gone) return gone;
    catalog_->trash.push_back(std::move(found->place));
    catalog_->erase(found);
    catalog_->sweep(erased_per_call);
    return {};
}

template <class Client>
result<void> object_snapshots<Client>::settle(snapshot_id id) {
    if (const error why = unwritable()) return why;
    auto* const found = catalog_->find(id);
    if (found == nullptr) return detail::no_such_snapshot(id);
    auto& [manifest, place] = *found;
    if (!manifest.meta.installing) return {};
    snapshot_manifest settled = manifest;
    settled.meta.installing = false;
    const result<void> put = catalog_->put_manifest(settled, *place);
    if (put) manifest = std::move(settled);
    return put;
}

template <class Client>
result<void> object_snapshots<Client>::quarantine(snapshot_id id) {
    if (const error why = unwritable()) return why;
    auto* const found = catalog_->find(id);
    if (found == nullptr) return detail::no_such_snapshot(id);
    const result<void> aside = set_aside(id, found->place->frames.draw);
    if (aside) catalog_->erase(found);
    return aside;
}

template <class Client>
result<void> object_snapshots<Client>::forget_staged() {
    if (const error why = unwritable()) return why;
    catalog_->drop_suspended();
    catalog_->sweep(erased_per_call);
    return {};
}

// The manifest gets another name, and keeps its objects.
template <class Client>
result<void> object_snapshots<Client>::set_aside(snapshot_id id, u64 draw) {
    const std::string name = catalog_->manifest_name(id);
    const auto bytes = snapshot_objects::get_whole(catalog_->client, name);
    if (bytes.why().code == errc::not_found) return {};  // then there is nothing to erase, either
    if (!bytes) return bytes.why();
    const result<void> copied = catalog_->client.put(
        catalog_->root + "corrupt/" + snapshot_objects::attempt_name(id, draw), *bytes);
    return copied ? catalog_->client.erase(name) : copied;
}

RAFTKIT_NAMESPACE_END

#include <raftkit/snapshot/store/object/recover.hpp>
