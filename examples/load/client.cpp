#include "client.hpp"

#include <poll.h>

#include <algorithm>
#include <charconv>

#include <raftkit/io/clock.hpp>
#include <raftkit/session/caller.hpp>

namespace kvload {

namespace {

using raftkit::errc;
using raftkit::instant;
using raftkit::milliseconds;
using raftkit::monotonic_now;

// A node that says nothing for so long is taken for dead; longer than its own limit (--request-ms).
constexpr raftkit::duration silence_max = milliseconds(6000);
constexpr raftkit::duration connect_max = milliseconds(500);
// Half of what a session is good for, so that its last request has time as well.
constexpr raftkit::duration session_max = raftkit::minutes(5);

std::string command(const std::vector<std::string_view>& words) {
    std::string made = "*" + std::to_string(words.size()) + "\r\n";
    for (const std::string_view each : words) {
        made += "$" + std::to_string(each.size()) + "\r\n";
        made += each;
        made += "\r\n";
    }
    return made;
}

}  // namespace

client::client(std::vector<std::string> nodes, std::size_t first, bool once)
    : nodes_(std::move(nodes)),
      at_(first % nodes_.size()),
      once_(once),
      random_(raftkit::os_random()) {}

answer client::write(std::vector<std::string_view> words, instant deadline) {
    if (!once_) return call(command(words), false, deadline);
    if (monotonic_now() >= session_until_) {
        answer begun = call(command({"ONCE", "BEGIN"}), true, deadline);
        if (begun.how == fate::unknown) begun.how = fate::not_done;
        if (begun.how != fate::done) return begun;
        session_ = begun.text;
        session_until_ = monotonic_now() + session_max;
    }
    const std::string done = std::to_string(number_), number = std::to_string(++number_);
    words.insert(words.begin(), {"ONCE", session_, number, "DONE", done});
    answer made = call(command(words), true, deadline);
    // It was begun at a node that lagged.
    if (made.text.starts_with("NEVER") || made.text.starts_with("FORGOTTEN")) session_until_ = {};
    return made;
}

answer client::get(std::string_view key, instant deadline) {
    return call(command({"GET", key}), true, deadline);
}

answer client::call(const std::string& request, bool repeatable, instant deadline) {
    std::vector<raftkit::node_id> members;
    for (std::size_t k = 0; k < nodes_.size(); ++k)
        members.push_back({(at_ + k) % nodes_.size() + 1});
    raftkit::client::caller caller(std::move(members), deadline, repeatable, random_.next());
    for (raftkit::client::next step = caller.begin(monotonic_now());; ++tried_again) {
        if (std::exchange(at_, step.member.value - 1) != step.member.value - 1) socket_.close();
        if (step.at > monotonic_now()) raftkit::sleep_until(step.at);
        answer last;
        const raftkit::error how = ask(request, last, deadline);
        step = caller.answered(how, monotonic_now());
        if (!step.ended) continue;
        if (*step.ended == raftkit::outcome::done) return {fate::done, last.null, last.text};
        // The next request does not begin with a node that was silent.
        if (!socket_.is_open()) at_ = (at_ + 1) % nodes_.size();
        const bool refused = how.code == errc::invalid_option;
        const bool unknown = *step.ended == raftkit::outcome::unknown;
        return {unknown   ? fate::unknown
                : refused ? fate::refused
                          : fate::not_done,
                false, last.text};
    }
}

raftkit::error client::ask(const std::string& request, answer& into, instant deadline) {
    if (!socket_.is_open() && !connect(deadline)) {
        into.text = "no node can be reached";
        return {errc::not_started};
    }
    const instant silent = monotonic_now() + silence_max;
    const instant until = once_ ? silent : std::max(deadline, silent);
    if (!send_all(request, until) || !read_reply(into, until)) {
        // It may have arrived as a whole, whatever we see of it.
        socket_.close();
        into.text = "the connection ended without a reply";
        return {errc::outcome_unknown};
    }
    return into.how == fate::done ? raftkit::error{} : error_of(into.text);
}

raftkit::error client::error_of(std::string_view text) {
    if (text.starts_with("MOVED ")) {  // slot host:port
        const std::string_view to = text.substr(text.rfind(' ') + 1);
        const auto at =
            static_cast<std::size_t>(std::find(nodes_.begin(), nodes_.end(), to) - nodes_.begin());
        if (at == nodes_.size()) nodes_.emplace_back(to);
        return {errc::not_leader, 0, "", at + 1};
    }
    if (text.starts_with("CLUSTERDOWN") || text.starts_with("LOADING")) return {errc::not_started};
    if (text.starts_with("TRYAGAIN")) return {errc::busy};
    if (text.starts_with("UNKNOWN")) return {errc::outcome_unknown};
    if (text.starts_with("EXECUTED")) return {errc::reply_lost};
    if (text.starts_with("NEVER")) return {errc::stale_session};
    if (text.starts_with("FORGOTTEN"))
        return {errc::outcome_unknown, 0, "", static_cast<raftkit::u64>(errc::stale_session)};
    return {errc::invalid_option};
}

bool client::connect(instant deadline) {
    const auto address = raftkit::resolve_address(nodes_[at_]);
    if (!address) return false;
    auto made = raftkit::connect_tcp(*address);
    if (!made) return false;
    socket_ = std::move(*made);
    input_.clear();
    const instant limit = std::min(deadline, monotonic_now() + connect_max);
    if (wait(POLLOUT, limit) && raftkit::connect_outcome(socket_)) {
        (void)raftkit::set_nodelay(socket_);
        return true;
    }
    socket_.close();
    return false;
}

bool client::wait(short events, instant deadline) {
    pollfd one{socket_.fd(), events, 0};
    const raftkit::i64 left = std::max<raftkit::i64>((deadline - monotonic_now()).ns, 0);
    return ::poll(&one, 1, static_cast<int>(left / 1'000'000) + 1) == 1;
}

bool client::send_all(std::string_view bytes, instant deadline) {
    while (!bytes.empty()) {
        const raftkit::byte_span rest = raftkit::as_bytes(bytes);
        const auto sent = raftkit::send_some(socket_, {&rest, 1});
        if (!sent) return false;
        bytes.remove_prefix(static_cast<std::size_t>(*sent));
        if (!bytes.empty() && !wait(POLLOUT, deadline)) return false;
    }
    return true;
}

bool client::fill(instant deadline) {
    char bytes[16 * 1024];
    for (;;) {
        const auto got =
            raftkit::receive_some(socket_, {reinterpret_cast<std::byte*>(bytes), sizeof bytes});
        if (got) {
            input_.append(bytes, static_cast<std::size_t>(*got));
            return true;
        }
        if (got.why().code != raftkit::errc::busy || !wait(POLLIN, deadline)) return false;
    }
}

// Its commands are answered with no arrays.
bool client::read_reply(answer& into, instant deadline) {
    std::size_t end = 0;
    while ((end = input_.find("\r\n")) == std::string::npos) {
        if (!fill(deadline)) return false;
    }
    const std::string line = input_.substr(0, end);
    input_.erase(0, end + 2);
    if (line.empty()) return false;
    into.text = line.substr(1);
    into.how = line[0] == '-' ? fate::not_done : fate::done;
    if (line[0] != '$') return line[0] == '-' || line[0] == '+' || line[0] == ':';
    long length = 0;
    std::from_chars(line.data() + 1, line.data() + line.size(), length);
    into.null = length < 0;
    if (into.null) return true;
    const auto bytes = static_cast<std::size_t>(length);
    while (input_.size() < bytes + 2) {
        if (!fill(deadline)) return false;
    }
    into.text = input_.substr(0, bytes);
    input_.erase(0, bytes + 2);
    return true;
}

}  // namespace kvload
