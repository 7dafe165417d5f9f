#pragma once
// Calls of an image. Only the compiled part makes them, and so only it instantiates their results.

#include <raftkit/node/detail/compiled/machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

RAFTKIT_INLINE result<image_step> image_stand_in::next(std::span<std::byte> chunk) {
    return calls_->next(image_, chunk);
}
RAFTKIT_INLINE std::optional<section_meta> image_stand_in::section() const {
    return calls_->section(image_);
}
RAFTKIT_INLINE std::optional<log_id> image_stand_in::at() const noexcept {
    return calls_->at(image_);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
