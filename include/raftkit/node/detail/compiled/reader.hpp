#pragma once
// A snapshot's reader as the compiled part sees it: what a store's open() gave, of whatever store.

#include <utility>

#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class reader_stand_in : public stand_in {
public:
    struct calls {
        const snapshot_manifest& (*manifest)(const void*) noexcept;
        result<chunk> (*read)(void*, u32 section, u64 offset, u32 bytes_max);
        void (*destroy)(void*) noexcept;
    };

    // The reader stays with the caller, or lives as long as this does.
    reader_stand_in(void* reader, const calls& how, bool owns) noexcept
        : reader_(reader), calls_(&how), owns_(owns) {}
    reader_stand_in(reader_stand_in&& other) noexcept
        : reader_(other.reader_), calls_(other.calls_), owns_(lean_exchange(other.owns_, false)) {}
    reader_stand_in& operator=(reader_stand_in&& other) noexcept {
        lean_swap(reader_, other.reader_);
        lean_swap(calls_, other.calls_);
        lean_swap(owns_, other.owns_);
        return *this;
    }
    ~reader_stand_in() {
        if (owns_) calls_->destroy(reader_);
    }

    const snapshot_manifest& manifest() const noexcept { return calls_->manifest(reader_); }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max);

private:
    void* reader_;
    const calls* calls_;
    bool owns_;
};

template <class Reader>
inline constexpr reader_stand_in::calls reader_calls_of{
    [](const void* self) noexcept -> const snapshot_manifest& {
        return static_cast<const Reader*>(self)->manifest();
    },
    [](void* self, u32 section, u64 offset, u32 bytes_max) {
        return static_cast<Reader*>(self)->read(section, offset, bytes_max);
    },
    [](void* self) noexcept { delete static_cast<Reader*>(self); }};

template <class Reader>
reader_stand_in lend(Reader& reader) noexcept {
    return {&reader, reader_calls_of<Reader>, false};
}
template <class Reader>
reader_stand_in give(Reader reader) {
    return {new Reader(std::move(reader)), reader_calls_of<Reader>, true};
}

}  // namespace detail

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/compiled/impl/reader.hpp>
#endif
