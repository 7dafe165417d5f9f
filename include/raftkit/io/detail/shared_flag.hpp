#pragma once
// A flag in memory that a process shares with the children that it forks afterwards.

#include <sys/mman.h>

#include <atomic>
#include <new>
#include <utility>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class shared_flag {
public:
    /// Returns a flag that is not set. On failure, the flag is not valid() and errno has the cause.
    static shared_flag create() noexcept {
        void* const page =
            ::mmap(nullptr, sizeof(flag), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANON, -1, 0);
        shared_flag created;
        if (page != MAP_FAILED) created.flag_ = new (page) flag(false);
        return created;
    }

    shared_flag() noexcept = default;
    shared_flag(shared_flag&& other) noexcept : flag_(std::exchange(other.flag_, nullptr)) {}
    shared_flag& operator=(shared_flag&& other) noexcept {
        std::swap(flag_, other.flag_);
        return *this;
    }
    ~shared_flag() {
        if (valid()) ::munmap(flag_, sizeof(flag));
    }

    bool valid() const noexcept { return flag_ != nullptr; }
    void set() noexcept { flag_->store(true); }
    bool is_set() const noexcept { return flag_->load(); }

private:
    using flag = std::atomic<bool>;

    flag* flag_ = nullptr;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
