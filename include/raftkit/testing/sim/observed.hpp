#pragma once
// Real parts of a node with a witness in between: every batch, snapshot and message passes a
// checker on its way. The parts themselves are untouched; what is simulated is below them (files,
// network) and beside them (time).

#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/node/typed.hpp>
#include <raftkit/snapshot/store/chained.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/testing/machine/register_map.hpp>
#include <raftkit/testing/sim/disk.hpp>
#include <raftkit/testing/sim/runner.hpp>
#include <raftkit/testing/sim/world.hpp>

RAFTKIT_NAMESPACE_BEGIN

class poller;

namespace testing {

// What the wrappers of one life share with the seat of their node.
struct sim_witness {
    world* in = nullptr;
    node_id id;
    sim_disk* disk = nullptr;
    u64 incarnation = 0;
    std::deque<parcel> arrived;
    std::vector<parcel> leaving;  // until the end of the poll
    bool failed = false;     // its log; it knows at the end of the poll, and may end what it began
    bool published = false;  // a snapshot, in this life
    bool compacted = false;  // its log, in this life
    void* seat = nullptr;
    void (*look)(void* seat) = nullptr;       // tells the checker the status of the core
    void (*wake)(void* seat) = nullptr;       // something arrived
    bool speaks_1 = false;                    // as the first release
    flat_map<node_id, core::about> programs;  // of its peers, as it was told
    std::vector<core::note_envelope> notes_arrived, notes_leaving;
    std::vector<node_id> refused_by;
    bool* stored_level_2 = nullptr;  // in any life
};
using witness_handle = std::shared_ptr<sim_witness>;

inline bool names_level_2(const run_view& entries) {
    for (const entry_view each : entries) {
        if (each.kind == entry_kind::membership && decode_configuration(each.body)->level > 1)
            return true;
    }
    return false;
}
// The first release refuses it.
inline bool names_level_2(const envelope& mail) {
    if (const auto* request = std::get_if<append_request>(&mail.body))
        return names_level_2(request->entries);
    const auto* offer = std::get_if<snapshot_offer>(&mail.body);
    return offer != nullptr && decode_snapshot_meta(offer->meta.bytes())->members.level > 1;
}

// I-10: the checker knows what was published; whether the log may go because of it, the disk knows.
inline bool carried_durably(const sim_disk& disk, const std::vector<snapshot_meta>& published,
                            index_t upto) {
    return std::any_of(published.begin(), published.end(), [&](const snapshot_meta& each) {
        const std::string in = "snap/snap-" + snapshot_disk::name_of(each.id) + "/";
        return each.id.at.index >= upto && disk.durable(in + snapshot_disk::manifest_name) &&
               disk.durable(in + snapshot_disk::section_file_name(0));
    });
}

class observed_wal {
public:
    observed_wal(witness_handle by, wal_options options, sim_runner runner)
        : by_(std::move(by)), log_(std::move(options), by_->disk->files(), std::move(runner)) {}

    result<recovered_log> open(const identity& who, completion_port port) {
        result<recovered_log> found = log_.open(who, port);
        if (found && defect() == sabotage::forgotten_vote) found->hard.voted_for = {};
        if (found && !found->found) {
            by_->in->check.recovered(by_->id, found->hard, found->base.at, found->last);
            last_ = found->last.index;
        }
        return found;
    }
    result<recovered_log> repair(const identity& who, completion_port port,
                                 const log_base* snapshot, index_t reaches) {
        result<recovered_log> found = log_.repair(who, port, snapshot, reaches);
        if (found && !found->found) {
            RAFTKIT_MARK(sim_log_repaired);
            by_->in->check.repaired(by_->id, found->hard, found->base.at, found->last);
            last_ = found->last.index;
        }
        return found;
    }
    persisted persist(const persist_batch& batch) noexcept {
        by_->look(by_->seat);
        mark(batch);
        if (by_->in->log.in_words()) by_->in->say(by_->id, words(batch));
        by_->in->check.persisting(by_->id, batch);
        persisted done = log_.persist(batch);
        if (defect() == sabotage::early_acknowledgement) done.upto = batch.id;
        return told(done);
    }
    void load(load_request asked) noexcept {
        RAFTKIT_MARK(sim_loaded);
        log_.load(asked);
    }
    void compact(const log_base& upto) noexcept {
        by_->look(by_->seat);
        if (by_->in->log.in_words()) by_->in->say(by_->id, "compact to " + words(upto.at));
        by_->in->check.compacting(by_->id, upto);
        if (!carried_durably(*by_->disk, by_->in->check.of(by_->id).snapshots, upto.at.index))
            by_->in->fail(by_->id, "I-10 compacts behind a snapshot that is not on its disk yet");
        RAFTKIT_MARK(sim_compacted);
        by_->compacted = true;
        log_.compact(upto);
    }
    void close() noexcept { log_.close(); }
    persisted flush() noexcept { return told(log_.flush()); }
    bool flush_waits() const noexcept { return log_.flush_waits(); }
    instant tick(instant now) noexcept { return log_.tick(now); }
    bool ready_for(u64 bytes) const noexcept { return log_.ready_for(bytes); }
    result<identity> stored_identity() noexcept { return log_.stored_identity(); }

private:
    sabotage defect() const noexcept { return by_->in->plan.defect; }
    void mark(const persist_batch& batch) noexcept {
        if (batch.reset != nullptr) {
            RAFTKIT_MARK(sim_reset);
            last_ = batch.reset->at.index;
        }
        for (const run_view& each : batch.append) {
            if (each.first <= last_) RAFTKIT_MARK(sim_truncated);
            last_ = each.last();
            if (by_->in->plan.old_members && names_level_2(each)) *by_->stored_level_2 = true;
        }
    }
    persisted told(const persisted& done) noexcept {
        // Who dies in the middle of a call never hears how it ended. Whether the group is on the
        // disk, recovery tells.
        if (by_->disk->crashed()) return {};
        by_->in->check.durable(by_->id, done.upto);
        if (done.status) by_->failed = true;
        return done;
    }

