#pragma once
// Decodes snapshots that were compressed, or encrypted with codec::sodium_cipher. Other snapshots
// pass through unchanged.

#include <optional>
#include <string>

#include "reader.hpp"

namespace inspect {

/// Loads the keys that the other functions in this file use.
error load_key_file(const std::string& path);
bool has_keys();

/// Returns the id of the snapshot's key, or nothing if it is not encrypted. Needs no key file.
std::optional<u64> key_id_of(const snapshot_manifest& stored);
/// Returns whether the snapshot is the partial data of an interrupted InstallSnapshot transfer. An
/// encrypting store keeps such data among its complete snapshots.
bool is_partial_install(const snapshot_manifest& stored);

/// Decrypts a manifest or a reader, or returns it unchanged if it is not encrypted. Fails with
/// `unauthentic` if the key is missing or wrong.
result<snapshot_manifest> decrypt(const snapshot_manifest& stored);
result<snapshot_reader_t> decrypt(result<snapshot_reader_t> stored);

/// Decodes a snapshot that is only compressed. Returns the snapshot unchanged if it is encrypted or
/// incomplete, or if this program lacks its codec.
result<snapshot_reader_t> decompress(result<snapshot_reader_t> stored);
/// Decodes the manifest of a snapshot that is only compressed, and returns that of an encrypted one
/// unchanged. Fails with `incompatible` if this program lacks the codec.
result<snapshot_manifest> decompress_manifest(const snapshot_manifest& stored);

}  // namespace inspect
