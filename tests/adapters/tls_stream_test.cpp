#include <raftkit/adapters/tls_stream.hpp>

#include <doctest/doctest.h>

#include <support/certificates.hpp>

#include "transport/shared/tcp_hosts.hpp"
#include "transport/stream_support.hpp"

using namespace stream_support;
using namespace tls_support;
using doctest::Contains;

namespace {

constexpr const char* pattern = "node-{id}.orders";
const std::string secret_a = "2026a:" + std::string(64, 'a') + "\n";
const std::string secret_b = "2026b:" + std::string(64, 'b') + "\n";

struct cluster : basic_network<tls::transport> {
    tls::files files_of(u64 id, const certificate& own, const std::string& trusted) {
        return in.put("node-" + std::to_string(id), own, trusted);
    }
    certificate valid_certificate(u64 id) { return issue({name_of_node(id)}, &ca); }
    tcp_node& add_node(u64 id, const tls::files& from, tls::mode how = tls::mode::secure) {
        tls::peers setup(keys[id] = keys_of(from), pattern, how);
        setup.records_a_key = 10;
        setup.try_again = try_again;
        return add(who(id), {}, setup);
    }
    tcp_node& node(u64 id, tls::mode how = tls::mode::secure) {
        return add_node(id, files_of(id, valid_certificate(id), ca.pem()), how);
    }
    void join(tcp_node& one, tcp_node& two) {
        connect(one, 2, two);
        connect(two, 1, one);
    }
    bool reports(tcp_node& who, const std::string& words) {
        const bool said =
            until([&] { return in.plain(who.told).find(words) != std::string::npos; });
        if (!said) MESSAGE(who.told.substr(0, 900));
        return said;
    }
    // Returns one letter for each connection: s for TLS, p for plain TCP.
    static std::string links(tcp_node& of) {
        std::string made;
        of.transport.each_stream(
            [&](node_id, const tls::stream& each) { made += each.secured() ? 's' : 'p'; });
        return made;
    }

    folder in;
    certificate ca = authority("ours"), other_ca = authority("old");
    std::map<u64, tls::credentials> keys;
    duration try_again = minutes(1);
};

// Uses real sockets, so that the handshake runs the real certificate validation.
void check_rejected(const wanted& what, bool by_other_ca, tls::fault cause, const std::string& here,
                    const std::string& there) {
    for (const bool dials : {true, false}) {
        CAPTURE(dials);
        cluster net;
        auto& good = net.node(1);
        auto& bad = net.add_node(
            2, net.files_of(2, issue(what, by_other_ca ? &net.other_ca : &net.ca), net.ca.pem()));
        dials ? net.connect(bad, 1, good) : net.connect(good, 2, bad);
        const bool needs_usage = what.usage == (dials ? "serverAuth" : "clientAuth");
        if (cause == tls::fault::other_usage && !needs_usage) continue;
        CHECK(net.reports(good, here));
        CHECK(net.reports(bad, "rejected this node"));
        if (cause != tls::fault::other_name) CHECK(net.reports(bad, there));
        CHECK(net.keys[1].refused(cause) > 0);
        CHECK(good.states + bad.states == "");
    }
}

}  // namespace

TEST_CASE("the transport conforms over TLS, with certificates and with a shared secret") {
    cluster net;
    check_conforms<tls::transport>([&](u64 id) {
        return tls::peers(keys_of(net.files_of(id, net.valid_certificate(id), net.ca.pem())),
                          pattern);
    });
    const auto keys = keys_of({.secret_file = net.in.put("secret", secret_a)});
    check_conforms<tls::transport>([&](u64) { return tls::peers(keys, ""); });
}

TEST_CASE("a hosted group conforms over TLS") {
    cluster net;
    host_support::check_hosted_group_conforms([&](u64 id, const tcp_options& options) {
        const tls::files own = net.files_of(id, net.valid_certificate(id), net.ca.pem());
        return tls::transport(options, tls::peers(keys_of(own), pattern));
    });
}

