#pragma once
// The components of examples/custom_policies with the defects of example_defects.hpp, and the
// fixtures that the conformance suites need for them.

#include <deque>
#include <optional>

#include <raftkit/testing/conform/snapshot_store.hpp>

#include <support/example_defects.hpp>

#include "../../examples/custom_policies/cabinet.hpp"
#include "../../examples/custom_policies/ledger.hpp"
#include "../../examples/custom_policies/post.hpp"

namespace conform_support {

using namespace raftkit;

struct cached_database : custom::database {
    std::optional<custom::database> synced;  // The state after a power cut, if writes are unsynced.
    void (*alter)(recovered_log&) = nullptr;  // If set, it changes the result of open().
};

class broken_ledger : public custom::ledger {
    using enum ledger_defect;

public:
    broken_ledger(cached_database& in, ledger_defect how) : ledger(in), disk_(in), how_(how) {}

    result<identity> stored_identity() const {
        if (how_ == names_an_owner_too_early) return disk_.head.owner;
        return ledger::stored_identity();
    }
    result<recovered_log> open(identity who, completion_port port) {
        if (how_ == ignores_the_cluster && stored_identity())
            who.cluster = disk_.head.owner.cluster;
        if (how_ == ignores_the_group && stored_identity()) who.group = disk_.head.owner.group;
        if (how_ == has_a_short_incarnation) who.incarnation = 7;
        result<recovered_log> found = ledger::open(who, port);
        if (!found) return found;
        if (disk_.alter != nullptr) disk_.alter(*found);
        if (how_ == narrows_indexes) found->last.index.value &= 0xffff'ffff;
        if (how_ == ends_at_zero_when_empty && disk_.records.empty()) found->last = {};
        if (how_ == forgets_newcomer) found->peers.newcomer = false;
        return found;
    }
    persisted persist(persist_batch batch) noexcept {
        if (how_ == stores_one_run && !batch.append.empty()) batch.append = batch.append.first(1);
        if (how_ == returns_after_a_reset && batch.reset != nullptr) batch.append = {};
        if (how_ == ignores_an_empty_mark && batch.fence != nullptr && !batch.fence->at_damage)
            batch.fence = nullptr;
        if (how_ == refuses_many_batches && ++waiting_ > waiting_max_) disk_.commits_left = 0;
        if (how_ == scans_to_append) scan();
        if (!change_batch(batch)) return written_ = {batch.id, {}, 0, {}, {}};
        const bool syncs = how_ != never_syncs &&
                           (how_ != syncs_no_vote || !batch.append.empty()) &&
                           (how_ != syncs_no_peer_book || batch.peers == nullptr);
        if (syncs) disk_.synced.reset();
        if (!syncs && !disk_.synced) disk_.synced = static_cast<const custom::database&>(disk_);
        written_ = ledger::persist(batch);
        if (!syncs) --disk_.syncs;
        if (how_ == syncs_each_entry && !batch.append.empty()) disk_.syncs += batch.append[0].count;
        return how_ == never_posts ? flushed_ : written_;
    }
    persisted flush() noexcept {
        waiting_ = 0;
        if (how_ == syncs_each_turn) (void)disk_.commit(disk_.head, {});
        if (request_) ledger::load(*std::exchange(request_, {}));
        return how_ == never_posts ? std::exchange(flushed_, written_) : written_;
    }
    void load(load_request asked) noexcept {
        if (how_ == scans_to_load) scan();
        if (how_ == loads_single_entries) asked.last = asked.first;
        if (how_ == loads_past_the_request) asked.last = asked.last.next();
        if (how_ == answers_only_the_last_load) return void(request_ = asked);
        ledger::load(asked);
    }
    instant tick(instant now) const noexcept { return how_ == is_always_due ? now : never; }
    bool ready_for(u64) const noexcept { return how_ != inverts_ready_for; }
    void batches_max(u32 count) noexcept { waiting_max_ = count; }

private:
    void scan() {
        for (const auto& [index, record] : disk_.records) (void)disk_.get(index);
    }
    // Returns false if the batch is to be acknowledged without a write.
    bool change_batch(persist_batch& batch) {
        if (how_ == merges_peer_books && batch.peers != nullptr) {
            book_ = *batch.peers;
            for (const auto& each : disk_.head.peers.incarnations)
                book_.incarnations.push_back(each);
            batch.peers = &book_;
        }
        if (how_ == commits_a_reset_apart && batch.reset != nullptr)
            (void)ledger::persist({written_.upto, nullptr, nullptr, nullptr, batch.reset, {}});
        if (how_ == commits_an_incarnation_apart && batch.incarnation != 0) {
            byte_log::header head = disk_.head;
            head.owner.incarnation = batch.incarnation;
            (void)disk_.commit(head, {});
        }
        if (how_ == ignores_a_reset_inside_the_log && batch.reset != nullptr &&
            batch.append.empty() && batch.reset->at.index < disk_.head.last.index) {
            ledger::compact(*std::exchange(batch.reset, nullptr));
        }
        for (const run_view& each : batch.append) {
            if (how_ == ignores_the_offset_of_a_run && each.offset != 0) return false;
            if (how_ == limits_entries && each.bytes > 1u << 20) disk_.commits_left = 0;
        }
        return how_ != hides_a_failed_peer_book || batch.peers == nullptr ||
               disk_.commits_left != 0u;
    }

