#pragma once
// Writes a typed delta by comparing two copies of a state.
//
// An element that two containers share is unchanged, because only a sole owner modifies one. The
// comparison therefore looks at addresses and never at values, and skips shared subtrees. It needs
// no record of the writes, so it is also correct after an assignment, a swap or a failed save.

#include <cstddef>
#include <iterator>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include <raftkit/typed/detail/cow_tree.hpp>
#include <raftkit/typed/detail/delta_format.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::binary_format {

/// Calls `visit(old, now)` in order for each key whose element the two containers do not share,
/// until it returns false. Each argument is null if that container lacks the key.
template <class T, class Visitor>
void visit_differences(const T& base, const T& current, const Visitor& visit) {
    const auto less = current.value_comp();
    auto a = base.begin(), b = current.begin();
    while (a != base.end() || b != current.end()) {
        const auto* old = a != base.end() ? std::addressof(*a) : nullptr;
        const auto* now = b != current.end() ? std::addressof(*b) : nullptr;
        if (old == now) {
            cow::tree<typename T::value_type>::skip_shared(a, b);
            continue;
        }
        if (old != nullptr && now != nullptr) {
            if (less(*old, *now)) {
                now = nullptr;
            } else if (less(*now, *old)) {
                old = nullptr;
            }
        }
        if (!visit(old, now)) return;
        if (old != nullptr) ++a;
        if (now != nullptr) ++b;
    }
}

template <class Encoder>
class delta_writer {
public:
    explicit delta_writer(Encoder& to) noexcept : to_(to) {}

    /// Writes one delta. Returns false if it replaces every container, and thus saves nothing.
    template <class T>
    bool write(const T& base, const T& current) {
        for (const char each : delta_magic) to_.put(each);
        patch(base, current);
        return reuses_base_;
    }
    /// Returns true if only applying the delta can show whether it restores the value.
    bool needs_trial() const noexcept { return has_inexact_keys_ || to_.needs_trial(); }

private:
    template <class T>
    static constexpr bool patches_values =
        requires { requires holds_copy_on_write<typename T::mapped_type>(); };

    template <class T>
    void replace(const T& current) {
        to_.put(patch_kind::value);
        to_.put(current);
    }
    template <class T>
    void patch([[maybe_unused]] const T& base, const T& current) {
        if constexpr (!holds_copy_on_write<T>()) {
            replace(current);
        } else if constexpr (is_copy_on_write<T>) {
            if (depth_ == delta_depth_max || !is_worth_patching(base, current))
                return replace(current);
            patch_elements(base, current);
        } else if constexpr (is_instance<T, std::optional>) {
            if (!base || !current) return replace(current);
            to_.put(patch_kind::optional);
            patch(*base, *current);
        } else if constexpr (is_fixed_array<T>) {
            to_.put(patch_kind::fields);
            to_.put(u64{std::size(current)});
            for (std::size_t k = 0; k < std::size(current); ++k) patch(base[k], current[k]);
        } else {
            const auto tie = [](const auto&... fields) { return std::tie(fields...); };
            const auto old = binary_format::visit_record(base, tie);
            patch_fields(old, binary_format::visit_record(current, tie),
                         std::make_index_sequence<std::tuple_size_v<decltype(old)>>());
        }
    }

    // As in a full value, unset fields at the end are omitted, so older versions can read the rest.
    template <class Fields, std::size_t... Index>
    void patch_fields(const Fields& base, const Fields& current,
                      std::index_sequence<Index...> /*indexes*/) {
        u64 count = 0;
        ((count = binary_format::is_set(std::get<Index>(current)) ? Index + 1 : count), ...);
        to_.put(patch_kind::fields);
        to_.put(count);
        ((Index < count ? patch(binary_format::stored_form(std::get<Index>(base)),
                                binary_format::stored_form(std::get<Index>(current)))
                        : void()),
         ...);
    }

    /// Returns true if a patch would list fewer elements than the container has.
    template <class T>
    static bool is_worth_patching(const T& base, const T& current) {
        std::size_t listed = 0;
        binary_format::visit_differences(base, current, [&](const auto* old, const auto* now) {
            if (!patches_values<T> || old == nullptr || now == nullptr) ++listed;
            return listed < current.size();
        });
        return listed < current.size();
    }
    template <class T>
    void patch_elements(const T& base, const T& current) {
        reuses_base_ = true;
        has_inexact_keys_ |= !always_rebuilt<T>;
        to_.put(patch_kind::elements);
        to_.set_depth(++depth_);
        binary_format::visit_differences(base, current, [this](const auto* old, const auto* now) {
            this->template change_element<T>(old, now);
            return !to_.is_stopped();
        });
        to_.set_depth(--depth_);
        to_.put(change_kind::end);
        to_.put(u64{current.size()});
    }
    template <class T>
    void change_element(const typename T::value_type* old, const typename T::value_type* now) {
        if constexpr (patches_values<T>) {
            if (old != nullptr && now != nullptr && encoded(old->first) == encoded(now->first)) {
                to_.put(change_kind::patch);
                to_.put(now->first);
                return patch(old->second, now->second);
            }
        }
        to_.put(now != nullptr ? change_kind::put : change_kind::erase);
        const auto& element = now != nullptr ? *now : *old;
        if constexpr (map<T>) {
            to_.put(element.first);
            if (now != nullptr) to_.put(element.second);
        } else {
            to_.put(element);
        }
    }
    template <class Key>
    static std::vector<std::byte> encoded(const Key& key) {
        std::vector<std::byte> bytes(typed::binary::size(key));
        typed::binary::encode(key, bytes);
        return bytes;
    }

    Encoder& to_;
    u32 depth_ = 0;
    bool reuses_base_ = false, has_inexact_keys_ = false;
};

}  // namespace detail::binary_format
RAFTKIT_NAMESPACE_END
