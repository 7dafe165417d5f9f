#pragma once
// A substitute for std::optional, for a member that is constructed later or destroyed earlier than
// its owner. std::optional emits about thirty functions for each type; this class emits only the
// ones that are called. It cannot be copied or moved, so the value keeps its address. Public types
// use std::optional.

#include <new>

#include <raftkit/base/assert.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class T>
class lean_optional {
public:
    // NOLINTNEXTLINE(modernize-use-equals-default): the union would delete a defaulted one
    lean_optional() noexcept {}
    explicit lean_optional(T&& value) : value_(static_cast<T&&>(value)), held_(true) {}
    lean_optional(lean_optional&&) = delete;
    ~lean_optional() { reset(); }

    template <class... Arguments>
    T& emplace(Arguments&&... arguments) {
        reset();
        new (__builtin_addressof(value_)) T(static_cast<Arguments&&>(arguments)...);
        held_ = true;
        return value_;
    }
    void reset() noexcept {
        if (!held_) return;
        held_ = false;
        value_.~T();
    }

    explicit operator bool() const noexcept { return held_; }
    // The accessors require that a value is present.
    T& operator*() noexcept {
        RAFTKIT_ASSERT_SLOW(held_);
        return value_;
    }
    const T& operator*() const noexcept {
        RAFTKIT_ASSERT_SLOW(held_);
        return value_;
    }
    T* operator->() noexcept {
        RAFTKIT_ASSERT_SLOW(held_);
        return __builtin_addressof(value_);
    }
    const T* operator->() const noexcept {
        RAFTKIT_ASSERT_SLOW(held_);
        return __builtin_addressof(value_);
    }

private:
    union {
        T value_;
    };
    bool held_ = false;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