TEST_CASE("a host rejects a host whose certificate is for another id") {
    cluster net;
    std::vector<hosting::router> hosts;
    std::string rejections;
    hosting::router_observer observer;
    observer.context = &rejections;
    observer.peer_rejected = [](void* text, const peer_refused& report) noexcept {
        *static_cast<std::string*>(text) += report.text;
    };
    for (const u64 id : {u64{1}, u64{2}}) {
        const tls::files own = net.files_of(id, net.valid_certificate(id * id), net.ca.pem());
        hosting::router& host = hosts.emplace_back(hosting::tcp_host_link(
            tls::transport(host_support::quick_options(net.reserve_address()),
                           tls::peers(keys_of(own), pattern))));
        REQUIRE(host.attach(net.loop));
        REQUIRE(host.open(who(id), {}));
    }
    hosts[0].observe(observer);
    hosts[1].add_peer({1}, hosts[0].listening_at());
    REQUIRE(net.until([&] {
        for (hosting::router& each : hosts) each.receive(monotonic_now());
        return !rejections.empty();
    }));
    CHECK(rejections.c_str() == Contains("node-2.orders"));
    CHECK_FALSE(hosts[0].is_connected({2}));
}

TEST_CASE("frames of 1 byte to 4 MiB cross record and block boundaries during key updates") {
    cluster net;
    auto &one = net.node(1), &two = net.node(2);
    net.join(one, two);
    REQUIRE(net.until([&] { return net.links(one) == "ss" && net.links(two) == "ss"; }));
    for (const u64 edge : {u64{200}, u64{4096}, u64{16384}, u64{256} << 10, u64{block_bytes}}) {
        for (u64 size = edge - 136; size <= edge + 8; size += 8)
            check_arrives(net, one, 2, two, {size, 1, size});
    }
    check_arrives(net, two, 1, one, {4u << 20, 1, 3u << 20});
    check_arrives(net, one, 2, two, std::vector<u64>(3000, 300));
    CHECK(one.states == "2+");
}

TEST_CASE("the key is updated after records_a_key records, and no plaintext is sent") {
    cluster net;
    const auto keys = keys_of(net.files_of(1, net.valid_certificate(1), net.ca.pem()));
    const auto wire_bytes = [&](u64 records_a_key) {
        int ends[2];
        REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
        const tcp_socket near(ends[0]), far(ends[1]);
        tls::session dialler(keys, true, "node-1.orders"), acceptor(keys, false, "");
        dialler.records_a_key = records_a_key;
        for (int step = 0; step < 3; ++step) (void)dialler.secure(near), (void)acceptor.secure(far);
        const byte_span text = as_bytes(std::string_view("a canary"));
        for (int each = 0; each < 31; ++each)
            REQUIRE(*dialler.write(near, {&text, 1}) == text.size());
        std::string seen(1 << 16, '\0');
        seen.resize(static_cast<std::size_t>(::recv(far.fd(), seen.data(), seen.size(), MSG_PEEK)));
        CHECK(seen.find("canary") == seen.npos);
        std::array<std::byte, 4096> into{};
        CHECK(*acceptor.read(far, into) == 31 * text.size());
        return seen.size();
    };
    constexpr std::size_t key_update_bytes = 5 + 5 + 1 + 16;
    CHECK(wire_bytes(10) == wire_bytes(1000) + 3 * key_update_bytes);
}

