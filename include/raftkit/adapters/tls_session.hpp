#pragma once
// TLS over one non-blocking socket. OpenSSL is given a custom BIO instead of the descriptor, for
// two reasons. First, OpenSSL's own write() could raise SIGPIPE. Second, the custom BIO buffers all
// output, so SSL_write never requests a retry or a read.
//
//   write ─▶ join small buffers ─▶ SSL_write ─▶ ciphertext ─▶ send_some, once per 256 KiB
//   receive_some ─▶ thread-local block ─▶ SSL_read ─▶ caller's buffer; unread() reports any excess

#include <array>
#include <cstring>
#include <memory>
#include <string>

#include <raftkit/adapters/tls_alerts.hpp>
#include <raftkit/adapters/tls_credentials.hpp>
#include <raftkit/base/assert.hpp>
#include <raftkit/base/detail/errors/adapters.hpp>
#include <raftkit/io/socket.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tls {

/// The TLS state of one connection. No call blocks. A session is not thread-safe.
class session {
public:
    static constexpr std::size_t record_bytes = 16u << 10, record_wire_bytes = record_bytes + 261;
    static constexpr std::size_t first_bytes = 16;

    /// `dialled` is true on the side that opened the connection. The peer's certificate must have
    /// the DNS name `name`, without wildcards, and must be valid for the host name or IP address
    /// `host`. An empty `name` or `host` is not checked. `keys` must have been loaded.
    session(const credentials& keys, bool dialled, std::string name, std::string host = {});
    session(session&&) = delete;  // OpenSSL holds pointers to the session

    /// Advances the handshake, and fails with `busy` while it needs more input. It reads no bytes
    /// beyond the end of the handshake.
    result<void> secure(const tcp_socket& over) noexcept;
    /// After secure() has failed because the connecting peer does not use TLS, returns the bytes
    /// that the peer sent first: `first_bytes` of them, or possibly fewer on a client port.
    std::string_view not_tls() const noexcept {
        return ssl_ == nullptr && !dialled_ ? unprocessed_input_ : std::string_view();
    }

    /// Encrypts and sends data, and returns the number of plaintext bytes accepted. Reading and
    /// writing follow transport/stream.hpp, and require that secure() has succeeded.
    result<u64> write(const tcp_socket& to, std::span<const byte_span> pieces) noexcept;
    /// Returns whether ciphertext is waiting for the socket to become writable.
    bool unsent() const noexcept { return !out_.empty(); }
    /// Decrypts received data into `into` and returns its size. Fails with `busy` if there is none.
    result<u64> read(const tcp_socket& from, mutable_byte_span into) noexcept {
        return read(from, into, std::max(into.size(), record_wire_bytes));
    }
    /// Returns whether read() has input or an error to deliver that is already buffered in this
    /// session. The socket does not become readable for it, so the caller must call read() again.
    bool unread() const noexcept {
        return handshake_done_ &&
               (!unprocessed_input_.empty() || SSL_pending(ssl_.get()) > 0 || stream_error_);
    }
    /// Like read(), but takes from the socket only as much as can be decrypted into `into`. No data
    /// is left for unread(), so the caller can pause reading. `into` must be larger than
    /// `record_wire_bytes`.
    result<u64> read_whole_records(const tcp_socket& from, mutable_byte_span into) noexcept {
        RAFTKIT_ASSERT(into.size() > record_wire_bytes);
        return read(from, into, into.size() - record_wire_bytes);
    }
    /// Sends close_notify if the socket has space, so that the peer can distinguish an orderly
    /// close from a truncation.
    void say_goodbye(const tcp_socket& to) noexcept;

    /// Returns whether the peer is authenticated as `name`. If not, failure() has the reason. Call
    /// it after the handshake.
    bool has_name(const std::string& name);
    /// Returns whether the current credentials still trust the peer. Expiry is not checked.
    bool still_trusted();
    /// Returns the reason why the connection failed, if there is one.
    const verdict& failure() const noexcept { return handshake_.found; }
    /// Records `why` as the result of failure(), and counts it in the credentials.
    void fail(verdict why) {
        if (why) keys_.count(why.cause);
        handshake_.found = std::move(why);
    }
    /// Returns the peer's verified certificate, or null. The session owns it.
    X509* peer_certificate() const noexcept {
        return handshake_done_ ? SSL_get0_peer_certificate(ssl_.get()) : nullptr;
    }
    /// Returns the expiry of the peer's certificate in seconds since 1970, or 0 if it has none.
    i64 peer_not_after() const noexcept;
    /// Returns the number of bytes allocated for this session's ciphertext buffers.
    std::size_t memory() const noexcept { return out_.capacity() + unprocessed_input_.capacity(); }

