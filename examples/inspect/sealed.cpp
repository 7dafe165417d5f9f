#include "sealed.hpp"

#include <raftkit/policy/codec/chain.hpp>
#include <raftkit/policy/codec/zero_runs.hpp>
#ifdef INSPECT_ZSTD
#include <raftkit/adapters/zstd_codec.hpp>
#endif

#include <backup/keys.hpp>

namespace inspect {

namespace {

backup::keys given_keys;

using seal = codec::sealed<backup::keys>;
template <class First>
using sealed_after = codec::chain<First, seal>;

auto all_codecs() {
    return coded_snapshot::codec_set(seal(given_keys),
#ifdef INSPECT_ZSTD
                                     sealed_after<codec::zstd>(codec::zstd(), seal(given_keys)),
#endif
                                     sealed_after<codec::zero_runs>({}, seal(given_keys)));
}

}  // namespace

error use_key_file(const std::string& path) {
    const result<backup::keys> read = backup::keys::from_file(path);
    if (read) given_keys = *read;
    return read.why();
}
bool has_keys() { return given_keys.given(); }
std::string words_of(const error& why) { return backup::words_of(why); }

std::optional<u64> key_of(const snapshot_manifest& stored) { return backup::key_of(stored); }
bool is_unfinished(const snapshot_manifest& stored) { return coded_snapshot::is_staged(stored); }

result<snapshot_manifest> unsealed(const snapshot_manifest& stored) {
    const std::optional<u64> key = key_of(stored);
    if (!key) return stored;
    if (!has_keys()) return given_keys.refusal(*key);
#ifndef INSPECT_ZSTD
    constexpr u32 zstd_id = 2;
    if ((stored.codec & 0xff) == zstd_id) {
        return error{errc::invalid_option, 0,
                     "the snapshot is compressed, and this program was built without libzstd "
                     "(apt install libzstd-dev)"};
    }
#endif
    return all_codecs().with<snapshot_manifest>(
        stored.codec, [&](auto& codec) { return coded_snapshot::manifest_in(codec, stored); });
}

result<snapshot_reader_t> unsealed(result<snapshot_reader_t> stored) {
    if (!stored || !key_of(stored->manifest())) return stored;
    if (is_unfinished(stored->manifest()))
        return refuse(
            "this snapshot is incomplete because its transfer was interrupted: name another one");
    result<snapshot_manifest> plain = unsealed(stored->manifest());
    if (!plain) return plain.why();
    using reader = coded_reader<snapshot_reader_t, decltype(all_codecs())>;
    return snapshot_reader_t::of(
        reader::begin(std::move(*stored), std::move(*plain), all_codecs()));
}

}  // namespace inspect
