#pragma once
// The encoder of typed::binary. docs/reference/serialization.md specifies the format.

#include <bit>
#include <cstdlib>
#include <cstring>
#include <vector>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/typed/detail/binary_types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::binary_format {

/// Returns the bits of a float or double. Every NaN gives the same bits, because processors differ
/// in the NaN that they compute.
template <class Float>
auto canonical_bits(Float value) noexcept {
    using bits_type = std::conditional_t<sizeof(Float) == 4, u32, u64>;
    constexpr auto infinity =
        static_cast<bits_type>(sizeof(Float) == 4 ? 0xffULL << 23 : 0x7ffULL << 52);
    const auto bits = std::bit_cast<bits_type>(value);
    const bool is_nan = bits << 1 > infinity << 1;
    return is_nan ? infinity | infinity >> 1 : bits;
}

/// Compares two encodings of the same type. Neither can be a proper prefix of the other.
inline int compare_encodings(byte_span a, byte_span b) noexcept {
    return std::memcmp(a.data(), b.data(), a.size() < b.size() ? a.size() : b.size());
}

/// The encoding of one element of a container that is sorted by bytes.
struct encoded_element {
    byte_span sort_key;  // starts at the element's first byte
    std::size_t size;
};

/// Sorts the descriptors of the elements in one buffer, keeping the order of equal sort keys.
inline void order_elements(std::vector<encoded_element>& elements) noexcept {
    std::qsort(elements.data(), elements.size(), sizeof(encoded_element),
               [](const void* first, const void* second) {
                   const byte_span a = static_cast<const encoded_element*>(first)->sort_key;
                   const byte_span b = static_cast<const encoded_element*>(second)->sort_key;
                   const int order = compare_encodings(a, b);
                   return order != 0 ? order : int{a.data() > b.data()} - int{a.data() < b.data()};
               });
}

/// Sorts adjacent encoded elements in place, keeping the order of those with equal sort keys.
inline void sort_elements(std::vector<encoded_element>& elements, mutable_byte_span all) {
    if (elements.size() < 2) return;
    order_elements(elements);
    const std::vector<std::byte> unsorted(all.begin(), all.end());
    byte_writer sorted(all);
    for (const encoded_element& each : elements) {
        sorted.put_bytes({unsorted.data() + (each.sort_key.data() - all.data()), each.size});
    }
}

/// Traverses a value. If `Writes` is true, the encoder writes the value's bytes. Otherwise it only
/// measures their number, the value's version and its depth. With a `Sink`, which is the block_sink
/// of binary_stream.hpp, the encoder writes to a stream instead of a buffer.
template <bool Writes, class Sink = std::nullptr_t>
class encoder {
    template <bool, class>
    friend class encoder;
    static constexpr bool streams = !std::is_null_pointer_v<Sink>;

public:
    explicit encoder(mutable_byte_span into = {}) noexcept : into_(into) {}
    explicit encoder(Sink& sink) noexcept : sink_(&sink) {}

    std::size_t size() const noexcept { return size_; }
    u32 version() const noexcept { return version_; }
    bool too_deep() const noexcept { return too_deep_; }
    /// Returns true if only decoding can show whether the value survives a round trip.
    bool needs_trial() const noexcept { return needs_trial_; }
    /// Returns a hash of the bounded containers' capacities, which is independent of their order.
    u64 capacities() const noexcept { return capacities_; }

    template <class T>
    void put(const T& value) {
        if constexpr (raw_byte<T> || std::is_same_v<T, bool>) {
            put_bytes(&value, 1);
        } else if constexpr (integer<T> && std::is_signed_v<T>) {
            put_signed<u64>(i64{value});
        } else if constexpr (integer<T>) {
            put_varint(u64{value});
        } else if constexpr (among<T, float, double>) {
            const auto bits = canonical_bits(value);
            put_bytes(&bits, sizeof bits);
        } else if constexpr (fixed_enum<T>) {
            put(static_cast<std::underlying_type_t<T>>(value));
        } else if constexpr (is_instance<T, ordinal>) {
            put(value.value);
        } else if constexpr (among<T, duration, instant>) {
            put(value.ns);
        } else if constexpr (standard_duration<T>) {
            if constexpr (tick_ns<T> != 0) {
                put_signed<u128>(value.count() * tick_ns<T>);
            } else {
                put(value.count());
            }
        } else if constexpr (time_point<T>) {
            put(value.time_since_epoch());
        } else if constexpr (is_instance<T, std::optional>) {
            put(value.has_value());
            if (value) put(*value);
        } else if constexpr (is_instance<T, std::variant>) {
            RAFTKIT_ASSERT(!value.valueless_by_exception());
            put_varint(value.index());
            put_alternative(value, std::make_index_sequence<std::variant_size_v<T>>());
        } else if constexpr (is_fixed_array<T>) {
            put_elements(value);
        } else if constexpr (sequence<T> || associative<T>) {
            check_container<T>();
            if constexpr (!always_rebuilt<T>) needs_trial_ = true;
            if constexpr (bounded<T>) capacities_ += prng(value.capacity()).next();
            // The decoder rejects a container at this depth. Omitting its elements limits the
            // recursion, which could otherwise overflow the stack.
            if (depth_ == depth_max) {
                too_deep_ = true;
                return put_varint(0U);
            }
            ++depth_;
            put_elements(value);
            --depth_;
        } else if constexpr (tuple<T> || plain_struct<T>) {
            visit_record(value, [this](const auto&... fields) { this->put_fields(fields...); });
        } else {
            reject_type<T>();
        }
    }

