// Each rule of the codecs' suite can fail.

#include <doctest/doctest.h>

#include <raftkit/policy/codec/sealed.hpp>
#include <raftkit/testing/conform/codec.hpp>

#include <support/conform_checks.hpp>
#include <support/paper_cipher.hpp>

using namespace raftkit;

namespace {

enum class wrong { nothing, grows, remembers, cuts_off, runs_over, trusts_all, moves };

struct crooked_codec : codec::sealed<paper_cipher> {
    wrong how;
    std::byte last{};

    explicit crooked_codec(wrong with) : how(with) {}

    u32 room(u32 bytes) const noexcept {
        return sealed::room(bytes) - (how == wrong::grows ? 1 : 0);
    }
    result<u32> encode(chunk_place at, byte_span plain, mutable_byte_span into) noexcept {
        if (how == wrong::moves) at.section = 0;
        const result<u32> size = sealed::encode(at, plain, into);
        if (how == wrong::remembers && !plain.empty()) {  // the chunk before is a part of this one
            into[paper_cipher::overhead] ^= last;
            last = plain.back();
        }
        return size;
    }
    result<u32> decode(chunk_place at, byte_span coded, mutable_byte_span into) noexcept {
        if (how == wrong::moves) at.section = 0;
        const std::size_t size = coded.size() - paper_cipher::overhead;
        if (how == wrong::cuts_off && coded.size() >= paper_cipher::overhead && size > into.size())
            return static_cast<u32>(into.size());
        if (how == wrong::runs_over && size > into.size())
            *(into.data() + into.size()) = std::byte{};  // a wall is there
        const result<u32> got = sealed::decode(at, coded, into);
        if (how == wrong::trusts_all && !got && got.why().code == errc::unauthentic)
            return static_cast<u32>(size);
        return got;
    }
};

constexpr conform_support::defect_case<wrong> cases[] = {
    {wrong::grows, "is longer than it says", "a chunk is encoded within room()"},
    {wrong::remembers, "needs the chunk before", "any chunk decodes without the others"},
    {wrong::cuts_off, "cuts off what does not fit",
     "decode() fails if the output buffer is too small"},
    {wrong::runs_over, "writes behind its room",
     "decode() stays within its buffer on corrupt input"},
    {wrong::trusts_all, "opens forged chunks", "decode() rejects a modified chunk"},
    {wrong::moves, "opens chunks of another section",
     "a chunk decodes only at its own chunk_place"},
};

}  // namespace

TEST_CASE("what is wrong about a codec is caught by name") {
    conform_support::check_each_is_caught(cases, [](wrong how, auto& report) {
        conform::codec(report, crooked_codec(how), conform::codec_promise::authentic);
    });
}
