#pragma once
// A codec that compresses, over libzstd 1.4 or later: link `-lzstd`.
//
//   coded<file_snapshots, codec::zstd> store(file_snapshots("data/snap"));
//   using both = codec::chain<codec::zstd, codec::sealed<my_cipher>>;  // compresses, then encrypts
//
// Each chunk by itself: a state in chunks of 256 KiB becomes a little larger than in one piece, and
// any part of it is read without the rest.

#include <zstd.h>
#include <zstd_errors.h>

#include <memory>
#include <utility>

#include <raftkit/concepts/codec.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct zstd_options {
    int level = 1;  // -7 (fastest) to 19 (smallest)
};

namespace codec {

class zstd {
public:
    static constexpr u32 id = 2;

    explicit zstd(zstd_options options = {}) noexcept : options_(options) {}
    zstd(const zstd& other) noexcept : zstd(other.options_) {}
    zstd(zstd&&) noexcept = default;
    zstd& operator=(zstd other) noexcept {
        std::swap(options_, other.options_);
        std::swap(packs_, other.packs_);
        std::swap(unpacks_, other.unpacks_);
        return *this;
    }

    u32 room(u32 bytes) const noexcept { return static_cast<u32>(ZSTD_compressBound(bytes)); }
    result<u32> encode(const chunk_place&, byte_span plain, mutable_byte_span into) noexcept {
        if (packs_ == nullptr) packs_.reset(ZSTD_createCCtx());
        if (packs_ == nullptr) return error{errc::no_space, 0, "codec::zstd: no memory"};
        return told(ZSTD_compressCCtx(packs_.get(), into.data(), into.size(), plain.data(),
                                      plain.size(), options_.level),
                    errc::too_large);
    }
    result<u32> decode(const chunk_place&, byte_span coded, mutable_byte_span into) noexcept {
        if (unpacks_ == nullptr) unpacks_.reset(ZSTD_createDCtx());
        if (unpacks_ == nullptr) return error{errc::no_space, 0, "codec::zstd: no memory"};
        return told(ZSTD_decompressDCtx(unpacks_.get(), into.data(), into.size(), coded.data(),
                                        coded.size()),
                    errc::corrupt);
    }

private:
    static result<u32> told(std::size_t size, errc failed) noexcept {
        if (!ZSTD_isError(size)) return static_cast<u32>(size);
        const ZSTD_ErrorCode code = ZSTD_getErrorCode(size);
        if (code == ZSTD_error_memory_allocation) failed = errc::no_space;
        return error{failed, 0, ZSTD_getErrorString(code), static_cast<u64>(code)};
    }
    struct frees {
        void operator()(ZSTD_CCtx* gone) const noexcept { ZSTD_freeCCtx(gone); }
        void operator()(ZSTD_DCtx* gone) const noexcept { ZSTD_freeDCtx(gone); }
    };

    zstd_options options_;
    std::unique_ptr<ZSTD_CCtx, frees> packs_;  // made when they are needed: most copies only read
    std::unique_ptr<ZSTD_DCtx, frees> unpacks_;
};

static_assert(chunk_codec<zstd>);

}  // namespace codec

RAFTKIT_NAMESPACE_END
