#pragma once
// The definitions of erased_loop and erased_manual, which only impl.cpp compiles.

#include <raftkit/node/compiled/drives.hpp>
#include <raftkit/node/detail/compiled/impl/node.hpp>
#include <raftkit/node/drive/impl/loop.hpp>
#include <raftkit/node/drive/impl/manual.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct erased_loop::impl : drive::loop<erased_node::impl> {
    using drive::loop<erased_node::impl>::loop;
};

RAFTKIT_INLINE erased_loop::erased_loop(erased_node& driven) : impl_(new impl(*driven.impl_)) {}
RAFTKIT_INLINE erased_loop::~erased_loop() { delete impl_; }
RAFTKIT_INLINE result<void> erased_loop::open() { return impl_->open(); }
RAFTKIT_INLINE result<void> erased_loop::start() { return impl_->start(); }
RAFTKIT_INLINE void erased_loop::run_here() noexcept { impl_->run_here(); }
RAFTKIT_INLINE result<void> erased_loop::watch(watcher& source, u32 events) noexcept {
    return impl_->watch(source, events);
}
RAFTKIT_INLINE result<void> erased_loop::change(watcher& source, u32 events) noexcept {
    return impl_->change(source, events);
}
RAFTKIT_INLINE void erased_loop::unwatch(watcher& source) noexcept { impl_->unwatch(source); }
RAFTKIT_INLINE void erased_loop::on_turn_end(hook callback, void* context) noexcept {
    impl_->on_turn_end(callback, context);
}
RAFTKIT_INLINE void erased_loop::run(operation& job) noexcept { impl_->run(job); }
RAFTKIT_INLINE void erased_loop::stop(duration timeout) noexcept { impl_->stop(timeout); }
RAFTKIT_INLINE void erased_loop::join() noexcept { impl_->join(); }
RAFTKIT_INLINE bool erased_loop::here() const noexcept { return impl_->here(); }
RAFTKIT_INLINE bool erased_loop::ended() const noexcept { return impl_->ended(); }
RAFTKIT_INLINE void erased_loop::refuse_late() noexcept { impl_->refuse_late(); }

struct erased_manual::impl : drive::manual<erased_node::impl> {
    using drive::manual<erased_node::impl>::manual;
};

RAFTKIT_INLINE erased_manual::erased_manual(erased_node& driven) : impl_(new impl(*driven.impl_)) {}
RAFTKIT_INLINE erased_manual::~erased_manual() { delete impl_; }
RAFTKIT_INLINE result<void> erased_manual::open() { return impl_->open(); }
RAFTKIT_INLINE result<void> erased_manual::open_with_descriptor() {
    return impl_->open_with_descriptor();
}
RAFTKIT_INLINE instant erased_manual::poll(instant now) noexcept { return impl_->poll(now); }
RAFTKIT_INLINE int erased_manual::fd() const noexcept { return impl_->fd(); }

}  // namespace detail

RAFTKIT_NAMESPACE_END
