// Tests the transport conformance suite with a Transport on socket pairs that has one planted bug
// at a time.

#include <doctest/doctest.h>

#include <list>
#include <map>

#include <raftkit/io/detail/socket_pair.hpp>
#include <raftkit/io/poller.hpp>
#include <raftkit/testing/conform/transport.hpp>
#include <raftkit/transport/message_codec.hpp>

#include <support/socket_defects.hpp>

using namespace raftkit;
using conform_support::socket_defect;

namespace {

class socket_transport;

struct socket_directory {
    socket_defect planted = socket_defect::none;
    std::map<std::string, socket_transport*> listeners;
};

// Its watchers only wake the node, which then reads in drain() and writes in flush().
class socket_transport {
public:
    static constexpr u64 queue_bytes_max = 1U << 20;

    socket_transport(socket_directory& directory, std::string address)
        : directory_(&directory), address_(std::move(address)) {}
    socket_transport(socket_transport&&) = delete;
    ~socket_transport() { close(); }

    result<void> attach(poller& loop) {
        loop_ = &loop;
        return {};
    }
    result<void> open(const identity& who, completion_port) {
        who_ = who;
        directory_->listeners[address_] = this;
        is_open_ = true;
        return {};
    }
    void members(const configuration& now) noexcept {
        for (const member& each : now.members) {
            std::string& known = addresses_[each.id];
            if (known == each.address) continue;
            if (has(socket_defect::keeps_first_address) && !known.empty()) continue;
            known = each.address;
            if (has(socket_defect::keeps_old_connection)) continue;
            for (const bool bulk : {false, true}) outgoing_.erase({each.id, bulk});
        }
    }
    void send(const envelope& mail) noexcept { queue(mail, false); }
    void send(const bulk_envelope& mail) noexcept { queue(mail, true); }
    void flush() noexcept {
        if (!has(socket_defect::writes_only_in_send)) write_all();
    }
    template <class Sink>
    void drain(Sink& sink) noexcept {
        incoming_.remove_if([&](link& each) { return !read(each, sink); });
    }
    void close() noexcept {
        if (std::exchange(is_open_, false)) directory_->listeners.erase(address_);
        outgoing_.clear();
        incoming_.clear();
    }

private:
    struct header {
        identity from;
        node_id to;
        u64 size = 0;
    };
    struct link : watcher {
        link(poller& on, tcp_socket end)
            : watcher{end.fd(), [](watcher&, u32) noexcept {}}, loop(&on), socket(std::move(end)) {
            (void)loop->add(*this, poll_in);
        }
        link(link&&) = delete;
        ~link() { loop->remove(*this); }

        poller* loop;
        tcp_socket socket;
        std::string bytes;
    };

    bool has(socket_defect wanted) const { return directory_->planted == wanted; }
    void queue(const auto& mail, bool bulk) {
        const std::pair key(mail.peer, bulk);
        if (!is_open_) return;
        if (!outgoing_.contains(key)) {
            const auto listener = directory_->listeners.find(addresses_[mail.peer]);
            if (listener == directory_->listeners.end()) return;
            auto ends = std::move(*raftkit::detail::open_socket_pair());
            listener->second->incoming_.emplace_back(*listener->second->loop_, std::move(ends[0]));
            outgoing_.try_emplace(key, *loop_, std::move(ends[1]));
        }
        const buffer body = codec_.encode(mail);
        std::string& bytes = outgoing_.at(key).bytes;
        if (bytes.empty() || bytes.size() + body.size() <= queue_bytes_max) {
            const header head{who_, mail.peer, body.size()};
            bytes.append(as_text(std::as_bytes(std::span(&head, 1)))).append(as_text(body.bytes()));
        }
        write_all();
    }
    void write_all() {
        for (auto at = outgoing_.begin(); at != outgoing_.end();)
            at = write(at->second) ? std::next(at) : outgoing_.erase(at);
    }
    bool write(link& to) {
        const byte_span bytes = as_bytes(to.bytes);
        const result<u64> sent = send_some(to.socket, {&bytes, 1});
        if (!sent) return false;
        to.bytes.erase(0, *sent);
        const bool watches = !to.bytes.empty() && !has(socket_defect::never_watches_for_space) &&
                             !has(socket_defect::writes_only_in_send);
        return bool(loop_->change(to, watches ? poll_out : poll_in));
    }
    bool read(link& from, auto& sink) {
        const result<u64> got = receive_some(from.socket, input_);
        if (!got) return got.why().code == errc::busy;
        from.bytes.append(as_text(byte_span(input_).first(*got)));
        for (header head; from.bytes.size() >= sizeof head;) {
            std::memcpy(&head, from.bytes.data(), sizeof head);
            if (from.bytes.size() < sizeof head + head.size) break;
            const buffer body =
                buffer::copy_of(as_bytes(from.bytes).subspan(sizeof head, head.size));
            from.bytes.erase(0, sizeof head + head.size);
            if (head.from.cluster != who_.cluster || head.from.group != who_.group) continue;
            if (head.to != who_.self && !has(socket_defect::ignores_destination)) continue;
            (void)codec_.deliver(body, head.from.self, head.from.incarnation, sink);
        }
        return true;
    }

    socket_directory* directory_;
    std::string address_;
    poller* loop_ = nullptr;
    identity who_;
    bool is_open_ = false;
    message_codec codec_;
    std::map<node_id, std::string> addresses_;
    std::map<std::pair<node_id, bool>, link> outgoing_;
    std::list<link> incoming_;
    std::vector<std::byte> input_ = std::vector<std::byte>(256U << 10);
};

// Each id keeps its address, so a restart does not reveal an ignored change of address.
struct socket_fixture {
    explicit socket_fixture(socket_defect planted, bool shares_poller = false)
        : directory{planted, {}}, loop_count(shares_poller ? 1 : 3) {
        for (poller& each : loops) REQUIRE(each.open());
    }
    socket_transport& make(node_id id) {
        transports.erase(id);
        socket_transport& made = transports.try_emplace(id, directory, address(id)).first->second;
        REQUIRE(made.attach(loops[id.value % loop_count]));
        return made;
    }
    static std::string address(node_id id) { return "node " + std::to_string(id.value); }
    void wait() {
        for (std::size_t i = 0; i < loop_count; ++i) wake_counts[i] += *loops[i].wait({}, {});
    }
    void clear() { transports.clear(); }
    u64 wakes(node_id id) const { return wake_counts[id.value % loop_count]; }
    static u64 lane_bytes_max() { return 2 * socket_transport::queue_bytes_max; }

    socket_directory directory;
    std::size_t loop_count;
    std::array<poller, 3> loops;
    std::array<u64, 3> wake_counts{};
    std::map<node_id, socket_transport> transports;
};

}  // namespace

TEST_CASE("the transport suite names each defect of addresses and sockets") {
    conform_support::check_defects(conform_support::socket_cases, [](auto planted, auto& seen) {
        conform::check_transport(socket_fixture(planted), seen);
        CHECK(seen.broken.size() <= 1);
        CHECK(conform_support::listed(seen.skipped).find("writable") == std::string::npos);
    });
}

TEST_CASE("the transport suite does not blame a transport for wake-ups that it cannot attribute") {
    conform_support::findings seen;
    conform::check_transport(socket_fixture(socket_defect::none, true), seen);
    CHECK_MESSAGE(seen.broken.empty(), conform_support::listed(seen.broken));
    CHECK(conform_support::listed(seen.skipped).find("writable") != std::string::npos);
}
