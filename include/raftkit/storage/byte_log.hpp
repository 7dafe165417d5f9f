#pragma once
// Makes a Storage from any store that maps integer keys to bytes and has atomic, durable
// transactions. Key 0 holds the header, and every other key holds the entry with that index. See
// docs/guides/custom-components.md.

#include <algorithm>
#include <memory>

#include <raftkit/concepts/storage.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/storage/byte_rows.hpp>
#include <raftkit/storage/detail/byte_log_diagnose.hpp>
#include <raftkit/storage/detail/byte_log_worker.hpp>
#include <raftkit/storage/identity.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace byte_log {

/// The members that `adapter` and `threaded` require. `result<std::string> get(u64 key)` fails with
/// `not_found` for a missing key. `result<void> commit(const transaction&)` applies the whole
/// transaction or none of it, and returns success only when it is durable.
template <class Store>
concept store = detail::has_get<Store> && detail::has_commit<Store>;

/// A Storage that keeps its data in a `Store`. It calls the store on the node's event loop, and
/// commits once for each batch or compaction. It uses the store's optional members `u64 bytes()`,
/// and either `result<u64> free_bytes()` or `bool ready_for(u64 bytes)`.
template <class Store>
class adapter {
    static_assert(detail::diagnose_store<Store>::checked);

public:
    static constexpr bool stores_incarnation = true;

    explicit adapter(Store rows) : store_(std::move(rows)) {}

    result<identity> stored_identity() {
        const result<header> stored = read_header();
        return stored ? result<identity>(stored->owner) : stored.why();
    }
    result<recovered_log> open(const identity& who, completion_port port) {
        using raftkit::detail::storage_errors;
        result<header> stored = read_header();
        if (stored.why().code == errc::not_found) stored = create_header(who);
        if (!stored) return stored.why();
        const identity& owner = stored->owner;
        if (owner.self != who.self || owner.group != who.group ||
            (who.cluster != 0 && owner.cluster != who.cluster))
            return error{errc::foreign, 0, storage_errors.rows_foreign, owner.self.value};
        head_ = std::move(*stored);
        port_ = port;
        durable_ = {};
        if (const error why = find_obsolete_rows()) return why;
        return recover(head_, store_);
    }
    persisted persist(const persist_batch& batch) noexcept {
        header head = head_;
        if (!durable_.status && commit_batch(head, apply_batch(head, batch)))
            durable_.upto = batch.id;
        return durable_;
    }
    void load(load_request request) noexcept {
        // After a failed commit the header may differ from the store, whose rows are not corrupt.
        port_.post(durable_.status ? loaded{request.id, durable_.status, {}}
                                   : byte_log::load(head_, store_, request));
    }
    void compact(const log_base& upto) noexcept {
        if (!durable_.status) commit_compaction(upto, ~u64{0});
        port_.post(durable_);
    }
    void close() noexcept {}
    bool ready_for(u64 bytes) noexcept
        requires detail::checks_space<Store>
    {
        if constexpr (need::storage_ready_for<Store>) {
            return bool(store_.ready_for(bytes));
        } else {
            return bytes <= free_bytes();
        }
    }

private:
    template <class>
    friend class detail::worker;
    template <class>
    friend class threaded;

    static constexpr bool searches_free_bytes = need::storage_ready_for<Store>;

    // Returns the largest size that fits. If the store cannot measure it, the next commit decides.
    u64 free_bytes() {
        constexpr u64 unlimited = u64{1} << 48;
        u64 free = 0;
        if constexpr (need::storage_ready_for<Store>) {
            for (u64 step = unlimited / 2; step != 0; step /= 2)
                free += store_.ready_for(free + step) ? step : 0;
        } else if constexpr (measured_store<Store>) {
            free = std::min(store_.free_bytes().value_or(unlimited), unlimited);
        }
        return free;
    }
    result<header> read_header() {
        const result<std::string> bytes = store_.get(0);
        return bytes ? decode_header(*bytes) : bytes.why();
    }
    result<header> create_header(const identity& who) {
        if (who.cluster == 0 || who.group == 0 || !who.self)
            return error{errc::invalid_option, 0,
                         raftkit::detail::storage_errors.rows_need_identity};
        header head{};
        head.owner = who;
        if (who.incarnation == 0) head.owner.incarnation = incarnation_from(os_random());
        return commit(head, {}) ? result<header>(head) : durable_.status;
    }