    /// The default number of records after which a session updates its key. RFC 8446 §5.5 limits
    /// AES-GCM to 2^24.5 records per key, and OpenSSL does not count them.
    static constexpr u64 usual_records_a_key = u64{1} << 23;
    u64 records_a_key = usual_records_a_key;

private:
    static constexpr std::size_t block_bytes = 256u << 10, small_buffer_bytes = 4u << 10;
    static constexpr std::size_t handshake_bytes_max = 64u << 10;
    static constexpr u32 reads_per_step = 64, key_updates_per_second_max = 16;

    struct scratch {
        std::array<char, block_bytes + record_wire_bytes> input;
        std::array<std::byte, record_bytes> joined;
        std::string output;
    };
    static scratch& thread_scratch() {
        thread_local const std::unique_ptr<scratch> mine(new scratch);
        return *mine;
    }
    static BIO_METHOD* bio_method() noexcept;

    result<void> check_client_hello_prefix(const tcp_socket& from) noexcept;
    bool create_ssl() noexcept;
    void count_key_update() noexcept;
    int bio_read(char* into, std::size_t room) noexcept;
    result<u64> read(const tcp_socket& from, mutable_byte_span into, std::size_t take_max) noexcept;
    std::size_t decrypt(const tcp_socket& from, mutable_byte_span into) noexcept;
    bool encrypt(byte_span bytes) noexcept;
    bool encrypt_some(std::span<const byte_span>& pieces, std::size_t& skip, u64& taken) noexcept;
    result<void> flush_output(const tcp_socket& to) noexcept;
    result<void> send_output_keep_buffer(const tcp_socket& to) noexcept;
    error fail_with_ssl_error() noexcept;

    credentials keys_;
    std::shared_ptr<const context> context_;
    inner::handshake handshake_;
    inner::held<SSL, SSL_free> ssl_;
    bool dialled_;
    // Whether the handshake has completed. OpenSSL's own flag turns false again while it processes
    // a session ticket or a key update.
    bool handshake_done_ = false;
    std::string out_,
        unprocessed_input_;  // ciphertext to send, and received ciphertext not yet processed
    std::size_t out_at_ = 0;
    std::string_view input_;                        // the BIO's input during the current call
    const tcp_socket* handshake_socket_ = nullptr;  // non-null only inside secure()
    u32 reads_left_ = 0;
    std::size_t handshake_bytes_ = 0;
    u64 records_ = 0;
    instant key_updates_since_{};
    u32 key_updates_ = 0;  // the peer's key updates since key_updates_since_
    error stream_error_;
};

inline session::session(const credentials& keys, bool dialled, std::string name, std::string host)
    : keys_(keys), context_(keys.in_force()), dialled_(dialled) {
    RAFTKIT_ASSERT(context_ != nullptr);
    handshake_.of = context_.get();
    handshake_.asked = context_->asking();
    handshake_.asked.as_server = dialled;
    handshake_.asked.as_client = !dialled;
    handshake_.asked.name = std::move(name);
    handshake_.asked.host = std::move(host);
    handshake_.asked.now = seconds_now();
}

// ---- Handshake

inline BIO_METHOD* session::bio_method() noexcept {
    static BIO_METHOD* const one = [] {
        BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "raftkit");
        if (made == nullptr) return made;
        BIO_meth_set_write(made, [](BIO* to, const char* bytes, int size) {
            static_cast<session*>(BIO_get_data(to))
                ->out_.append(bytes, static_cast<std::size_t>(size));
            return size;
        });
        BIO_meth_set_read(made, [](BIO* from, char* into, int room) {
            const int given = static_cast<session*>(BIO_get_data(from))
                                  ->bio_read(into, static_cast<std::size_t>(room));
            BIO_clear_retry_flags(from);
            if (given == 0) BIO_set_retry_read(from);
            return given == 0 ? -1 : given;
        });
        BIO_meth_set_ctrl(made,
                          [](BIO*, int what, long, void*) { return long{what == BIO_CTRL_FLUSH}; });
        return made;
    }();
    return one;
}

inline int session::bio_read(char* into, std::size_t room) noexcept {
    if (!input_.empty() || handshake_socket_ == nullptr) {
        const std::size_t given = input_.copy(into, room);
        input_.remove_prefix(given);
        return static_cast<int>(given);
    }
    if (reads_left_ == 0 || stream_error_) return 0;
    --reads_left_;
    const result<u64> got =
        receive_some(*handshake_socket_, {reinterpret_cast<std::byte*>(into), room});
    if (!got && got.why().code != errc::busy) stream_error_ = got.why();
    handshake_bytes_ += got ? *got : 0;
    return got ? static_cast<int>(*got) : 0;
}

