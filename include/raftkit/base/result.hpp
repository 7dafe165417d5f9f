#pragma once
// A value or an error; the kit's only error channel. It is [[nodiscard]], never throws and never
// allocates, and works with -fno-exceptions. A program has dozens of these types, and a union with
// a flag costs the compiler a fraction of what a std::variant does. Casts stand for std::move,
// which without optimization is one more function for each type.
//
// It has the members of std::expected, too. One differs: value() of an error ends the process.

#include <new>
#include <type_traits>
#include <utility>
#if __cplusplus > 202002L && __has_include(<expected>)
#include <expected>
#endif

#include <raftkit/base/assert.hpp>
#include <raftkit/base/error.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class T>
class result;

namespace detail {

[[noreturn, gnu::cold]] inline void no_value(error why) noexcept {
    std::fprintf(stderr,
                 "raftkit: value() of a result that holds the error %s (%s). Check has_value() "
                 "first; to_string(result.error()) explains the error\n",
                 name_of(why.code), why.where);
    std::abort();
}

// What `f` returns, as a result.
template <class F, class... Value>
auto result_of_call(F&& f, Value&&... value) {
    using made = std::remove_cvref_t<std::invoke_result_t<F, Value...>>;
    if constexpr (std::is_void_v<made>) {
        std::forward<F>(f)(std::forward<Value>(value)...);
        return result<made>();
    } else {
        return result<made>(std::forward<F>(f)(std::forward<Value>(value)...));
    }
}

// An error that makes room for a value; it is back if making the value throws.
class replaced_error {
public:
    explicit replaced_error(error& at) noexcept : at_(at), was_(at) {}
    replaced_error(const replaced_error&) = delete;
    replaced_error& operator=(const replaced_error&) = delete;
    ~replaced_error() {
        if (!done_) new (&at_) error(was_);
    }
    void done() noexcept { done_ = true; }

private:
    error& at_;
    error was_;
    bool done_ = false;
};

}  // namespace detail

// Can be copied, moved and assigned as T can; trivially copyable if T is.
template <class T>
class [[nodiscard]] result {
    // The compiler's own traits: those of the library are several classes each, for each T.
    static constexpr bool plain = __is_trivially_copyable(T);
    static constexpr bool copies = !plain && __is_constructible(T, const T&);
    static constexpr bool moves = !plain && __is_constructible(T, T&&);
    static constexpr bool moves_surely = __is_nothrow_constructible(T, T&&);
    static constexpr bool assigns_copy = __is_assignable(T&, const T&);
    static constexpr bool assigns_move = __is_assignable(T&, T&&);

public:
    using value_type = T;
    using error_type = raftkit::error;

    result(T value) : value_(static_cast<T&&>(value)), held_(true) {}
    result(error_type why) noexcept : why_(why), held_(false) { RAFTKIT_ASSERT(bool(why)); }

    // clang-format off
    result(const result&) requires plain = default;
    result(result&&) requires plain = default;
    result& operator=(const result&) requires plain = default;
    result& operator=(result&&) requires plain = default;
    ~result() requires plain = default;
    // clang-format on

    result(const result& other)
        requires copies
        : held_(other.held_) {
        if (held_) {
            new (&value_) T(other.value_);
        } else {
            new (&why_) error_type(other.why_);
        }
    }
    result(result&& other) noexcept(moves_surely)
        requires moves
        : held_(other.held_) {
        if (held_) {
            new (&value_) T(static_cast<T&&>(other.value_));
        } else {
            new (&why_) error_type(other.why_);
        }
    }
    result& operator=(const result& other)
        requires(copies && assigns_copy)
    {
        return *this = result(other);
    }
    result& operator=(result&& other) noexcept(moves_surely&& std::is_nothrow_move_assignable_v<T>)
        requires(moves && assigns_move)
    {
        if (held_ && other.held_) {
            value_ = static_cast<T&&>(other.value_);
        } else if (held_) {
            value_.~T();
            held_ = false;
            new (&why_) error_type(other.why_);
        } else if (other.held_) {
            take(static_cast<T&&>(other.value_));
        } else {
            why_ = other.why_;
        }
        return *this;
    }
    ~result()
        requires(!plain)
    {
        if (held_) value_.~T();
    }

