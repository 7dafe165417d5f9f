#pragma once
// Wraps the user's state machine for a simulated node. It forwards every call and records every
// command, reply and state in the history.

#include <array>
#include <bit>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include <raftkit/base/error_text.hpp>
#include <raftkit/node/detail/machines/wrapper.hpp>
#include <raftkit/node/detail/requests/reply.hpp>
#include <raftkit/node/simple_machine.hpp>
#include <raftkit/session/detail/portable_reply.hpp>
#include <raftkit/testing/conform/state_machine/user.hpp>
#include <raftkit/testing/simulation/detail/checked_commits.hpp>
#include <raftkit/testing/simulation/detail/simulated_image.hpp>
#include <raftkit/testing/simulation/typed_text.hpp>
#include <raftkit/testing/simulation/watched_parts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

template <class Machine>
struct machine_checks {
    callback<std::optional<std::string>, const Machine&> view;
    // Returns the name of the first invariant that does not hold, or null if all hold.
    callback<const std::string*, const Machine&> broken_invariant;
};

// Compares two replies. A struct that a simple state machine returns is sent with its padding, and
// the padding bytes must not affect the comparison.
template <class Machine>
struct reply_comparison {
    using reply = raftkit::detail::reply_object_of<Machine>;
    using conversions = raftkit::detail::reply_conversions<reply>;
    using form = typename conversions::form;
    static constexpr bool padded = !std::has_unique_object_representations_v<reply>;
    static constexpr bool by_operator = padded && std::equality_comparable<reply>;
    static constexpr bool by_portable_form = form::converted && !form::dropped && !form::opaque;
    static constexpr bool possible = !padded || by_operator || by_portable_form;

    // Returns true if two replies whose bytes differ are nevertheless equivalent, or cannot be
    // compared. Call it only if the bytes differ.
    static bool same([[maybe_unused]] std::string_view a, [[maybe_unused]] std::string_view b) {
        if constexpr (by_operator) {
            const auto value = [](std::string_view from) {
                std::array<char, sizeof(reply)> bytes{};
                from.copy(bytes.data(), bytes.size());
                return std::bit_cast<reply>(bytes);
            };
            return value(a) == value(b);
        } else if constexpr (by_portable_form) {
            std::string one(a), other(b);
            return conversions::sanitize(one) && conversions::sanitize(other) && one == other;
        }
        return !possible;
    }
};

// Wraps simple_image in a distinct type. The function table that the type-erased proxy needs for
// simple_image itself is defined only in precompiled mode, whereas this type gets its own table.
struct simple_machine_image : raftkit::detail::simple_image {
    explicit simple_machine_image(simple_image&& of) noexcept : simple_image(std::move(of)) {}
};

template <class Machine>
class watched_machine : public raftkit::detail::machine_wrapper<Machine> {
    using raftkit::detail::machine_wrapper<Machine>::inner_;
    using inner = raftkit::detail::adapted_machine<Machine>;
    using application = raftkit::detail::application_machine<Machine>;
    static constexpr bool is_transactional = raftkit::detail::transactional_machine<inner>;
    static_assert(raftkit::detail::diagnose_state_machine<inner>::checked);

public:
    using image =
        std::conditional_t<std::same_as<image_of<inner>, raftkit::detail::simple_image>,
                           simple_machine_image,
                           std::conditional_t<may_refer_to_files<image_of<inner>>,
                                              simulated_image<image_of<inner>>, image_of<inner>>>;
    struct writer {
        restore_writer_of<inner> into;
        watched_machine* of;
        index_t at;

        result<void> on_manifest(const snapshot_manifest& manifest) {
            return raftkit::detail::announce_manifest(into, manifest);
        }
        bool link_stored_file(const std::string& path) {
            return raftkit::detail::link_stored_file(into, path);
        }
        result<void> write(const chunk& part) { return into.write(part); }
        void commit() noexcept {
            of->member_->synced_state = {};  // An interrupted restore may leave an empty state.
            into.commit();
            if (!commit_error()) of->on_restored(at);
        }
        error commit_error() const noexcept { return raftkit::detail::commit_error_of(into); }
    };

    watched_machine(raftkit::detail::movable_form<Machine> machine, machine_checks<Machine> checks,
                    member_state& member)
        : raftkit::detail::machine_wrapper<Machine>(std::move(machine)),
          checks_(checks),
          shared_(member.in),
          member_(&member),
          lineage_{member.id},
          commits_(member) {
        lineage_.at = raftkit::detail::stored_position_of(inner_).index;
        if constexpr (durable_machine<inner>) lineage_.at = inner_.durable_index().index;
        has_state_ = bool(lineage_.at);
        if (has_state_) lineage_.from = lineage::kind::own_files;
        member.applied = lineage_.at;
        if constexpr (is_transactional) commits_.check_start(lineage_);
    }