inline bool session::create_ssl() noexcept {
    ssl_.reset(SSL_new(context_->native()));
    BIO* const both = ssl_ != nullptr && bio_method() != nullptr ? BIO_new(bio_method()) : nullptr;
    if (both == nullptr) return false;
    BIO_set_data(both, this);
    BIO_set_init(both, 1);
    SSL_set_bio(ssl_.get(), both, both);
    if (dialled_) {
        SSL_set_verify(ssl_.get(), SSL_VERIFY_PEER, nullptr);
        SSL_set_connect_state(ssl_.get());
    } else {
        SSL_set_accept_state(ssl_.get());
    }
    if (context_->source().for_clients) {
        SSL_set_msg_callback(ssl_.get(), [](int sent, int, int kind, const void* bytes,
                                            std::size_t size, SSL* at, void*) {
            if (sent == 0 && kind == SSL3_RT_HANDSHAKE && size != 0 &&
                *static_cast<const u8*>(bytes) == SSL3_MT_KEY_UPDATE)
                static_cast<session*>(BIO_get_data(SSL_get_rbio(at)))->count_key_update();
        });
    }
    return SSL_set_ex_data(ssl_.get(), 0, &handshake_) == 1;
}

// Checks that an incoming connection starts with a plausible ClientHello before any OpenSSL state
// is allocated for it. The length is limited too, because OpenSSL allocates as much as the message
// claims. The expected bytes are:
//   u8 22 | u16 version | u16 record length | u8 1 | u24 message length | u16 version
inline result<void> session::check_client_hello_prefix(const tcp_socket& from) noexcept {
    std::array<std::byte, first_bytes> more{};
    const result<u64> got =
        receive_some(from, {more.data(), first_bytes - unprocessed_input_.size()});
    if (!got) return got.why();
    unprocessed_input_.append(as_text({more.data(), static_cast<std::size_t>(*got)}));
    // A plaintext client may send fewer than first_bytes and then wait, so check the first byte.
    const bool is_plaintext = context_->source().for_clients && unprocessed_input_[0] != 22;
    if (is_plaintext) return error{errc::foreign, 0, detail::tls_errors.not_tls};
    if (unprocessed_input_.size() < first_bytes)
        return error{errc::busy, 0, detail::tls_errors.handshake_pending};
    const auto at = [this](std::size_t which) {
        return static_cast<u8>(unprocessed_input_[which]);
    };
    const bool begins = at(0) == 22 && at(1) == 3 && at(3) * 256 + at(4) >= 6 && at(5) == 1 &&
                        at(6) == 0 && at(7) < 64 && at(9) == 3;
    return begins ? result<void>() : error{errc::foreign, 0, detail::tls_errors.not_tls};
}

inline result<void> session::secure(const tcp_socket& over) noexcept {
    if (ssl_ == nullptr) {
        if (const auto seen = dialled_ ? result<void>() : check_client_hello_prefix(over); !seen)
            return seen;
        if (!create_ssl()) return stream_error_ = {errc::no_space, 0, "tls: no memory"};
    }
    input_ = unprocessed_input_;
    handshake_socket_ = &over;
    reads_left_ = reads_per_step;
    ERR_clear_error();
    const int done = SSL_do_handshake(ssl_.get());
    const bool waits = done != 1 && SSL_get_error(ssl_.get(), done) == SSL_ERROR_WANT_READ;
    handshake_socket_ = nullptr;
    unprocessed_input_ = std::string(std::exchange(input_, {}));
    const error failed = done != 1 && !waits ? fail_with_ssl_error() : stream_error_;
    const result<void> sent = flush_output(over);  // sends the alert after a failure, too
    if (failed && dialled_ && handshake_bytes_ == 0 && !failure()) {
        fail({fault::plain,
              "it closed the connection at the start of the TLS handshake. Check that it has TLS "
              "enabled and free file descriptors"});
    }
    if (failed) return failed;
    if (!sent) return sent;
    if (handshake_bytes_ > handshake_bytes_max)
        return error{errc::too_large, 0, detail::tls_errors.handshake_too_large};
    if (waits) return error{errc::busy, 0, detail::tls_errors.handshake_pending};
    handshake_done_ = true;
    return still_trusted() ? result<void>() : error{errc::foreign, 0, detail::tls_errors.untrusted};
}

