#pragma once
// The decoder of typed::binary. It accepts exactly the bytes that the encoder can write.

#include <bit>
#include <cstring>
#include <limits>
#include <string>

#include <raftkit/base/detail/errors/serialization.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/typed/detail/binary_encoder.hpp>
#include <raftkit/typed/detail/scratch.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::binary_format {

/// Decodes one value. Each private function returns false after it has recorded an error.
///
/// With a `Source`, which is the byte_input of streams.hpp, the decoder reads from a stream. A
/// corrupt count then cannot be compared with the input's size, so containers grow only as their
/// elements arrive.
template <class Source = void>
class decoder {
    static constexpr bool streams = !std::is_void_v<Source>;

public:
    explicit decoder(byte_span from) noexcept : from_(from) {}
    explicit decoder(Source* source) noexcept : source_(source), from_(source->window()) {}

    /// Decodes a value that must be the last one of the input.
    template <class T>
    result<void> decode(T& value) {
        if (decode_next(value) && !at_end()) fail(serialization_errors.trailing_bytes);
        return failure_;
    }
    /// Decodes a value that other bytes may follow.
    template <class T>
    result<void> decode_next(T& value) {
        take(value);
        return failure_;
    }
    bool at_end() noexcept { return left() == 0 && !refill(); }
    u64 offset() const noexcept { return discarded_ + at_; }

private:
    /// A half-open range of offsets in the input.
    struct extent {
        u64 begin = 0, end = 0;
    };

    template <class T>
    bool take(const T& /*value*/) {
        reject_type<const T>();
        return false;
    }

#pragma GCC diagnostic push
#ifndef __clang__  // With -O2, g++ 12 wrongly reports a read from an empty std::optional.
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#endif
    template <class T>
    bool take(T& value) {
        if constexpr (raw_byte<T>) {
            return take_bytes(&value, 1);
        } else if constexpr (integer<T> && std::is_signed_v<T>) {
            i64 number = 0;
            return take_signed<u64>(number) && narrow(number, value);
        } else if constexpr (integer<T>) {
            u64 number = 0;
            return take_varint(number) && narrow(number, value);
        } else if constexpr (among<T, float, double>) {
            decltype(canonical_bits(value)) bits = 0;
            if (!take_bytes(&bits, sizeof bits)) return false;
            value = std::bit_cast<T>(bits);
            return canonical_bits(value) == bits || fail(serialization_errors.not_canonical);
        } else if constexpr (fixed_enum<T>) {
            return take_as<std::underlying_type_t<T>>(value);
        } else if constexpr (is_instance<T, ordinal>) {
            return take(value.value);
        } else if constexpr (among<T, duration, instant>) {
            return take(value.ns);
        } else if constexpr (standard_duration<T>) {
            return take_duration(value);
        } else if constexpr (time_point<T>) {
            return take_as<typename T::duration>(value);
        } else if constexpr (is_instance<T, std::optional>) {
            bool present = false;
            value.reset();
            return take(present) && (!present || take(emplace_value(value)));
        } else if constexpr (is_instance<T, std::variant>) {
            return take_alternative(value, std::make_index_sequence<std::variant_size_v<T>>());
        } else if constexpr (is_fixed_array<T>) {
            return take_array(value);
        } else if constexpr (sequence<T> || associative<T>) {
            return take_container(value);
        } else if constexpr (tuple<T> || plain_struct<T>) {
            return visit_record(value,
                                [this](auto&... fields) { return this->take_fields(fields...); });
        } else {
            reject_type<T>();
            return false;
        }
    }
#pragma GCC diagnostic pop

    std::size_t left() const noexcept { return from_.size() - at_; }
    byte_span bytes_of(extent part) const noexcept {
        return from_.subspan(part.begin - discarded_, part.end - part.begin);
    }
    bool has_all_input() const noexcept {
        if constexpr (streams) return source_->is_complete();
        return true;
    }

    /// Waits for more input. Returns false, without recording an error, if there is none.
    bool refill() noexcept {
        if constexpr (streams) {
            if (has_all_input()) return false;
            const std::size_t unneeded = std::min(offset(), retain_from_) - discarded_;
            source_->advance(unneeded);
            from_ = source_->window();
            discarded_ += unneeded;
            at_ -= unneeded;
        }
        return left() != 0;
    }