    result<void> apply(command_range batch, reply_sink& replies);
    result<image> capture() { return wrap_image(inner_.capture()); }
    result<writer> restore(const snapshot_meta& of) {
        if (in_place_machine<inner>) member_->synced_state = {};
        result<restore_writer_of<inner>> made = inner_.restore(of);
        if (!made) return made.why();
        return writer{std::move(*made), this, of.id.at.index};
    }

    result<image> capture_delta(const image& since)
        requires incremental_machine<inner>
    {
        return wrap_image(inner_.capture_delta(since.inner));
    }
    error on_clock(const entry_view& entry)
        requires raftkit::detail::clocked_machine<inner>
    {
        if (!should_check()) return {};
        shared_->past.entry(lineage_, entry);
        if (const error why = inner_.on_clock(entry)) return why;
        commit(entry.at);
        has_state_ = true;
        on_applied(entry.at);
        return {};
    }
    result<void> commit_batch(transactional::batch& batch)
        requires is_transactional
    {
        commit(batch.at());
        return {};
    }
    error reload_wrappers(u32 traits)
        requires is_transactional
    {
        commits_.check_records(inner_, lineage_);
        const error why = raftkit::detail::reload_records(inner_, traits);
        if (!why && should_check()) check_state(lineage_.at);
        return why;
    }
    // A watch of an exactly_once state machine calls these two functions.
    bool takes_keys_now() const noexcept { return inner_.takes_keys_now(); }
    bool was_skipped(index_t at) const noexcept { return skipped_.contains(at); }

private:
    result<image> wrap_image(result<image_of<inner>> made) const {
        if (!made) return made.why();
        if constexpr (may_refer_to_files<image_of<inner>>) {
            return image{std::move(*made), &member_->disk};
        } else {
            return image(std::move(*made));
        }
    }
    // Returns true if results should still be checked. After a power cut during a disk call, the
    // node runs to the end of its poll(), and its results are ignored.
    bool should_check() const noexcept { return shared_->log.ok() && !member_->disk.crashed(); }
    void apply_and_check(const run_view& entries, reply_sink& replies);
    void commit([[maybe_unused]] log_id at) {
        if constexpr (is_transactional) {
            if (should_check()) commits_.commit(inner_, at);
        }
    }
    void on_applied(log_id at);
    void on_restored(index_t at);
    void check_state(index_t at);
    std::optional<state_sample> sample_state();

    machine_checks<Machine> checks_;
    shared* shared_;
    member_state* member_;
    lineage lineage_;
    checked_commits commits_;
    bool has_state_ = false;
    std::set<index_t> skipped_;  // the commands of the last apply() that exactly_once skipped
};

// Applies a new entry on its own, so that a failure names the exact command. If the state machine
// accepts batches, the entries that the history has already recorded are applied as one batch. This
// checks that batch boundaries do not affect the result.
template <class Machine>
result<void> watched_machine<Machine>::apply(command_range batch, reply_sink& replies) {
    const run all = batch.keep();
    skipped_.clear();
    for (index_t first = batch.first(); first <= batch.last() && should_check();) {
        const index_t last = batch_machine<inner> || is_transactional
                                 ? std::clamp(shared_->past.last(), first, batch.last())
                                 : first;
        apply_and_check(all.view().slice(first, last), replies);
        first = last.next();
    }
    return {};
}

template <class Machine>
void watched_machine<Machine>::apply_and_check(const run_view& entries, reply_sink& replies) {
    bool framed = false;
    if constexpr (requires { inner_.takes_keys_now(); }) framed = inner_.takes_keys_now();
    for (const entry_view each : entries) shared_->past.entry(lineage_, each, framed);
    reply_sink own_replies;
    raftkit::detail::machine_call call;
    const error why = raftkit::detail::call_machine(
        [&] { return apply_commands(inner_, entries, own_replies, &call); }, [&] { return call; });
    if (!why) commit({entries.last(), entries.term});
    if (!should_check()) return;
    const auto fail = [&](const std::string& what, const char* hint) {
        shared_->log.fail("At " + shared_->past.entry_name(entries.last()) + " on " +
                              lineage_.in_words() + ", apply() " + what,
                          hint);
    };
    if (why) {
        return fail("failed: " + to_string(why),
                    "An error from apply() stops the node. To reject an invalid command, return a "
                    "reply that says so.");
    }
    if (!own_replies.ordered() || !own_replies.within(entries.first, entries.last()))
        return fail("sent a duplicate, out-of-order or out-of-range reply.",
                    "Reply at most once to each command, in log order, using the command's index.");
    for (const command each : command_range(entries)) {
        const byte_span reply = own_replies.reply_of(each.at.index);
        shared_->past.reply(lineage_, each.at.index, as_text(reply));
        replies.reply(each.at.index, reply);
        has_state_ = true;
        if constexpr (requires { inner_.was_skipped(each.at.index); }) {
            if (inner_.was_skipped(each.at.index)) skipped_.insert(each.at.index);
        }
        // Forward the error if the session table rejected an idempotent request.
        if (any_member::request_key key; this->takes_request_keys &&
                                         raftkit::detail::read_command_frame(each.body, key) &&
                                         !key.session.empty()) {
            const error rejection = own_replies.refusal_of(each.at.index);
            if (rejection) replies.refuse(each.at.index, rejection);
        }
    }
    on_applied({entries.last(), entries.term});
}

