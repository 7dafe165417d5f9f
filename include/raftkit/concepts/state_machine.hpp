#pragma once
// StateMachine: apply context only. An image does not change after capture(); images and restore
// writers may be used and destroyed on another thread than the machine's; a restore writer touches
// the machine only in commit(). What else testing/conform/state_machine.hpp tries:
//
// - State and replies depend on the commands and their places alone, however ranges are cut, and
//   whenever they are applied: a time that matters is in the command.
// - apply does not throw: its command is in the log, and would end every member at every start to
//   come (docs/guides/state-machines.md). What a command asks in vain is a reply like
//   any other; an error means that this node can't go on.
// - Replies come in index order, at most one an entry, for entries of the range.
// - The image holds everything that later commands or replies depend on; a restored machine goes on
//   as the captured one, and replaces all that was there, also by nothing.
// - Chunks may have any size. A writer that is dropped leaves the machine as it was.
// - commit() also sets right what the machine has beside its state: indexes are made anew, and
//   clients that watch it hear that all may have changed. Deadlines belong to the state.
// - A state that comes through the log (snapshot/replacement.hpp) is written in the apply context,
//   while commands go on, and perhaps beside the writer of an install.
//
// An incremental machine tells what has changed since an image that it gave before. In a store of
// chains (snapshot/store/chained.hpp) a save writes no more than that; a restore writer is given
// the sections of the whole image first, and after them those of each delta, in their order.

#include <concepts>
#include <span>
#include <type_traits>
#include <utility>

#include <raftkit/concepts/needs.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/port/detail/machine_call.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct image_step {  // how much of the chunk was filled
    u32 bytes = 0;
    bool end_of_section = false, end = false;
};

namespace need {

template <class T>
concept apply_outcome = gives_nothing<T> || gives<T, void>;
template <class T>
struct unwrap {};
template <class T>
struct unwrap<result<T>> {
    using type = T;
};
template <class T>
using unwrap_t = typename unwrap<std::remove_cvref_t<T>>::type;

template <class M>
concept machine_apply_each = requires(M& m, const command& c, reply_sink& out) {
    { m.apply(c, out) } -> apply_outcome;
};
template <class M>
concept machine_apply_range = requires(M& m, command_range batch, reply_sink& out) {
    { m.apply(batch, out) } -> apply_outcome;
};
// Compilers show this line and those below to who asserts `state_machine` and has none, comments
// included.
template <class M>
concept machine_applies =
    machine_apply_each<M> || machine_apply_range<M>;  // lacks `apply(const command&, reply_sink&)`
// capture() takes O(1) or copies on write; restore() takes O(1), and begins an empty replacement.
template <class M>
concept machine_captures = requires(M& m) {
    typename unwrap_t<decltype(m.capture())>;  // StateMachine lacks `result<Image> capture()`
};
template <class M>
concept machine_restores = requires(M& m, const snapshot_meta& of) {
    typename unwrap_t<decltype(m.restore(of))>;  // it lacks `restore(const snapshot_meta&)`
};
template <class Image>
concept image_fills = requires(Image& i, std::span<std::byte> chunk) {
    { i.next(chunk) } -> gives<image_step>;
};
template <class R>
concept restore_write =
    requires(R& r, const chunk& c) {  // work executor; the `end` chunk always comes
        { r.write(c) } -> gives<void>;
    };
template <class R>
concept restore_commit = requires(R& r) {  // apply context, O(1) swap
    { r.commit() } noexcept -> gives_nothing;
};

}  // namespace need

template <class Image>
concept snapshot_image = std::movable<Image> && need::image_fills<Image>;
template <class R>
concept restore_writer = std::movable<R> && need::restore_write<R> && need::restore_commit<R>;

template <class M>
using image_of = need::unwrap_t<decltype(std::declval<M&>().capture())>;
template <class M>
using restore_writer_of =
    need::unwrap_t<decltype(std::declval<M&>().restore(std::declval<const snapshot_meta&>()))>;

template <class M>
concept state_machine =
    need::machine_captures<M> && need::machine_restores<M> && snapshot_image<image_of<M>> &&
    restore_writer<restore_writer_of<M>> && need::machine_applies<M>;

template <class M>
concept batch_machine = state_machine<M> && need::machine_apply_range<M>;