TEST_CASE("an invalid certificate is rejected in both directions, and both sides report why") {
    const std::string own = name_of_node(2);
    check_rejected(
        {own}, true, tls::fault::unknown_ca,
        "was rejected: no CA in node-1-ca.pem signed its certificate (issuer \"CN=old\"). Add",
        "unknown CA: its CA file does not contain the issuer of node-2.pem");
    check_rejected({.names = own, .from = -2 * day, .to = -day}, false, tls::fault::ended,
                   "was rejected: its certificate expired at 20",
                   "node-2.pem or its CA has expired");
    check_rejected({.names = own, .from = day}, false, tls::fault::not_begun, ". Check the clocks",
                   "or is not valid yet according to the peer's clock");
    check_rejected({own, "serverAuth"}, false, tls::fault::other_usage, "lacks clientAuth",
                   "lacks a required extendedKeyUsage");
    check_rejected({own, "clientAuth"}, false, tls::fault::other_usage, "lacks serverAuth",
                   "lacks a required extendedKeyUsage");
    for (const std::string name : {"node-3.orders", "node-2.tests", "*.orders", "node-*.orders"}) {
        check_rejected({.names = "DNS:" + name, .subject = "node-2.orders"}, false,
                       tls::fault::other_name,
                       "its certificate is for " + name + ", not for node-2.orders", "");
    }
    check_rejected({.names = "IP:127.0.0.1", .subject = "node-2.orders"}, false,
                   tls::fault::other_name, "is for no DNS name", "");
}

TEST_CASE("a client's certificate from the members' own CA does not open the peer port") {
    for (const char* usage : {"clientAuth", "serverAuth,clientAuth"}) {
        cluster net;
        auto& admitting = net.node(1);
        const certificate of_client = issue({"DNS:app,IP:127.0.0.1", usage}, &net.ca);
        net.connect(net.add_node(2, net.files_of(2, of_client, net.ca.pem())), 1, admitting);
        CHECK(net.reports(admitting, "its certificate is for app, not for node-2.orders"));
        CHECK(admitting.states.empty());
    }
}

TEST_CASE("text in a peer's certificate cannot inject lines into the log") {
    const certificate ca = authority("a\nb\x1b[2J"), ours = authority("ours");
    const certificate leaf = issue({"DNS:x\x1b" + std::string(300, 'y')}, &ca);
    for (const certificate* trusted : {&ca, &ours}) {
        const held<X509_STORE, X509_STORE_free> store(X509_STORE_new());
        X509_STORE_add_cert(store.get(), trusted->made.get());
        const tls::verdict said =
            tls::judge(store.get(), leaf.made.get(), nullptr, {.as_server = true, .name = "n"});
        CHECK(said.cause == (trusted == &ca ? tls::fault::other_name : tls::fault::unknown_ca));
        CHECK(said.text.find_first_of("\n\x1b") == said.text.npos);
        CHECK(said.text.size() < 300);
    }
}

TEST_CASE("a chain through an intermediate CA is accepted, and an expired CA is reported") {
    cluster net;
    const certificate between = issue({.subject = "between"}, &net.ca);
    const certificate leaf = issue({name_of_node(2)}, &between);
    const tls::files two = net.files_of(2, leaf, net.ca.pem());
    // The file lists the intermediate CA before the leaf, which is the wrong order.
    net.in.put("node-2.pem", between.pem() + leaf.pem());
    auto &a = net.node(1), &b = net.add_node(2, two);
    net.join(a, b);
    CHECK(net.until([&] { return net.links(a) == "ss"; }));

    const certificate ended = issue({.from = -2 * day, .to = -day, .subject = "gone"}, nullptr);
    const auto keys = keys_of(net.files_of(3, issue({name_of_node(3)}, &ended), ended.pem()));
    CHECK(net.in.plain(keys.warnings().at(0)).c_str() ==
          Contains("the CA \"CN=gone\" of node-3.pem expired"));
}

TEST_CASE("a plaintext node and a TLS-only node do not connect, and the mismatch is reported") {
    cluster net;
    auto &secured = net.node(1), &plain = net.add(who(2), {}, tls::peers());
    net.join(secured, plain);
    CHECK(net.reports(
        secured,
        "an unidentified peer at 127.0.0.1 was rejected: it uses plain TCP, but mode::secure"));
    CHECK(net.reports(
        secured, "rejected this node: it closed the connection at the start of the TLS handshake"));
    CHECK(net.reports(secured, "Check that it has TLS enabled and free file descriptors"));
    CHECK(secured.states + plain.states == "");
}