    // A compaction that takes several commits leaves consecutive obsolete rows up to the base.
    u64 obsolete_rows() const noexcept { return head_.base.at.index.value + 1 - first_key_; }
    // Reads every such row, because 0.5 can have left older ones below a gap. An obsolete row that
    // is corrupt must not keep the node from starting.
    error find_obsolete_rows() {
        for (first_key_ = head_.base.at.index.value + 1; first_key_ > 1; --first_key_) {
            const error why = store_.get(first_key_ - 1).why();
            if (why) return why.code == errc::io || why.code == errc::busy ? why : error{};
        }
        return {};
    }
    // Commits the results of apply_batch(). Only a reset changes the base, and it erases all rows.
    bool commit_batch(const header& head, transaction change) {
        const bool is_reset = head.base.at != head_.base.at;
        if (is_reset) change.erase_begin = first_key_;
        if (!commit(head, std::move(change))) return false;
        if (is_reset) first_key_ = head_.base.at.index.value + 1;
        return true;
    }
    // Moves the base forward to `upto`, and erases at most `rows_max` of the obsolete rows.
    bool commit_compaction(const log_base& upto, u64 rows_max) {
        header head = head_;
        (void)apply_compaction(head, upto);
        const u64 end = first_key_ + std::min(head.base.at.index.value + 1 - first_key_, rows_max);
        if (!commit(head, {first_key_, end, {}})) return false;
        first_key_ = end;
        return true;
    }
    bool commit(const header& head, transaction change) {
        const std::string encoded = encode_header(head);
        change.puts.insert(change.puts.begin(), {0, encoded});
        const result<void> done = store_.commit(std::as_const(change));
        durable_.status = done.why();
        if constexpr (requires { store_.bytes(); }) durable_.log_bytes = store_.bytes();
        if (!durable_.status) head_ = head;
        return !durable_.status;
    }

    Store store_;
    header head_;
    u64 first_key_ = 1;  // The lowest key above 0 that the store has, or else the next index.
    completion_port port_;
    persisted durable_;
};

/// A Storage that keeps its data in a `Store` without blocking the event loop. It makes all calls
/// of the store on one thread of its own, so the store must not throw. Appends that are queued
/// while a commit runs share the next commit. A large compaction takes several commits, which
/// alternate with the appends. The stored data is the same as that of `adapter`.
template <class Store>
class threaded {
public:
    static constexpr bool stores_incarnation = true;

    explicit threaded(Store rows)
        : worker_(std::make_unique<detail::worker<inner>>(inner(std::move(rows)))) {}

    result<identity> stored_identity() {
        return worker_->call([](inner& log) { return log.stored_identity(); });
    }
    result<recovered_log> open(const identity& who, completion_port port) {
        return worker_->call([&](inner& log) {
            result<recovered_log> found = log.open(who, port);
            head_ = log.head_;
            return found;
        });
    }
    persisted persist(const persist_batch& batch) noexcept {
        transaction change = apply_batch(head_, batch);
        detail::commit_job next{.head = head_, .change = std::move(change), .upto = batch.id};
        for (const run_view& each : batch.append) {
            next.entries.emplace_back(each);
            next.bytes += each.bytes;
        }
        worker_->submit(std::move(next));
        return {};
    }
    void load(load_request request) noexcept { worker_->enqueue(request); }
    void compact(const log_base& upto) noexcept {
        (void)apply_compaction(head_, upto);
        worker_->enqueue(detail::compaction_job{upto});
    }
    /// Waits for the queued commits.
    void close() noexcept {
        if (worker_ != nullptr) worker_->stop();
    }
    /// Answers from the thread's latest measurement of the store's free space.
    bool ready_for(u64 bytes) const noexcept
        requires detail::checks_space<Store>
    {
        return worker_->has_space_for(bytes);
    }

private:
    using inner = adapter<Store>;

    std::unique_ptr<detail::worker<inner>> worker_;
    header head_;  // Includes the queued changes.
};

}  // namespace byte_log
RAFTKIT_NAMESPACE_END