namespace detail {

// For last words: a machine that takes ranges tells no more than its last reply.
inline detail::machine_call apply_of(const command& one, const reply_sink&) noexcept {
    return {"apply", detail::advice::apply, one.at.index, one.at.index, one.body.size(), {}};
}
inline detail::machine_call apply_of(const command_range& all, const reply_sink& replies) noexcept {
    detail::machine_call which{"apply", detail::advice::apply, {}, {}, 0, {}};
    for (const command each : all) {
        if (!which.first) which.first = each.at.index;
        which.last = each.at.index;
        which.bytes += each.body.size();
    }
    if (replies.last() >= which.first) which.replied = replies.last();
    return which;
}

// A transactional state machine that can ask for a commit before the end of a batch.
template <class Machine>
concept bounds_transactions = requires(const Machine& machine) {
    { machine.is_transaction_full() } -> std::same_as<bool>;
};

}  // namespace detail

// Calls whichever apply() a machine has; the first error ends it, and `failed` is where.
// If the caller passes `full_at`, the function also returns after a command that has filled the
// state machine's transaction, and stores that command's index there.
template <class M>
error apply_commands(M& machine, const run_view& commands, reply_sink& replies,
                     detail::machine_call* failed = nullptr,
                     [[maybe_unused]] index_t* full_at = nullptr) {
    const auto call = [&](const auto& what) __attribute__((always_inline))->error {
        const auto note = [&] {
            if (failed != nullptr) *failed = detail::apply_of(what, replies);
        };
        const auto apply = [&]() __attribute__((always_inline)) {
            if constexpr (std::is_void_v<decltype(machine.apply(what, replies))>) {
                machine.apply(what, replies);
                return error{};
            } else {
                return machine.apply(what, replies).why();
            }
        };
        const error why = detail::call_recording_failure(apply, note);
        if (why) note();
        return why;
    };
    const command_range range(commands);
    if constexpr (batch_machine<M>) {
        return call(range);
    } else {
        for (const command each : range) {
            if (const error why = call(each)) return why;
            // Only log_feed passes `failed`. Another caller may be a wrapper that reads replies.
            if (failed != nullptr) replies.discard_unawaited();
            if constexpr (detail::bounds_transactions<M>) {
                if (full_at == nullptr || !std::as_const(machine).is_transaction_full()) continue;
                *full_at = each.at.index;
                break;
            }
        }
        return {};
    }
}

// Refinements: detected, never required.
template <class M>
concept digesting_machine = requires(const M& m) {
    { m.digest() } noexcept -> std::same_as<u64>;
};
// Stores its state itself. A start goes on from durable_index() if the log does.
template <class M>
concept durable_machine = requires(const M& m) {
    { m.durable_index() } noexcept -> std::same_as<log_id>;
};
namespace detail {
// Promises that no power cut takes it back behind a durable_index() that it has reported. The log
// is cut there without a snapshot (docs/guides/state-machines.md).
template <class M>
concept log_cutting_machine =
    std::is_same_v<decltype(&M::cuts_log_at_durable_index), const bool*> &&
    M::cuts_log_at_durable_index;
}  // namespace detail
template <class M>
concept membership_machine = requires(M& m, log_id at, const configuration& now) {
    { m.on_membership(at, now) };
};
// What the bytes of its images mean changes from one program to the next: a snapshot says which
// schema made it, and one that this program can't read is refused before anything is replaced.
template <class M>
concept versioned_machine = requires(u32 schema) {
    typename std::integral_constant<u32, M::schema>;
    { M::reads(schema) } noexcept -> std::same_as<bool>;
};
template <class M>
concept in_place_machine = requires { requires M::restores_in_place; };
// Keeps nothing of what it applies: the machine of a witness (node/witness.hpp).
template <class M>
concept stateless_machine = requires { requires M::keeps_no_state; };
// Names its sections. Who gives the bytes of a file that never changes may say so
// (section_origin::referenced): a store that can, refers to it instead of copying it.
template <class Image>
concept sectioned_image = requires(const Image& i) {
    { i.section() } -> std::same_as<section_meta>;
};
// `since` is what capture() gave at an earlier state. The delta is an image of the same type whose
// sections say so (section_origin::delta), unless all of the state is less: then they don't.
template <class M>
concept incremental_machine =
    state_machine<M> && sectioned_image<image_of<M>> && requires(M& m, const image_of<M>& since) {
        requires std::same_as<need::unwrap_t<decltype(m.capture_delta(since))>, image_of<M>>;
    };
template <class Image>
concept positioned_image = requires(const Image& i) {
    { i.at() } noexcept -> std::same_as<log_id>;
};

RAFTKIT_NAMESPACE_END