TEST_CASE("mode::both connects to plaintext and TLS peers, and prefers TLS") {
    for (const tls::mode other : {tls::mode::plain, tls::mode::both, tls::mode::secure}) {
        cluster net;
        auto &one = net.node(1, tls::mode::both), &two = net.node(2, other);
        net.join(one, two);
        const std::string kind = other == tls::mode::plain ? "pp" : "ss";
        REQUIRE(net.until([&] { return net.links(one) == kind && net.links(two) == kind; }));
        const buffer chunk = buffer::copy_of(as_bytes(std::string(1000, 'c')));
        const u64 dials = one.transport.counters().dials;
        one.transport.send(
            bulk_envelope{{2}, 0, snapshot_piece{{1}, {}, 0, 0, bytes_view::of(chunk), errc::ok}});
        CHECK(net.until([&] { return two.bulk_bytes == 1000; }));
        // The connection for snapshot chunks was opened in one attempt, without a fallback from TLS
        // to plain TCP.
        CHECK(one.transport.counters().dials == dials + 1);
        CHECK(net.links(one) == kind + kind[0]);
    }
}

TEST_CASE("mode::both falls back to plain TCP even if a host name has unreachable addresses") {
    cluster net;
    tcp_options named;
    named.resolve = [](const std::string&) {
        return std::vector<std::string>{"127.0.0.1", "127.0.0.2"};
    };
    const auto keys = keys_of(net.files_of(1, net.valid_certificate(1), net.ca.pem()));
    auto& one = net.add(who(1), named, tls::peers(keys, pattern, tls::mode::both));
    const std::string plain = net.add(who(2), {}, tls::peers()).address();
    one.transport.pin_address({2}, "two" + plain.substr(plain.rfind(':')));
    CHECK(net.until([&] { return one.states == "2+"; }));
}

TEST_CASE("mode::both falls back on an invalid certificate and returns to TLS once it is fixed") {
    for (const bool by_time : {true, false}) {
        cluster net;
        if (by_time) net.try_again = milliseconds(100);
        auto& one = net.node(1, tls::mode::both);
        auto& two =
            net.add_node(2, net.files_of(2, issue({name_of_node(2)}, &net.other_ca), net.ca.pem()),
                         tls::mode::both);
        net.join(one, two);
        REQUIRE(net.until([&] { return net.links(one) == "pp" && net.links(two) == "pp"; }));
        CHECK(net.reports(one, "(falling back to plain TCP)"));
        check_arrives(net, one, 2, two, {100});
        net.files_of(2, net.valid_certificate(2), net.ca.pem());
        REQUIRE(net.keys[2].load() == "");
        // The certificate files of node 1 have not changed, so it retries TLS only after the
        // interval `tls::peers::try_again`.
        const auto secured = [&] {
            const std::string all = net.links(two);
            return all.size() == 2 ? std::count(all.begin(), all.end(), 's') : 0;
        };
        CHECK(net.until([&] { return secured() == (by_time ? 2 : 1); }));
        check_arrives(net, two, 1, one, {100});
        CHECK(one.states == "2+");
    }
}

TEST_CASE("connections survive certificate rotation until their original CA is removed") {
    cluster net;
    const certificate next = authority("next");
    const std::string both = net.ca.pem() + next.pem();
    auto &one = net.node(1), &two = net.node(2);
    net.join(one, two);
    REQUIRE(net.until([&] { return net.links(one) == "ss" && net.links(two) == "ss"; }));
    const auto renew = [&](u64 id, const std::string& trusted) {
        net.files_of(id, issue({name_of_node(id)}, &next), trusted);
        REQUIRE(net.keys[id].load() == "");
    };
    renew(1, both);
    renew(2, both);
    auto& three = net.add_node(3, net.files_of(3, issue({name_of_node(3)}, &next), both));
    net.connect(one, 3, three);
    REQUIRE(net.until([&] { return one.states == "2+3+"; }));
    check_arrives(net, one, 2, two, {100});
    CHECK(one.told + two.told == "");

    renew(1, next.pem());
    CHECK(net.until([&] { return one.states == "2+3+2-2+"; }));
    CHECK(net.reports(one, "no CA in node-1-ca.pem signed its certificate (issuer \"CN=ours\")"));
    CHECK(three.states == "1+");
}