    witness_handle by_;
    basic_wal<sim_files, sim_runner> log_;
    index_t last_;
};

class observed_snapshots {
    using store = raftkit::chained<basic_file_snapshots<sim_files>>;  // not testing::chained()

public:
    static constexpr bool keeps_deltas = true;
    using reader = store::reader;
    class writer {
    public:
        writer(witness_handle by, store::writer&& inner, bool sent)
            : by_(std::move(by)), inner_(std::move(inner)), sent_(sent) {}
        result<void> begin_section(const section_meta& section) {
            return inner_.begin_section(section);
        }
        result<void> write(const chunk& part) {
            wrote_ = true;
            const world& in = *by_->in;
            if (sent_ && in.piece_taken != nullptr) in.piece_taken(in.watcher, by_->id);
            return inner_.write(part);
        }
        result<u64> recheck() {
            result<u64> looked = inner_.recheck();
            if (looked && *looked != 0 && !wrote_) RAFTKIT_MARK(sim_install_resumed);
            return looked;
        }
        bool holds(u32 section, u64 offset, u64 bytes) const noexcept {
            return inner_.holds(section, offset, bytes);
        }
        result<void> suspend() { return inner_.suspend(); }
        void took(duration time) noexcept { inner_.took(time); }
        result<snapshot_manifest> publish() {
            result<snapshot_manifest> made = inner_.publish();
            if (!made) return made.why();
            if (by_->in->log.in_words())
                by_->in->say(by_->id, "published " + words(made->meta.id.at));
            by_->in->check.published(by_->id, made->meta);
            by_->published = true;
            const bool deltas = deltas_in(*made).deltas != 0;
            if (deltas && !sent_) RAFTKIT_MARK(sim_delta_saved);
            if (deltas && sent_) RAFTKIT_MARK(sim_chain_installed);
            return made;
        }

    private:
        witness_handle by_;
        store::writer inner_;
        bool sent_;  // by a leader; else it is our own machine's
        bool wrote_ = false;
    };

    explicit observed_snapshots(witness_handle by)
        : by_(std::move(by)), inner_(basic_file_snapshots<sim_files>("snap", by_->disk->files())) {}

    // A crash may have published or removed what nobody was told of.
    result<store_report> recover(const identity& who) {
        result<store_report> report = inner_.recover(who);
        if (!report) return report.why();
        if (const result<void> told = tell_listing(); !told) return told.why();
        return report;
    }
    result<writer> create(const snapshot_manifest& asked) {
        if (asked.meta.members.level > 1) *by_->stored_level_2 = true;
        result<store::writer> made = inner_.create(asked);
        if (!made) return made.why();
        return writer(by_, std::move(*made), !asked.sections.empty());
    }
    result<reader> open(snapshot_id id) { return inner_.open(id); }
    result<std::vector<snapshot_manifest>> list() { return inner_.list(); }
    result<void> remove(snapshot_id id) {
        result<void> done = inner_.remove(id);
        if (done) by_->in->check.removed(by_->id, id);
        return done;
    }
    result<void> settle(snapshot_id id) { return inner_.settle(id); }
    result<void> quarantine(snapshot_id id) {
        const result<void> done = inner_.quarantine(id);
        if (!done) return done;
        RAFTKIT_MARK(sim_quarantined);
        // The newest delta of a chain stood for those before it: they are listed now.
        return tell_listing();
    }
    result<void> forget_staged() {
        if (by_->in->log.in_words()) by_->in->say(by_->id, "forgets what is staged");
        RAFTKIT_MARK(sim_staging_forgotten);
        return inner_.forget_staged();
    }
    result<u64> free_bytes() { return inner_.free_bytes(); }

private:
    result<void> tell_listing() {
        const result<std::vector<snapshot_manifest>> listing = inner_.list();
        if (!listing) return listing.why();
        std::vector<snapshot_meta> metas;
        for (const snapshot_manifest& each : *listing) metas.push_back(each.meta);
        by_->in->check.listed(by_->id, metas);
        return {};
    }

