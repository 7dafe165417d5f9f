#pragma once
// One buffered connection of a connection_set, with or without TLS. No call blocks.
//
//   connecting (if dialled) ─▶ securing (with TLS) ─▶ open ─▶ closed

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/remote.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/io/detail/half_close.hpp>
#include <raftkit/io/poller.hpp>
#include <raftkit/remote/tls_option.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Bytes that are appended at the back and consumed from the front in amortized constant time.
struct byte_queue {
    std::string_view view() const noexcept { return std::string_view(bytes).substr(consumed); }
    void consume(std::size_t count) {
        consumed += count;
        if (consumed < bytes.size() - consumed) return;
        bytes.erase(0, std::exchange(consumed, 0));
        if (bytes.capacity() > 4 * bytes.size() + (128U << 10)) bytes.shrink_to_fit();
    }

    std::string bytes;
    std::size_t consumed = 0;
};

class connection : watcher {
public:
    /// The state that all connections of a set share.
    struct context {
        poller events;
        std::vector<connection*> changed, unflushed;
        std::vector<std::byte> read_block = std::vector<std::byte>(128U << 10);
        u64 input_bytes_max = 0;
        // The time left for handshakes in this iteration, so that they starve no other connection.
        duration handshake_budget{};
    };

    connection(context& set, u64 number) noexcept : set_(set), id_(number) { ready = &on_ready; }
    connection(connection&&) = delete;

    /// Returns a number that is not 0, and that the set never uses again.
    u64 id() const noexcept { return id_; }
    const tcp_socket& socket() const noexcept { return socket_; }
    bool is_closed() const noexcept { return phase_ == phase::closed; }
    /// Returns why the connection was closed. The code is `unauthentic` if TLS rejected one side.
    error failure() const noexcept { return failure_; }

    /// Returns whether the connection still waits for the lookup of its host's name.
    bool is_resolving() const noexcept {
        return phase_ == phase::connecting && candidates_.empty();
    }
    /// Returns whether it was accepted although the process is short of file descriptors.
    bool is_surplus() const noexcept { return is_surplus_; }
    bool is_secured() const noexcept { return stream_ != nullptr; }
    /// Returns whether the peer's verified certificate has exactly the DNS name `name`.
    bool has_name(const std::string& name) const {
        return is_secured() && phase_ == phase::open && tls_->has_name(stream_.get(), name);
    }
    /// Returns the DNS names in the peer's certificate, for messages.
    std::string peer_names() const { return is_secured() ? tls_->peer_names(stream_.get()) : ""; }

    /// Returns the received bytes that were not consumed, even after the connection has closed.
    std::string_view input() const noexcept { return input_.view(); }
    void consume(std::size_t count) { input_.consume(count); }
    void pause_reading(bool paused) {
        paused_ = paused && !closing_;
        update_interest();
    }

    /// Returns the buffer to append to. The set's next wait() starts to send it.
    std::string& output() {
        if (!std::exchange(is_unflushed_, true)) set_.unflushed.push_back(this);
        return output_.bytes;
    }
    std::size_t unsent_bytes() const noexcept { return output_.view().size(); }

    /// Discards all input from now on, and closes the connection when the peer has the output.
    void close_after_sending() {
        closing_ = true;
        consume(input().size());
        pause_reading(false);
        output();
    }
    void close(error why = {}) {
        if (is_closed()) return;
        release_socket();
        phase_ = phase::closed;
        failure_ = why;
        mark_changed();
    }

    /// The set closes the connection shortly after this time.
    instant deadline = never;

private:
    friend class connection_set;
    enum class phase : u8 { connecting, securing, open, closed };

    void mark_changed() {
        if (!std::exchange(is_changed_, true)) set_.changed.push_back(this);
    }
    void fail(error why) {
        const std::string text = is_secured() ? tls_->failure(stream_.get()) : "";
        why = text.empty() ? error{errc::io, why.os, remote_errors.disconnected}
                           : error{errc::unauthentic, 0, remote_errors.tls_failed};
        close(address_.empty() ? why : about(why, address_ + (text.empty() ? "" : ": ") + text));
    }