    [[gnu::cold]] bool fail(const char* where) noexcept {
        failure_ = error{errc::incompatible, 0, where, offset()};
        return false;
    }

    bool take_bytes(void* into, std::size_t count) noexcept {
        if (count > left()) {
            if constexpr (streams) return take_across_windows(static_cast<std::byte*>(into), count);
            return fail(serialization_errors.truncated);
        }
        if (count != 0) std::memcpy(into, from_.data() + at_, count);
        at_ += count;
        return true;
    }

    [[gnu::noinline]] bool take_across_windows(std::byte* into, std::size_t count) noexcept {
        for (std::size_t done = 0; done < count;) {
            if (at_end()) return fail(serialization_errors.truncated);
            const std::size_t part = std::min(count - done, left());
            take_bytes(into + done, part);
            done += part;
        }
        return true;
    }

    template <class Unsigned>
    bool take_varint(Unsigned& number) noexcept {
        if (left() == 0 || from_[at_] >= std::byte{0x80}) return take_long_varint(number);
        number = static_cast<u8>(from_[at_++]);
        return true;
    }
    template <class Unsigned>
    [[gnu::noinline]] bool take_long_varint(Unsigned& number) noexcept {
        constexpr unsigned width = 8 * sizeof number;
        number = 0;
        for (unsigned shift = 0;; shift += 7) {
            u8 byte = 0;
            if (!take_bytes(&byte, 1)) return false;
            if (shift + 7 > width && byte >> (width - shift) != 0) {
                return fail(serialization_errors.out_of_range);
            }
            number |= static_cast<Unsigned>(byte & 0x7f) << shift;
            if (byte < 0x80)
                return byte != 0 || shift == 0 || fail(serialization_errors.not_canonical);
        }
    }

    template <class Unsigned, class Signed>
    bool take_signed(Signed& number) noexcept {
        Unsigned zigzag = 0;
        if (!take_varint(zigzag)) return false;
        number = static_cast<Signed>((zigzag & 1) != 0 ? ~(zigzag >> 1) : zigzag >> 1);
        return true;
    }

    template <class Wide, class Narrow>
    bool narrow(Wide number, Narrow& into) noexcept {
        into = static_cast<Narrow>(number);
        return static_cast<Wide>(into) == number || fail(serialization_errors.out_of_range);
    }

    template <class Stored, class T>
    bool take_as(T& value) {
        Stored stored{};
        if (!take(stored)) return false;
        value = static_cast<T>(stored);
        return true;
    }

    template <class T>
    bool take_duration(T& value) noexcept {
        if constexpr (tick_ns<T> != 0) {
            i128 ns = 0;
            typename T::rep ticks = 0;
            if (!take_signed<u128>(ns) || !narrow(ns / tick_ns<T>, ticks)) return false;
            value = T(ticks);
            return ticks * tick_ns<T> == ns || fail(serialization_errors.out_of_range);
        } else {
            return take_as<typename T::rep>(value);
        }
    }

    template <class Variant, std::size_t... Index>
    bool take_alternative(Variant& value, std::index_sequence<Index...> /*indexes*/) {
        u64 index = 0;
        if (!take_varint(index)) return false;
        if (index >= sizeof...(Index)) return fail(serialization_errors.unknown_alternative);
        return ((index == Index && take(emplace_alternative<Index>(value))) || ...);
    }

    // A small value is moved from a temporary, because compilers can fail to see that a nested
    // struct with default member initializers is default-constructible.
    template <class T>
    static constexpr bool built_in_place =
        sizeof(T) > scratch_bytes_max&& std::is_default_constructible_v<T>;

    template <class T>
    static T& emplace_value(std::optional<T>& into) {
        if constexpr (built_in_place<T>) {
            return into.emplace();
        } else {
            return into.emplace(std::move(*scratch<T>()));
        }
    }

    template <std::size_t Index, class Variant,
              class T = std::variant_alternative_t<Index, Variant>>
    static T& emplace_alternative(Variant& into) {
        if constexpr (built_in_place<T>) {
            return into.template emplace<Index>();
        } else {
            return into.template emplace<Index>(std::move(*scratch<T>()));
        }
    }

    template <class T>
    bool take_array(T& all) {
        u64 count = 0;
        if (!take_varint(count)) return false;
        if (count != std::size(all)) return fail(serialization_errors.wrong_length);
        if constexpr (byte_string<T>) {
            return take_bytes(std::data(all), count);
        } else {
            for (auto& each : all) {
                if (!take(each)) return false;
            }
            return true;
        }
    }

