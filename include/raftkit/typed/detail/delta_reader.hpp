#pragma once
// Applies typed deltas to a decoded state. The state may have standard containers where the writer
// had copy-on-write ones, so every typed state machine can restore a chain of deltas.

#include <iterator>
#include <optional>
#include <utility>

#include <raftkit/typed/detail/delta_format.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::binary_format {

template <class T>
concept has_unique_keys =
    is_copy_on_write<T> || (associative<T> && requires { typename T::insert_return_type; });

/// Each private function returns false after it has recorded an error.
template <class Source>
class delta_reader {
public:
    explicit delta_reader(decoder<Source> from) noexcept : from_(from) {}

    /// Decodes a value, and applies the deltas that follow it. Fails as apply_deltas() does.
    template <class T>
    error read_chain(T& value) {
        return take(value) ? apply_deltas(value) : failure_;
    }
    /// Applies deltas until the input ends. Fails with `incompatible` if one is malformed or does
    /// not match `value`, which is then valid but unspecified.
    template <class T>
    error apply_deltas(T& value) {
        while (!from_.at_end()) {
            const u64 start = from_.offset();
            for (const char expected : delta_magic) {
                char found = 0;
                if (!take(found) || found != expected)
                    return {errc::incompatible, 0, serialization_errors.trailing_bytes, start};
            }
            if (!patch(value)) return failure_;
        }
        return {};
    }

private:
    template <class T>
    bool take(T& value) {
        failure_ = from_.decode_next(value).why();
        return !failure_;
    }
    [[gnu::cold]] bool fail(const char* where = serialization_errors.invalid_delta) noexcept {
        failure_ = error{errc::incompatible, 0, where, from_.offset()};
        return false;
    }

    // The decoder has already reported a const field at compile time.
    template <class T>
    bool patch(const T& /*value*/) {
        return false;
    }
    template <class T>
    bool patch(T& value) {
        patch_kind kind{};
        if (!take(kind)) return false;
        if (kind == patch_kind::value) return take(value);
        if constexpr (has_unique_keys<T>) {
            if (kind == patch_kind::elements) return patch_elements(value);
        } else if constexpr (is_instance<T, std::optional>) {
            if (kind == patch_kind::optional && value) return patch(*value);
        } else if constexpr (is_fixed_array<T>) {
            if (kind == patch_kind::fields) return patch_array(value);
        } else if constexpr (record<T>) {
            const auto visit = [this](auto&... fields) { return this->patch_fields(fields...); };
            if (kind == patch_kind::fields) return binary_format::visit_record(value, visit);
        }
        return fail();
    }

    bool expect_size(u64 actual) {
        u64 stored = 0;
        return take(stored) && (stored == actual || fail());
    }
    template <class T>
    bool patch_array(T& all) {
        if (!expect_size(std::size(all))) return false;
        for (auto& each : all) {
            if (!patch(each)) return false;
        }
        return true;
    }

    template <class... Field>
    bool patch_fields(Field&... fields) {
        u64 count = 0;
        if (!take(count)) return false;
        if (count > sizeof...(Field)) return fail(serialization_errors.unknown_field);
        [[maybe_unused]] u64 position = 0;
        return ((position++ < count ? patch(binary_format::stored_form(fields)) : unset(fields)) &&
                ...);
    }
    template <class Field>
    bool unset([[maybe_unused]] Field& field) {
        if constexpr (added_in<Field> != 0) field.reset();
        return added_in<Field> != 0 || fail(serialization_errors.missing_field);
    }

    template <class T>
    bool patch_elements(T& all) {
        if (++depth_ > delta_depth_max) return fail();
        for (change_kind kind{};;) {
            if (!take(kind)) return false;
            if (kind == change_kind::end) break;
            scratch<typename T::key_type> key;
            if (!take(*key) || !change_element(all, kind, *key)) return false;
        }
        --depth_;
        return expect_size(all.size());
    }
    template <class T>
    bool change_element(T& all, change_kind kind, typename T::key_type& key) {
        const auto found = all.find(key);
        const bool is_present = found != all.end();
        if (kind == change_kind::put) {
            // The old key is replaced too, because it may be equivalent without being equal.
            if (is_present) all.erase(found);
            if constexpr (map<T>) {
                scratch<typename T::mapped_type> mapped;
                if (!take(*mapped)) return false;
                all.emplace_hint(all.end(), std::move(key), std::move(*mapped));
            } else {
                all.emplace_hint(all.end(), std::move(key));
            }
            return true;
        }
        if (!is_present) return fail();
        if constexpr (map<T> && is_copy_on_write<T>) {
            if (kind == change_kind::patch)
                return all.update(key, [this](auto& mapped) { return this->patch(mapped); });
        } else if constexpr (map<T>) {
            if (kind == change_kind::patch) return patch(found->second);
        }
        if (kind != change_kind::erase) return fail();
        all.erase(found);
        return true;
    }

    decoder<Source> from_;
    u32 depth_ = 0;
    error failure_;
};

}  // namespace detail::binary_format
RAFTKIT_NAMESPACE_END
