// Tests of a TLS session against a plain OpenSSL peer and against another session.
#include <raftkit/adapters/tls_session.hpp>

#include <doctest/doctest.h>

#include <openssl/conf.h>
#include <sys/socket.h>

#include <chrono>
#include <optional>
#include <thread>

#include <support/certificates.hpp>
#include <support/waiting.hpp>

using namespace tls_support;
using doctest::Contains;

namespace {

struct sockets {
    sockets() {
        int ends[2];
        REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
        near = tcp_socket(ends[0]);
        far = tcp_socket(ends[1]);
    }
    tcp_socket near, far;
};

struct certificate_files {
    tls::credentials keys(bool for_clients) {
        tls::files from = in.put("own", issue({name_of_node(1)}, &ca), ca.pem());
        from.for_clients = for_clients;
        return keys_of(from);
    }
    tls::credentials keys_under(const std::string& policy, bool for_clients);
    folder in;
    certificate ca = authority("ours");
};

// Makes `settings` the system's TLS policy for the contexts that are created during its lifetime.
struct system_policy {
    system_policy(const folder& in, const std::string& settings) {
        REQUIRE(OPENSSL_init_ssl(OPENSSL_INIT_LOAD_CONFIG, nullptr) == 1);
        const std::string path = in.put("openssl.cnf",
                                        "openssl_conf = init\n[init]\nssl_conf = "
                                        "ssl\n[ssl]\nsystem_default = policy\n[policy]\n" +
                                            settings + "\n");
        REQUIRE(CONF_modules_load_file(path.c_str(), nullptr, 0) == 1);
    }
    system_policy(system_policy&&) = delete;
    ~system_policy() { CONF_modules_finish(); }
};

using ticket = held<SSL_SESSION, SSL_SESSION_free>;

tls::credentials certificate_files::keys_under(const std::string& policy, bool for_clients) {
    const system_policy applied(in, policy);
    return keys(for_clients);
}

// A session connected to a peer that uses OpenSSL directly.
struct openssl_connection : sockets {
    explicit openssl_connection(const tls::credentials& keys, bool dials = false)
        : ours(keys, dials, ""), theirs(SSL_new(rules.get())) {
        SSL_set_fd(theirs.get(), far.fd());
        dials ? SSL_set_accept_state(theirs.get()) : SSL_set_connect_state(theirs.get());
    }
    openssl_connection& with_certificate(const certificate& leaf, int version = TLS1_3_VERSION) {
        REQUIRE(SSL_use_certificate(theirs.get(), leaf.made.get()) == 1);
        REQUIRE(SSL_use_PrivateKey(theirs.get(), leaf.key.get()) == 1);
        SSL_set_max_proto_version(theirs.get(), version);
        return *this;
    }
    // Runs the handshake until our side completes or fails. Returns true on success.
    bool handshake() {
        for (int step = 0; step < 5; ++step) {
            SSL_do_handshake(theirs.get());
            const result<void> done = ours.secure(near);
            if (done || done.why().code != errc::busy) return bool(done);
        }
        return false;
    }
    ticket take_ticket() {
        char none = 0;
        SSL_read(theirs.get(), &none, 1);
        // OpenSSL resumes a session only if its connection is marked as shut down.
        SSL_set_shutdown(theirs.get(), SSL_SENT_SHUTDOWN);
        return ticket(SSL_get1_session(theirs.get()));
    }

    held<SSL_CTX, SSL_CTX_free> rules{SSL_CTX_new(TLS_method())};
    tls::session ours;
    held<SSL, SSL_free> theirs;
    std::array<std::byte, 256> room{};
};

struct two_sessions : certificate_files, sockets {
    two_sessions() {
        for (int step = 0; step < 2; ++step) (void)dialler.secure(near), (void)acceptor.secure(far);
    }
    u64 send_text(std::string_view text) {
        const byte_span bytes = as_bytes(text);
        return *dialler.write(near, {&bytes, 1});
    }
    tls::credentials both = keys(false);
    tls::session dialler{both, true, "node-1.orders"}, acceptor{both, false, ""};
};

}  // namespace

