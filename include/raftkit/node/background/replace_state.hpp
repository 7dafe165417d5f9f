#pragma once
// node.replace_state(): the state of a whole running cluster becomes that of a snapshot made
// elsewhere. Its leader has the state travel through the log (snapshot/replacement.hpp), so it has
// one place among all commands, and a crash or another leader at any instant leaves either the old
// state everywhere or the new one.
//
//   raft context                             work executor
//   machine.restore() in the apply context
//   trial ─────────────────────────────────▶ the whole snapshot into a writer that is let go:
//                                            damage, and what this machine can't read, ends here
//   propose begin
//   propose piece, at most `window` of them ◀──▶ read the next one
//   propose commit, the operation waits for it like any proposal
//
// What ends it before `commit` is proposed is certain: nothing is replaced. The log then says
// `abandon`, unless another leader's first entry says it.

#include <array>
#include <memory>

#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/node/parts.hpp>
#include <raftkit/node/pending.hpp>
#include <raftkit/snapshot/copy.hpp>
#include <raftkit/snapshot/delta.hpp>
#include <raftkit/snapshot/detail/chain_sections.hpp>
#include <raftkit/snapshot/jobs/work_job.hpp>

RAFTKIT_NAMESPACE_BEGIN

// Reads a snapshot twice: for the trial, and for the log.
template <class Machine>
struct replace_job : work_job {
    replace_job(finish_fn step, const snapshot_manifest& whole, Machine& into, u32 piece,
                completion_port to)
        : work_job(step, to, bulk_use::restore),
          manifest(whole),
          machine(&into),
          piece_bytes(piece),
          first_step(&begin_trial) {
        first_step.job = this;
    }

    // Apply context: only there the machine may be asked.
    struct machine_step : operation {
        using operation::operation;
        replace_job* job = nullptr;
    };
    static void begin_trial(operation& self, error, byte_span) noexcept {
        replace_job& job = *static_cast<machine_step&>(self).job;
        result<restore_writer_of<Machine>> made =
            job.machine->restore(job.manifest.meta_for_restore());
        job.status = made.why();
        if (made) job.trial.emplace(std::move(*made));
        job.port.post(snapshot_step{&job, job.status});
    }

    // Work executor.
    template <class Reader>
    void step_with(Reader& from) noexcept {
        constexpr u32 chunks_a_step = 4;
        bytes = 0;
        const bool tries = trial.has_value();
        for (u32 count = 0; count < (tries ? chunks_a_step : 1) && !status; ++count) {
            status = cancelled() ? error{errc::cancelled, 0, "replace_state"} : read_next(from);
            if (place.ended) break;
        }
        if (!status && !place.ended) return;
        if (!status && !sum.is(manifest.meta.digest))
            status = {errc::corrupt, 0, detail::snapshot_errors.replace_digest};
        if (!tries) return;
        trial.reset();
        place = {};
        omitted = 0;
        sum = {};
    }
    template <class Reader>
    error read_next(Reader& from) noexcept {
        for (; omits_tables && detail::is_table_section(from.manifest(), place.section); ++omitted)
            ++place.section;
        result<chunk> read = next_chunk(from, place, piece_bytes);
        if (!read) return read.why();
        read->section -= omitted;
        bytes += read->bytes.size();
        const replacement_part part{replace_step::piece, read->end_of_section, read->end,
                                    read->section,       read->offset,         read->bytes.bytes()};
        if (!sum.add(part)) return {errc::corrupt, 0, detail::snapshot_errors.replace_out_of_order};
        if (trial) return trial->write(*read).why();
        body.clear();
        encode(part, body);
        return {};
    }

    snapshot_manifest manifest;
    bool omits_tables = false;
    u32 omitted = 0;  // The number of omitted sections before `place`.
    Machine* machine;
    const u32 piece_bytes;
    machine_step first_step;
    std::optional<restore_writer_of<Machine>> trial;
    read_place place;
    chunks_digest sum;
    std::vector<std::byte> body;  // of the next entry; empty: none is ready
};
template <class Machine, class Reader>
struct replace_job_from : replace_job<Machine> {
    replace_job_from(Reader& from, Machine& into, u32 piece, completion_port to)
        : replace_job<Machine>(&run_job_step<replace_job_from>, from.manifest(), into, piece, to),
          reader(taken(from)) {}
    void step() noexcept {
        if constexpr (holds) {
            this->step_with(reader);
        } else {
            this->step_with(*reader);
        }
    }
    // The caller keeps his reader until the end, but no stand-in of it.
    static constexpr bool holds = detail::is_proxy<Reader>;
    using held = std::conditional_t<holds, Reader, Reader*>;
    static held taken(Reader& from) noexcept {
        if constexpr (holds) {
            return std::move(from);
        } else {
            return &from;
        }
    }
    held reader;
};