    template <class T>
    bool take_container(T& all) {
        check_container<T>();
        u64 count = 0;
        if (!take_varint(count)) return false;
        // Every element takes at least one byte.
        if (count > left() && has_all_input()) return fail(serialization_errors.truncated);
        if (++depth_ > depth_max) return fail(serialization_errors.too_deep);
        const u64 stored = count;
        all.clear();
        if constexpr (byte_string<T>) {
            if (!take_string(all, count)) return false;
        } else if constexpr (sequence<T>) {
            for (; count != 0; --count) {
                scratch<typename T::value_type> element;
                if (!take(*element)) return false;
                all.push_back(std::move(*element));
            }
        } else {
            const u64 retained = retain_from_;
            for (extent sort_key{offset(), offset()}; count != 0; --count) {
                if constexpr (sorted_by_bytes<T>) retain_from_ = std::min(retained, sort_key.begin);
                if (!take_entry(all, sort_key)) return false;
            }
            retain_from_ = retained;
        }
        --depth_;
        return u64(all.size()) == stored || fail(serialization_errors.lossy_container);
    }

    template <class T>
    bool take_string(T& all, u64 count) {
        if constexpr (std::is_same_v<T, std::string>) {
            if (count <= left()) {
                all.append(as_text(from_.subspan(at_, count)));
                at_ += count;
                return true;
            }
        }
        if constexpr (streams && requires { all.reserve(count); }) {
            if (count > left() && count <= source_->size_hint()) all.reserve(count);
        }
        for (u64 done = 0; done < count;) {
            if (at_end()) return fail(serialization_errors.truncated);
            const u64 size = std::min<u64>(count, done + left());
            all.resize(size);
            if (u64(all.size()) != size) return fail(serialization_errors.lossy_container);
            take_bytes(all.data() + done, size - done);
            done = size;
        }
        return true;
    }

    /// Adds one element to a set or map. `previous` holds the sort key of the preceding element.
    template <class T>
    bool take_entry(T& all, extent& previous) {
        const u64 start = offset(), old_size = all.size();
        scratch<typename T::key_type> key;
        if (!take(*key)) return false;
        const u64 key_end = offset();
        typename T::iterator inserted;
        if constexpr (map<T>) {
            scratch<typename T::mapped_type> mapped;
            if (!take(*mapped)) return false;
            inserted = all.emplace_hint(all.end(), std::move(*key), std::move(*mapped));
        } else {
            inserted = all.emplace_hint(all.end(), std::move(*key));
        }
        if (all.size() == old_size) return fail(serialization_errors.duplicate_key);
        bool in_order = false;
        if constexpr (sorted_by_bytes<T>) {
            const extent sort_key{start, unordered<T> ? offset() : key_end};
            in_order = previous.begin == previous.end ||
                       compare_encodings(bytes_of(previous), bytes_of(sort_key)) <= 0;
            previous = sort_key;
        } else {
            in_order = inserted == --all.end();
        }
        return in_order || fail(serialization_errors.not_canonical);
    }

    template <class... Field>
    bool take_fields(Field&... fields) {
        check_field_order<Field...>();
        u64 count = 0;
        if (!take_varint(count)) return false;
        if (count > sizeof...(Field)) return fail(serialization_errors.unknown_field);
        [[maybe_unused]] u64 position = 0;
        return (take_field(fields, ++position, count) && ...);
    }

    /// Decodes the field at `position`, counted from 1, of a struct that was stored with `count`.
    template <class Field>
    bool take_field(Field& field, u64 position, u64 count) {
        if constexpr (added_in<Field> != 0) {
            field.reset();
            if (position > count) return true;
            if (!take(field.as_optional())) return false;
            return field.has_value() || position < count ||
                   fail(serialization_errors.not_canonical);
        } else {
            return position <= count ? take(field) : fail(serialization_errors.missing_field);
        }
    }

    Source* source_ = nullptr;
    byte_span from_;
    std::size_t at_ = 0;
    u64 discarded_ = 0;          // The number of bytes that precede `from_` in the input.
    u64 retain_from_ = ~u64{0};  // The offset of the first sort key that is still to be compared.
    u32 depth_ = 0;
    error failure_;
};

}  // namespace detail::binary_format

RAFTKIT_NAMESPACE_END
