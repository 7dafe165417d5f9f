#pragma once
// Chunks that only the owner of a key can read or make: authenticated encryption by a cipher of the
// program's choice (chunk_cipher), so that the kit needs no cryptography of its own. The place of a
// chunk is bound to it: one that was moved inside a snapshot, or comes from another one, does not
// open. A wrong key, an unknown one and a forged byte are all `unauthentic`.
//
// Snapshots remember the id of their key (`detail` of such an error). To change keys, let the
// cipher's key() name the new one, and keep the old ones until no snapshot needs them.
// adapters/sodium_cipher.hpp is such a cipher.

#include <array>
#include <utility>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/concepts/codec.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace codec {

// A refinement: it knows better why seal() or open() said no, such as which file lacks the key. The
// error is `unauthentic`, with the key's id as its `detail`.
template <class C>
concept explaining_cipher = chunk_cipher<C> && requires(const C& c, u64 key) {
    { c.refusal(key) } noexcept -> std::same_as<error>;
};

template <chunk_cipher Cipher>
class sealed {
public:
    static constexpr u32 id = Cipher::id;

    sealed() = default;
    explicit sealed(Cipher with) : cipher_(std::move(with)) {}

    u64 key() const noexcept { return cipher_.key(); }
    constexpr u32 room(u32 bytes) const noexcept { return bytes + Cipher::overhead; }

    result<u32> encode(const chunk_place& at, byte_span plain, mutable_byte_span into) noexcept {
        const std::size_t size = plain.size() + Cipher::overhead;
        if (size > into.size())
            return error{errc::too_large, 0, detail::store_errors.sealed_no_space, size};
        if (!cipher_.seal(at.key, bound_to(at), plain, into.first(size)))
            return refusal(at.key, detail::store_errors.sealed_no_key);
        return static_cast<u32>(size);
    }
    result<u32> decode(const chunk_place& at, byte_span coded, mutable_byte_span into) noexcept {
        const std::size_t size = coded.size() - Cipher::overhead;
        if (coded.size() < Cipher::overhead || size > into.size())
            return error{errc::corrupt, 0, detail::store_errors.sealed_length, coded.size()};
        if (!cipher_.open(at.key, bound_to(at), coded, into.first(size)))
            return refusal(at.key, detail::store_errors.sealed_unauthentic);
        return static_cast<u32>(size);
    }

private:
    error refusal(u64 with, const char* otherwise) const noexcept {
        if constexpr (explaining_cipher<Cipher>) return cipher_.refusal(with);
        return {errc::unauthentic, 0, otherwise, with};
    }
    static std::array<std::byte, 44> bound_to(const chunk_place& at) noexcept {
        std::array<std::byte, 44> bytes;
        byte_writer out(bytes);
        out.put(at.snapshot.at.index);
        out.put(at.snapshot.at.term);
        out.put_u64(at.snapshot.nonce);
        out.put_u32(at.section);
        out.put_u64(at.number);
        out.put_u64(at.key);
        return bytes;
    }

    Cipher cipher_;
};

}  // namespace codec

RAFTKIT_NAMESPACE_END
