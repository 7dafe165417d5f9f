#include "snapshot_client.hpp"

#include <poll.h>

#include <algorithm>
#include <cstdio>
#include <cstring>

#include "data_socket.hpp"

namespace serving {

namespace {

using outcome = given_snapshot::outcome;

constexpr int answer_ms_max = 30'000;

// Returns one line without its newline, or "" after a timeout, an error or an overlong line.
std::string read_answer(const raftkit::tcp_socket& from) {
    std::string text;
    while (text.size() < answer_bytes_max) {
        pollfd waits{from.fd(), POLLIN, 0};
        if (::poll(&waits, 1, answer_ms_max) <= 0) return {};
        std::byte bytes[answer_bytes_max];
        const auto got = raftkit::receive_some(from, bytes);
        if (!got && got.why().code != raftkit::errc::busy) return {};
        if (!got) continue;
        text += raftkit::as_text(std::span(bytes).first(static_cast<std::size_t>(*got)));
        if (text.ends_with('\n')) return text.substr(0, text.size() - 1);
    }
    return {};
}

std::string exchange(const raftkit::tcp_socket& with) {
    const raftkit::byte_span request = raftkit::as_bytes("snapshot\n");
    // Ignore a failed send: a server that rejected the connection has already sent its reason.
    (void)raftkit::send_some(with, {&request, 1});
    return read_answer(with);
}

// Removes `word` and the following blank from the start of `text`. Returns whether they were there.
bool consume_word(std::string& text, const char* word) {
    const std::size_t size = std::strlen(word);
    if (!text.starts_with(word) || text[size] != ' ') return false;
    text.erase(0, size + 1);
    return true;
}

}  // namespace

given_snapshot ask_for_snapshot(
    const std::string& directory,
    const std::function<void(raftkit::u64 bytes, raftkit::u64 total)>& goes_on) {
    given_snapshot made;
    auto server = connect_in(directory);
    if (!server) {
        made.text = "no server answers there";
        const int os = server.why().os;
        if (os == EACCES)
            made.text += " to this user (only the user that runs the server can connect)";
        if (os != EACCES && server.why().code != raftkit::errc::not_found)
            made.text += " (" + std::string(std::strerror(os)) + ")";
        return made;
    }
    made.how = outcome::refused;
    for (int pause_ms = 5;; pause_ms = std::min(pause_ms * 2, 500)) {
        made.text = exchange(*server);
        unsigned long long bytes = 0, total = 0;
        if (consume_word(made.text, "refused")) return made;
        if (consume_word(made.text, "snapshot")) break;
        if (std::sscanf(made.text.c_str(), "saving %llu %llu", &bytes, &total) != 2) {
            made.text =
                "the server is not responding: its process has exited, is suspended or is "
                "overloaded";
            return made;
        }
        goes_on(bytes, total);
        ::poll(nullptr, 0, pause_ms);
    }
    made.how = outcome::made;
    const std::size_t end = made.text.find(' ');
    if (end != std::string::npos) made.remark = made.text.substr(end + 1);
    made.text.resize(std::min(end, made.text.size()));
    made.pin = std::move(*server);
    return made;
}

}  // namespace serving
