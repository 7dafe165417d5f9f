// Tests nodes and hosts over real gRPC servers on loopback.

#include <doctest/doctest.h>
#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>
#include <netinet/tcp.h>
#include <sys/resource.h>

#include <atomic>
#include <ctime>
#include <future>

#include <raftkit/adapters/grpc_network.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/groups_custom.hpp>

#include <groups/support/hosts.hpp>
#include <support/certificates.hpp>
#include <transport/tcp_support.hpp>

using namespace group_tests;

namespace {

// An application's server, which also has gRPC's health service.
struct grpc_application {
    explicit grpc_application(const std::string& address, grpc_network::options chosen = {},
                              const std::shared_ptr<grpc::ServerCredentials>& credentials =
                                  grpc::InsecureServerCredentials())
        : raft(with_credentials(std::move(chosen))) {
        grpc::EnableDefaultHealthCheckService(true);
        grpc::ServerBuilder builder;
        port.emplace(builder, credentials);
        server = builder.RegisterService(&raft).BuildAndStart();
        REQUIRE(server != nullptr);
        REQUIRE(port->start(address));
    }
    static grpc_network::options with_credentials(grpc_network::options chosen) {
        if (!chosen.credentials) chosen.credentials = grpc::InsecureChannelCredentials();
        chosen.arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);  // Ignores $http_proxy.
        return chosen;
    }

    grpc_network::service raft;
    std::unique_ptr<grpc::Server> server;
    std::optional<grpc_network::listener> port;
};

grpc::Status check_health(const std::string& address) {
    const grpc_network::options direct = grpc_application::with_credentials({});
    grpc::GenericStub stub(
        grpc::CreateCustomChannel(address, direct.credentials, direct.arguments));
    grpc::ClientContext context;
    const grpc::Slice empty;
    const grpc::ByteBuffer request(&empty, 1);
    grpc::ByteBuffer reply;
    std::promise<grpc::Status> done;
    stub.UnaryCall(&context, "/grpc.health.v1.Health/Check", {}, &request, &reply,
                   [&](grpc::Status status) { done.set_value(std::move(status)); });
    return done.get_future().get();
}

// Returns the descriptor with which this process has accepted `client`, or -1.
int other_end_of(const tcp_socket& client) {
    const std::string own = text_of(must(local_address(client)));
    for (int fd = 0; fd < 4096; ++fd) {
        socket_address peer{.size = sizeof(sockaddr_storage)};
        auto* const into = reinterpret_cast<sockaddr*>(&peer.storage);
        if (::getpeername(fd, into, &peer.size) == 0 && text_of(peer) == own) return fd;
    }
    return -1;
}

// Two transports, of which the first dials the second.
struct grpc_pair {
    tcp_support::tcp_node& add(u64 id, grpc_application& application) {
        tcp_options options;
        options.listen = addresses.at(id - 1);
        options.network = application.raft.network();
        tcp_support::tcp_node& added = all.add(tcp_support::who(id), options);
        added.transport.announce_program({.speaks_max = core::wire_newest, .process = id});
        if (id == 1) added.transport.pin_address({2}, addresses[1]);
        return added;
    }
    std::string first_report(const tcp_support::tcp_node& node) {
        REQUIRE(all.until([&] { return !node.unreached.empty(); }));
        return node.unreached[0];
    }

    std::array<std::string, 2> addresses{testing_support::reserve_address(),
                                         testing_support::reserve_address()};
    std::optional<grpc_application> first, second;
    tcp_support::network all;
};

}  // namespace

TEST_CASE("nodes share the ports of gRPC servers, and send commands above gRPC's size limit") {
    const hosts places(3);
    std::deque<grpc_application> applications;
    replicas<exactly_once<words>> nodes;
    const auto open_node = [&](u64 id) {
        open_options options;
        options.self(id).data_in(places.directory(id)).log = false;
        options.addresses = places.common.addresses;
        options.node.command_bytes_max = 6U << 20;
        nodes.put(id, open<exactly_once<words>>(options.with(applications[id - 1].raft.network())));
    };
    for (const u64 id : {1U, 2U, 3U}) {
        applications.emplace_back(places.address(id));
        open_node(id);
    }
    const std::string large(5U << 20, 'x');
    nodes.add(large);
    CHECK(eventually([&] { return nodes[1].status().keyed; }));
    CHECK(check_health(places.address(1)).ok());

    const u64 leader = must(nodes[1].wait_for_leader(hang_timeout)).value;
    nodes.erase(leader);
    nodes.add("after the failover");
    nodes.on_leader([](auto& node) { return node.snapshot(hang_timeout); });
    open_node(leader);
    CHECK(nodes.applies(leader, "after the failover"));
    CHECK(nodes.applies(leader, large));
}

