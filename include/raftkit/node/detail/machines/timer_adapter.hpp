#pragma once
// The wrapper that gives a state machine the replicated clock, and calls its `on_due`. Applications
// include it through <raftkit/timers.hpp>.

#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/node/detail/machines/leading_section.hpp>
#include <raftkit/node/detail/machines/wrapper.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// The snapshot section that holds the replicated clock: the magic bytes and a little-endian i64.
struct clock_section {
    static constexpr std::string_view name = core::clock_section_name,
                                      magic = "\x89raftkit clock\r\n\x1a";
    // The key of the record in which a transactional state machine stores the same bytes.
    static constexpr std::string_view record_key = "c";
    static constexpr std::size_t bytes = magic.size() + sizeof(i64);

    struct frozen {
        std::vector<std::byte> encode() const {
            std::vector<std::byte> section(bytes);
            std::copy_n(as_bytes(magic).data(), magic.size(), section.data());
            store_le(section.data() + magic.size(), now.ns);
            return section;
        }
        instant now;
    };
    using decoded = instant;

    static error check_size(std::size_t size) noexcept {
        return size <= bytes ? error{} : error{errc::incompatible, 0, service_errors.clock_section};
    }
    static result<instant> decode(byte_span section) noexcept {
        if (section.size() != bytes)
            return error{errc::incompatible, 0, service_errors.clock_section};
        return instant{load_le<i64>(section.data() + magic.size())};
    }
};

// Keeps the replicated clock of `Machine`, passes it to every command, and calls on_due(). Use it
// only on the apply thread.
template <has_timers Machine>
class timer_adapter<Machine> : public machine_wrapper<Machine, untimed_machine<Machine>> {
    using inner = untimed_machine<Machine>;
    using machine_wrapper<Machine, inner>::inner_;
    static_assert(
        requires(const Machine& machine) {
            { machine.next_due() } -> std::same_as<instant>;
        },
        "raftkit: a state machine with `on_due` also needs `instant next_due() const`; see "
        "docs/guides/services.md");
    // Whether the clock is a record of the state machine, rather than a section of its snapshots.
    static constexpr bool uses_records = stores_records<inner>;
    static_assert(uses_records || (!durable_machine<Machine> && !positioned_image<image_of<inner>>),
                  "raftkit: a durable state machine, or one whose images define `at`, needs "
                  "`commit_batch` and `load_records` to have timers; see "
                  "docs/guides/state-machines.md");
    static_assert(check_members_with_capture<inner>());

public:
    using image = std::conditional_t<uses_records, image_of<inner>,
                                     image_with_section<clock_section, image_of<inner>>>;

    class restore_writer {
    public:
        restore_writer(timer_adapter& into, const snapshot_meta& snapshot,
                       restore_writer_of<inner> own)
            : into_(&into), own_(std::move(own)), splitter_(snapshot) {}

        result<void> on_manifest(const snapshot_manifest& snapshot)
            requires reads_manifest<restore_writer_of<inner>>
        {
            return detail::announce_inner_manifest(own_, snapshot, [&](u32 number) {
                return snapshot.sections[number].name == clock_section::name;
            });
        }
        mutable_byte_span chunk_destination(u32 section, u64 offset, u32 bytes) {
            return splitter_.destination_in(own_, section, offset, bytes);
        }
        result<void> write(const chunk& part) {
            return splitter_.write(part, [this](const chunk& own) { return own_.write(own); });
        }
        // The deadlines in a state refer to the clock of its snapshot, so the two are always
        // restored together, even if the snapshot comes from another cluster.
        void commit() noexcept {
            own_.commit();
            into_->state_.now = splitter_.found().value_or(instant{});
        }

    private:
        timer_adapter* into_;
        restore_writer_of<inner> own_;
        section_splitter<clock_section> splitter_;
    };

    timer_adapter() = default;
    explicit timer_adapter(movable_form<Machine> machine)
        : machine_wrapper<Machine, inner>(std::move(machine)) {}

    auto apply(command entry, reply_sink& replies)
        requires(!batch_machine<inner>)
    {
        entry.now = state_.now;
        return inner_.apply(entry, replies);
    }
    auto apply(const command_range& batch, reply_sink& replies)
        requires batch_machine<inner>
    {
        return inner_.apply(command_range(batch.entries(), state_.now), replies);
    }
    /// Applies a clock entry, and calls on_due() if the state machine's deadline has been reached.
    error on_clock(const entry_view& entry) {
        clock_entry step;
        if (!step.decode(entry.body))
            return {errc::incompatible, 0, service_errors.clock_entry, entry.at.index.value};
        state_.now = state_.now + step.elapsed;
        state_.clock_at = entry.at;
        state_.reading = step.reading;
        state_.fired = this->machine().next_due() <= state_.now;
        // The adapters offer only const access, but the object belongs to `inner_`.
        if (state_.fired)
            const_cast<Machine&>(this->machine())
                .on_due(command{entry.at, {}, entry.unix_ns, state_.now});
        return {};
    }
    detail::timer_state timer_state() const {
        detail::timer_state current = state_;
        current.due = this->machine().next_due();
        return current;
    }

    result<void> commit_batch(transactional::batch& batch)
        requires uses_records
    {
        if (std::exchange(stored_now_, state_.now) != state_.now)
            batch.add(clock_section::record_key,
                      as_text(clock_section::frozen{state_.now}.encode()));
        return inner_.commit_batch(batch);
    }
    error reload_wrappers(u32)
        requires uses_records
    {
        transactional::record_sink records;
        if (const error why = inner_.load_records(records).why()) return why;
        result<instant> now = instant{};
        for (const transactional::record each : records) {
            if (each.key == clock_section::record_key)
                now = clock_section::decode(as_bytes(each.value));
        }
        if (!now) return {errc::corrupt, 0, service_errors.records_incomplete};
        state_.now = stored_now_ = *now;
        return {};
    }

    result<image> capture() { return with_clock(inner_.capture()); }
    result<image> capture_delta(const image& since)
        requires incremental_machine<inner>
    {
        if constexpr (uses_records) {
            return inner_.capture_delta(since);
        } else {
            if (since.has_section() != has_started()) return capture();
            return with_clock(inner_.capture_delta(since.inner()));
        }
    }
    auto restore(const snapshot_meta& snapshot)
        requires uses_records
    {
        return inner_.restore(snapshot);
    }
    result<restore_writer> restore(const snapshot_meta& snapshot)
        requires(!uses_records)
    {
        result<restore_writer_of<inner>> own = inner_.restore(snapshot);
        if (!own) return own.why();
        return restore_writer(*this, snapshot, std::move(*own));
    }

private:
    // The clock starts only after the cluster has enabled timers. Until then, snapshots have no
    // clock section, so that members which run a version without timers can read them.
    bool has_started() const noexcept { return state_.now != instant{}; }
    result<image> with_clock(result<image_of<inner>> own) const {
        if constexpr (uses_records) {
            return own;
        } else {
            if (!own) return own.why();
            std::optional<clock_section::frozen> clock;
            if (has_started()) clock.emplace().now = state_.now;
            return image(clock, std::move(*own));
        }
    }

    detail::timer_state state_;
    instant stored_now_{};  // The value of the clock's record.
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