TEST_CASE("TLS 1.2 is rejected between nodes in both directions, but accepted from clients") {
    certificate_files here;
    const certificate leaf = issue({name_of_node(2)}, &here.ca);
    openssl_connection called(here.keys(false)), dialling(here.keys(false), true),
        client(here.keys(true));
    CHECK_FALSE(called.with_certificate(leaf, TLS1_2_VERSION).handshake());
    CHECK(called.ours.failure().text.c_str() == Contains("This node supports TLS 1.3"));
    CHECK_FALSE(dialling.with_certificate(leaf, TLS1_2_VERSION).handshake());
    CHECK(dialling.ours.failure().text.c_str() == Contains("protocol version"));
    CHECK(client.with_certificate(leaf, TLS1_2_VERSION).handshake());
}

TEST_CASE("a client can resume its session until the TLS files change, but a node cannot") {
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
        CAPTURE(version);
        certificate_files here;
        tls::credentials keys = here.keys(true);
        const certificate between = issue({.subject = "between"}, &here.ca);
        const certificate leaf = issue({"DNS:app", "clientAuth"}, &between);
        openssl_connection first(keys), second(keys);
        first.with_certificate(leaf, version);
        REQUIRE(SSL_add1_chain_cert(first.theirs.get(), between.made.get()) == 1);
        REQUIRE(first.handshake());
        SSL_set_session(second.theirs.get(), first.take_ticket().get());
        SSL_set_max_proto_version(second.theirs.get(), version);
        REQUIRE(second.handshake());
        CHECK(SSL_session_reused(second.theirs.get()) == 1);
        CHECK(second.ours.has_name("app"));

        here.in.put("own-ca.pem", authority("next").pem() + here.ca.pem());
        REQUIRE(keys.load() == "");
        // The peer stays trusted although a resumed session has no certificate chain.
        CHECK(second.ours.still_trusted());
        openssl_connection third(keys);
        SSL_set_session(third.theirs.get(), second.take_ticket().get());
        SSL_set_max_proto_version(third.theirs.get(), version);
        CHECK_FALSE(third.handshake());
        CHECK(third.ours.failure().cause == tls::fault::no_certificate);
    }
    certificate_files here;
    openssl_connection node(here.keys(false));
    REQUIRE(node.with_certificate(issue({name_of_node(2)}, &here.ca)).handshake());
    CHECK(SSL_SESSION_has_ticket(node.take_ticket().get()) == 0);
}

TEST_CASE("a session ticket expires with the certificate that it was issued for") {
    certificate_files here;
    const tls::credentials keys = here.keys(true);
    // The certificate expires when the next second begins, which can be before it is validated.
    std::optional<openssl_connection> first;
    REQUIRE(testing_support::eventually([&] {
        first.emplace(keys);  // validates certificates against the current time
        if (first->with_certificate(issue({.names = "DNS:app", .to = 1}, &here.ca)).handshake())
            return true;
        REQUIRE(first->ours.failure().cause == tls::fault::ended);
        return false;
    }));
    while (tls::seconds_now() <= first->ours.peer_not_after())
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
    openssl_connection second(keys);
    SSL_set_session(second.theirs.get(), first->take_ticket().get());
    REQUIRE(second.with_certificate(issue({"DNS:app"}, &here.ca)).handshake());
    CHECK(SSL_session_reused(second.theirs.get()) == 0);
}

