#pragma once
// The state machine wrapper that provides exactly-once execution. Once the cluster has enabled
// request ids, each command in the log starts with a header that carries its id (the "frame" of
// port/request_key.hpp). The wrapper removes that header, and looks the id up in the deduplication
// table.
//
//   entry ─▶ request id ─▶ new in the table? ─▶ wrapped state machine ─▶ stored reply

#include <algorithm>
#include <atomic>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <raftkit/node/detail/machines/leading_section.hpp>
#include <raftkit/node/detail/machines/wrapper.hpp>
#include <raftkit/node/detail/requests/reply.hpp>
#include <raftkit/node/simple_machine.hpp>
#include <raftkit/session/detail/portable_reply.hpp>
#include <raftkit/session/detail/table_records.hpp>
#include <raftkit/session/table.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// An instant that the apply thread writes and any thread may read.
class shared_instant {
public:
    explicit shared_instant(instant at) noexcept : ns_(at.ns) {}
    shared_instant(shared_instant&& other) noexcept : ns_(other.get().ns) {}
    shared_instant& operator=(shared_instant&& other) noexcept { return set(other.get()), *this; }

    instant get() const noexcept { return {ns_.load(std::memory_order_relaxed)}; }
    void set(instant at) noexcept { ns_.store(at.ns, std::memory_order_relaxed); }

private:
    std::atomic<i64> ns_;
};

// The snapshot section that holds the deduplication table (leading_section.hpp).
template <any_member::once::bounds Bounds>
struct table_section {
    static constexpr std::string_view name = any_member::once::section_name,
                                      magic = any_member::once::table_magic;
    using frozen = any_member::once::table::frozen;
    using decoded = any_member::once::table;

    static error check_size(std::size_t size) noexcept {
        constexpr std::size_t header_bytes = magic.size() + 24;  // The size of an empty table.
        if (size <= Bounds.table_bytes || size <= header_bytes) return {};
        return {errc::incompatible, 0, request_errors.table_too_large, Bounds.table_bytes};
    }
    static result<decoded> decode(byte_span section) { return decoded::decode(section, Bounds); }
};

}  // namespace detail

namespace any_member {

/// Wraps `Machine` so that a request is executed at most once, no matter how often and to which
/// member it is sent. A repeated request receives the stored reply. The deduplication table is
/// replicated and is part of every snapshot, and `Bounds` limits its size.
///
/// Unless noted otherwise, use the member functions only on the apply thread. See
/// docs/guides/exactly-once.md.
template <class Machine, once::bounds Bounds = once::bounds{}>
class exactly_once : public detail::machine_wrapper<Machine> {
    using detail::machine_wrapper<Machine>::inner_;
    using inner = detail::adapted_machine<Machine>;
    using conversions = detail::reply_conversions<detail::reply_object_of<Machine>>;
    static constexpr bool converts_replies = conversions::form::converted;
    static_assert(detail::diagnose_state_machine<inner>::checked);
    // Whether the table is in the state machine's records, rather than in a snapshot section.
    static constexpr bool uses_records = detail::stores_records<inner>;
    static_assert(uses_records || (!durable_machine<Machine> && !positioned_image<image_of<inner>>),
                  "raftkit: a durable state machine, or one whose images define `at`, needs "
                  "`commit_batch` and `load_records` inside exactly_once; see "
                  "docs/guides/state-machines.md");
    static_assert(!stateless_machine<Machine>,
                  "raftkit: do not wrap witness_machine in exactly_once; a witness can join a "
                  "cluster that uses exactly_once without the wrapper");
    static_assert(Bounds.window.ns > 0 && Bounds.window <= minutes(365 * 24 * 60) &&
                      Bounds.replies_a_session > 0,
                  "raftkit: in once::bounds, `window` must be positive and at most one year, and "
                  "`replies_a_session` must be at least 1");

public:
    using image = std::conditional_t<
        uses_records, image_of<inner>,
        detail::image_with_section<detail::table_section<Bounds>, image_of<inner>>>;
    class restore_writer;
    static constexpr bool takes_request_keys = true;
    /// The functions of reply_encoding() as constants, so that the node can call them directly.
    static constexpr detail::reply_codec reply_conversion = conversions::codec;