TEST_CASE("an invalid TLS file is reported with a remedy, and a reload keeps the old credentials") {
    cluster net;
    const certificate own = net.valid_certificate(1), other = net.valid_certificate(1);
    const std::string pem = own.pem(), key = own.key_pem();
    const auto folded = [](std::string text) {
        std::replace(text.begin(), text.end(), '\n', ' ');
        return text;
    };
    struct row {
        std::string file, text;
        int mode;
        std::string said;
    };
    const row rows[] = {
        {"node-1.key", other.key_pem(), 0600,
         "key_file node-1.key is not the key of cert_file node-1.pem"},
        {"node-1.key", key, 0644,
         "key_file: node-1.key (mode 0644) is accessible to other users. Run chmod 600"},
        {"node-1.key", pem, 0600,
         "no private key found: the file is a certificate. Check whether the files are swapped"},
        {"node-1.key", key.substr(0, 90), 0600, "the key is truncated"},
        {"node-1.key", own.key_pem("four"), 0600,
         "the key is encrypted. Supply its passphrase with passphrase"},
        {"node-1.pem", "", 0644, "cert_file node-1.pem: no certificate found: the file is empty"},
        {"node-1.pem", key, 0644, "the file is a private key. Check whether the files are swapped"},
        {"node-1.pem", folded(pem), 0644, "the file has lost its line breaks"},
        {"node-1.key", folded(key), 0600, "the file has lost its line breaks"},
        {"node-1.key", folded(own.key_pem("four")), 0600, "the file has lost its line breaks"},
        {"node-1.pem", pem.substr(3), 0644, "-----BEGIN CERTIFICATE----- is missing or corrupt"},
        {"node-1-ca.pem", "-----BEGIN PKCS7-----\nAAAA\n-----END PKCS7-----\n", 0644,
         "the file is PKCS #7. Convert it with openssl pkcs7 -print_certs"},
        {"node-1-ca.pem", "-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n", 0644,
         "the file has only other kinds of PEM data"},
        {"node-1.pem", "\x30\x82\x01\x02", 0644, "the file looks like DER"},
        {"node-1.pem", std::string("\xff\xfe-\0-\0", 6), 0644, "the file is UTF-16"},
        {"node-1.pem", pem + pem.substr(0, 200), 0644, "certificate 2 in the file is truncated"},
        {"node-1.pem", std::string(2u << 20, 'x'), 0644, "is larger than 1024 KiB"},
        {"node-1-ca.pem", "none", 0644,
         "ca_file node-1-ca.pem: no certificate found: expected a PEM"}};
    for (const row& each : rows) {
        const tls::files from = net.files_of(1, own, net.ca.pem());
        tls::credentials running = keys_of(from);
        net.in.put(each.file, each.text, each.mode);
        const std::string at_start = tls::credentials(from).load();
        CHECK(net.in.plain(at_start).c_str() == Contains(each.said.c_str()));
        CHECK(at_start.find(key.substr(30, 20)) == at_start.npos);
        CHECK(running.load() == at_start);
        CHECK(running.generation() == 1);
    }
}

