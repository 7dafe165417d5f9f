// The separation of credentials when one CA signs the certificates of members and clients.
#include "remote/support/served_ledgers.hpp"
#include "support/certificates.hpp"

#include <doctest/doctest.h>

#include <string>

#include <raftkit/adapters/tls_remote.hpp>
#include <raftkit/remote/admin.hpp>
#include <raftkit/remote/admin_client.hpp>

using namespace remote_support;

TEST_CASE("a command port admits only the listed certificates, and a client cannot pose as it") {
    const tls_support::folder folder;
    const tls_support::certificate ca = tls_support::authority("ca");
    const auto option = [&](const std::string& name, const std::string& more = "") {
        return remote::mutual_tls(folder.put(name, issue({"DNS:" + name + more}, &ca), ca.pem()));
    };
    const remote::tls_option node = option("node-1.orders", ",IP:127.0.0.1"), app = option("app");
    served_ledgers cluster;
    const auto push_as = [&](const remote::tls_option& tls, duration timeout = hang_timeout) {
        return cluster.connect(1, tls).execute(push{1}, timeout);
    };
    cluster.serve(1, {.tls = node, .clients = {"app"}});
    check_error(push_as(option("guest")).why(), errc::unauthentic, "option clients");
    check_error(push_as(node).why(), errc::unauthentic, "option clients");
    CHECK(outcome_of(push_as({}, milliseconds(200)).why().code) == outcome::not_done);
    CHECK(must(push_as(app)) == 1);

    cluster.serve(1, {.tls = option("guest")});
    check_error(push_as(app).why(), errc::unauthentic, "not valid for 127.0.0.1");
    cluster.serve(1, {});
    CHECK(outcome_of(push_as(app, milliseconds(200)).why().code) == outcome::not_done);
}

TEST_CASE("an admin port serves only the certificates of its administrators") {
    const tls_support::folder folder;
    const tls_support::certificate ca = tls_support::authority("ca");
    const auto option = [&](const std::string& name, const std::string& more = "") {
        return remote::mutual_tls(folder.put(name, issue({"DNS:" + name + more}, &ca), ca.pem()));
    };
    const remote::tls_option node = option("node-1.orders", ",IP:127.0.0.1");
    served_ledgers cluster;
    for (const bool lists_operator : {false, true}) {
        remote::admin_options options{.listen = "127.0.0.1:0", .tls = node};
        if (lists_operator) options.administrators = {"other", "operator"};
        const auto server = must(remote::serve_admin(cluster.nodes[1], options));
        const auto is_served = [&](const std::string& endpoint, const remote::tls_option& tls) {
            const remote::admin_protocol::record status("status");
            return remote::admin_client(endpoint, tls).call(status, hang_timeout).code == errc::ok;
        };
        CHECK(is_served(server.listening_at(), option("operator")) == lists_operator);
        CHECK_FALSE(is_served(server.listening_at(), node));
        CHECK(is_served(cluster.places.directory(1), {}));
    }
}