    exactly_once() = default;
    /// Wraps `machine`. The conversion is implicit, so that open() accepts the plain state machine.
    exactly_once(detail::movable_form<Machine> machine)
        : detail::machine_wrapper<Machine>(std::move(machine)) {}
    /// Constructs a state machine that cannot be moved from `arguments`.
    template <class... Arguments>
        requires detail::immovable<Machine>
    exactly_once(std::in_place_t, Arguments&&... arguments)
        : exactly_once(
              detail::pinned<Machine>(std::in_place, std::forward<Arguments>(arguments)...)) {}

    /// Returns the expiry time to store in request_key::until for a new request. Thread-safe. A
    /// lagging member returns an earlier time, which shortens the request's lifetime but is safe.
    instant latest_until() const noexcept { return latest_expiry_.get(); }
    /// How far latest_until() is ahead of log time.
    static constexpr duration request_window = Bounds.window;
    /// Returns the codec that converts replies before they are forwarded to another member, or null
    /// if they need no conversion. Thread-safe. Applications do not need to call it.
    const detail::reply_codec* reply_encoding() const noexcept {
        return converts_replies ? &conversions::codec : nullptr;
    }

    /// Returns the wrapped state machine.
    const Machine& machine() const noexcept { return detail::unwrap_machine<Machine>(inner_); }
    /// Converts to the wrapped state machine, so that a read callback can take `const Machine&`.
    operator const Machine&() const noexcept { return machine(); }
    /// Gives access to the members of the wrapped state machine.
    const Machine* operator->() const noexcept { return &machine(); }
    /// Returns whether the cluster has enabled request ids, as far as this node has applied the
    /// log.
    bool takes_keys_now() const noexcept { return has_request_ids_; }
    /// Returns the deduplication table.
    const once::table& requests() const noexcept { return table_; }

    /// Returns the index of the last command that was not executed, because it was a duplicate or
    /// had expired.
    index_t last_skipped() const noexcept { return last_skipped_; }
    /// Returns whether the latest batch skipped its command at index `at`. Watches omit such
    /// commands.
    bool was_skipped(index_t at) const noexcept {
        return at == last_skipped_ ||
               std::binary_search(skipped_in_batch_.begin(), skipped_in_batch_.end(), at);
    }

    /// Applies one command unless it is a duplicate or has expired. This function is part of the
    /// state_machine concept, so only the node calls it.
    [[gnu::always_inline]] result<void> apply(const command& entry, reply_sink& replies)
        requires(!batch_machine<inner>)
    {
        return has_request_ids_
                   ? apply_one(
                         entry, replies,
                         [&](const command& plain)
                             __attribute__((always_inline)) { return call_inner(plain, replies); })
                   : call_inner(entry, replies);
    }
    result<void> apply(command_range batch, reply_sink& replies)
        requires batch_machine<inner>
    {
        return has_request_ids_ ? apply_batch(batch.entries(), replies)
                                : call_inner(batch, replies);
    }
    void on_membership(log_id at, const configuration& now) {
        // `has_request_ids_` is never cleared here. After replace_state(), this function may
        // receive an older configuration, from before the cluster enabled request ids.
        has_request_ids_ |= (now.traits & core::trait_keyed) != 0;
        releases_sessions_ |= (now.traits & core::trait_session_release) != 0;
        if (!portable_replies_ && (now.traits & core::trait_portable_replies) != 0) {
            portable_replies_ = true;
            if constexpr (converts_replies) table_.rewrite_replies(&conversions::sanitize);
        }
        if constexpr (membership_machine<inner>) inner_.on_membership(at, now);
    }

