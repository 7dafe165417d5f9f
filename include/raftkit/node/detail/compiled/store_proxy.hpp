#pragma once
// The SnapshotStore of a precompiled node. It owns the user's store, and calls it through the
// function table in node/detail/compiled/store_table.hpp.

#include <string>
#include <utility>
#include <vector>

#include <raftkit/node/detail/compiled/store_table.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class store_writer_proxy {
public:
    store_writer_proxy(erased_ptr writer, const store_calls& table) noexcept
        : writer_(std::move(writer)), calls_(&table.writer) {}

    result<void> begin_section(const section_meta& section) {
        return calls_->begin_section(writer_.get(), section);
    }
    result<void> write(const chunk& part) { return calls_->write(writer_.get(), part); }
    result<snapshot_manifest> publish() { return calls_->publish(writer_.get()); }
    void took(duration time) noexcept { calls_->took(writer_.get(), time); }
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept {
        return calls_->holds(writer_.get(), section, offset, bytes);
    }
    result<u64> recheck() { return calls_->recheck(writer_.get()); }
    result<void> suspend() { return calls_->suspend(writer_.get()); }

    using file_sharing_type = store_writer_proxy;
    result<bool> link_file(const std::string& path) {
        return calls_->link_file(writer_.get(), path);
    }
    result<bool> link_section(u32 number, snapshot_id base, u32 base_section) {
        return calls_->link_section(writer_.get(), number, base, base_section);
    }

private:
    erased_ptr writer_;
    const store_writer_calls* calls_;
};

class store_reader_proxy {
public:
    store_reader_proxy(erased_ptr reader, const store_calls& table) noexcept
        : reader_(std::move(reader)), calls_(&table.reader) {}

    const snapshot_manifest& manifest() const noexcept { return calls_->manifest(reader_.get()); }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
        return calls_->read(reader_.get(), section, offset, bytes_max);
    }
    result<bool> read_into(u32 section, u64 offset, mutable_byte_span into) {
        return calls_->read_into(reader_.get(), section, offset, into);
    }
    result<void> read_from_disk() noexcept { return calls_->read_from_disk(reader_.get()); }
    result<void> digests(u32 section, u64 first, std::span<digest128> into) {
        return calls_->digests(reader_.get(), section, first, into);
    }
    bool matches_digests() const noexcept { return calls_->matches_digests(reader_.get()); }
    void move_into(snapshot_ticket& request) { calls_->move_into(reader_.get(), request); }

    using file_sharing_type = store_reader_proxy;
    std::string shared_file(u32 section) { return calls_->shared_file(reader_.get(), section); }

private:
    erased_ptr reader_;
    const store_reader_calls* calls_;
};

class store_proxy : public type_erased_proxy {
public:
    using writer = store_writer_proxy;
    using reader = store_reader_proxy;

    explicit store_proxy(erased_store store) noexcept
        : store_(std::move(store.object)), calls_(store.calls) {}

    const store_capabilities& capabilities() const noexcept { return calls_->capabilities; }

    result<store_report> recover(const identity& who) { return calls_->recover(store_.get(), who); }
    result<writer> create(const snapshot_manifest& manifest) {
        return wrap<writer>(calls_->create(store_.get(), manifest));
    }
    result<reader> open(snapshot_id id) { return wrap<reader>(calls_->open(store_.get(), id)); }
    result<std::vector<snapshot_manifest>> list() { return calls_->list(store_.get()); }
    result<void> remove(snapshot_id id) { return calls_->remove(store_.get(), id); }
    result<void> settle(snapshot_id id) { return calls_->settle(store_.get(), id); }
    result<void> quarantine(snapshot_id id) { return calls_->quarantine(store_.get(), id); }
    result<void> prune_quarantine(snapshot_id verified, u32 kept) {
        return calls_->prune_quarantine(store_.get(), verified, kept);
    }
    result<reader> leftover(const snapshot_manifest& wanted) {
        return wrap<reader>(calls_->leftover(store_.get(), wanted));
    }
    result<void> forget_staged() { return calls_->forget_staged(store_.get()); }
    result<u64> free_bytes() { return calls_->free_bytes(store_.get()); }
    u64 stored_bytes(const snapshot_manifest& manifest) const noexcept {
        return calls_->stored_bytes(store_.get(), manifest);
    }
    std::string file_of(snapshot_id id, u32 section) const {
        return calls_->file_of(store_.get(), id, section);
    }
    // Requires store_capabilities::merges_chains.
    image_proxy merged_image(snapshot_id chain) {
        return calls_->merged_image(store_.get(), chain);
    }

private:
    template <class Proxy>
    result<Proxy> wrap(result<erased_ptr> made) const {
        if (!made) return made.why();
        return Proxy(std::move(*made), *calls_);
    }

    erased_ptr store_;
    const store_calls* calls_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