TEST_CASE("hosts replicate a group over gRPC") {
    std::deque<grpc_application> applications;
    hosts all(2);
    for (const u64 id : {1U, 2U}) {
        const auto network = applications.emplace_back(all.address(id)).raft.network();
        all.put(id, open_host(all.options(id).with(network)));
    }
    replicas<> members = all.create(1, {1, 2});
    members.add("word");
    CHECK(members.applies(1, "word"));
    CHECK(members.applies(2, "word"));
}

TEST_CASE_FIXTURE(grpc_pair, "a peer over gRPC is reported as exited, and is reached again") {
    const tcp_support::tcp_node& caller = add(1, first.emplace(addresses[0]));
    add(2, second.emplace(addresses[1]));
    REQUIRE(all.until([&] { return caller.programs.contains(2); }));
    SUBCASE("its server keeps running") { all.nodes[1].reset(); }
    SUBCASE("its server stops first, with a deadline") {
        second->port->stop();
        second->server->Shutdown(std::chrono::system_clock::now());
        all.nodes[1].reset();
        second.reset();
    }
    CHECK(all.until([&] { return caller.ended == "2:2 "; }));
    add(2, second ? *second : second.emplace(addresses[1]));
    CHECK(all.until([&] { return caller.states == "2+2-2+"; }));
}

TEST_CASE_FIXTURE(grpc_pair, "a node reports a gRPC server that lacks the service") {
    grpc::CallbackGenericService nothing;
    grpc::ServerBuilder builder;
    builder.AddListeningPort(addresses[1], grpc::InsecureServerCredentials());
    const auto server = builder.RegisterCallbackGenericService(&nothing).BuildAndStart();
    CHECK(first_report(add(1, first.emplace(addresses[0]))) ==
          "can't connect to " + addresses[1] +
              " (its gRPC server has not registered a grpc_network::service)");
    all.nodes.clear();
}

