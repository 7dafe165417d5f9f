#pragma once
// Carries an admin request to the event loop of a node or of a host, and runs its handler there.

#include <algorithm>
#include <memory>
#include <string>

#include <raftkit/node/detail/health/verdict.hpp>
#include <raftkit/remote/detail/admin/handlers.hpp>
#include <raftkit/remote/detail/node_link.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline void reject_as_stopped(const admin_request& request) {
    request.fail(errc::stopped, "the node has stopped. Its log gives the cause");
}

struct node_admin_target {
    void dispatch(admin_request request, admin_handler handler) const {
        request.calls = calls;
        const bool is_running = link.with([&](node_ref& node) {
            const auto run = [&node, request, handler](operation&, error why) {
                if (why) return reject_as_stopped(request);
                const u64 group = request.fields.number("group");
                if (group == 0 || group == node.status().group) return handler(node, request);
                request.fail(errc::not_found, "this is a single node, so omit --group");
            };
            node.submit(one_shot(never, run), operation::kind::job);
        });
        if (!is_running) reject_as_stopped(request);
    }

    node_link link;
    const admin_calls* calls;
};

// `Loop` is drive::shared_loop, which an application without a host need not compile.
template <class Loop>
struct host_admin_target {
    static constexpr std::size_t allowed_max = 1024;

    void dispatch(admin_request request, admin_handler handler) const {
        const std::shared_ptr<Loop> owner = loop.lock();
        if (owner == nullptr) return reject_as_stopped(request);
        const auto run = [&host = *owner, request, handler, every = stores_every_group](
                             operation&, error why) mutable {
            if (why) return reject_as_stopped(request);
            const u64 group = request.fields.number("group");
            if (request.fields.name == "status")
                return request.succeed(describe(host, group, every));
            if (request.fields.name == "allow") {
                std::vector<u64>& allowed = host.deployment().allowed;
                if (allowed.size() >= allowed_max)
                    return request.fail(errc::busy,
                                        "this host allows too many deployments. Restart it first");
                allowed.push_back(request.fields.number("id"));
                return request.succeed("");
            }
            const auto* const replica = host.find(group);
            if (replica == nullptr || replica->handle == nullptr)
                return request.fail(errc::not_started,
                                    "group " + std::to_string(group) + " is not open on this host");
            request.calls = replica->handle->admin;
            handler(*replica->handle, request);
        };
        owner->run(one_shot(never, run));
    }

    static std::string describe(const Loop& host, u64 group, bool every_group) {
        admin_record head("host");
        head.set("id", host.node_defaults().who.self.value).set("address", host.own_address());
        head.set("deployment", host.deployment().id);
        const auto groups = host.groups();
        const auto failed = host.failed_groups();
        // A host without replicas serves nothing, but no quorum depends on it either.
        if (group == 0 && !groups.empty()) head.set("unready", u64{!assess_host(host).ready()});
        std::string body = head.set("every_group", u64{every_group}).encode();
        for (const auto& each : groups) {
            if (group != 0 && group != each.group) continue;
            if (const auto* const replica = host.find(each.group)) {
                describe_replica(replica->status(), replica->members(), body);
                continue;
            }
            admin_record line("group");
            line.set("id", each.group).set("cluster", each.cluster).set("term", each.term.value);
            if (std::ranges::binary_search(failed, each.group)) line.set("health", "failed");
            body += line.set("role", "none").set("readiness", "closed").encode();
        }
        return body;
    }

    std::weak_ptr<Loop> loop;
    bool stores_every_group;
    std::shared_ptr<Loop> borrowed{};  // Keeps `loop` valid if the application owns the loop.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