TEST_CASE("a session ticket survives one rotation of the ticket key, but not two") {
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
        for (const int rotations : {1, 2}) {
            CAPTURE(version);
            CAPTURE(rotations);
            certificate_files here;
            tls::credentials keys = here.keys(true);
            const certificate leaf = issue({"DNS:app"}, &here.ca);
            openssl_connection first(keys), second(keys), third(keys);
            REQUIRE(first.with_certificate(leaf, version).handshake());
            REQUIRE(keys.load(tls::seconds_now() +
                              rotations * tls::inner::ticket_keys::period_seconds) == "");
            const ticket old = first.take_ticket();
            SSL_set_session(second.theirs.get(), old.get());
            REQUIRE(second.with_certificate(leaf, version).handshake());
            CHECK(SSL_session_reused(second.theirs.get()) == (rotations == 1 ? 1 : 0));
            const ticket next = second.take_ticket();
            CHECK((next != old || (version == TLS1_2_VERSION && rotations == 1)));
            SSL_set_session(third.theirs.get(), next.get());
            REQUIRE(third.with_certificate(leaf, version).handshake());
            CHECK(SSL_session_reused(third.theirs.get()) == 1);
        }
    }
}

TEST_CASE("a ticket key is erased after two periods, even if its successor is created late") {
    constexpr raftkit::i64 period = tls::inner::ticket_keys::period_seconds, start = 100 * period;
    const tls::inner::held<EVP_CIPHER_CTX, EVP_CIPHER_CTX_free> cipher(EVP_CIPHER_CTX_new());
    const tls::inner::held<EVP_MAC, EVP_MAC_free> hmac(EVP_MAC_fetch(nullptr, "HMAC", nullptr));
    const tls::inner::held<EVP_MAC_CTX, EVP_MAC_CTX_free> mac(EVP_MAC_CTX_new(hmac.get()));
    unsigned char first[16], second[16], iv[16];
    tls::inner::ticket_keys keys;
    REQUIRE(keys.prepare_encryption(start, first, iv, cipher.get(), mac.get()));
    REQUIRE(keys.prepare_encryption(start + 2 * period - 1, second, iv, cipher.get(), mac.get()));
    CHECK(keys.prepare_decryption(start + 2 * period - 1, first, iv, cipher.get(), mac.get()));
    CHECK_FALSE(keys.prepare_decryption(start + 2 * period, first, iv, cipher.get(), mac.get()));
    CHECK(keys.prepare_decryption(start + 3 * period - 1, second, iv, cipher.get(), mac.get()));
}

TEST_CASE("a stricter system policy limits the versions, cipher suites and groups") {
    struct row {
        const char* policy;
        bool for_clients;
        int version;
        const char* suite;  // null if the handshake must fail
        int group = NID_undef;
    };
    const row rows[] = {
        {"MinProtocol = TLSv1.3", true, TLS1_2_VERSION, nullptr},
        {"CipherString = AES256-SHA", true, TLS1_2_VERSION, nullptr},
        {"CipherString = ECDHE+CHACHA20", true, TLS1_2_VERSION, "ECDHE-ECDSA-CHACHA20-POLY1305"},
        {"MaxProtocol = TLSv1.2", true, TLS1_3_VERSION, "ECDHE-ECDSA-AES256-GCM-SHA384"},
        {"Ciphersuites = TLS_AES_256_GCM_SHA384", true, TLS1_3_VERSION, "TLS_AES_256_GCM_SHA384"},
        {"Ciphersuites = TLS_AES_256_GCM_SHA384", false, TLS1_3_VERSION, "TLS_AES_256_GCM_SHA384"},
        {"Groups = P-384:P-256", true, TLS1_3_VERSION, "TLS_AES_128_GCM_SHA256",
         NID_X9_62_prime256v1},
        {"Groups = P-384", true, TLS1_3_VERSION, "TLS_AES_128_GCM_SHA256", NID_secp384r1},
        {"Groups = ffdhe2048:P-521", false, TLS1_3_VERSION, "TLS_AES_128_GCM_SHA256",
         NID_secp521r1}};
    for (const row& each : rows) {
        CAPTURE(std::string(each.policy));
        certificate_files here;
        const tls::credentials keys = here.keys_under(each.policy, each.for_clients);
        openssl_connection peer(keys);
        peer.with_certificate(issue({name_of_node(2)}, &here.ca), each.version);
        REQUIRE(peer.handshake() == (each.suite != nullptr));
        if (each.suite != nullptr)
            CHECK(std::string(SSL_get_cipher(peer.theirs.get())) == each.suite);
        if (each.group != NID_undef)
            CHECK(SSL_get_negotiated_group(peer.theirs.get()) == each.group);
    }
}

