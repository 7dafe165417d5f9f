#pragma once
// Conformance of codecs: what a store relies on beyond the signatures that the concept checks.
// Independent of any test framework: `report(name, ok, why)` is called once a rule.
//
//   conform::codec(report, my_codec{});
//   conform::codec(report, codec::sealed(my_cipher{}), codec_promise::authentic);

#include <algorithm>
#include <array>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/concepts/codec.hpp>
#include <raftkit/testing/conform/report.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

// An authentic codec refuses what it has not made itself, for that very place.
enum class codec_promise : u8 { faithful, authentic };

namespace detail {

using chunk_bytes = std::vector<std::byte>;

// Empty, tiny and odd ones; noise, zeros, and both in turns.
inline std::vector<chunk_bytes> some_chunks() {
    std::vector<chunk_bytes> made;
    prng random(17);
    for (const std::size_t size : {0u, 1u, 7u, 8u, 31u, 32u, 33u, 100u, 4096u, 70'001u}) {
        chunk_bytes noise(size), runs(size);
        for (std::byte& each : noise) each = static_cast<std::byte>(random.next());
        for (std::size_t at = 0; at < size;) {
            const std::size_t run = std::min<std::size_t>(size - at, random.below(200));
            if (random.chance(500'000)) std::copy_n(noise.begin(), run, runs.begin() + long(at));
            at += run;
        }
        made.push_back(std::move(noise));
        made.push_back(std::move(runs));
        made.emplace_back(size);
    }
    return made;
}

// Room with a wall behind it.
class walled_room {
public:
    explicit walled_room(std::size_t size) : bytes_(size + wall, mark) {}
    mutable_byte_span room() noexcept {
        return mutable_byte_span(bytes_).first(bytes_.size() - wall);
    }
    bool holds() const noexcept {
        return std::all_of(bytes_.end() - wall, bytes_.end(),
                           [](std::byte b) { return b == mark; });
    }

private:
    static constexpr std::ptrdiff_t wall = 64;
    static constexpr std::byte mark{0xa5};
    chunk_bytes bytes_;
};

template <class Codec>
class codec_checks {
public:
    explicit codec_checks(const Codec& given) : given_(given), plain_(some_chunks()) {
        if constexpr (keyed_codec<Codec>) key_ = given_.key();
        Codec codec = given_;
        for (std::size_t at = 0; at < plain_.size(); ++at) {
            walled_room into(codec.room(static_cast<u32>(plain_[at].size())));
            const result<u32> size = codec.encode(place_of(at), plain_[at], into.room());
            encodes = encodes && size && *size <= into.room().size() && into.holds();
            if (!encodes) return;
            const byte_span made = into.room().first(*size);
            coded_.emplace_back(made.begin(), made.end());
        }
    }

    bool encodes = true;

    // From the last to the first, each by a copy that has seen no other.
    bool decodes_alone() {
        for (std::size_t at = plain_.size(); at-- > 0;) {
            Codec codec = given_;
            if (decoded(codec, place_of(at), coded_[at], plain_[at].size()) != plain_[at])
                return false;
        }
        return true;
    }
    bool respects_room() {
        Codec codec = given_;
        bool refuses = true;
        for (std::size_t at = 0; at < plain_.size(); ++at) {
            if (plain_[at].empty()) continue;
            for (const std::size_t less : {std::size_t{1}, plain_[at].size()}) {
                walled_room into(plain_[at].size() - less);
                refuses =
                    refuses && !codec.decode(place_of(at), coded_[at], into.room()) && into.holds();
            }
        }
        return refuses;
    }
    // Damage may go unnoticed where nothing is authenticated: stores have checksums. It must do no
    // harm. True if all of it was refused.
    bool survives_damage(bool& unharmed) {
        Codec codec = given_;
        prng random(18);
        bool refuses = true;
        for (std::size_t at = 0; at < plain_.size(); ++at) {
            for (int i = 0; i < 40; ++i) {
                chunk_bytes damaged = coded_[at];
                damage(damaged, random);
                if (damaged == coded_[at]) continue;
                walled_room into(plain_[at].size());
                const result<u32> size = codec.decode(place_of(at), damaged, into.room());
                unharmed = unharmed && into.holds() && (!size || *size <= into.room().size());
                refuses = refuses && !size;
            }
        }
        return refuses;
    }
    bool binds_places() {
        Codec codec = given_;
        const std::size_t at = plain_.size() - 3;  // the longest noise
        const chunk_place right = place_of(at);
        std::vector<chunk_place> wrong;
        for (const u64 bit : {u64{1}, u64{1} << 31, u64{1} << 60}) {
            wrong.emplace_back(right).snapshot.at.index.value ^= bit;
            wrong.emplace_back(right).snapshot.at.term.value ^= bit;
            wrong.emplace_back(right).snapshot.nonce ^= bit;
            wrong.emplace_back(right).section ^= static_cast<u32>(bit | bit >> 48);
            wrong.emplace_back(right).number ^= bit;
        }
        return std::ranges::none_of(wrong, [&](const chunk_place& each) {
            walled_room into(plain_[at].size());
            return bool(codec.decode(each, coded_[at], into.room()));
        });
    }

private:
    chunk_place place_of(std::size_t number) const noexcept {
        return {{{{7}, {2}}, 9}, static_cast<u32>(number % 3), number, key_};
    }
    static chunk_bytes decoded(Codec& codec, const chunk_place& at, byte_span coded,
                               std::size_t size) {
        chunk_bytes made(size);
        const result<u32> got = codec.decode(at, coded, made);
        made.resize(got ? *got : size + 1);
        return made;
    }
    static void damage(chunk_bytes& bytes, prng& random) {
        const std::size_t size = bytes.size();
        switch (size == 0 ? 0 : random.below(4)) {
            case 0: return bytes.resize(size + 1 + random.below(20));
            case 1: return bytes.resize(static_cast<std::size_t>(random.below(size)));
            case 2: bytes[random.below(size)] = std::byte{0xff}; return;
            default: bytes[random.below(size)] ^= std::byte(1 << random.below(8));
        }
    }

    const Codec& given_;
    u64 key_ = 0;
    std::vector<chunk_bytes> plain_, coded_;
};

}  // namespace detail

template <class Report, chunk_codec Codec>
void codec(Report&& report, const Codec& given, codec_promise promise = codec_promise::faithful) {
    const auto say = [&](const char* name, bool ok, const char* why) {
        report(name, ok, ok ? "" : why);
    };
    detail::codec_checks<Codec> checks(given);
    say("a chunk is encoded within room()", checks.encodes,
        "encode() failed or produced more bytes than room()");
    if (!checks.encodes) {
        RAFTKIT_NOT_CHECKED(report, "decoding", "encode() failed");
        return;
    }
    say("any chunk decodes without the others", checks.decodes_alone(),
        "decode() failed or returned different bytes");
    say("decode() fails if the output buffer is too small", checks.respects_room(),
        "decode() succeeded or wrote past the buffer");
    bool unharmed = true;
    const bool refuses = checks.survives_damage(unharmed);
    say("decode() stays within its buffer on corrupt input", unharmed,
        "decode() wrote past the buffer or returned a size larger than the buffer");
    if (promise != codec_promise::authentic) {
        RAFTKIT_NOT_CHECKED(report, "forged and misplaced chunks", "no codec_promise::authentic");
        return;
    }
    say("decode() rejects a modified chunk", refuses, "a modified chunk was accepted");
    say("a chunk decodes only at its own chunk_place", checks.binds_places(),
        "a chunk was accepted for another snapshot, section or chunk number");
}

}  // namespace conform

RAFTKIT_NAMESPACE_END
