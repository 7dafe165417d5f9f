#include "channel.hpp"

#include "tls.hpp"

namespace serving {

using raftkit::result, raftkit::u64;

channel::channel(raftkit::tcp_socket socket) : socket_(std::move(socket)) {}
channel::channel(raftkit::tcp_socket socket, std::unique_ptr<client_tls> tls)
    : socket_(std::move(socket)), tls_(std::move(tls)) {}
channel::channel(channel&&) noexcept = default;

#if defined(SERVING_TLS)

channel::~channel() {
    if (secured()) tls_->say_goodbye(socket_);
}
raftkit::tcp_socket channel::release_socket() {
    if (secured()) std::exchange(tls_, nullptr)->say_goodbye(socket_);
    return std::move(socket_);
}
result<u64> channel::read(raftkit::mutable_byte_span into) {
    return secured() ? tls_->read_whole_records(socket_, into) : receive_some(socket_, into);
}
result<u64> channel::write(raftkit::byte_span bytes) {
    return secured() ? tls_->write(socket_, {&bytes, 1}) : send_some(socket_, {&bytes, 1});
}
bool channel::at_end_of_stream() const { return secured() && tls_->unread(); }
bool channel::has_unsent_output() const { return secured() && tls_->unsent(); }
std::size_t channel::buffer_bytes() const { return secured() ? tls_->memory() : 0; }
bool channel::still_trusted() {
    if (!secured()) return true;
    const u64 now = tls_->keys.generation();
    return std::exchange(tls_->verified_generation, now) == now || tls_->still_trusted();
}

#else

channel::~channel() = default;
raftkit::tcp_socket channel::release_socket() { return std::move(socket_); }
result<u64> channel::read(raftkit::mutable_byte_span into) { return receive_some(socket_, into); }
result<u64> channel::write(raftkit::byte_span bytes) { return send_some(socket_, {&bytes, 1}); }
bool channel::at_end_of_stream() const { return false; }
bool channel::has_unsent_output() const { return false; }
std::size_t channel::buffer_bytes() const { return 0; }
bool channel::still_trusted() { return true; }

#endif

}  // namespace serving
