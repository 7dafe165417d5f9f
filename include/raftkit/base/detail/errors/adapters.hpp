#pragma once
// The errors of the adapters for libsodium key files, RocksDB, S3 and TLS.

#include <cerrno>

#include <raftkit/base/detail/errors/definition.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// clang-format off
inline constexpr struct key_file_error_group : error_group {
    message changed_key{"key_file: a changed key", "key # in [@|the key file] has changed",
        "Restore the old key, because existing snapshots need it. Give the new key an unused id"};
    message key_as_path{"key_file: a key as name",
        "a key was given instead of the path of a key file",
        "Save the key in a file, and give the path of that file"};
    message long_key{"key_file: a long key",
        "the key file[ @]: the key has more than 64 hex digits",
        "Copy the key again, or generate a new one with openssl rand -hex 32"};
    message pipe{"key_file: a pipe", "the key file[ @] is a pipe, which cannot be read again",
        "Restart the application to change the keys"};
    message short_key{"key_file: a short key",
        "the key file[ @]: the key has fewer than 64 hex digits",
        "Copy the complete key, or generate a new one with openssl rand -hex 32"};
    message duplicate_id{"key_file: an id twice", "the key file[ @]: two keys have the same id",
        "Give the newer key an unused id"};
    message wrong_key{"key_file: another key",
        "key # in [@|the key file] does not decrypt a snapshot. Either the snapshot was encrypted "
        "with a different key that had this id, or the snapshot has been modified",
        "Use the key file that encrypted the snapshot, or another copy of the snapshot"};
    message empty{"key_file: empty", "the key file[ @] contains no key",
        "Add one: echo \"1:$(openssl rand -hex 32)\" >> FILE"};
    message no_colon{"key_file: no colon", "the key file[ @]: the line is not ID:HEX",
        "Put a number and a colon before a key, and a number sign before a comment"};
    message not_hex{"key_file: no hex",
        "the key file[ @]: the key contains characters other than 0-9 and a-f",
        "Write its 64 hex digits without quotes, spaces or 0x"};
    message missing_key{"key_file: no such key",
        "a snapshot needs key #, which is not in [@|the key file]",
        "Copy that key's line from a backup of the file, and insert it above the last line"};
    message not_text{"key_file: no text", "the key file[ @] is UTF-16 or binary",
        "Save it as UTF-8, with one ID:HEX line per key"};
    message bad_id{"key_file: the id", "the key file[ @]: the id is not a number",
        "Write 1 to 18 digits before the colon"};
    message too_large{"key_file: too large", "[@|the key file] is larger than 64 KiB",
        "Check that the path refers to a key file"};
    message two_colons{"key_file: two colons", "the key file[ @]: the line has two colons",
        "Put each key on a separate line"};
    message sodium_init{"libsodium can't start: install it again", "can't initialize libsodium",
        "Reinstall the library"};
} key_file_errors;

inline constexpr struct rocksdb_error_group : error_group {
    message early_flush{"rocksdb: early flush",
        "RocksDB flushed later writes before a checkpoint[ of @] was complete",
        "Retry the snapshot. If this recurs, raise the memory limit for RocksDB's write buffers"};
    message failed{"rocksdb: failed", "RocksDB failed[ in @]",
        "Check the disk and the file LOG in the database's directory, and fix the cause before you "
        "restart the node"};
    message failed_corrupt{failed, "RocksDB has found corrupt data[ in @]",
        "Check the disk, and follow \"Wipe or restore a state on disk\" in "
        "docs/operations/runbook.md", has_code<errc::corrupt>};
    message failed_format{failed, "this build of RocksDB can't read the files[ in @]",
        "Run the RocksDB version and options that wrote them", has_code<errc::incompatible>};
    // The remedy is that of the errno.
    message failed_shortage{failed, "RocksDB can't continue[ in @]", "",
        [](const error& why) noexcept { return why.os != 0 && why.os != EIO; }};
    message file{"rocksdb: file", "can't prepare [@|a file] for RocksDB"};
    message foreign{"rocksdb: foreign",
        "the RocksDB database[ in @] has data that raftkit's adapter did not write",
        "Give the state machine a new directory, and import existing data through commands"};
    message option{"rocksdb: option",
        "[the RocksDB option @|a RocksDB option] has a value that is unsafe for a replica",
        "Leave that option at its default"};
    message value_type{"rocksdb: value type",
        "a value in the RocksDB database[ in @] does not have the type that the application reads",
        "Run a version of the application that reads each key with the type that it was given"};
} rocksdb_errors;

