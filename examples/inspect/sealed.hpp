#pragma once
// Snapshots that codec::sodium_cipher has sealed, alone or behind a codec that makes them smaller.
// What is not sealed passes through unchanged.

#include <optional>
#include <string>

#include "reader.hpp"

namespace inspect {

// For all that follows.
error use_key_file(const std::string& path);
bool has_keys();

// The id of its key, which needs no key file. None: it is not sealed.
std::optional<u64> key_of(const snapshot_manifest& stored);
// An install that ended early, which a store that seals keeps among its snapshots.
bool is_unfinished(const snapshot_manifest& stored);

// `unauthentic`: the key is missing, or another one.
result<snapshot_manifest> unsealed(const snapshot_manifest& stored);
result<snapshot_reader_t> unsealed(result<snapshot_reader_t> stored);

}  // namespace inspect