TEST_CASE("a certificate that peers would reject warns at startup and is rejected at a reload") {
    cluster net;
    const std::pair<certificate, const char*> rows[] = {
        {issue({name_of_node(1)}, &net.other_ca), "no CA in node-1-ca.pem signed node-1.pem"},
        {issue({name_of_node(2)}, &net.ca),
         "node-1.pem is for node-2.orders, not for node-1.orders"},
        {issue({name_of_node(1), "serverAuth"}, &net.ca), "node-1.pem is not valid for clients"},
        {issue({"DNS:*.orders"}, &net.ca), "A wildcard cannot identify a node"},
        {issue({.names = name_of_node(1), .from = -2 * day, .to = -day}, &net.ca),
         "node-1.pem expired"},
        {issue({.names = name_of_node(1), .from = day}, &net.ca), "node-1.pem is not valid until"}};
    for (const auto& [wrong, said] : rows) {
        net.add_node(1, net.files_of(1, wrong, net.ca.pem()));
        CHECK(net.in.plain(net.keys[1].warnings().at(0)).c_str() == Contains(said));
        net.files_of(1, net.valid_certificate(1), net.ca.pem());
        CHECK(net.keys[1].load() == "");
        CHECK(net.keys[1].warnings().empty());
        net.files_of(1, wrong, net.ca.pem());
        CHECK(net.in.plain(net.keys[1].load()).c_str() == Contains(said));
        CHECK(net.keys[1].generation() == 2);
    }
    // The certificate in the last row is not valid yet. It is accepted once it becomes valid,
    // although the files are unchanged.
    CHECK(net.keys[1].load(tls::seconds_now() + 2 * day) == "");
    CHECK(net.keys[1].load(tls::seconds_now() + 2 * day) == "");
    CHECK(net.keys[1].generation() == 3);
}

TEST_CASE("a warning is issued 30 days before a certificate or its CA expires") {
    cluster net;
    const certificate ca = issue({.to = 50 * day, .subject = "short"}, nullptr);
    const auto keys =
        keys_of(net.files_of(1, issue({name_of_node(1)}, &ca), ca.pem() + net.ca.pem()));
    CHECK(keys.warnings(tls::seconds_now() + 19 * day).empty());
    CHECK(net.in.plain(keys.warnings(tls::seconds_now() + 36 * day + 60).at(0)).c_str() ==
          Contains("certificate node-1-ca.pem expires in 13 days (validity ends 20"));
    CHECK(net.in.plain(keys.warnings(tls::seconds_now() + 89 * day + 60).back()).c_str() ==
          Contains("certificate node-1.pem expires in 23 hours"));
}

TEST_CASE("credentials load despite editor artifacts, with a passphrase, and from a pipe") {
    cluster net;
    const certificate own = net.valid_certificate(1);
    const auto with_ends = [](const std::string& text, const std::string& end) {
        std::string made;
        for (const char each : text) each == '\n' ? made += end : made += each;
        return made;
    };
    for (const char* end : {"\r\n", "\r", " \n", "\n    ", "\n\n"}) {
        std::string unended = net.other_ca.pem();
        unended.pop_back();
        tls::files from = net.files_of(1, own, with_ends(unended + net.ca.pem(), end));
        net.in.put("node-1.pem", "\xef\xbb\xbf" + with_ends("Bag Attributes\n" + own.pem(), end));
        net.in.put("node-1.key", with_ends(own.key_pem("four"), end), 0400);
        from.passphrase = tls::secret("four");
        CHECK(keys_of(from).warnings().empty());
        std::filesystem::remove(from.key_file);
    }
    int ends[2];
    REQUIRE(::pipe(ends) == 0);
    const tcp_socket reads(ends[0]);
    const std::string key = own.key_pem();
    REQUIRE(::write(tcp_socket(ends[1]).fd(), key.data(), key.size()) > 0);
    tls::files from = net.files_of(1, own, net.ca.pem());
    from.key_file = "/dev/fd/" + std::to_string(ends[0]);
    tls::credentials keys = keys_of(from);
    net.in.put("node-1-ca.pem", net.ca.pem() + net.other_ca.pem());
    CHECK(keys.load() == "");
    CHECK(keys.generation() == 2);
}