TEST_CASE("loading fails if the system policy excludes everything that nodes can use") {
    const folder in;
    const tls::files secret{.secret_file = in.put("secret", "a:" + std::string(64, 'a'))};
    for (const auto& [policy, message] :
         {std::pair("MaxProtocol = TLSv1.2", "does not permit TLS 1.3"),
          std::pair("Protocol = -TLSv1.3", "does not permit TLS 1.3"),
          std::pair("Ciphersuites = TLS_AES_256_GCM_SHA384", "which shared secrets need"),
          std::pair("Groups = ffdhe2048", "does not permit any elliptic-curve")}) {
        const system_policy applied(in, policy);
        CHECK(tls::credentials(secret).load().c_str() == Contains(message));
    }
}

TEST_CASE("the key exchange is post-quantum if OpenSSL supports it, and never finite-field") {
    const std::string expected = OpenSSL_version_num() >= 0x3050'0000 ? "X25519MLKEM768" : "x25519";
    certificate_files here;
    const certificate leaf = issue({name_of_node(2)}, &here.ca);
    for (const bool for_clients : {false, true}) {
        const tls::credentials keys = here.keys(for_clients);
        openssl_connection usual(keys), dialled(keys, true), finite_field(keys);
        for (openssl_connection* each : {&usual, &dialled}) {
            SSL* const peer = each->theirs.get();
            REQUIRE(each->with_certificate(leaf).handshake());
            CHECK(SSL_group_to_name(peer, static_cast<int>(SSL_get_negotiated_group(peer))) ==
                  expected);
        }
        REQUIRE(SSL_set1_groups_list(finite_field.theirs.get(), "ffdhe2048") == 1);
        CHECK_FALSE(finite_field.with_certificate(leaf).handshake());
    }
}

TEST_CASE("a renegotiation attempt is reported and fails the connection") {
    certificate_files here;
    openssl_connection client(here.keys(true));
    REQUIRE(client.with_certificate(issue({"DNS:app"}, &here.ca), TLS1_2_VERSION).handshake());
    REQUIRE(SSL_do_handshake(client.theirs.get()) == 1);
    REQUIRE(SSL_renegotiate(client.theirs.get()) == 1);
    SSL_do_handshake(client.theirs.get());
    CHECK(client.ours.read(client.near, client.room).why().code == errc::io);
    CHECK(client.ours.failure().text.c_str() == Contains("renegotiation"));
    CHECK_FALSE(client.ours.unsent());
}

TEST_CASE("a client that offers P-384 first gets a faster group if it supports one") {
    certificate_files here;
    for (const auto& [groups, taken] :
         {std::pair("P-384:X25519", NID_X25519), std::pair("P-384", NID_secp384r1)}) {
        openssl_connection client(here.keys(true));
        REQUIRE(SSL_set1_groups_list(client.theirs.get(), groups) == 1);
        REQUIRE(client.with_certificate(issue({"DNS:app"}, &here.ca)).handshake());
        CHECK(SSL_get_negotiated_group(client.theirs.get()) == taken);
    }
}

TEST_CASE("a client may update its TLS key, but only a limited number of times") {
    certificate_files here;
    openssl_connection client(here.keys(true));
    REQUIRE(client.with_certificate(issue({"DNS:app"}, &here.ca)).handshake());
    const auto after_new_keys = [&](int count) {
        for (int each = 0; each < count; ++each) {
            REQUIRE(SSL_key_update(client.theirs.get(), SSL_KEY_UPDATE_NOT_REQUESTED) == 1);
            REQUIRE(SSL_do_handshake(client.theirs.get()) == 1);
        }
        REQUIRE(SSL_write(client.theirs.get(), "x", 1) == 1);
        return client.ours.read(client.near, client.room);
    };
    REQUIRE(SSL_do_handshake(client.theirs.get()) == 1);
    CHECK(*after_new_keys(3) == 1);
    CHECK(after_new_keys(60).why().code == errc::io);
    CHECK(client.ours.failure().text.c_str() == Contains("updates its TLS key"));
}