    cached_database& disk_;
    ledger_defect how_;
    persisted written_, flushed_;
    peer_book book_;
    std::optional<load_request> request_;
    u32 waiting_ = 0, waiting_max_ = ~0u;
};

struct bare_ledger_places {
    ledger_defect how{};
    void (*alter)(recovered_log&) = nullptr;
    cached_database disk;
    std::optional<broken_ledger> held;
    broken_ledger& fresh() {
        disk = {};
        return again();
    }
    broken_ledger& again() {
        if (disk.commits_left && disk.synced) disk = {*disk.synced, {}};
        disk.commits_left.reset();
        disk.alter = alter;
        return held.emplace(disk, how);
    }
    void wait() {}
};
struct ledger_places : bare_ledger_places {
    void crash(u32 call) { disk.commits_left = call == 0 ? 0 : call - 1; }
    void fail() { disk.commits_left = 0; }
    void mend() { disk.commits_left.reset(); }
    u64 syncs() const { return disk.syncs; }
    u64 bytes_moved() const { return disk.bytes_moved; }
};

class broken_post : public custom::post {
public:
    broken_post(custom::post_office& at, post_defect how) : post(at), office_(at), how_(how) {}

    void expect_frames(need::frame_sizes sizes) noexcept {
        if (how_ == post_defect::ignores_the_frame_size) sizes.bytes_max = 1u << 20;
        post::expect_frames(sizes);
    }
    result<void> open(identity who, completion_port port) {
        if (how_ == post_defect::narrows_the_cluster) who.cluster &= 0xffff'ffff;
        if (how_ == post_defect::rejects_a_large_cluster_id && who.cluster >> 48 != 0) return {};
        address_ = {who.cluster, who.group, who.self};
        return post::open(who, how_ == post_defect::never_wakes ? completion_port{&nobody_} : port);
    }
    void send(const envelope& mail) noexcept {
        if (how_ == post_defect::sends_one_letter_a_turn && std::exchange(writing_, true)) return;
        if (how_ == post_defect::reaches_only_voters && !members_.votes(mail.peer)) return;
        post::send(mail);
    }
    void send(const bulk_envelope& mail) noexcept {
        if (how_ == post_defect::sends_chunks_to_all) post::send(bulk_envelope{{3}, 0, mail.body});
        const auto hole = office_.holes.find({get<0>(address_), get<1>(address_), mail.peer});
        if (hole == office_.holes.end()) return;
        custom::pigeonhole& to = hole->second;
        if (how_ == post_defect::queues_chunks_after_entries && is_full(to.bytes[0])) return;
        const completion_port owner = to.owner;
        if (how_ == post_defect::wakes_for_no_chunk) to.owner = {&nobody_};
        post::send(mail);
        to.owner = owner;
    }
    void members(const configuration& now) noexcept { members_ = now; }
    void close() noexcept {
        if (how_ == post_defect::unregisters_at_every_close) office_.holes.erase(address_);
        post::close();
    }
    void flush() noexcept { writing_ = false; }
    void know(node_id peer, u64 incarnation) noexcept { known_[peer] = incarnation; }
    template <class Sink>
    void drain(Sink& sink) noexcept {
        if (!office_.holes.contains(address_)) return;
        custom::pigeonhole& hole = office_.holes[address_];
        std::vector<custom::letter> rest;
        if (how_ == post_defect::waits_for_a_second_letter && hole.letters.size() < 2) return;
        if (how_ == post_defect::wakes_once && !hole.letters.empty()) hole.owner = {&nobody_};
        stuck_ = stuck_ || (how_ == post_defect::stays_full && is_full(hole.bytes[1]));
        std::erase_if(hole.letters, [this](const custom::letter& each) {
            const u64 known = how_ == post_defect::ignores_know ? 0 : known_[each.from];
            if (how_ == post_defect::compares_all_bits)
                return known != 0 && known != each.incarnation;
            return stuck_ || (known != 0 && !same_directory(known, each.incarnation));
        });
        for (custom::letter& each : hole.letters) {
            if (how_ == post_defect::narrows_node_ids) each.from.value &= 0xffff'ffff;
        }
        if (how_ == post_defect::drains_one_letter && !hole.letters.empty()) {
            rest.swap(hole.letters);
            hole.letters.push_back(std::move(rest.front()));
            rest.erase(rest.begin());
        }
        post::drain(sink);
        if (how_ == post_defect::always_wakes || !rest.empty()) hole.owner.wake();
        hole.letters = std::move(rest);
    }

private:
    bool is_full(u64 lane_bytes) const { return lane_bytes + 100'000 > office_.lane_bytes_max; }

    custom::post_office& office_;
    post_defect how_;
    custom::post_office::address address_;
    mailbox nobody_;
    std::map<node_id, u64> known_;
    configuration members_;
    bool writing_ = false, stuck_ = false;
};
// A transport that defines attach(), and thereby claims that a poller wakes its node. It sends
// messages only after members() has been called.
struct attached_post : broken_post {
    using broken_post::broken_post;
    result<void> attach(poller&) { return {}; }
    void members(const configuration&) noexcept { told = true; }
    void send(const auto& mail) noexcept {
        if (told) broken_post::send(mail);
    }
    bool told = false;
};
class deaf_post : public broken_post {
    using broken_post::drain;

public:
    using broken_post::broken_post;
};

template <class Post>
struct post_places {
    // g++ 12 with -O2 reports `office` as uninitialized if this struct is an aggregate.
    explicit post_places(post_defect defect = {}) : how(defect) {}
    post_defect how;
    custom::post_office office;
    std::deque<Post> posts;
    Post& make(node_id) { return posts.emplace_back(office, how); }
    std::string address(node_id) { return {}; }
    void wait() {}
    void clear() { posts.clear(); }
};
struct bounded_post_places : post_places<broken_post> {
    explicit bounded_post_places(post_defect defect) : post_places(defect) {
        office.lane_bytes_max = 1u << 20;
    }
    u64 lane_bytes_max() const { return office.lane_bytes_max; }
};

// The example's snapshot store, `cabinet`, has no disk. This struct counts the syncs and rewritten
// bytes that a disk would see.
struct cabinet_disk {
    cabinet_defect how{};
    u64 syncs = 0, rewritten = 0;
    void (*alter)(snapshot_manifest&) = nullptr;  // If set, it changes the argument of create().
};
struct broken_cabinet : custom::cabinet {
    using enum cabinet_defect;
    struct writer : custom::cabinet_writer {
        cabinet_disk* disk;
        result<void> write(const chunk& piece) {
            if (disk->how == syncs_each_chunk) ++disk->syncs;
            if (disk->how == rewrites_for_each_chunk) disk->rewritten += piece.offset;
            return cabinet_writer::write(piece);
        }
        result<snapshot_manifest> publish() {
            if (disk->how != never_syncs) ++disk->syncs;
            result<snapshot_manifest> made = cabinet_writer::publish();
            if (disk->how == lets_two_writers_publish && !made) return snapshot_manifest{};
            if (disk->how == calls_corruption_io && !made) return error{errc::io};
            return made;
        }
    };
    struct reader : custom::cabinet_reader {
        cabinet_defect how;
        std::map<u32, u64> position{};
        buffer last = buffer::allocate(64);
        result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
            if (how == reads_all_for_each_chunk) (void)cabinet_reader::read(section, 0, ~0u);
            if (how == never_seeks_back)
                offset = position[section] = std::max(position[section], offset);
            result<chunk> got = cabinet_reader::read(section, offset, bytes_max);
            if (how != reuses_its_buffer || !got || got->bytes.size() != last.size()) return got;
            std::memcpy(last.owner()->bytes(), got->bytes.data(), last.size());
            got->bytes = bytes_view::of(last).keep();
            return got;
        }
    };

