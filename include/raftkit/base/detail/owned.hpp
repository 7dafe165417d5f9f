#pragma once
// A substitute for std::unique_ptr, for private members. It avoids <memory>, which adds 0.2 s to
// the compilation of every translation unit, and the roughly forty functions that std::unique_ptr
// emits for each type. As with std::unique_ptr, the owning class must define its destructor and its
// move operations where `T` is a complete type.

#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class T>
class owned {
public:
    owned() noexcept = default;
    explicit owned(T* object) noexcept : object_(object) {}
    owned(owned&& other) noexcept : object_(other.release()) {}
    owned& operator=(owned&& other) noexcept {
        reset(other.release());
        return *this;
    }
    ~owned() { delete object_; }

    explicit operator bool() const noexcept { return object_ != nullptr; }
    T* operator->() const noexcept { return object_; }
    T& operator*() const noexcept { return *object_; }
    T* get() const noexcept { return object_; }

    [[nodiscard]] T* release() noexcept { return lean_exchange(object_, nullptr); }
    void reset(T* next = nullptr) noexcept { delete lean_exchange(object_, next); }

private:
    T* object_ = nullptr;
};

template <class T, class... Arguments>
owned<T> make_owned(Arguments&&... arguments) {
    return owned<T>(new T(static_cast<Arguments&&>(arguments)...));
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