template <class Machine>
void watched_machine<Machine>::on_applied(log_id at) {
    member_->applied = at.index;
    if (has_state_) check_state(at.index);
    if constexpr (raftkit::detail::clocked_machine<inner>) {
        if (should_check() && at.index == shared_->past.last_recorded())
            shared_->clock.on_applied(at, inner_.timer_state(), shared_->time.now());
    }
}

template <class Machine>
void watched_machine<Machine>::on_restored(index_t at) {
    lineage_.from =
        std::exchange(has_state_, true) ? lineage::kind::restored_over : lineage::kind::restored;
    member_->applied = lineage_.at = at;
    if (!should_check()) return;
    shared_->log.event(lineage_.node, lane_row::snapshot, "restored",
                       node_name(lineage_.node) + " restores the snapshot of entry " + words(at));
    if (!is_transactional) check_state(at);  // Otherwise reload_wrappers() follows.
}

template <class Machine>
void watched_machine<Machine>::check_state(index_t at) {
    std::optional<state_sample> now = sample_state();
    const std::string* broken = checks_.broken_invariant(this->machine());
    // The power may have been cut while sample_state() or an invariant read the disk.
    if (!should_check()) return;
    if constexpr (raftkit::detail::clocked_machine<inner>)
        shared_->past.timers(lineage_, at, inner_.timer_state());
    const std::string shown = broken != nullptr && now ? " State: " + excerpt(now->shown) : "";
    if (now) shared_->past.state(lineage_, at, std::move(*now));
    if (broken == nullptr) return;
    shared_->log.fail("The invariant \"" + *broken + "\" does not hold on " + lineage_.in_words() +
                          " after " + shared_->past.entry_name(at) + "." + shown,
                      lineage_.at == at
                          ? "Check the contents of the snapshot and how restore() reads them."
                          : "Check how the state machine handles this entry.");
}

template <class Machine>
std::optional<state_sample> watched_machine<Machine>::sample_state() {
    if (const std::optional<std::string> view = checks_.view(this->machine()))
        return state_sample(state_sample::kind::view, *view);
    if constexpr (digesting_machine<inner>) {
        return state_sample(state_sample::kind::digest, std::to_string(inner_.digest()));
    } else if constexpr (durable_machine<inner> || positioned_image<image>) {
        // Do not compare the snapshots of a state machine that is durable or that chooses its
        // snapshot position. Its snapshot may lag behind its state, and a capture() that syncs
        // would hide lost writes.
        shared_->log.not_checked(
            "states, because only replies can be compared for this state machine. Add digest() or "
            "use::view");
        return std::nullopt;
    } else {
        shared_->log.not_checked(
            "state that appears in neither replies nor snapshots. Add digest() or use::view");
        // A state machine may reject a second capture() while the node is saving a snapshot.
        result<image_of<inner>> taken = inner_.capture();
        if (!taken) return std::nullopt;
        const result<conform::image_bytes> sections = conform::read_image(*taken, 4096);
        if (!sections) return std::nullopt;
        std::string bytes;
        for (const conform::byte_string& each : *sections) {
            // Omit the clock section, which is compared separately. It always changes, so it would
            // hide a workload that has no effect on the state.
            if (!as_text(each).starts_with("\x89raftkit clock")) bytes += as_text(each);
        }
        state_sample sample(state_sample::kind::snapshot, bytes);
        if constexpr (has_canonical_snapshots<application>) sample.hash = sample.exact_hash;
        if constexpr (has_readable_values<application> &&
                      requires(const application& of) { of.snapshot(); }) {
            const application& typed = this->machine();
            sample.shown = value_text(typed.snapshot()).substr(0, state_sample::shown_bytes_max);
        }
        return sample;
    }
}

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
