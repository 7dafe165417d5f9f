#pragma once
// An owning pointer to an object whose type is known only in another translation unit.

#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class erased_ptr {
public:
    erased_ptr() noexcept = default;
    // Takes ownership of `object`, which must have been created with `new`.
    template <class T>
    explicit erased_ptr(T* object) noexcept : object_(object), destroy_(&destroy<T>) {}
    erased_ptr(erased_ptr&& other) noexcept
        : object_(lean_exchange(other.object_, nullptr)), destroy_(other.destroy_) {}
    erased_ptr& operator=(erased_ptr&& other) noexcept {
        lean_swap(object_, other.object_);
        lean_swap(destroy_, other.destroy_);
        return *this;
    }
    ~erased_ptr() {
        if (object_ != nullptr) destroy_(object_);
    }

    void* get() const noexcept { return object_; }

private:
    template <class T>
    static void destroy(void* object) noexcept {
        delete static_cast<T*>(object);
    }

    void* object_ = nullptr;
    void (*destroy_)(void*) noexcept = nullptr;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