TEST_CASE_FIXTURE(grpc_pair, "gRPC's TLS credentials decide which callers are members") {
    const tls_support::certificate ca = tls_support::authority("ours");
    std::atomic<bool> admits_first{false};
    const auto start = [&](u64 id, std::optional<grpc_application>& application) -> auto& {
        const tls_support::certificate own =
            tls_support::issue({"DNS:node-" + std::to_string(id)}, &ca);
        grpc::SslServerCredentialsOptions server(
            GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
        server.pem_root_certs = ca.pem();
        server.pem_key_cert_pairs.push_back({own.key_pem(), own.pem()});
        grpc_network::options chosen{grpc::SslCredentials({ca.pem(), own.key_pem(), own.pem()})};
        chosen.arguments.SetSslTargetNameOverride("node-2");
        chosen.is_member = [&](const grpc::ServerContext& caller) {
            return admits_first && caller.auth_context()->GetPeerIdentity().at(0) == "node-1";
        };
        return add(id, application.emplace(addresses.at(id - 1), chosen,
                                           grpc::SslServerCredentials(server)));
    };
    const tcp_support::tcp_node& called = start(2, second);
    const tcp_support::tcp_node& caller = start(1, first);
    CHECK(first_report(caller).find("rejects this node's credentials") != std::string::npos);
    CHECK(called.transport.counters().accepted == 0);
    admits_first = true;
    CHECK(all.until([&] { return called.states == "1+"; }));
    all.nodes.clear();
    second.reset();
}

TEST_CASE_FIXTURE(grpc_pair, "a node over gRPC stops while a peer accepts but does not answer") {
    const tcp_socket silent = must(listen_tcp(*parse_address(addresses[1])));
    add(1, first.emplace(addresses[0]));
    tcp_socket accepted;
    REQUIRE(all.until([&] { return (accepted = must(accept_tcp(silent))).is_open(); }));
    const instant began = monotonic_now();
    all.nodes.clear();
    CHECK(monotonic_now() - began < seconds(8));  // The dial's own timeout is ten seconds.
}

TEST_CASE_FIXTURE(grpc_pair, "a node over gRPC stops while a frozen peer blocks its write") {
    const std::string proxy = testing_support::reserve_address();
    const tcp_socket listener = must(listen_tcp(*parse_address(proxy)));
    add(2, second.emplace(addresses[1]));
    tcp_support::tcp_node& caller = add(1, first.emplace(addresses[0]));
    caller.transport.pin_address({2}, proxy);
    tcp_socket near;
    REQUIRE(all.until([&] { return (near = must(accept_tcp(listener))).is_open(); }));
    const int small = 4096;
    REQUIRE(::setsockopt(near.fd(), SOL_SOCKET, SO_RCVBUF, &small, sizeof small) == 0);
    const tcp_socket far = tcp_support::raw_peer::connected(addresses[1]);
    const auto forward = [](const tcp_socket& from, const tcp_socket& to) {
        std::array<std::byte, 4096> bytes{};
        const byte_span read = byte_span(bytes).first(receive_some(from, bytes).value_or(0));
        REQUIRE(must(send_some(to, {&read, 1})) == read.size());
    };
    REQUIRE(all.until([&] {
        forward(near, far);
        forward(far, near);
        return caller.programs.contains(2);
    }));

    // The proxy now reads nothing more.
    const std::string command(core::passed_bytes_max, 'x');
    const core::pass_ask large{1, 0, {bytes_view::of(as_bytes(command))}};
    REQUIRE(all.until([&] {
        caller.transport.send_note({{2}, 0, large});
        return caller.transport.counters().frames_dropped > 0;
    }));
    auto stopped = std::async(std::launch::async, [&] { all.nodes[1].reset(); });
    CHECK(stopped.wait_for(std::chrono::seconds(40)) == std::future_status::ready);
    near.close();
    stopped.get();
    all.nodes.clear();
    second->port->stop();
    second->server->Shutdown(std::chrono::system_clock::now());
}

TEST_CASE("a gRPC network without credentials fails to open") {
    const hosts places(1);
    const grpc_network::service raft({});
    check_error(open_host(places.options(1).with(raft.network())).why(), errc::io,
                "grpc_network::options has no credentials");
}

TEST_CASE("a listener accepts connections again after the process has run out of descriptors") {
    const std::string address = testing_support::reserve_address();
    const grpc_application application(address);
    const socket_address target = parse_address(address).value();
    const tcp_socket client(::socket(AF_INET, SOCK_STREAM, 0));
    const auto is_greeted_within = [&](int limit_ms) {
        pollfd watched{client.fd(), POLLIN, 0};
        return ::poll(&watched, 1, limit_ms) == 1;  // An HTTP/2 server sends its settings first.
    };
    rlimit usual{};
    REQUIRE(::getrlimit(RLIMIT_NOFILE, &usual) == 0);
    const rlimit none{3, usual.rlim_max};
    REQUIRE(::setrlimit(RLIMIT_NOFILE, &none) == 0);
    const bool has_connected = ::connect(client.fd(), target.get(), target.size) == 0;
    const std::clock_t cpu_before = std::clock();
    const bool was_greeted = is_greeted_within(400);
    const std::clock_t cpu_used = std::clock() - cpu_before;
    REQUIRE(::setrlimit(RLIMIT_NOFILE, &usual) == 0);
    CHECK((has_connected && !was_greeted));
    CHECK(cpu_used < CLOCKS_PER_SEC / 10);  // The listener pauses between its attempts.
    REQUIRE(is_greeted_within(60'000));
    CHECK(check_health(address).ok());
}

TEST_CASE("the connections of a listener send without delay, and detect a silent peer") {
    const std::string address = testing_support::reserve_address();
    const grpc_application application(address);
    const tcp_socket client = must(connect_tcp(parse_address(address).value()));
    int accepted = -1;
    REQUIRE(eventually([&] { return (accepted = other_end_of(client)) >= 0; }));
    const auto is_set = [&](int level, int name) {
        int value = 0;
        socklen_t size = sizeof value;
        return ::getsockopt(accepted, level, name, &value, &size) == 0 && value != 0;
    };
    CHECK(is_set(IPPROTO_TCP, TCP_NODELAY));
    CHECK(is_set(SOL_SOCKET, SO_KEEPALIVE));
}

TEST_CASE("a listener does not share its port, and frees it when it stops") {
    const std::string address = testing_support::reserve_address();
    grpc_application first(address), second(testing_support::reserve_address());
    second.port->stop();
    const result<void> shared = second.port->start(address);
    REQUIRE(!shared);
    CHECK(shared.why().os == EADDRINUSE);
    first.port->stop();
    REQUIRE(second.port->start(address));
    CHECK(check_health(address).ok());
}

TEST_CASE("a listener rejects a host name instead of listening on every interface") {
    const std::string address = testing_support::reserve_address();
    grpc_application application(address);
    application.port->stop();
    const result<void> named = application.port->start("db1" + address.substr(address.find(':')));
    REQUIRE(!named);
    CHECK(named.why().code == errc::not_found);
}