    /// Adds the table's changed records to `batch`, and passes it on. Only the node calls it.
    result<void> commit_batch(transactional::batch& batch)
        requires uses_records
    {
        if (has_request_ids_ || detail::table_records::has_changed_sessions(table_))
            detail::table_records::take_changes(table_, batch);
        if constexpr (detail::bounds_transactions<inner>) {
            // The batch may continue, and its watches have yet to call was_skipped().
            if (this->is_transaction_full()) return inner_.commit_batch(batch);
        }
        const index_t previous = std::exchange(committed_, batch.at().index);
        std::erase_if(skipped_in_batch_, [previous](index_t at) { return at <= previous; });
        return inner_.commit_batch(batch);
    }
    /// Rebuilds the table from the state machine's records. Only the node calls it.
    error reload_wrappers(u32 traits)
        requires uses_records
    {
        if (const error why = detail::reload_records(inner_, traits)) return why;
        has_request_ids_ = (traits & core::trait_keyed) != 0;
        portable_replies_ = (traits & core::trait_portable_replies) != 0;
        releases_sessions_ = (traits & core::trait_session_release) != 0;
        transactional::record_sink records;
        if (const error why = inner_.load_records(records).why()) return why;
        result<once::table> loaded = detail::table_records::load(records, Bounds, has_request_ids_);
        if (!loaded) return loaded.why();
        table_ = std::move(*loaded);
        latest_expiry_.set(table_.latest_until());
        skipped_in_batch_.clear();
        committed_ = {};
        return {};
    }

    result<image> capture() { return with_table(inner_.capture()); }
    result<image> capture_delta(const image& since)
        requires incremental_machine<inner>
    {
        if constexpr (uses_records) {
            return inner_.capture_delta(since);
        } else {
            return since.has_section() == has_request_ids_
                       ? with_table(inner_.capture_delta(since.inner()))
                       : capture();
        }
    }
    auto restore(const snapshot_meta& of)
        requires uses_records
    {
        return inner_.restore(of);
    }
    result<restore_writer> restore(const snapshot_meta& of)
        requires(!uses_records)
    {
        result<restore_writer_of<inner>> own = inner_.restore(of);
        if (!own) return own.why();
        return restore_writer(*this, of, std::move(*own));
    }

    /// Returns the digest of the wrapped state machine, combined with that of the deduplication
    /// table. The table is left out until the cluster has enabled request ids, because until then
    /// some members may run without a table.
    u64 digest() const noexcept
        requires digesting_machine<inner>
    {
        digest128_builder sum;
        if (has_request_ids_) sum.update(table_.encode());
        return inner_.digest() ^ (has_request_ids_ ? sum.finish()[0] : 0);
    }

private:
    template <class Commands>
    [[gnu::always_inline]] error call_inner(const Commands& plain, reply_sink& replies) {
        replies.record_up_to(Bounds.reply_bytes);
        if constexpr (std::is_void_v<decltype(inner_.apply(plain, replies))>) {
            inner_.apply(plain, replies);
            return {};
        } else {
            return inner_.apply(plain, replies).why();
        }
    }
    template <class Execute>
    [[gnu::always_inline]] inline error apply_one(const command& entry, reply_sink& replies,
                                                  Execute&& execute);
    void skip(index_t at, const once::decision& decision, reply_sink& replies);
    error apply_batch(run_view rest, reply_sink& replies);
    // `is_next` is the result of table::is_next() before the command was executed.
    [[gnu::always_inline]] void record_result(const once::request_key& key, index_t at,
                                              const reply_sink& replies, bool is_next) {
        if (replies.has_refused(at)) return table_.executed_without_reply(key);
        byte_span reply = replies.given_for(at);
        // Store the reply's raw bytes, as version 0.2 does, until the cluster has enabled portable
        // replies (which contain no padding or pointers). All members must hold identical tables.
        if (converts_replies && portable_replies_) {
            converted_ = as_text(reply);
            if (!conversions::to_portable(converted_)) return table_.executed_without_reply(key);
            reply = as_bytes(converted_);
        }
        is_next ? table_.executed_next(key, reply) : table_.executed(key, reply);
    }
    void repeat_reply(index_t at, byte_span stored, reply_sink& replies) {
        if (!converts_replies) return replies.reply(at, stored);
        converted_ = as_text(stored);
        if (!conversions::to_local(converted_))
            return replies.refuse(at, detail::reply_has_pointer);
        replies.reply(at, as_bytes(converted_));
    }
    void record_results(const run_view& executed, const reply_sink& replies);
    run_view executable_prefix(const run_view& entries) const;
    result<image> with_table(result<image_of<inner>> own) {
        if constexpr (uses_records) {
            return own;
        } else {
            if (!own) return own.why();
            return image(has_request_ids_ ? std::optional(table_.freeze()) : std::nullopt,
                         std::move(*own));
        }
    }

