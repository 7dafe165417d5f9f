#include "sealed.hpp"

#include <raftkit/policy/codec/chain.hpp>
#include <raftkit/policy/codec/zero_runs.hpp>
#ifdef INSPECT_ZSTD
#include <raftkit/adapters/zstd_codec.hpp>
#endif

#include <backup/keys.hpp>

namespace inspect {

namespace {

backup::keys loaded_keys;

using seal = codec::sealed<backup::keys>;
template <class First>
using sealed_after = codec::chain<First, seal>;

auto all_codecs() {
    return coded_snapshot::codec_set(codec::zero_runs(), seal(loaded_keys),
#ifdef INSPECT_ZSTD
                                     codec::zstd(),
                                     sealed_after<codec::zstd>(codec::zstd(), seal(loaded_keys)),
#endif
                                     sealed_after<codec::zero_runs>({}, seal(loaded_keys)));
}

result<snapshot_manifest> decode_manifest_of(const snapshot_manifest& stored) {
    return all_codecs().with<snapshot_manifest>(
        stored.codec, [&](auto& codec) { return coded_snapshot::manifest_in(codec, stored); });
}

result<snapshot_reader_t> decode(snapshot_reader_t stored, result<snapshot_manifest> plain) {
    if (!plain) return plain.why();
    using reader = coded_reader<snapshot_reader_t, decltype(all_codecs())>;
    return snapshot_reader_t::wrap(
        reader::begin(std::move(stored), std::move(*plain), all_codecs()));
}

}  // namespace

error load_key_file(const std::string& path) {
    const result<backup::keys> read = backup::keys::from_file(path);
    if (read) loaded_keys = *read;
    return read.why();
}
bool has_keys() { return loaded_keys.has_keys(); }
std::string words_of(const error& why) { return backup::describe_error(why); }

std::optional<u64> key_id_of(const snapshot_manifest& stored) { return backup::key_id_of(stored); }
bool is_partial_install(const snapshot_manifest& stored) {
    return coded_snapshot::is_staged(stored);
}

result<snapshot_manifest> decrypt(const snapshot_manifest& stored) {
    const std::optional<u64> key = key_id_of(stored);
    if (!key) return stored;
    if (!has_keys()) return loaded_keys.refusal(*key);
#ifndef INSPECT_ZSTD
    constexpr u32 zstd_id = 2;
    if ((stored.codec & 0xff) == zstd_id) {
        return error{errc::invalid_option, 0,
                     "the snapshot is compressed, and this program was built without libzstd "
                     "(apt install libzstd-dev)"};
    }
#endif
    return decode_manifest_of(stored);
}

result<snapshot_reader_t> decrypt(result<snapshot_reader_t> stored) {
    if (!stored || !key_id_of(stored->manifest())) return stored;
    if (is_partial_install(stored->manifest()))
        return refuse(
            "this snapshot is incomplete because its transfer was interrupted: name another one");
    result<snapshot_manifest> plain = decrypt(stored->manifest());
    return decode(std::move(*stored), std::move(plain));
}

result<snapshot_reader_t> decompress(result<snapshot_reader_t> stored) {
    if (!stored || key_id_of(stored->manifest()) || is_partial_install(stored->manifest()))
        return stored;
    result<snapshot_manifest> plain = decode_manifest_of(stored->manifest());
    if (plain.why().code == errc::incompatible) return stored;
    return decode(std::move(*stored), std::move(plain));
}

result<snapshot_manifest> decompress_manifest(const snapshot_manifest& stored) {
    if (stored.codec == 0 || key_id_of(stored)) return stored;
    return decode_manifest_of(stored);
}

}  // namespace inspect