    explicit operator bool() const noexcept { return held_; }
    // Requires: holds a value.
    T& operator*() & noexcept {
        RAFTKIT_ASSERT(held_);
        return value_;
    }
    const T& operator*() const& noexcept {
        RAFTKIT_ASSERT(held_);
        return value_;
    }
    T&& operator*() && noexcept {
        RAFTKIT_ASSERT(held_);
        return static_cast<T&&>(value_);
    }
    T* operator->() noexcept { return &**this; }
    const T* operator->() const noexcept { return &**this; }
    error_type why() const noexcept { return held_ ? error_type{} : why_; }

    bool has_value() const noexcept { return held_; }
    error_type error() const noexcept { return why(); }
    T& value() & noexcept {
        if (!held_) detail::no_value(why_);
        return value_;
    }
    const T& value() const& noexcept {
        if (!held_) detail::no_value(why_);
        return value_;
    }
    T&& value() && noexcept { return std::move(value()); }
    template <class Other = T>
    T value_or(Other&& other) const& {
        return held_ ? value_ : static_cast<T>(std::forward<Other>(other));
    }
    template <class Other = T>
    T value_or(Other&& other) && {
        return held_ ? static_cast<T&&>(value_) : static_cast<T>(std::forward<Other>(other));
    }
    // `f` takes the value and returns a result. An error is passed on without a call.
    template <class F>
    auto and_then(F&& f) & {
        return held_ ? std::forward<F>(f)(value_) : why_;
    }
    template <class F>
    auto and_then(F&& f) const& {
        return held_ ? std::forward<F>(f)(value_) : why_;
    }
    template <class F>
    auto and_then(F&& f) && {
        return held_ ? std::forward<F>(f)(static_cast<T&&>(value_)) : why_;
    }
    // The same for an `f` that returns a plain value, or nothing.
    template <class F>
    auto transform(F&& f) & {
        return held_ ? detail::result_of_call(std::forward<F>(f), value_) : why_;
    }
    template <class F>
    auto transform(F&& f) const& {
        return held_ ? detail::result_of_call(std::forward<F>(f), value_) : why_;
    }
    template <class F>
    auto transform(F&& f) && {
        return held_ ? detail::result_of_call(std::forward<F>(f), static_cast<T&&>(value_)) : why_;
    }
#if defined(__cpp_lib_expected)
    // Convert a result<bool> with `=` or `return`: in parentheses std::expected prefers
    // its own constructor, which takes operator bool for the value.
    operator std::expected<T, error_type>() const&
        requires std::is_copy_constructible_v<T>
    {
        if (held_) return value_;
        return std::unexpected(why_);
    }
    operator std::expected<T, error_type>() && {
        if (held_) return static_cast<T&&>(value_);
        return std::unexpected(why_);
    }
#endif

private:
    // Requires: holds an error.
    void take(T&& value) noexcept(moves_surely) {
        if constexpr (moves_surely) {
            new (&value_) T(static_cast<T&&>(value));
        } else {
            detail::replaced_error before(why_);
            new (&value_) T(static_cast<T&&>(value));
            before.done();
        }
        held_ = true;
    }

    union {
        T value_;
        error_type why_;
    };
    bool held_;
};

template <>
class [[nodiscard]] result<void> {
public:
    using value_type = void;
    using error_type = raftkit::error;

    result(error_type why = {}) noexcept : why_(why) {}
    explicit operator bool() const noexcept { return !why_; }
    error_type why() const noexcept { return why_; }

    bool has_value() const noexcept { return !why_; }
    error_type error() const noexcept { return why_; }
    void value() const noexcept {
        if (why_) detail::no_value(why_);
    }
    template <class F>
    auto and_then(F&& f) const {
        return why_ ? why_ : std::forward<F>(f)();
    }
    template <class F>
    auto transform(F&& f) const {
        return why_ ? why_ : detail::result_of_call(std::forward<F>(f));
    }
#if defined(__cpp_lib_expected)
    operator std::expected<void, error_type>() const noexcept {
        if (why_) return std::unexpected(why_);
        return {};
    }
#endif

private:
    error_type why_;
};

RAFTKIT_NAMESPACE_END