    once::table table_ = uses_records ? detail::table_records::empty(Bounds) : once::table(Bounds);
    // True once the cluster has enabled core::trait_keyed. Every command then starts with a header
    // that carries its request id, if it has one.
    bool has_request_ids_ = false;
    // True once the cluster has enabled core::trait_portable_replies. The table then stores replies
    // without padding or pointers.
    bool portable_replies_ = false;
    // True once the cluster has enabled core::trait_session_release.
    bool releases_sessions_ = false;
    // A scratch buffer that is reused for the conversion of each reply.
    std::string converted_;
    index_t last_skipped_;
    index_t committed_;  // The last entry of the previous batch.
    std::vector<index_t> skipped_in_batch_;
    detail::shared_instant latest_expiry_{table_.latest_until()};
};
template <class Machine>
exactly_once(Machine) -> exactly_once<Machine>;

template <class Machine, once::bounds Bounds>
class exactly_once<Machine, Bounds>::restore_writer {
public:
    // A snapshot that arrives through the log, from replace_state(), replaces only the wrapped
    // state. Its deduplication table is ignored, because the expiry times in that table refer to
    // another cluster's log.
    restore_writer(exactly_once& into, const snapshot_meta& of, restore_writer_of<inner> own)
        : target_(&into),
          inner_writer_(std::move(own)),
          is_replacement_(of.through_log),
          has_request_ids_((of.members.traits & core::trait_keyed) != 0),
          portable_replies_((of.members.traits & core::trait_portable_replies) != 0),
          releases_sessions_((of.members.traits & core::trait_session_release) != 0),
          splitter_(of) {}

