#pragma once
// The snapshot image and the restore writer that the library provides for a state machine with the
// simple interface. They convert between a copy of the state and the chunks of a snapshot.

#include <algorithm>
#include <cstring>

#include <raftkit/io/detail/job_scope.hpp>
#include <raftkit/node/simple_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

RAFTKIT_INLINE void byte_sink::write(byte_span bytes) {
    bytes_.insert(bytes_.end(), bytes.begin(), bytes.end());
}
RAFTKIT_INLINE bool byte_sink::cancelled() const noexcept {
    return detail::job_scope::is_cancelled();
}

namespace detail {

RAFTKIT_INLINE simple_image::simple_image(owned_copy of) noexcept : copy_(std::move(of)) {}
RAFTKIT_INLINE simple_image::simple_image(simple_image&&) noexcept = default;
RAFTKIT_INLINE simple_image& simple_image::operator=(simple_image&&) noexcept = default;
RAFTKIT_INLINE simple_image::~simple_image() = default;

RAFTKIT_INLINE result<image_step> simple_image::next(std::span<std::byte> chunk) {
    if (!is_written_) {
        result<void> done = copy_->write(copy_.made, written_);
        if (written_.cancelled()) done = error{errc::cancelled, 0, "save_job"};
        if (!done) {
            written_ = {};
            return done.why();
        }
        is_written_ = true;
    }
    const std::vector<std::byte>& bytes = written_.bytes();
    const std::size_t count = std::min(chunk.size(), bytes.size() - at_);
    if (count != 0) std::memcpy(chunk.data(), bytes.data() + at_, count);
    at_ += count;
    const bool end = at_ == bytes.size();
    return image_step{static_cast<u32>(count), end, end};
}

RAFTKIT_INLINE simple_restore_writer::simple_restore_writer(void* machine,
                                                            const copy_calls& calls) noexcept
    : machine_(machine), restored_(calls) {}
RAFTKIT_INLINE simple_restore_writer::simple_restore_writer(simple_restore_writer&&) noexcept =
    default;
RAFTKIT_INLINE simple_restore_writer& simple_restore_writer::operator=(
    simple_restore_writer&&) noexcept = default;
RAFTKIT_INLINE simple_restore_writer::~simple_restore_writer() = default;

RAFTKIT_INLINE result<void> simple_restore_writer::write(const chunk& part) {
    bytes_.write(part.bytes.bytes());
    if (!part.end) return {};
    byte_source source(bytes_.bytes());
    owned_copy read(restored_.calls());
    if (const error why = read->read(source, read.made)) return why;
    restored_ = std::move(read);
    bytes_ = {};
    return {};
}

RAFTKIT_INLINE void simple_restore_writer::commit() noexcept {
    call_machine([this] { restored_->restore(machine_, restored_.made); },
                 [] { return call_at({}, "restore", advice::commit); });
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
