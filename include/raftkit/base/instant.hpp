#pragma once
// Monotonic time as plain numbers of nanoseconds. The kit never reads a clock outside the drives:
// every instant is handed in, so that a run can be replayed from its inputs.

#include <compare>
#include <limits>

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A std::chrono::duration, recognized without <chrono>, which is slow to compile.
template <class T>
concept chrono_duration = requires(const T& time) {
    T::period::num;
    T::period::den;
    static_cast<long double>(time.count());
};

// Arithmetic on time saturates at this many nanoseconds, about 292 years, in either direction.
inline constexpr i64 time_ns_max = std::numeric_limits<i64>::max();

[[gnu::always_inline]] constexpr i64 add_ns(i64 a, i64 b) noexcept {
    i64 sum = 0;
    if (!__builtin_add_overflow(a, b, &sum)) return sum;
    return b < 0 ? -time_ns_max : time_ns_max;
}
[[gnu::always_inline]] constexpr i64 subtract_ns(i64 a, i64 b) noexcept {
    i64 difference = 0;
    if (!__builtin_sub_overflow(a, b, &difference)) return difference;
    return b > 0 ? -time_ns_max : time_ns_max;
}
[[gnu::always_inline]] constexpr i64 multiply_ns(i64 a, i64 b) noexcept {
    i64 product = 0;
    if (!__builtin_mul_overflow(a, b, &product)) return product;
    return (a < 0) != (b < 0) ? -time_ns_max : time_ns_max;
}

}  // namespace detail

struct duration {
    i64 ns = 0;

    // To the nearest nanosecond. Saturates, so that `hours::max()` means "no limit"; NaN is 0.
    template <detail::chrono_duration Chrono>
    static constexpr duration from(Chrono time) noexcept {
        constexpr i64 most = std::numeric_limits<i64>::max();
        constexpr long double tick = 1e9L * Chrono::period::num / Chrono::period::den;
        const long double exact = static_cast<long double>(time.count()) * tick;
        constexpr auto limit = static_cast<long double>(most);
        if (exact > 0) return {exact < limit ? static_cast<i64>(exact + 0.5L) : most};
        if (exact < 0) return {exact > -limit ? static_cast<i64>(exact - 0.5L) : -most};
        return {};
    }
    // An aggregate can have no converting constructor, but `options.close_timeout = 5s` works.
    constexpr duration& operator=(detail::chrono_duration auto time) noexcept {
        ns = from(time).ns;
        return *this;
    }

    friend constexpr bool operator==(duration, duration) noexcept = default;
    friend constexpr auto operator<=>(duration, duration) noexcept = default;
    friend constexpr duration operator+(duration a, duration b) noexcept {
        return {detail::add_ns(a.ns, b.ns)};
    }
    friend constexpr duration operator-(duration a, duration b) noexcept {
        return {detail::subtract_ns(a.ns, b.ns)};
    }
    friend constexpr duration operator*(duration a, i64 times) noexcept {
        return {detail::multiply_ns(a.ns, times)};
    }
    friend constexpr duration operator/(duration a, i64 parts) noexcept { return {a.ns / parts}; }

    friend constexpr bool operator==(duration a, detail::chrono_duration auto b) noexcept {
        return a.ns == from(b).ns;
    }
    friend constexpr auto operator<=>(duration a, detail::chrono_duration auto b) noexcept {
        return a.ns <=> from(b).ns;
    }
    friend constexpr duration operator+(duration a, detail::chrono_duration auto b) noexcept {
        return a + from(b);
    }
    friend constexpr duration operator-(duration a, detail::chrono_duration auto b) noexcept {
        return a - from(b);
    }
};

struct instant {
    i64 ns = 0;
    friend constexpr auto operator<=>(instant, instant) noexcept = default;
    friend constexpr duration operator-(instant a, instant b) noexcept {
        return {detail::subtract_ns(a.ns, b.ns)};
    }
};

inline constexpr instant never{std::numeric_limits<i64>::max()};

// Saturates at `never`, so that "no deadline" survives arithmetic.
constexpr instant operator+(instant at, duration d) noexcept {
    return {detail::add_ns(at.ns, d.ns)};
}
constexpr instant operator-(instant at, duration d) noexcept {
    return at == never ? never : instant{detail::subtract_ns(at.ns, d.ns)};
}
constexpr instant operator+(instant at, detail::chrono_duration auto d) noexcept {
    return at + duration::from(d);
}
constexpr instant operator-(instant at, detail::chrono_duration auto d) noexcept {
    return at - duration::from(d);
}
constexpr instant earliest(instant a, instant b) noexcept { return a < b ? a : b; }

constexpr duration nanoseconds(i64 count) noexcept { return {count}; }
constexpr duration microseconds(i64 count) noexcept { return {detail::multiply_ns(count, 1'000)}; }
constexpr duration milliseconds(i64 count) noexcept {
    return {detail::multiply_ns(count, 1'000'000)};
}
constexpr duration seconds(i64 count) noexcept {
    return {detail::multiply_ns(count, 1'000'000'000)};
}
constexpr duration minutes(i64 count) noexcept {
    return {detail::multiply_ns(count, 60'000'000'000)};
}

namespace detail {

// A parameter that takes either kind of duration.
struct any_duration : duration {
    constexpr any_duration() noexcept = default;
    constexpr any_duration(duration time) noexcept : duration(time) {}
    constexpr any_duration(chrono_duration auto time) noexcept : duration(from(time)) {}
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
