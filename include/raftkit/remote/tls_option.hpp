#pragma once
// The option that selects plain TCP or mutual TLS for a server or a client of the remote layer.
// adapters/tls_remote.hpp creates the TLS form, so only its users need OpenSSL.

#include <memory>
#include <span>
#include <string>

#include <raftkit/io/socket.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A secure stream with its type erased. transport/stream.hpp describes the functions.
struct stream_calls {
    error (*validate)(const void* settings);
    // `host` is the dialled host, or null for an accepted connection.
    std::shared_ptr<void> (*create)(const void* settings, const std::string* host);
    result<void> (*secure)(void*, const tcp_socket&);
    result<u64> (*write)(void*, const tcp_socket&, std::span<const byte_span>);
    result<u64> (*read)(void*, const tcp_socket&, mutable_byte_span);
    bool (*unsent)(void*);
    bool (*unread)(void*);
    bool (*still_trusted)(void*);
    bool (*has_name)(void*, const std::string&);
    std::string (*peer_names)(void*);
    std::string (*failure)(void*);
};

}  // namespace detail

namespace remote {

/// Selects plain TCP by default, or TLS if it is the result of mutual_tls(). Its data members are
/// for internal use.
struct tls_option {
    // If this were an aggregate, g++ 12 would report `settings` as uninitialized in designated
    // initializers of the option structs that omit `tls`.
    tls_option() = default;

    /// Returns true if the option selects TLS.
    explicit operator bool() const noexcept { return calls != nullptr; }
    /// Returns the reason why the credentials cannot be used, if there is one.
    error validate() const { return calls != nullptr ? calls->validate(settings.get()) : error{}; }

    const raftkit::detail::stream_calls* calls = nullptr;
    std::shared_ptr<const void> settings{};
};

}  // namespace remote

RAFTKIT_NAMESPACE_END