    witness_handle by_;
    store inner_;
};

inline std::string note_words(const core::note& said) {
    if (const auto* ask = std::get_if<core::read_ask>(&said))
        return "read_ask " + std::to_string(ask->number % 1000);
    const auto* answer = std::get_if<core::read_tell>(&said);
    if (answer == nullptr) return "about";
    return "read_tell " + std::to_string(answer->number % 1000) + " " +
           (answer->status == errc::ok ? words(answer->index) : name_of(answer->status));
}

// Messages leave at the end of the poll, when the checker knows everything that they may speak of.
// What a dead process would have said is never heard. What a program says of itself comes before
// anything else of it, as on a connection.
class sim_transport {
public:
    explicit sim_transport(witness_handle by) : by_(std::move(by)) {}

    result<void> open(const identity& who, completion_port) {
        by_->incarnation = who.incarnation;
        by_->in->net.attach(by_->id,
                            {by_.get(), &take, who.incarnation, program_, &take_note, &refused});
        return {};
    }
    void send(const envelope& mail) noexcept {
        const core::about* theirs = by_->programs.find(mail.peer);
        if (theirs != nullptr && theirs->level_max < 2 && names_level_2(mail))
            by_->in->fail(by_->id, "I-16 a list of level 2 for a member that can't read it");
        put(mail);
    }
    void send(const bulk_envelope& mail) noexcept { put(mail); }
    void announce_program(const core::about& self) noexcept {
        if (by_->speaks_1) return;
        program_ = self;
        by_->in->net.announce_program(by_->id, self);
    }
    void send_note(const core::note_envelope& mail) noexcept {
        const core::about* theirs = by_->programs.find(mail.peer);
        if (theirs != nullptr && theirs->speaks_max < 2)
            by_->in->fail(by_->id, "I-16 a note for a member that can't read it");
        if (!by_->disk->crashed() && !by_->speaks_1) by_->notes_leaving.push_back(mail);
    }
    void members(const configuration&) noexcept {}
    void close() noexcept { by_->in->net.detach(by_->id); }
    result<void> attach(poller&) { return {}; }
    template <class Sink>
    void drain(Sink& sink) noexcept {
        if constexpr (core::note_sink<Sink>) drain_notes(sink);
        while (!by_->arrived.empty()) {
            const parcel mail = std::move(by_->arrived.front());
            by_->arrived.pop_front();
            if (mail.letter() != nullptr) {
                sink(*mail.letter());
            } else {
                sink(*mail.bulk());
            }
        }
        if constexpr (core::note_sink<Sink>) {
            for (const node_id peer : std::exchange(by_->refused_by, {})) {
                if (const core::about* was = by_->programs.find(peer))
                    sink.process_ended(peer, was->process);
            }
        }
    }

private:
    template <class Sink>
    void drain_notes(Sink& sink) noexcept {
        for (const core::note_envelope& mail : by_->notes_arrived) {
            if (const auto* said = std::get_if<core::about>(&mail.body))
                by_->programs[mail.peer] = *said;
            sink.take_note(mail);
        }
        by_->notes_arrived.clear();
    }
    template <class Envelope>
    void put(const Envelope& mail) noexcept {
        if (!by_->disk->crashed()) by_->leaving.emplace_back(mail);
    }
    static void meet(sim_witness& by, node_id peer, u64 incarnation) {
        const core::about* theirs = by.in->net.program_at(peer);
        const core::about* known = by.programs.find(peer);
        if (by.speaks_1 || theirs == nullptr || (known != nullptr && *known == *theirs)) return;
        by.notes_arrived.push_back({peer, incarnation, *theirs});
    }
    static void take(void* who, parcel&& mail) {
        auto* by = static_cast<sim_witness*>(who);
        if (by->in->log.in_words() && mail.letter() != nullptr) {
            by->in->say(by->id,
                        "<- " + words(mail.letter()->peer) + " " + words(mail.letter()->body));
        }
        if (by->speaks_1 && mail.letter() != nullptr && names_level_2(*mail.letter())) return;
        meet(*by, mail.peer(), mail.incarnation());
        by->arrived.push_back(std::move(mail));
        by->wake(by->seat);
    }
    static void take_note(void* who, const core::note_envelope& mail) {
        auto* by = static_cast<sim_witness*>(who);
        if (by->speaks_1) return;  // it was sent to an earlier life, over a connection that is gone
        if (by->in->log.in_words())
            by->in->say(by->id, "<- " + words(mail.peer) + " " + note_words(mail.body));
        meet(*by, mail.peer, mail.incarnation);
        by->notes_arrived.push_back(mail);
        by->wake(by->seat);
    }
    static void refused(void* who, node_id peer) {
        auto* by = static_cast<sim_witness*>(who);
        if (by->in->log.in_words()) by->in->say(by->id, "is refused by " + words(peer));
        RAFTKIT_MARK(sim_dial_refused);
        by->refused_by.push_back(peer);
        by->wake(by->seat);
    }

