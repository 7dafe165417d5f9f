#pragma once
// The small calls to a store, one after another on the work executor: list, open, remove, settle,
// quarantine; those that change it are followed by the listing that is true afterwards. One job
// exists however long the queue is, so nothing is allocated a call and their order is the order in
// which they were asked for.
//
//   add(request) -> start(): the job to run -> snapshot_step -> finished(): outcome -> start() ..

#include <optional>
#include <utility>
#include <vector>

#include <raftkit/base/ring.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/jobs/work_job.hpp>
#include <raftkit/snapshot/opened_snapshot.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct store_request {
    // The calls from `measure` on are not followed by a listing.
    enum class kind : u8 {
        recover,
        list,
        remove,
        settle,
        quarantine,
        forget,
        measure,
        open,
        prune
    };
    kind what = kind::list;
    snapshot_id id;
    identity who;                       // recover
    snapshot_ticket* ticket = nullptr;  // open: an opened_snapshot, which gets the reader
    std::optional<damage> found{};      // quarantine: why, if nobody was told yet
    u32 kept = 0;                       // prune: the number of superseded copies that stay
};

struct store_outcome {
    store_request asked;
    error status;
    store_report report;                                    // recover
    std::optional<std::vector<snapshot_manifest>> listing;  // but for measure
    u64 free_bytes = 0;                                     // measure
};

template <class Store>
class store_job : public work_job {
public:
    store_job(Store& store, completion_port to) noexcept
        : work_job(&run_job_step<store_job>, to, bulk_use::scrub), store_(&store) {}

    void begin(store_request request) {
        outcome = {};
        outcome.asked = std::move(request);
        status = {};
        done = false;
    }
    void step() noexcept {
        outcome.status = status = call();
        done = true;
        if (outcome.asked.what >= store_request::kind::measure) return;
        result<std::vector<snapshot_manifest>> listed = store_->list();
        if (listed) outcome.listing = std::move(*listed);
        if (!listed && !status) outcome.status = status = listed.why();
    }

    store_outcome outcome;

private:
    error call() noexcept {
        switch (outcome.asked.what) {
            case store_request::kind::recover: {
                result<store_report> seen = store_->recover(outcome.asked.who);
                if (seen) outcome.report = std::move(*seen);
                return seen.why();
            }
            case store_request::kind::list: return {};
            case store_request::kind::remove: return store_->remove(outcome.asked.id).why();
            case store_request::kind::settle: return store_->settle(outcome.asked.id).why();
            case store_request::kind::quarantine:
                return detail::quarantine_or_remove(*store_, outcome.asked.id).why();
            case store_request::kind::forget: return forget();
            case store_request::kind::measure: return measure();
            case store_request::kind::open: return open();
            case store_request::kind::prune:
                return detail::prune_quarantine(*store_, outcome.asked.id, outcome.asked.kept)
                    .why();
        }
        return {};
    }
    error open() noexcept {
        result<typename Store::reader> opened = store_->open(outcome.asked.id);
        if (opened.why().code == errc::not_found) opened = open_successor(opened.why());
        if (!opened) return opened.why();
        snapshot_ticket& request = *outcome.asked.ticket;
        if constexpr (detail::is_proxy<Store>) {
            opened->move_into(request);
        } else {
            static_cast<opened_snapshot<Store>&>(request).reader.emplace(std::move(*opened));
        }
        return {};
    }
    // A chain that was merged meanwhile has the same state under another name.
    result<typename Store::reader> open_successor(error gone) noexcept {
        const result<std::vector<snapshot_manifest>> listing = store_->list();
        if (!listing) return gone;
        snapshot_id& wanted = outcome.asked.ticket->id;
        for (const snapshot_manifest& each : *listing) {
            if (each.meta.id.at != wanted.at) continue;
            wanted = each.meta.id;
            return store_->open(wanted);
        }
        return gone;
    }
    error forget() noexcept {
        if constexpr (forgetting_store<Store>) return store_->forget_staged().why();
        return {};
    }
    error measure() noexcept {
        if constexpr (measured_store<Store>) {
            result<u64> free = store_->free_bytes();
            if (free) outcome.free_bytes = *free;
            return free.why();
        }
        return {};
    }

    Store* store_;
};

template <class Store>
class store_queue {
public:
    store_queue(Store& store, completion_port to) noexcept : job_(store, to) {}
    store_queue(store_queue&&) = delete;  // the executor holds a pointer to the job

    void add(store_request request) { waiting_.push_back(std::move(request)); }
    // The job, if it is free and something waits: hand it to the executor. Null otherwise.
    work_job* start() {
        if (job_.running || waiting_.empty()) return nullptr;
        job_.begin(std::move(waiting_.front()));
        waiting_.pop_front();
        job_.running = true;
        return &job_;
    }
    bool owns(const operation* job) const noexcept { return job == &job_; }
    // Requires: its snapshot_step arrived. Valid until the next start().
    store_outcome& finished() noexcept {
        RAFTKIT_ASSERT(job_.running && job_.done);
        job_.running = false;
        return job_.outcome;
    }
    bool idle() const noexcept { return !job_.running && waiting_.empty(); }

private:
    store_job<Store> job_;
    ring<store_request> waiting_;
};

RAFTKIT_NAMESPACE_END