    void attach(tcp_socket opened, phase first) {
        socket_ = std::move(opened);
        fd = socket_.fd();
        phase_ = first;
        // Both options fail harmlessly on a Unix socket.
        (void)set_nodelay(socket_);
        (void)set_silence_limit(socket_, 60);
        interest_ = first == phase::connecting ? poll_out : poll_in;
        if (const error why = set_.events.add(*this, interest_).why()) close(why);
    }
    void release_socket() noexcept {
        if (socket_.is_open()) set_.events.remove(*this);
        socket_.close();
    }
    // Dials the next address of the host, or fails with `why` if none is left.
    void dial_next(error why) {
        release_socket();
        dialled_at_ = monotonic_now();
        while (next_candidate_ < candidates_.size()) {
            result<tcp_socket> dialled = connect_tcp(candidates_[next_candidate_++]);
            if (dialled) return attach(*std::move(dialled), phase::connecting);
            why = dialled.why();
        }
        fail(why);
    }
    void skip_silent_address(instant now) {
        if (phase_ == phase::connecting && next_candidate_ < candidates_.size() &&
            now >= dialled_at_ + milliseconds(500))
            dial_next({});
    }

    static void on_ready(watcher& source, u32 events) noexcept {
        auto& self = static_cast<connection&>(source);
        if (self.phase_ != phase::open) return self.establish();
        if ((events & (poll_in | poll_error)) != 0) self.receive();
        if ((events & poll_out) != 0) self.flush();
    }
    void establish() {
        if (phase_ == phase::connecting) {
            if (const error why = connect_outcome(socket_).why()) return dial_next(why);
            phase_ = phase::securing;
        }
        if (is_secured()) {
            if (set_.handshake_budget <= duration{}) return;
            const duration before = thread_time();
            const error why = tls_->secure(stream_.get(), socket_).why();
            set_.handshake_budget = set_.handshake_budget - (thread_time() - before);
            if (why) return why.code == errc::busy ? update_interest() : fail(why);
        }
        phase_ = phase::open;
        flush();
    }
    void receive() {
        do {
            const result<u64> got = is_secured()
                                        ? tls_->read(stream_.get(), socket_, set_.read_block)
                                        : receive_some(socket_, set_.read_block);
            if (!got) return got.why().code == errc::busy ? void() : fail(got.why());
            if (closing_) continue;
            if (input().size() >= set_.input_bytes_max)
                return close({errc::too_large, 0, remote_errors.over_limit});
            input_.bytes += as_text({set_.read_block.data(), static_cast<std::size_t>(*got)});
            mark_changed();
        } while (is_secured() && tls_->unread(stream_.get()));
    }
    void flush() {
        if (phase_ != phase::open) return;
        if (has_unsent()) {
            const byte_span rest = as_bytes(output_.view());
            const result<u64> sent = is_secured() ? tls_->write(stream_.get(), socket_, {&rest, 1})
                                                  : send_some(socket_, {&rest, 1});
            if (!sent) return fail(sent.why());
            output_.consume(static_cast<std::size_t>(*sent));
            if (*sent != 0 || !has_unsent()) stalled_since_ = never;
            if (!has_unsent() && !closing_) mark_changed();
        }
        if (closing_ && !has_unsent()) {
            stop_sending(socket_);
            deadline = earliest(deadline, monotonic_now() + seconds(2));
        }
        update_interest();
    }
    bool has_unsent() const {
        return (phase_ == phase::open && unsent_bytes() != 0) ||
               (is_secured() && tls_->unsent(stream_.get()));
    }
    void update_interest() {
        if (phase_ == phase::connecting || is_closed()) return;
        const bool blocked = !is_unflushed_ && has_unsent();
        const u32 wanted = (paused_ ? 0 : poll_in) | (blocked ? poll_out : 0);
        if (std::exchange(interest_, wanted) != wanted) (void)set_.events.change(*this, wanted);
    }

    context& set_;
    u64 id_;
    phase phase_ = phase::connecting;
    bool paused_ = false, closing_ = false, is_changed_ = false, is_unflushed_ = false;
    bool is_surplus_ = false;
    u32 interest_ = 0;
    tcp_socket socket_;
    const stream_calls* tls_ = nullptr;
    std::shared_ptr<void> stream_;
    byte_queue input_, output_;
    instant stalled_since_ = never, dialled_at_{};
    error failure_;
    std::string address_;  // Empty unless the connection was dialled.
    std::vector<socket_address> candidates_;
    std::size_t next_candidate_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