inline error session::fail_with_ssl_error() noexcept {
    verdict diagnosis = inner::verdict_of_errors(context_->source());
    fail(failure() ? handshake_.found : std::move(diagnosis));
    return stream_error_ = {errc::io, 0, detail::tls_errors.broken};
}

// ---- Records

// Limits the rate of the peer's key updates. A KeyUpdate message costs the sender only 27 bytes,
// but costs this side 10 microseconds of CPU time. It also produces no plaintext, so the server's
// own rate limits cannot count it.
inline void session::count_key_update() noexcept {
    const instant now = monotonic_now();
    if (now - key_updates_since_ >= seconds(1)) {
        key_updates_since_ = now;
        key_updates_ = 0;
    }
    if (++key_updates_ <= key_updates_per_second_max || stream_error_) return;
    fail({fault::protocol,
          "it updates its TLS key more than 16 times a second. Configure it to update the key by "
          "the number of bytes sent"});
    stream_error_ = {errc::io, 0, detail::tls_errors.broken};
    input_ = {};
}

inline result<u64> session::read(const tcp_socket& from, mutable_byte_span into,
                                 std::size_t take_max) noexcept {
    if (into.empty()) return error{errc::busy, 0, detail::tls_errors.buffer_full};
    if (!unprocessed_input_.empty() || SSL_pending(ssl_.get()) > 0) {
        input_ = unprocessed_input_;
        const std::size_t made = decrypt(from, into);
        unprocessed_input_.erase(0, unprocessed_input_.size() - std::exchange(input_, {}).size());
        if (made != 0) return u64{made};
    }
    if (stream_error_) return stream_error_;
    auto& block = thread_scratch().input;
    const result<u64> got = receive_some(
        from, {reinterpret_cast<std::byte*>(block.data()), std::min(take_max, block.size())});
    if (!got) return got;
    input_ = {block.data(), static_cast<std::size_t>(*got)};
    const std::size_t made = decrypt(from, into);
    unprocessed_input_ = std::exchange(input_, {});
    if (made != 0) return u64{made};
    return stream_error_ ? stream_error_
                         : error{errc::busy, EAGAIN, detail::tls_errors.partial_record};
}

inline std::size_t session::decrypt(const tcp_socket& from, mutable_byte_span into) noexcept {
    const std::size_t unsent_before = out_.size();
    std::size_t filled = 0;
    ERR_clear_error();
    while (filled < into.size() && !stream_error_) {
        std::size_t got = 0;
        if (SSL_read_ex(ssl_.get(), into.data() + filled, into.size() - filled, &got) == 1) {
            filled += got;
            continue;
        }
        const int why = SSL_get_error(ssl_.get(), 0);
        if (why == SSL_ERROR_WANT_READ) break;
        stream_error_ = why == SSL_ERROR_ZERO_RETURN
                            ? error{errc::not_found, 0, detail::io_errors.closed_by_peer}
                            : fail_with_ssl_error();
    }
    // OpenSSL answers each renegotiation request with a warning alert. A peer that never reads
    // could make those alerts accumulate without limit.
    if (!stream_error_ && out_.size() != unsent_before &&
        SSL_version(ssl_.get()) < TLS1_3_VERSION) {
        fail({fault::protocol,
              "it requested TLS renegotiation, which is not supported. Disable renegotiation on "
              "the peer"});
        stream_error_ = {errc::io, 0, detail::tls_errors.broken};
    }
    if (!stream_error_) return filled;
    input_ = {};
    (void)flush_output(from);  // sends the alert, if there is one
    return filled;
}

inline bool session::encrypt(byte_span bytes) noexcept {
    if (bytes.empty()) return true;
    if (records_ >= records_a_key && SSL_version(ssl_.get()) == TLS1_3_VERSION) {
        records_ = 0;
        if (SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED) != 1) return false;
    }
    records_ += (bytes.size() + record_bytes - 1) / record_bytes;
    std::size_t taken = 0;
    return SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &taken) == 1;
}

// Encrypts about block_bytes from `pieces`, starting `skip` bytes into the first piece. Advances
// `pieces` and `skip`, and adds the number of plaintext bytes to `taken`.
inline bool session::encrypt_some(std::span<const byte_span>& pieces, std::size_t& skip,
                                  u64& taken) noexcept {
    auto& joined = thread_scratch().joined;
    std::size_t waiting = 0;
    while (!pieces.empty() && out_.size() < block_bytes) {
        const byte_span next = pieces.front().subspan(skip);
        const byte_span part = next.first(std::min(next.size(), block_bytes));
        const bool joins = part.size() < small_buffer_bytes ||
                           (waiting != 0 && part.size() <= record_bytes - waiting);
        if (!joins || part.size() > record_bytes - waiting) {
            if (!encrypt({joined.data(), std::exchange(waiting, 0)})) return false;
        }
        if (!joins && !encrypt(part)) return false;
        if (joins && !part.empty()) std::memcpy(joined.data() + waiting, part.data(), part.size());
        waiting += joins ? part.size() : 0;
        taken += part.size();
        skip = part.size() == next.size() ? 0 : skip + part.size();
        if (skip == 0) pieces = pieces.subspan(1);
    }
    return encrypt({joined.data(), waiting});
}