    result<void> on_manifest(const snapshot_manifest& snapshot)
        requires detail::reads_manifest<restore_writer_of<inner>>
    {
        return detail::announce_inner_manifest(inner_writer_, snapshot, [&](u32 number) {
            return detail::is_table_section(snapshot, number);
        });
    }
    mutable_byte_span chunk_destination(u32 section, u64 offset, u32 bytes) {
        return splitter_.destination_in(inner_writer_, section, offset, bytes);
    }
    result<void> write(const chunk& part) {
        if (result<void> done = splitter_.write(
                part, [this](const chunk& own) { return inner_writer_.write(own); });
            !done)
            return done;
        if (!part.end || is_replacement_) return {};
        if (!has_request_ids_) splitter_.found().emplace(Bounds);
        if (splitter_.found()) return {};
        return error{errc::corrupt, 0, detail::request_errors.table_missing};
    }
    // Installs the restored state. The old deduplication table is swapped into this writer, and is
    // freed only when the writer is destroyed.
    void commit() noexcept {
        inner_writer_.commit();
        if (is_replacement_) return;
        std::swap(target_->table_, *splitter_.found());
        target_->has_request_ids_ = has_request_ids_;
        target_->portable_replies_ = portable_replies_;
        target_->releases_sessions_ = releases_sessions_;
        target_->latest_expiry_.set(target_->table_.latest_until());
    }

private:
    exactly_once* target_;
    restore_writer_of<inner> inner_writer_;
    bool is_replacement_, has_request_ids_, portable_replies_, releases_sessions_;
    detail::section_splitter<detail::table_section<Bounds>> splitter_;
};

// Calls `execute(const command&)` if the request is new or has no id. `execute` returns an error,
// and leaves the command's reply in `replies`.
template <class Machine, once::bounds Bounds>
template <class Execute>
error exactly_once<Machine, Bounds>::apply_one(const command& entry, reply_sink& replies,
                                               Execute&& execute) {
    once::request_key key;
    // A request-id header that cannot be decoded stops the node. Skipping the command would make
    // this member's state diverge from that of the members that understand the header.
    if (!detail::read_command_frame(entry.body, key))
        return {errc::incompatible, 0, detail::request_errors.unknown_header, entry.at.index.value};
    table_.pass_time(entry.unix_ns);
    latest_expiry_.set(table_.latest_until());
    const command plain{entry.at, detail::command_after_header(entry.body), entry.unix_ns};
    if (key.session.empty()) return execute(plain);
    const bool is_next = table_.is_next(key);
    if (!is_next) {
        if (releases_sessions_ && detail::is_release(key)) table_.release(key.session);
        const once::decision decision = table_.judge(key);
        if (decision.what != once::verdict::execute) {
            skip(entry.at.index, decision, replies);
            return {};
        }
    }
    if (const error why = execute(plain)) return why;
    record_result(key, entry.at.index, replies, is_next);
    return {};
}

// Answers the command at index `at` from the table, instead of executing it.
template <class Machine, once::bounds Bounds>
[[gnu::noinline]] void exactly_once<Machine, Bounds>::skip(index_t at,
                                                           const once::decision& decision,
                                                           reply_sink& replies) {
    last_skipped_ = at;
    if constexpr (uses_records && !batch_machine<inner>) skipped_in_batch_.push_back(at);
    if (decision.what == once::verdict::same_reply)
        return repeat_reply(at, decision.reply, replies);
    replies.refuse(at, once::error_of(decision.what));
}

// Returns the longest prefix of `entries` in which every command is certain to be executed, rather
// than skipped as a duplicate or rejected.
template <class Machine, once::bounds Bounds>
[[gnu::flatten]] run_view exactly_once<Machine, Bounds>::executable_prefix(
    const run_view& entries) const {
    once::table::forecast next(table_);
    for (const command each : command_range(entries)) {
        once::request_key key;
        if (!detail::read_command_frame(each.body, key) || !next.executes(key, each.unix_ns))
            return entries.slice(entries.first, each.at.index.previous());
    }
    return entries;
}

// Stores the replies of an applied batch in the deduplication table. `executed` must be a range
// that executable_prefix() returned.
template <class Machine, once::bounds Bounds>
void exactly_once<Machine, Bounds>::record_results(const run_view& executed,
                                                   const reply_sink& replies) {
    for (const command each : command_range(executed)) {
        const once::request_key key = detail::decode_request_key(each.body);
        table_.pass_time(each.unix_ns);
        const index_t at = each.at.index;
        if (key.session.empty()) continue;
        const bool is_next = table_.is_next(key);
        const bool is_new = is_next || table_.judge(key).what == once::verdict::execute;
        RAFTKIT_ASSERT(is_new);
        record_result(key, at, replies, is_next);
    }
    latest_expiry_.set(table_.latest_until());
}

// Passes the batch to the wrapped state machine in as few calls as possible. The batch is split
// only at commands that might be skipped, such as duplicates and expired requests.
template <class Machine, once::bounds Bounds>
error exactly_once<Machine, Bounds>::apply_batch(run_view rest, reply_sink& replies) {
    const auto apply_range = [&](run_view entries) {
        entries.framed = true;
        return call_inner(command_range(entries), replies);
    };
    skipped_in_batch_.clear();
    while (!rest.empty()) {
        run_view next = executable_prefix(rest);
        if (!next.empty()) {
            if (const error why = apply_range(next)) return why;
            record_results(next, replies);
        } else {
            next = rest.slice(rest.first, rest.first);
            const auto apply_single = [&](const command&) { return apply_range(next); };
            if (const error why = apply_one(*command_range(next).begin(), replies, apply_single))
                return why;
            if (last_skipped_ == next.first) skipped_in_batch_.push_back(next.first);
        }
        rest = rest.slice(next.end_index(), rest.last());
    }
    return {};
}

}  // namespace any_member

RAFTKIT_NAMESPACE_END