inline constexpr struct s3_error_group : error_group {
    message timed_out{"s3_client", "the object store did not respond in time[ (@)]",
        "Check the endpoint and the network"};
    cause proxy_erase{"s3_client.erase: a text: a proxy answered, and nothing is erased",
        "a proxy answered a DELETE request instead of the object store, so nothing was deleted"};
    cause proxy_get{"s3_client.get: no range: a proxy answered, or a server without them",
        "the response to a range request came from a proxy, or from a server that does not support "
        "ranges"};
    cause wrong_range{"s3_client.get: other bytes than were asked for (Content-Range)",
        "the object store returned a different Content-Range than was requested"};
    cause no_continuation{"s3_client.list: more names, but no way to them",
        "the object store returned a partial listing without a usable continuation token"};
    cause partial_listing{"s3_client.list: no whole listing: a proxy answered, or half of it",
        "the bucket listing is truncated, or a proxy answered instead of the object store"};
    cause no_etag{"s3_client.put: no ETag: a proxy answered, and nothing is stored",
        "the response to an upload has no ETag, so a proxy answered and nothing was stored"};
    message access_denied{"s3_client: access denied", "the object store denied access[ (@)]",
        "Allow s3:ListBucket on the bucket, and s3:GetObject, s3:PutObject and s3:DeleteObject on "
        "its objects"};
    message clock_skew{"s3_client: clocks differ",
        "the clocks of this host and of the object store differ too much[ (@)]",
        "Set this host's clock, and keep it synchronized with NTP"};
    message credentials_expired{"s3_client: credentials ended",
        "the credentials for the object store have expired[ (@)]",
        "Restart the application with new credentials, or supply them at run time through "
        "s3_options.credentials"};
    message credentials_unknown{"s3_client: credentials unknown",
        "the object store does not accept the credentials[ (@)]",
        "Check the access key, the secret key and, if there is one, the session token"};
    message credentials_line_break{"s3_client: credentials with a line break",
        "the credentials for the object store contain a line break",
        "Remove the line break, which may have been read from the end of a file"};
    message corrupt_upload{"s3_client: damaged on the way",
        "an upload to the object store was corrupted in transit[ (@)]",
        "If this happens again, check the network and this host's memory"};
    cause bad_endpoint{"s3_client: endpoint",
        "the endpoint of the object store is not a valid HTTP or HTTPS URL"};
    message unreachable{"s3_client: libcurl", "the object store is unreachable[ (@)]",
        "Check the endpoint and the network"};
    cause proxy_error{"s3_client: no reason: a proxy answered, not S3",
        "the error response has no known S3 error code, so a proxy answered instead of the object "
        "store"};
    message no_bucket{"s3_client: no such bucket", "the object store has no such bucket[ (@)]",
        "Check the bucket name"};
    cause no_object{"s3_client: no such object", "the object store has no such object"};
    message unavailable{"s3_client: not now", "the object store is temporarily unavailable[ (@)]",
        "Try again in a moment. If this persists, contact the operator of the object store"};
    message rejected{"s3_client: refused", "the object store rejected a request[ (@)]"};
    message wrong_region{"s3_client: region",
        "the bucket is in a different region, or the request's authorization header is malformed[ "
        "(@)]", "Set the bucket's region and that region's endpoint, and check the access key"};
    message redirected{"s3_client: sent elsewhere",
        "the object store redirected a request outside its domain, and the redirect was not "
        "followed[ (@)]",
        "Check the endpoint. A proxy may have answered instead of the object store"};
    message untrusted{"s3_client: the server's certificate",
        "this host does not trust the object store's certificate[ (@)]",
        "Check the endpoint and this host's CA certificates"};
} s3_errors;

inline constexpr struct tls_error_group : error_group {
    message partial_record{"tls: a part of a record",
        "the rest of a TLS record has not arrived yet"};
    message buffer_full{"tls: no room to read into",
        "the buffer for reading from a TLS connection is full"};
    message not_tls{"tls: not spoken by the caller",
        "the other side of the connection does not use TLS"};
    message untrusted{"tls: not trusted any more",
        "the peer's certificate or shared secret is not trusted by the current TLS files"};
    message broken{"tls: the connection is broken", "the TLS connection failed"};
    message handshake_too_large{"tls: the handshake",
        "the peer sent too much data during the TLS handshake"};
    message handshake_pending{"tls: the handshake goes on",
        "the TLS handshake has not finished yet"};
    cause peer_name{"tls::peers: give a name like node-{id}.orders",
        "tls::peers: give a peer name pattern such as node-{id}.orders, without wildcards"};
    cause try_again{"tls::peers: give try_again above 0", "tls::peers::try_again% must be above 0"};
    cause credentials{"tls::peers: load() credentials for nodes first",
        "tls::peers requires credentials that have been loaded with load() and do not set "
        "for_clients"};
} tls_errors;
// clang-format on

}  // namespace detail

RAFTKIT_NAMESPACE_END
