#pragma once
// The images and the restore writer of a typed state that holds copy-on-write containers. The node
// keeps an image of its newest snapshot, and that image's copy of the state is the base of a delta.

#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include <raftkit/core/types.hpp>
#include <raftkit/typed/detail/binary_stream.hpp>
#include <raftkit/typed/detail/delta_reader.hpp>
#include <raftkit/typed/detail/delta_writer.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::binary_format {

/// Writes a delta as write_stream() writes a value: it fails if the result could not be restored.
template <class T>
error write_delta(const T& base, const T& current, byte_output to) {
    bool needs_trial = false;
    const auto write = [&](byte_output output) {
        block_sink sink(output);
        encoder<true, block_sink> values(sink);
        delta_writer writer(values);
        writer.write(base, current);
        sink.flush();
        needs_trial = writer.needs_trial();
        return sink.is_stopped() ? error{errc::cancelled, 0, "save_job"} : error{};
    };
    if (const error stopped = write(to); stopped || !needs_trial) return stopped;

    const auto patched = std::make_unique<T>(base);
    const auto apply = [&](byte_input& from) {
        return delta_reader(decoder<byte_input>(&from)).apply_deltas(*patched);
    };
    streamed_reader trial(apply, 0);
    const auto feed = [&](byte_span block) {
        trial.write(block);
        return to.write({});
    };
    if (const error stopped = write(byte_output(&feed))) return stopped;
    return trial_result(trial.finish(), true);
}

/// A full snapshot or a delta. The choice is made on first use, which is on the work executor.
template <class State>
class delta_image : public image_of_copy {
public:
    using shared_state = std::shared_ptr<const State>;

    /// `base` is null for a full snapshot.
    delta_image(shared_state current, shared_state base, bool can_be_base) noexcept
        : current_(std::move(current)), base_(std::move(base)), can_be_base_(can_be_base) {}

    /// Returns the base for a delta against this image, or null if there can be no such delta.
    shared_state as_base() const noexcept { return can_be_base_ ? current_ : nullptr; }
    /// Returns the image that the next delta can be based on once this image has been saved.
    delta_image next_delta_base() const noexcept { return {current_, nullptr, true}; }

    section_meta section() const {
        section_meta meta;
        meta.name = is_delta() ? core::typed_delta_section_name : "state";
        if (is_delta()) meta.origin = section_origin::delta;
        return meta;
    }
    result<image_step> next(std::span<std::byte> chunk) {
        if (!stream_) {
            stream_.emplace([now = current_, base = is_delta() ? base_ : nullptr](byte_output to) {
                return base ? binary_format::write_delta(*base, *now, to)
                            : binary_format::write_stream(*now, to);
            });
        }
        return stream_->next(chunk);
    }

private:
    // Only a full snapshot reports a value that is too deep, or a lost capacity of a container.
    bool is_delta() const {
        if (!is_delta_.has_value()) {
            encoder<false> measured;
            is_delta_ = base_ && delta_writer(measured).write(*base_, *current_) &&
                        !measured.too_deep() && measured.capacities() == 0;
        }
        return *is_delta_;
    }

    shared_state current_, base_;
    bool can_be_base_;
    mutable std::optional<bool> is_delta_;
    std::optional<streamed_image> stream_;
};

/// Identifies the parts of a state on which a delta can depend. The object keeps a copy of each
/// copy-on-write container, so any later write gives that container another root.
class state_identity {
public:
    /// Creates an identity that no state has.
    state_identity() = default;
    template <class State>
    explicit state_identity(const State& state) {
        add(state);
    }
    bool operator==(const state_identity&) const = default;

private:
    template <class T>
    void add([[maybe_unused]] const T& value) {
        if constexpr (!holds_copy_on_write<T>()) {
            return;
        } else if constexpr (is_copy_on_write<T>) {
            roots_.emplace_back(std::make_shared<T>(value),
                                cow::tree<typename T::value_type>::root_of(value.end()));
        } else if constexpr (optional_value<T>) {
            is_set_.push_back(value.has_value());
            if (value) add(*value);
        } else if constexpr (is_fixed_array<T>) {
            for (const auto& each : value) add(each);
        } else {
            binary_format::visit_record(value,
                                        [this](const auto&... each) { (this->add(each), ...); });
        }
    }

    std::vector<std::shared_ptr<const void>> roots_;
    std::vector<bool> is_set_;
};

/// Makes the images of one state machine. Use it only on the apply thread.
///
/// The node captures an image directly after a restore, and treats it as the stored state. That is
/// wrong if the application's restore() has changed a container, for example to fill a new index.
/// Such an image is not used as a base, so the next snapshot is a full one.
template <class State, class Writer>
class delta_capture {
public:
    using image = delta_image<State>;

    class restore_writer {
    public:
        /// `decoded` is the state that `inner` fills, or null if that has another type.
        restore_writer(delta_capture& owner, Writer inner, const State* decoded) noexcept
            : owner_(&owner), inner_(std::move(inner)), decoded_(decoded) {}

        result<void> write(const chunk& part) { return inner_.write(part); }
        void commit() noexcept {
            stored_ = std::make_shared<state_identity>();
            if (decoded_ != nullptr) *stored_ = state_identity(*decoded_);
            owner_->restored_ = stored_;
            inner_.commit();
        }

    private:
        delta_capture* owner_;
        Writer inner_;
        const State* decoded_;
        // The writer owns the identity, so that a node without deltas retains no old elements.
        std::shared_ptr<state_identity> stored_;
    };

    /// Returns an image of `copy`, which may be a delta unless `since` is null.
    image capture(owned<State> copy, const image* since) {
        bool can_be_base = true;
        if (restored_) {
            const std::shared_ptr<state_identity> stored = restored_->lock();
            can_be_base = stored && *stored == state_identity(*copy);
            // A wrapper may capture before the node does, so a mismatch is not forgotten at once.
            if (can_be_base || !stored) restored_.reset();
        }
        return image(std::shared_ptr<const State>(copy.release()),
                     since != nullptr ? since->as_base() : nullptr, can_be_base);
    }

private:
    // Set from a restore until the node has captured the restored state.
    std::optional<std::weak_ptr<state_identity>> restored_;
};

}  // namespace detail::binary_format
RAFTKIT_NAMESPACE_END