// Raft context. `Propose`: result<log_id>(byte_span body) appends an entry of that kind.
template <class Parts>
class state_replacer {
public:
    using machine = typename Parts::machine_type;

    explicit state_replacer(Parts& parts) noexcept : parts_(parts) {}
    state_replacer(state_replacer&&) = delete;

    // Requires: the operation is counted. Both stay with the caller until it has finished.
    template <class Reader>
    void begin(Reader& snapshot, operation& request);
    template <class Node>
    void advance(Node& node) {
        advance([&node](byte_span part) { return node.propose_part(part); }, node.proposals());
    }
    instant deadline() const noexcept;

    template <class Node>
    bool stepped(const operation* job, Node&) noexcept {
        if (!job_ || job != job_.get()) return false;
        job_->running = false;
        resume_at_ = parts_.admitted(bulk_use::restore, job_->bytes);
        return true;
    }
    // interrupted() sees that the node closes.
    static void close(instant) noexcept {}
    bool idle() const noexcept { return !job_; }

private:
    using job_t = replace_job<machine>;
    static constexpr u32 window = 4;  // entries on their way to the machine

    // Leaves the operation to `waits`, with the entry that decides.
    template <class Propose>
    void advance(Propose&& propose, pending& waits);
    error refuses(const snapshot_manifest& whole) const noexcept;
    error interrupted() const noexcept;
    void run() {
        job_->running = true;
        parts_.policies.work_on.run(*job_);
    }
    template <class Propose>
    void go_on(Propose&& propose, pending& waits);
    template <class Propose>
    void end(error why, Propose&& propose);
    template <class Propose>
    result<log_id> say(replace_step step, Propose&& propose);
    template <class Propose>
    void put_off(error why, Propose&& propose);

    Parts& parts_;
    std::unique_ptr<job_t, void (*)(job_t*) noexcept> job_{nullptr, nullptr};
    operation* request_ = nullptr;  // null: it has ended
    term_t term_;                   // of `begin`; 0: nothing is in the log
    std::array<index_t, window> proposed_{};
    u32 pieces_ = 0;
    bool waits_ = false;  // for the machine
    error why_;           // what ends it; a job that is told to stop says no more than that
    instant resume_at_{};
};

template <class Parts>
error state_replacer<Parts>::refuses(const snapshot_manifest& whole) const noexcept {
    if (!parts_.core->leads())
        return {errc::not_leader, 0, "replace_state", parts_.core->status().leader.value};
    if (job_) return {errc::busy, 0, detail::snapshot_errors.replace_running};
    if (const error why = check_manifest(whole)) return why;
    if (whole.sections.empty())
        return {errc::corrupt, 0, detail::snapshot_errors.replace_no_sections};
    if (whole.sections.front().origin == section_origin::delta)
        return {errc::incompatible, 0, detail::snapshot_errors.replace_incremental};
    if (parts_.options.command_bytes_max <= replacement_header_bytes)
        return {errc::too_large, 0, detail::snapshot_errors.replace_command_bytes};
    if (detail::has_typed_delta(whole) && (parts_.agreed_traits & core::trait_typed_deltas) == 0)
        return {errc::incompatible, 0, detail::service_errors.snapshot_typed_deltas};
    return detail::capabilities_of(parts_.machine).check_snapshot(whole);
}

template <class Parts>
template <class Reader>
void state_replacer<Parts>::begin(Reader& snapshot, operation& request) {
    using job_from = replace_job_from<machine, Reader>;
    if (const error why = refuses(snapshot.manifest())) return parts_.complete(request, why);
    const u32 piece = std::min(parts_.options.snapshot_chunk_bytes,
                               parts_.options.command_bytes_max - replacement_header_bytes);
    job_ = {new job_from(snapshot, parts_.machine, piece, parts_.port()),
            [](job_t* gone) noexcept { delete static_cast<job_from*>(gone); }};
    // Until the cluster has enabled request ids, a member may lack exactly_once, and would read the
    // snapshot's deduplication table as part of its state. The other members ignore that table.
    job_->omits_tables = (parts_.core->members().traits & core::trait_keyed) == 0 &&
                         detail::has_table_section(job_->manifest);
    if (job_->omits_tables) job_->manifest = detail::without_tables(job_->manifest);
    request_ = &request;
    term_ = {};
    proposed_ = {};
    pieces_ = 0;
    waits_ = false;
    why_ = {};
    job_->running = true;
    parts_.queue.finish(job_->first_step, {});
}

