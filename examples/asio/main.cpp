// A replicated ticket dispenser inside an ordinary Asio server. Each connection receives a unique
// number. The clients, the signal handling and the node share one io_context.

#include <charconv>
#include <csignal>
#include <cstdio>
#include <memory>
#include <string>

#include <asio/ip/tcp.hpp>
#include <asio/signal_set.hpp>
#include <asio/write.hpp>

#include <raftkit/adapters/asio_drive.hpp>
#include <raftkit/parts.hpp>

namespace {

using asio::ip::tcp;
using namespace std::chrono_literals;

struct tickets {
    unsigned long long last = 0;
    std::string apply(std::string_view) { return std::to_string(++last); }
    std::string snapshot() const { return std::to_string(last); }
    void restore(std::string&& copy) { last = std::stoull(copy); }
};
using ticket_node = raftkit::node<raftkit::wal, raftkit::tcp_transport,
                                  raftkit::simple_adapter<tickets>, raftkit::file_snapshots>;

// One connection and its proposal. The node owns this object from propose() until it calls
// on_complete(). After that, the handler of the pending socket write owns it.
struct client : raftkit::operation {
    explicit client(tcp::socket accepted) : operation(&on_complete), socket(std::move(accepted)) {
        deadline = raftkit::monotonic_now() + 5s;
    }
    static void on_complete(operation& done, raftkit::error why,
                            raftkit::byte_span reply) noexcept {
        const std::shared_ptr<client> self(static_cast<client*>(&done));
        self->line =
            (why ? "error: " + to_string(why) : std::string(raftkit::as_text(reply))) + "\n";
        asio::async_write(self->socket, asio::buffer(self->line),
                          [self](asio::error_code, std::size_t) {});
    }

    tcp::socket socket;
    std::string line;
};

// The acceptor runs on the same Asio strand as the node. Its handler can therefore call the
// overload of propose() that takes no lock.
void accept_clients(tcp::acceptor& acceptor, asio::steady_timer& pause, ticket_node& node) {
    acceptor.async_accept([&](asio::error_code failed, tcp::socket socket) {
        if (!acceptor.is_open()) return;
        if (failed) {  // probably out of descriptors, so wait for some clients to finish
            pause.expires_after(100ms);
            return pause.async_wait(
                [&](asio::error_code) { accept_clients(acceptor, pause, node); });
        }
        node.propose(raftkit::as_bytes("next"), *new client(std::move(socket)));
        accept_clients(acceptor, pause, node);
    });
}

int serve(ticket_node& node, unsigned short port) {
    asio::io_context io;
    raftkit::drive::asio_drive drive(io, node);
    tcp::acceptor acceptor(drive.get_executor(), {asio::ip::address_v4::loopback(), port});
    asio::steady_timer pause(drive.get_executor());
    asio::signal_set signals(drive.get_executor(), SIGINT, SIGTERM);

    raftkit::error failure;
    const raftkit::result<void> opened = drive.open([&](raftkit::error why) {
        failure = why;
        acceptor.close();
        signals.cancel();
    });
    if (opened) {
        signals.async_wait([&](asio::error_code, int) { drive.stop(5s); });
        accept_clients(acceptor, pause, node);
        io.run();
    } else {
        failure = opened.why();
    }
    if (failure) std::fprintf(stderr, "%s\n", to_string(failure).c_str());
    return failure ? 1 : 0;
}

// Returns 0 if `text` is not a valid number.
unsigned short parse_number(std::string_view text) {
    unsigned short value = 0;
    const char* const end = text.data() + text.size();
    if (std::from_chars(text.data(), end, value).ptr != end) return 0;
    return value;
}

}  // namespace

int main(int count, char** arguments) {
    const unsigned short id = count > 3 ? parse_number(arguments[1]) : 0;
    const unsigned short port = count > 3 ? parse_number(arguments[2]) : 0;
    if (id == 0 || id > count - 3 || port == 0) {
        std::fputs(
            "usage: asio_tickets ID CLIENT_PORT HOST:PORT...\n"
            "List all nodes' peer addresses. ID is this node's position in the list, from 1.\n",
            stderr);
        return 2;
    }
    raftkit::node_options options;
    raftkit::tcp_options peers;
    options.who.self = {id};
    options.bootstrap.emplace();
    for (int at = 3; at < count; ++at) {
        const raftkit::node_id each{peers.addresses.size() + 1};
        options.bootstrap->members.push_back({.id = each, .address = arguments[at]});
        peers.addresses.emplace_back(each, arguments[at]);
    }
    const std::string directory = "tickets-" + std::to_string(id);
    ticket_node node(options, raftkit::wal({.directory = directory}), raftkit::tcp_transport(peers),
                     {}, raftkit::file_snapshots(directory + "/snap"));
    try {
        return serve(node, port);
    } catch (const asio::system_error& failed) {
        std::fprintf(stderr, "Cannot serve clients on port %d: %s. Try another port.\n", port,
                     failed.what());
        return 1;
    }
}
