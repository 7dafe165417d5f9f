// kvd without --groups: one node with its own log and transport.

#include <raftkit/exactly_once.hpp>
#include <raftkit/node/typed.hpp>
#include <raftkit/snapshot/store/chained.hpp>
#include <raftkit/timers.hpp>
#include <serving/host.hpp>

#include "backend.hpp"
#include "session.hpp"

namespace kvd {

namespace {

class single_backend final : public backend {
public:
    explicit single_backend(server& owner)
        : host_(owner, program.name, owner.values(), owner.values().command_bytes_max(),
                make_keyspace(owner.values()), {}),
          group_(host_.node) {}

    int open() override { return host_.open(); }
    int run() override { return host_.run(); }
    serving::frontend<server, session>& clients() override { return host_; }
    std::vector<raft_group*> groups() override { return {&group_}; }

    std::string metrics() override { return host_.metrics(); }
    monitoring::readiness_report readiness() override { return host_.readiness(); }
    monitoring::overview overview(const serving::channel& asks) override {
        return host_.overview_for(asks);
    }
    std::vector<std::pair<std::string, std::string>> protection() override {
        return host_.guard.status_fields(host_.node.transport());
    }
    std::string client_address(raftkit::node_id member, const serving::channel& asks) override {
        return host_.client_address(member, asks);
    }
    bool is_silent(raftkit::node_id id) override { return group_.is_silent(id); }
    void announce_client_addresses() override { host_.announce_client_addresses(); }
    std::string found_cluster() override { return host_.found_cluster(); }

private:
    using node_type = serving::node_of<raftkit::exactly_once<keyspace>, serving::policies,
                                       raftkit::chained<raftkit::file_snapshots>>;

    serving::host<node_type, server, session> host_;
    group_on_node<node_type> group_;
};

}  // namespace

std::unique_ptr<backend> make_single_backend(server& owner) {
    return std::make_unique<single_backend>(owner);
}

}  // namespace kvd
