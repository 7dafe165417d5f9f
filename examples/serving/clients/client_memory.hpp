#pragma once
// Tracks the total size of the clients' buffers. While the total exceeds the limit, the server
// delays large requests and replies, so the total shrinks as clients read their pending replies. If
// it does not shrink, the server disconnects the clients that do not read.

#if defined(__linux__)
#include <malloc.h>
#endif

#include <raftkit/base/instant.hpp>

namespace serving {

class client_memory {
public:
    explicit client_memory(raftkit::u64 limit) noexcept : limit_(limit) {}

    raftkit::u64 bytes() const noexcept { return bytes_; }
    /// Returns whether the total exceeds the limit. A limit of 0 means no limit.
    bool over_limit() const noexcept { return limit_ != 0 && bytes_ > limit_; }
    /// Changes one client's share of the total from `counted` to `now`, and updates `counted`.
    void update(raftkit::u64& counted, raftkit::u64 now) noexcept {
        bytes_ += now - counted;
        if (now < counted) freed_ += counted - now;
        counted = now;
    }

    /// Returns whether the caller should release idle buffers now. That is expensive with many
    /// clients, so it is requested at most every 100 ms.
    bool should_release_buffers(raftkit::instant now) noexcept {
        if (!over_limit() || now < next_release_) return false;
        next_release_ = now + raftkit::milliseconds(100);
        return true;
    }
    /// Returns whether the total has exceeded the limit for `time`. Call it periodically.
    bool over_limit_for(raftkit::instant now, raftkit::duration time) noexcept {
        if (!over_limit()) over_limit_since_ = raftkit::never;
        if (over_limit() && over_limit_since_ == raftkit::never) over_limit_since_ = now;
        return over_limit() && now - over_limit_since_ >= time;
    }
    /// Returns freed memory to the operating system. The C library would otherwise keep it.
    void trim_heap(raftkit::instant now) noexcept {
        if (freed_ < (64u << 20) || now < next_trim_) return;
        freed_ = 0;
        next_trim_ = now + raftkit::seconds(2);
#if defined(__GLIBC__)
        ::malloc_trim(0);
#endif
    }

private:
    raftkit::u64 limit_, bytes_ = 0, freed_ = 0;
    raftkit::instant over_limit_since_ = raftkit::never, next_trim_{}, next_release_{};
};

}  // namespace serving