TEST_CASE("a shared secret admits only peers that have it, and can be rotated in three steps") {
    cluster net;
    const auto give = [&](u64 id, const std::string& text) {
        return tls::files{.secret_file = net.in.put("secret-" + std::to_string(id), text)};
    };
    auto &one = net.add_node(1, give(1, secret_a)),
         &two = net.add_node(2, give(2, "# ours\r\n" + secret_a));
    net.join(one, two);
    REQUIRE(net.until([&] { return net.links(one) == "ss"; }));
    for (const std::string& text : {secret_a + secret_b, secret_b + secret_a, secret_b}) {
        CHECK(one.states == "2+");
        for (const u64 id : {1u, 2u}) {
            give(id, text);
            REQUIRE(net.keys[id].load() == "");
            net.turn();
        }
    }
    CHECK(net.until([&] { return one.states == "2+2-2+"; }));

    u64 id = 3;
    for (const tls::files& wrong : {give(3, secret_a), give(4, "2026b:" + std::string(64, 'c')),
                                    net.files_of(5, net.valid_certificate(5), net.ca.pem())}) {
        one.told.clear();
        auto& stranger = net.add_node(id, wrong);
        net.connect(stranger, 1, one);
        CHECK(net.reports(one, "its shared secret is not in secret-1"));
        CHECK(net.reports(stranger, "rejected this node"));
        net.connect(one, id++, stranger);
        CHECK(net.reports(one, wrong.cert_file.empty()
                                   ? "it does not have the first secret in secret-1"
                                   : "it uses a certificate, but this node uses a shared"));
        CHECK(stranger.states == "");
        net.nodes.back() = nullptr;
    }
    for (const auto& [text, said] : std::initializer_list<std::pair<std::string, const char*>>{
             {"a:" + std::string(62, 'a'), "line 1: a secret must be 32 to 64 random bytes"},
             {std::string(64, 'a'), "line 1: expected NAME:HEX"},
             {secret_a + secret_a, "line 2: the name is already used"},
             {"# none\n", "the file contains no secret"}}) {
        CHECK(tls::credentials(give(9, text)).load().c_str() == Contains(said));
    }
}

TEST_CASE("partial or oversized ClientHello messages do not block members from connecting") {
    cluster net;
    auto &one = net.node(1), &two = net.node(2);
    const std::string half("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03 and no more", 23);
    std::string huge = half;
    huge[6] = 1;
    raw_peer large(one);
    large.put(as_bytes(huge));
    CHECK(net.until([&] { return !large.listen(); }));
    CHECK(one.transport.counters().accepted == 1);
    std::vector<raw_peer> callers;
    for (std::size_t each = 0; each < 200; ++each)
        callers.emplace_back(one).put(as_bytes(half.substr(0, 1 + each % half.size())));
    net.connect(two, 1, one);
    CHECK(net.until([&] { return one.states == "2+"; }));
    CHECK(one.told == "");
}

TEST_CASE("a transport fails to open without credentials or with an invalid name pattern") {
    cluster net;
    const auto keys = keys_of(net.files_of(1, net.valid_certificate(1), net.ca.pem()));
    for (const tls::peers& setup : {tls::peers({}, pattern), tls::peers(keys, ".orders"),
                                    tls::peers(keys, "node-{ID}.orders"), tls::peers(keys, "")}) {
        tls::transport wire({}, setup);
        REQUIRE(wire.attach(net.loop));
        CHECK(wire.open(who(1), {}).why().code == errc::invalid_option);
    }
    CHECK(tls::name_of("n{id}.g{group}.{id}", {12}, 3) == "n12.g3.12");
}

TEST_CASE("a name pattern must consist of DNS labels") {
    for (const char* good : {"node-{id}.orders", "{id}.g{group}.example.org", "localhost"})
        CHECK_MESSAGE(tls::is_name_pattern(good), good);
    for (const char* bad : {"", ".orders", "a..b", "a.", "node_{id}", "-{id}.a", "a-.b", "*.a"})
        CHECK_MESSAGE(!tls::is_name_pattern(bad), bad);
    CHECK(tls::is_name_pattern(std::string(63, 'a')));
    CHECK_FALSE(tls::is_name_pattern(std::string(64, 'a')));
}