    /// Sets the number of containers that enclose the following values.
    void set_depth(u32 depth) noexcept { depth_ = depth; }
    /// Returns true if the stream accepts no more bytes.
    bool is_stopped() const noexcept {
        if constexpr (streams) return sink_->is_stopped();
        return false;
    }

private:
    void put_bytes(const void* from, std::size_t count) noexcept(!streams) {
        if constexpr (streams) {
            sink_->write(from, count);
        } else if constexpr (Writes) {
            RAFTKIT_ASSERT(count <= into_.size() - size_);
            if (count != 0) std::memcpy(into_.data() + size_, from, count);
        }
        size_ += count;
    }

    template <class Unsigned>
    void put_varint(Unsigned number) noexcept(!streams) {
        for (; number >= 0x80; number >>= 7) put(static_cast<u8>(number | 0x80));
        put(static_cast<u8>(number));
    }

    template <class Unsigned, class Signed>
    void put_signed(Signed number) noexcept(!streams) {
        const Unsigned doubled = static_cast<Unsigned>(number) << 1;
        put_varint(number < 0 ? ~doubled : doubled);
    }

    template <class Variant, std::size_t... Index>
    void put_alternative(const Variant& value, std::index_sequence<Index...> /*indexes*/) {
        ((value.index() == Index ? put(*std::get_if<Index>(&value)) : void()), ...);
    }

    template <class T>
    void put_elements(const T& all) {
        put_varint(std::size(all));
        if constexpr (byte_string<T>) {
            put_bytes(std::data(all), std::size(all));
        } else if constexpr (streams && sorted_by_bytes<T>) {
            stream_sorted(all);
        } else if constexpr (Writes && sorted_by_bytes<T>) {
            std::vector<encoded_element> elements;
            elements.reserve(all.size());
            const std::size_t first = size_;
            for (const auto& each : all) {
                const std::size_t start = size_, key_end = put_entry<T>(each);
                const std::size_t sorted_end = unordered<T> ? size_ : key_end;
                elements.push_back({into_.subspan(start, sorted_end - start), size_ - start});
            }
            sort_elements(elements, into_.subspan(first, size_ - first));
        } else if constexpr (associative<T>) {
            for (const auto& each : all) {
                if (is_stopped()) return;
                put_entry<T>(each);
            }
        } else if constexpr (sequence<T>) {
            // Naming the type converts the proxy that std::vector<bool> returns.
            for (auto at = all.begin(); at != all.end() && !is_stopped(); ++at)
                put<typename T::value_type>(*at);
        } else {
            for (const auto& each : all) {
                if (is_stopped()) return;
                put(each);
            }
        }
    }

    template <class T>
    void stream_sorted(const T& all) {
        typename Sink::sorter sorted(*sink_);
        encoder<false> measured;
        measured.depth_ = depth_;
        for (const auto& each : all) {
            if (is_stopped()) return;
            measured.size_ = 0;
            const std::size_t key_size = measured.template put_entry<T>(each),
                              size = measured.size_;
            encoder<true> element(sorted.add(size, unordered<T> ? size : key_size));
            element.depth_ = depth_;
            element.template put_entry<T>(each);
            size_ += size;
        }
        sorted.finish();
        version_ = std::max(version_, measured.version_);
        capacities_ += measured.capacities_;
        too_deep_ |= measured.too_deep_;
        needs_trial_ |= measured.needs_trial_;
    }

    /// Writes one element of a set or map, and returns the position after its key.
    template <class T>
    std::size_t put_entry(const typename T::value_type& entry) {
        if constexpr (map<T>) {
            put(entry.first);
            const std::size_t key_end = size_;
            put(entry.second);
            return key_end;
        } else {
            put(entry);
            return size_;
        }
    }

    template <class... Field>
    void put_fields(const Field&... fields) {
        check_field_order<Field...>();
        [[maybe_unused]] std::size_t count = 0, position = 0;
        ((++position, count = is_set(fields) ? position : count), ...);
        put_varint(count);
        position = 0;
        ((position++ < count ? put_field(fields) : void()), ...);
    }

    template <class Field>
    void put_field(const Field& field) {
        if constexpr (added_in<Field> != 0) {
            if (field && added_in<Field> > version_) version_ = added_in<Field>;
            put(field.as_optional());
        } else {
            put(field);
        }
    }

    mutable_byte_span into_;
    Sink* sink_ = nullptr;
    std::size_t size_ = 0;
    u32 version_ = 0;
    u32 depth_ = 0;
    u64 capacities_ = 0;
    bool too_deep_ = false, needs_trial_ = false;
};

}  // namespace detail::binary_format

RAFTKIT_NAMESPACE_END