TEST_CASE("a partly received ticket does not keep a connection trusted after its CA is removed") {
    certificate_files here;
    const certificate old = authority("old");
    tls::credentials keys =
        keys_of(here.in.put("own", issue({name_of_node(1)}, &here.ca), here.ca.pem() + old.pem()));
    openssl_connection server(keys, true);
    // A session ticket that contains our certificate is too large for one TLS record of the minimum
    // size, so it spans two.
    SSL_set_verify(server.theirs.get(), SSL_VERIFY_PEER, [](int, X509_STORE_CTX*) { return 1; });
    SSL_set_session_id_context(server.theirs.get(), tls::inner::sessions_name, 1);
    SSL_set_max_send_fragment(server.theirs.get(), 512);
    REQUIRE(server.with_certificate(issue({name_of_node(2)}, &old)).handshake());
    REQUIRE(SSL_do_handshake(server.theirs.get()) == 1);
    std::vector<std::byte> first_record(tls::session::record_wire_bytes + 5 + 512 + 17);
    REQUIRE(server.ours.read_whole_records(server.near, first_record).why().code == errc::busy);
    here.in.put("own-ca.pem", here.ca.pem());
    REQUIRE(keys.load() == "");
    CHECK_FALSE(server.ours.still_trusted());
}

TEST_CASE("a plaintext client is detected by its first byte") {
    certificate_files here;
    openssl_connection client(here.keys(true));
    CHECK_FALSE(client.ours.unread());
    const byte_span ping = as_bytes(std::string_view("PING\r\n"));
    REQUIRE(send_some(client.far, {&ping, 1}));
    CHECK(client.ours.secure(client.near).why().code == errc::foreign);
    CHECK(std::string(client.ours.not_tls()) == "PING\r\n");
}

TEST_CASE("read_whole_records leaves nothing buffered for any buffer size and record size") {
    two_sessions pair;
    for (const std::size_t more : {1u, 700u, 16'384u, 40'000u}) {
        for (const std::size_t piece : {100u, 5'000u, 16'384u, 50'000u}) {
            std::string sent, got;
            while (sent.size() < (more == 1 ? 1'000 : 60'000) && !pair.dialler.unsent()) {
                const std::string next(piece, static_cast<char>('a' + sent.size() % 23));
                sent += next.substr(0, pair.send_text(next));
            }
            std::vector<std::byte> into(tls::session::record_wire_bytes + more);
            for (int call = 0; got.size() < sent.size() && call < 100'000; ++call) {
                const result<u64> made = pair.acceptor.read_whole_records(pair.far, into);
                if (made) got += as_text({into.data(), *made});
                if (pair.acceptor.unread()) FAIL("unread with ", more, " and ", piece);
                (void)pair.send_text("");
            }
            CHECK((got == sent));
        }
    }
}

TEST_CASE("a session holds a send buffer only while its socket is full") {
    two_sessions pair;
    while (!pair.dialler.unsent()) pair.send_text(std::string(3000, 'x'));
    CHECK(pair.dialler.memory() > 3000);
    for (std::array<std::byte, 4096> into{}; pair.acceptor.read(pair.far, into);)
        (void)pair.send_text("");
    CHECK_FALSE(pair.dialler.unsent());
    CHECK(pair.dialler.memory() < 100);
}

TEST_CASE("a read into an empty buffer loses no data, and reads fail after a failed write") {
    two_sessions pair;
    pair.send_text(std::string(1000, 'x'));
    std::array<std::byte, 100> into{};
    for (int each = 0; each < 2; ++each) CHECK(!pair.acceptor.read(pair.far, {}));
    CHECK(*pair.acceptor.read(pair.far, into) == into.size());
    pair.near.close();
    const byte_span answer = into;
    REQUIRE(!pair.acceptor.write(pair.far, {&answer, 1}));
    CHECK(!pair.acceptor.read(pair.far, into));
}
