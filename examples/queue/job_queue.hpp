#pragma once
// A job queue with visibility timeouts. Its entire state is in RocksDB:
//
//   cursors                      both ends of the queue, and the next deadline
//   ready/POSITION               the payload of a waiting job
//   taken/RECEIPT                a job that a worker holds
//   deadline/DEADLINE RECEIPT    the taken jobs in the order of their deadlines

#include <algorithm>
#include <optional>

#include <raftkit/adapters/rocksdb.hpp>

#include "protocol.hpp"

namespace jobs {

using raftkit::rocks::key;
using raftkit::rocks::transaction;

struct cursors {
    u64 head = 0, tail = 0;
    raftkit::instant due = raftkit::never;  // No taken job has an earlier deadline.
};

struct job_queue {
    using command_set = api::command_set;
    static constexpr bool keeps_digest = true;

    static cursors load(const transaction& db) {
        return db.get<cursors>("cursors").value_or(cursors{});
    }

    static void apply(transaction& db, const push& request) {
        cursors queue = load(db);
        db.put(key("ready/", queue.tail++), request.payload);
        db.put("cursors", queue);
        raftkit::remote::signal_key(await_job::wait_key());
    }
    // Hides the oldest job from other workers until its timeout expires.
    static std::optional<job> apply(transaction& db, const take& request,
                                    const raftkit::command& entry) {
        cursors queue = load(db);
        const auto payload = db.get(key("ready/", queue.head));
        if (!payload) return std::nullopt;
        job taken{queue.head, entry.now + request.timeout, *payload};
        db.erase(key("ready/", queue.head++));
        db.put(key("taken/", taken.receipt), taken);
        db.put(key("deadline/", taken.deadline.ns, taken.receipt), taken.receipt);
        queue.due = std::min(queue.due, taken.deadline);
        db.put("cursors", queue);
        return taken;
    }
    // Returns false if the job has timed out or is already finished.
    static bool apply(transaction& db, const finish& request) {
        const auto taken = db.get<job>(key("taken/", request.receipt));
        if (!taken) return false;
        db.erase(key("taken/", taken->receipt));
        db.erase(key("deadline/", taken->deadline.ns, taken->receipt));
        return true;
    }
    static bool frees_space(const finish&) noexcept { return true; }

    static u64 answer(const transaction& db, const length&) {
        return load(db).tail - load(db).head;
    }
    static std::optional<u64> answer(const transaction& db, const await_job&) {
        const u64 waiting = answer(db, length{});
        return waiting != 0 ? std::optional(waiting) : std::nullopt;
    }

    static raftkit::instant next_due(const transaction& db) { return load(db).due; }
    // Requeues up to 100 expired jobs. If more have expired, the node calls it again.
    static void on_due(transaction& db, const raftkit::command& entry) {
        raftkit::instant due = raftkit::never;
        for (const auto& row : db.scan<u64>("deadline/", 100, key("deadline/", load(db).due.ns))) {
            const job taken = db.get<job>(key("taken/", row.value)).value_or(job{});
            due = taken.deadline;
            if (due > entry.now) break;
            apply(db, finish{taken.receipt});
            apply(db, push{taken.payload});
        }
        db.put("cursors", cursors{load(db).head, load(db).tail, due});
    }
};

}  // namespace jobs
