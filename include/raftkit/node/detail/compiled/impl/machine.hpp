#pragma once
// The functions of the proxies for images and writers. They are defined here so that, in
// precompiled mode, only impl.cpp instantiates their return types.

#include <raftkit/node/detail/compiled/machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

RAFTKIT_INLINE result<image_step> image_proxy::next(std::span<std::byte> chunk) {
    return calls_->next(image_.get(), chunk);
}
RAFTKIT_INLINE std::optional<section_meta> image_proxy::section() const {
    return calls_->section(image_.get());
}
RAFTKIT_INLINE std::optional<log_id> image_proxy::at() const noexcept {
    return calls_->at(image_.get());
}

RAFTKIT_INLINE image_proxy make_image_proxy(simple_image&& image) {
    return make_image_proxy<simple_image>(std::move(image));
}
RAFTKIT_INLINE writer_proxy make_writer_proxy(simple_restore_writer&& writer) {
    return make_writer_proxy<simple_restore_writer>(std::move(writer));
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
