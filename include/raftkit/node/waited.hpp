#pragma once
// An operation whose owner blocks until it is finished; its deadline bounds the wait. For threads
// other than the drive's: that one would wait for itself.
//
//   waited<snapshot_ticket> asked;
//   asked.deadline = monotonic_now() + seconds(5);
//   node.snapshot_now(asked);
//   const error why = asked.wait();

#include <raftkit/io/detail/completion_flag.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Request>
struct waited : Request {
    waited() noexcept : Request(&waited::wake) {}
    error wait() noexcept {
        done_.wait();
        return how;
    }

    // In the apply context, before the owner goes on: `reply` is valid only there.
    void (*at_end)(waited&, byte_span reply) noexcept = nullptr;
    void* with = nullptr;
    error how;

private:
    static void wake(operation& self, error ended, byte_span reply) noexcept {
        waited& mine = static_cast<waited&>(self);
        mine.how = ended;
        if (mine.at_end != nullptr) mine.at_end(mine, reply);
        mine.done_.set();
    }

    detail::completion_flag done_;
};

RAFTKIT_NAMESPACE_END