    witness_handle by_;
    core::about program_;
};
static_assert(storage<observed_wal> && snapshot_store<observed_snapshots> &&
              resumable_writer<observed_snapshots::writer> && forgetting_store<observed_snapshots>);

// The machine needs no witness: it tells its watch. Here it can be broken, and weigh more: what
// follows its registers in an image is made of them and must arrive with them, in several pieces.
class sim_machine : public register_map {
public:
    sim_machine(machine_watch watch, bool broken, u32 weight) noexcept
        : register_map(watch), broken_(broken), weight_(weight) {}

    class writer {
    public:
        writer(register_map::writer&& inner, u32 weight, sim_machine* replaces)
            : inner_(std::move(inner)), weight_(weight), replaces_(replaces) {}
        result<void> write(const chunk& part) {
            if (part.offset != image_.size())
                return error{errc::corrupt, 0, "sim_machine/offset", part.offset};
            const byte_span bytes = part.bytes.bytes();
            image_.insert(image_.end(), bytes.begin(), bytes.end());
            if (!part.end_of_section) return {};
            const u32 weight = part.section == 0 ? weight_ : 0;  // a delta has none
            std::vector<std::byte> registers = image_;
            registers.resize(image_.size() - std::min<std::size_t>(weight, image_.size()));
            if (image_ != weighted(registers, weight))
                return error{errc::corrupt, 0, "sim_machine/weight", image_.size()};
            image_.clear();
            return inner_.write({part.section, 0, buffer::copy_of(registers), true, part.end});
        }
        void commit() noexcept {
            inner_.commit();
            if (replaces_ != nullptr) replaces_->replaced_ = true;
        }

    private:
        register_map::writer inner_;
        u32 weight_;
        sim_machine* replaces_;  // null: a restore
        std::vector<std::byte> image_;
    };

    result<image> capture() const {
        return image(state(), weighted(encode_registers(state()), weight_), section_origin::owned);
    }

    void apply(const command& asked, reply_sink& replies) noexcept {
        if (!broken_ || !restored_) return register_map::apply(asked, replies);
        restored_ = false;
        command misread = asked;
        misread.body = asked.body.first(asked.body.size() - 1);
        register_map::apply(misread, replies);
    }
    result<writer> restore(const snapshot_meta& of) {
        restored_ = true;
        const bool replaces = of.origin == snapshot_origin::imported;
        return writer(std::move(*register_map::restore(of)), weight_, replaces ? this : nullptr);
    }
    void on_membership(log_id at, const configuration&) noexcept {
        if (std::exchange(replaced_, false)) stand_at(at);
    }

    // An image: its registers, and what makes it heavy.
    static std::vector<std::byte> weighted(std::vector<std::byte> bytes, u32 weight) {
        prng filled(hash_of(bytes));
        std::size_t at = bytes.size();
        bytes.resize(at + weight);
        for (; at < bytes.size(); at += sizeof(u64)) {
            const u64 word = filled.next();
            std::memcpy(bytes.data() + at, &word, std::min(sizeof word, bytes.size() - at));
        }
        return bytes;
    }

private:
    bool broken_, restored_ = false;
    bool replaced_ = false;  // and does not know yet where it stands
    u32 weight_;
};
static_assert(incremental_machine<sim_machine> && membership_machine<sim_machine>);

}  // namespace testing

RAFTKIT_NAMESPACE_END