inline result<u64> session::write(const tcp_socket& to,
                                  std::span<const byte_span> pieces) noexcept {
    u64 taken = 0;
    result<void> sent = flush_output(to);
    // Borrow the thread-local output buffer. The connection keeps that buffer only if the socket
    // does not accept all of the ciphertext.
    for (std::size_t skip = 0; sent && out_.empty() && !pieces.empty();) {
        out_.swap(thread_scratch().output);
        ERR_clear_error();
        if (!encrypt_some(pieces, skip, taken)) return fail_with_ssl_error();
        sent = send_output_keep_buffer(to);
        if (out_.empty()) out_.swap(thread_scratch().output);
    }
    if (sent) return taken;
    // The send failed. If the peer rejected this side's certificate, it sent an alert before
    // closing, so read from the socket to learn the reason.
    std::array<std::byte, 64> unwanted{};
    (void)read(to, unwanted);
    // Fail all later reads, because the search for an alert may have discarded application data.
    if (!stream_error_) stream_error_ = sent.why();
    return sent.why();
}

inline result<void> session::flush_output(const tcp_socket& to) noexcept {
    const result<void> sent = send_output_keep_buffer(to);
    if (out_.empty()) std::string().swap(out_);
    return sent;
}

// Sends as much of out_ as the socket accepts. Unlike flush_output(), it keeps the buffer's
// capacity.
inline result<void> session::send_output_keep_buffer(const tcp_socket& to) noexcept {
    if (out_.empty()) return {};
    const byte_span rest = as_bytes(std::string_view(out_).substr(out_at_));
    const result<u64> sent = send_some(to, {&rest, 1});
    if (!sent) return sent.why();
    out_at_ += static_cast<std::size_t>(*sent);
    if (out_at_ != out_.size()) return {};
    out_at_ = 0;
    out_.clear();
    return {};
}

inline void session::say_goodbye(const tcp_socket& to) noexcept {
    if (ssl_ == nullptr || SSL_is_init_finished(ssl_.get()) != 1 || stream_error_.code == errc::io)
        return;
    (void)SSL_shutdown(ssl_.get());
    ERR_clear_error();
    (void)flush_output(to);
}

// ---- Peer identity

inline bool session::has_name(const std::string& name) {
    X509* const leaf = SSL_get0_peer_certificate(ssl_.get());
    // A peer without a certificate used a shared secret, which is valid for every member name.
    if (leaf == nullptr) return !handshake_.used.name.empty();
    handshake_.asked.name = name;
    fail(judge_name(leaf, handshake_.asked));
    return !failure();
}

inline bool session::still_trusted() {
    const std::shared_ptr<const context> now = keys_.in_force();
    // During the handshake there is nothing to check yet: secure() calls this when it completes.
    if (now == context_ || !handshake_done_) return true;
    if (X509* const leaf = SSL_get0_peer_certificate(ssl_.get())) {
        // If no CA was removed, skip the verification. This is required for a resumed session,
        // which no longer has the peer's chain and would fail it.
        if (now->trusts_all_of(*context_)) return true;
        handshake_.asked.now = 0;
        fail(judge(now->trusted(), leaf, SSL_get_peer_cert_chain(ssl_.get()), handshake_.asked));
        ERR_clear_error();
    } else if (!handshake_.used.name.empty() &&
               std::find(now->secrets().begin(), now->secrets().end(), handshake_.used) ==
                   now->secrets().end()) {
        fail({fault::other_secret,
              "the secret " + handshake_.used.name + " of this connection was removed from " +
                  now->source().secret_file + ", so the connection will be re-established"});
    }
    return !failure();
}

inline i64 session::peer_not_after() const noexcept {
    X509* const leaf = ssl_ != nullptr ? SSL_get0_peer_certificate(ssl_.get()) : nullptr;
    return leaf != nullptr ? seconds_of(X509_get0_notAfter(leaf)) : 0;
}

}  // namespace tls

RAFTKIT_NAMESPACE_END