// Why it can't go on, or ok.
template <class Parts>
error state_replacer<Parts>::interrupted() const noexcept {
    if (parts_.closing) return {errc::stopped, 0, "replace_state: the node closes"};
    if (request_->cancel_asked.load(std::memory_order_relaxed))
        return {errc::cancelled, 0, "replace_state"};
    if (request_->deadline <= parts_.now) return {errc::timed_out, 0, "replace_state"};
    const core::status& now = parts_.core->status();
    if (parts_.core->leads() && (!term_ || term_ == now.term)) return {};
    return {errc::not_leader, 0, "replace_state: leadership lost", now.leader.value};
}

template <class Parts>
template <class Propose>
void state_replacer<Parts>::advance(Propose&& propose, pending& waits) {
    if (!job_) return;
    if (request_ == nullptr) return end({}, propose);  // the log had no room to say so
    if (!why_) why_ = !job_->running && job_->status ? job_->status : interrupted();
    if (why_) job_->cancel();
    if (job_->running) return;
    if (!why_) return go_on(propose, waits);
    if (job_->trial) return run();  // what it holds dies there
    end(why_, propose);
}

template <class Parts>
template <class Propose>
void state_replacer<Parts>::go_on(Propose&& propose, pending& waits) {
    if (parts_.now < resume_at_) return;
    if (job_->trial) return run();
    if (!term_) {
        const result<log_id> at = say(replace_step::begin, propose);
        if (!at) return put_off(at.why(), propose);
        term_ = at->term;
        return run();
    }
    if (!job_->body.empty()) {
        index_t& before = proposed_[pieces_ % window];
        waits_ = before > parts_.core->status().applied;
        if (waits_) return;
        const result<log_id> at = propose(byte_span(job_->body));
        if (!at) return put_off(at.why(), propose);
        before = at->index;
        ++pieces_;
        job_->body.clear();
        if (!job_->place.ended) return run();
    }
    const result<log_id> at = say(replace_step::commit, propose);
    if (!at) return put_off(at.why(), propose);
    waits.add(*at, *std::exchange(request_, nullptr));
    job_.reset();
}

// Too much is on its way: soon again. All else ends it.
template <class Parts>
template <class Propose>
void state_replacer<Parts>::put_off(error why, Propose&& propose) {
    const bool passes = why.code == errc::busy && why.detail != u64(errc::no_space);
    if (!passes) return end(why, propose);
    resume_at_ = parts_.now + parts_.options.heartbeat_interval / 10;
}

// Nothing is replaced. As long as we lead nobody else says so to the machines.
template <class Parts>
template <class Propose>
void state_replacer<Parts>::end(error why, Propose&& propose) {
    if (request_ != nullptr) parts_.complete(*std::exchange(request_, nullptr), why);
    const bool leads = parts_.core->leads() && parts_.core->status().term == term_;
    if (leads && !parts_.closing) {
        const result<log_id> at = say(replace_step::abandon, propose);
        if (!at && at.why().code == errc::busy) {
            waits_ = false;
            resume_at_ = parts_.now + parts_.options.heartbeat_interval / 10;
            return;
        }
    }
    job_.reset();
}

template <class Parts>
template <class Propose>
result<log_id> state_replacer<Parts>::say(replace_step step, Propose&& propose) {
    std::vector<std::byte> meta, body;
    if (step != replace_step::abandon) {
        snapshot_meta of = to_import(job_->manifest).meta;
        of.members = parts_.core->members();
        encode(of, meta);
    }
    encode({step, false, false, job_->manifest.schema, 0, byte_span(meta)}, body);
    return propose(byte_span(body));
}

template <class Parts>
instant state_replacer<Parts>::deadline() const noexcept {
    if (!job_) return never;
    const instant patience = request_ != nullptr ? request_->deadline : never;
    return job_->running || waits_ ? patience : earliest(resume_at_, patience);
}

RAFTKIT_NAMESPACE_END
