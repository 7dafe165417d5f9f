#pragma once
// Fails the requests of a node or a host that has stopped, on the thread that submitted them.
//
// A callback that retries its request would recurse without limit. A request is therefore queued if
// its `finish` function is already running on this thread, and fails after that function returns.
// Other requests fail at once, because a blocking call in a callback would wait for the queue.

#include <utility>

#include <raftkit/port/mailbox.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class rejection_frame {
public:
    [[gnu::cold, gnu::noinline]] static void reject(operation& request,
                                                    const char* where) noexcept {
        for (rejection_frame* frame = innermost_; frame != nullptr; frame = frame->outer_) {
            if (frame->finish_ == request.finish && frame->where_ == where)
                return frame->push(request);
        }
        rejection_frame frame(request.finish, where);
        frame.push(request);
        while (frame.first_ != nullptr) {
            operation& next = *std::exchange(frame.first_, frame.first_->next);
            next.finish(next, {errc::stopped, 0, where}, {});
        }
    }

private:
    rejection_frame(operation::finish_fn finish, const char* where) noexcept
        : finish_(finish), where_(where), outer_(std::exchange(innermost_, this)) {}
    ~rejection_frame() { innermost_ = outer_; }

    void push(operation& request) noexcept {
        request.next = nullptr;
        (first_ == nullptr ? first_ : last_->next) = &request;
        last_ = &request;
    }

    static inline thread_local rejection_frame* innermost_ = nullptr;

    operation::finish_fn finish_;
    const char* where_;
    rejection_frame* outer_;
    operation* first_ = nullptr;
    operation* last_ = nullptr;
};

/// Fails the requests in a mailbox that no event loop reads any more. Thread-safe.
inline void reject_submitted(mailbox& inbox, const char* where) noexcept {
    for (operation* next = inbox.abandon(); next != nullptr;)
        rejection_frame::reject(*std::exchange(next, next->next), where);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