    result<writer> create(snapshot_manifest asked) {
        if (disk->how == forgets_the_schema) asked.schema = 0;
        if (disk->how == narrows_the_nonce) asked.meta.id.nonce &= 0xffff'ffff;
        for (section_meta& each : asked.sections) {
            if (disk->how == drops_the_origin_of_sections) each.origin = {};
        }
        if (disk->alter != nullptr) disk->alter(asked);
        auto made = cabinet::create(asked);
        if (!made) return made.why();
        return writer{std::move(*made), disk};
    }
    result<reader> open(snapshot_id id) {
        auto made = cabinet::open(id);
        if (!made) return made.why();
        return reader{std::move(*made), disk->how};
    }
    result<void> remove(snapshot_id id) {
        const auto all = cabinet::list();
        for (const snapshot_manifest& each : *all) {
            if (disk->how == removes_older_snapshots_too && older(each.meta.id, id))
                (void)cabinet::remove(each.meta.id);
        }
        return cabinet::remove(id);
    }
    result<std::vector<snapshot_manifest>> list() {
        auto all = cabinet::list();
        if (disk->how != reads_all_to_list) return all;
        for (const auto& each : *all) (void)conform::read_snapshot(*this, each.meta.id, ~0u);
        return all;
    }
    cabinet_disk* disk = nullptr;
};
struct cabinet_places {
    cabinet_disk disk;
    custom::cabinet held{};
    broken_cabinet fresh() { return {held = {}, &disk}; }
    u64 syncs() const { return disk.syncs; }
    u64 bytes_moved() const { return held.bytes_moved() + disk.rewritten; }
};

}  // namespace conform_support
