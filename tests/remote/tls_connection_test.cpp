#include <raftkit/adapters/tls_remote.hpp>
#include <raftkit/base/error_text.hpp>

#include "remote/support/connected_sets.hpp"
#include "support/certificates.hpp"

#include <doctest/doctest.h>

#include <string>

using namespace raftkit;

namespace {

struct secured_sets {
    tls::files files_of(const std::string& name, const tls_support::wanted& what) const {
        return folder.put(name, tls_support::issue(what, &ca), ca.pem());
    }

    tls_support::folder folder;
    tls_support::certificate ca = tls_support::authority("ca");
    tls::credentials server_keys{files_of("node", {"DNS:node-1.orders,IP:127.0.0.1"})};
    tls::files app = files_of("app", {"DNS:app.orders,DNS:*.admins.orders", "clientAuth"});
    remote_support::connected_sets sets{{.greeting_timeout = minutes(5)},
                                        remote::mutual_tls(server_keys)};
};

}  // namespace

TEST_CASE_FIXTURE(secured_sets, "a TLS connection carries data and knows its peer's exact names") {
    detail::connection* accepted = sets.server.find(sets.connect(remote::mutual_tls(app)).accepted);
    REQUIRE(accepted != nullptr);
    CHECK(accepted->has_name("app.orders"));
    for (const char* other : {"", ".orders", "app", "leaf", "alice.admins.orders"})
        CHECK_FALSE(accepted->has_name(other));
    const std::string text(8U << 20, 'a');
    accepted->output() += text;
    sets.run_until([&] { return sets.received.size() >= text.size(); });
    CHECK((sets.received == text));
}

TEST_CASE_FIXTURE(secured_sets, "a TLS connection needs the right certificate on both sides") {
    CHECK(sets.connect().accepted == 0);
    CHECK(sets.connect(remote::mutual_tls(app, "node-1.orders")).accepted != 0);
    remote::tls_option wrong = remote::mutual_tls(app);
    SUBCASE("another server name") { wrong = remote::mutual_tls(app, "node-2.orders"); }
    SUBCASE("another host") { sets.address.replace(0, 9, "localhost"); }
    SUBCASE("another CA") {
        const auto other = tls_support::authority("other");
        wrong = remote::mutual_tls(folder.put("x", issue({"DNS:app"}, &other), ca.pem()));
    }
    const auto ends = sets.connect(wrong);
    REQUIRE(ends.accepted == 0);
    CHECK(sets.client_failures.at(ends.dialled).code == errc::unauthentic);
    CHECK(to_string(sets.client_failures.at(ends.dialled)).find("peer_name") == std::string::npos);
}

TEST_CASE_FIXTURE(secured_sets, "removing a CA closes the connections that it authenticated") {
    const u64 accepted = sets.connect(remote::mutual_tls(app)).accepted;
    ca = tls_support::authority("next");
    files_of("node", {"DNS:node-1.orders"});
    REQUIRE(server_keys.load() == "");
    sets.run_until([&] { return sets.server_failures.contains(accepted); });
    CHECK(sets.server_failures.at(accepted).code == errc::unauthentic);
}

TEST_CASE_FIXTURE(secured_sets, "credentials that cannot identify a client are rejected") {
    tls::files files;
    SUBCASE("no files") {}
    SUBCASE("the members' secret") {
        files.secret_file =
            folder.put("secret", "a:" + std::string(32, '1') + std::string(32, 'e'));
        REQUIRE(tls::credentials(files).load() == "");
    }
    SUBCASE("optional certificates") {
        files = app;
        files.for_clients = true;
        files.auth_clients = tls::client_certificates::optional;
    }
    const remote::tls_option option = remote::mutual_tls(files);
    CHECK(sets.server.listen("127.0.0.1:0", option, true).why().code == errc::invalid_option);
    CHECK(sets.client.dial(sets.address, option).failure().code == errc::invalid_option);
}
