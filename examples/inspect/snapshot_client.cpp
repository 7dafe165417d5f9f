#include "snapshot_client.hpp"

#include <poll.h>

#include <algorithm>
#include <cstdio>
#include <cstring>

#include <raftkit/remote/admin_protocol.hpp>

namespace inspect {

namespace {

constexpr std::size_t answer_bytes_max = 512;
constexpr int answer_timeout_ms = 30'000;

// Returns one line without its newline, or "" after a timeout, an error or an overlong line.
std::string read_answer(const raftkit::tcp_socket& server) {
    std::string text;
    while (text.size() < answer_bytes_max) {
        pollfd poll_entry{server.fd(), POLLIN, 0};
        if (::poll(&poll_entry, 1, answer_timeout_ms) <= 0) return {};
        std::byte bytes[answer_bytes_max];
        const auto got = raftkit::receive_some(server, bytes);
        if (!got && got.why().code != raftkit::errc::busy) return {};
        if (!got) continue;
        text += raftkit::as_text(std::span(bytes).first(static_cast<std::size_t>(*got)));
        if (text.ends_with('\n')) return text.substr(0, text.size() - 1);
    }
    return {};
}

std::string send_request(const raftkit::tcp_socket& server) {
    const raftkit::byte_span request = raftkit::as_bytes("snapshot\n");
    // Ignore a failed send: a server that rejected the connection has already sent its reason.
    (void)raftkit::send_some(server, {&request, 1});
    return read_answer(server);
}

// Removes `word` and the following blank from the start of `text`. Returns whether they were there.
bool consume_word(std::string& text, const char* word) {
    const std::size_t size = std::strlen(word);
    if (!text.starts_with(word) || text[size] != ' ') return false;
    text.erase(0, size + 1);
    return true;
}

}  // namespace

snapshot_response request_snapshot(
    const std::string& directory,
    const std::function<void(raftkit::u64 bytes, raftkit::u64 total)>& on_progress) {
    snapshot_response response;
    auto server = raftkit::remote::admin_protocol::connect_to_data_socket(directory);
    if (!server) {
        response.text = "no server answers there";
        const int os = server.why().os;
        if (os == EACCES)
            response.text += " to this user (only the user that runs the server can connect)";
        if (os != EACCES && server.why().code != raftkit::errc::not_found)
            response.text += " (" + std::string(std::strerror(os)) + ")";
        return response;
    }
    response.status = snapshot_response::outcome::rejected;
    for (int pause_ms = 5;; pause_ms = std::min(pause_ms * 2, 500)) {
        response.text = send_request(*server);
        unsigned long long bytes = 0, total = 0;
        if (consume_word(response.text, "refused")) return response;
        if (consume_word(response.text, "snapshot")) break;
        if (std::sscanf(response.text.c_str(), "saving %llu %llu", &bytes, &total) != 2) {
            response.text =
                "the server is not responding: its process has exited, is suspended or is "
                "overloaded";
            return response;
        }
        on_progress(bytes, total);
        ::poll(nullptr, 0, pause_ms);
    }
    response.status = snapshot_response::outcome::saved;
    const std::size_t end = response.text.find(' ');
    if (end != std::string::npos) response.warning = response.text.substr(end + 1);
    response.text.resize(std::min(end, response.text.size()));
    response.pin = std::move(*server);
    return response;
}

}  // namespace inspect
