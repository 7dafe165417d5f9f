#pragma once
// A type-erased proxy for a snapshot reader of any store. In precompiled mode, it lets impl.cpp
// read the snapshot that the user passes to bootstrap_from() or replace_state(). The handle of
// open() uses it in both modes.

#include <utility>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/node/detail/compiled/erased_ptr.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class reader_proxy : public type_erased_proxy {
public:
    struct calls {
        const snapshot_manifest& (*manifest)(const void*) noexcept;
        result<chunk> (*read)(void*, u32 section, u64 offset, u32 bytes_max);
    };

    // `owner` owns `reader`, or is empty if the caller keeps the reader alive.
    reader_proxy(void* reader, const calls& table, erased_ptr owner = {}) noexcept
        : reader_(reader), calls_(&table), owner_(std::move(owner)) {}

    const snapshot_manifest& manifest() const noexcept { return calls_->manifest(reader_); }
    // This function is a template so that only its callers instantiate result<chunk>.
    template <class Calls = calls>
    auto read(u32 section, u64 offset, u32 bytes_max) {
        const Calls& table = *calls_;
        return table.read(reader_, section, offset, bytes_max);
    }

private:
    void* reader_;
    const calls* calls_;
    erased_ptr owner_;
};

template <class Reader>
inline constexpr reader_proxy::calls reader_calls_of{
    [](const void* self) noexcept -> const snapshot_manifest& {
        return static_cast<const Reader*>(self)->manifest();
    },
    [](void* self, u32 section, u64 offset, u32 bytes_max) {
        return static_cast<Reader*>(self)->read(section, offset, bytes_max);
    }};

template <class Reader>
reader_proxy make_reader_proxy(Reader reader) {
    auto* const object = new Reader(std::move(reader));
    return {object, reader_calls_of<Reader>, erased_ptr(object)};
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
