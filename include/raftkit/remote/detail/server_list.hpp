#pragma once
// The servers that a client knows, and its connections to them. The application's addresses stay
// in the list, and the others follow the directories that the connected servers send. The list does
// no I/O and reads no clock: `Network` is a connection_set, or a simulation of one.

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include <raftkit/remote/command_options.hpp>
#include <raftkit/remote/detail/command_protocol.hpp>
#include <raftkit/remote/service.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::command_protocol {

struct known_server {
    u64 id = 0;  // The key in the list, which is unrelated to `node`.
    std::string address;
    node_id node;
    bool is_seed = false, is_ready = false;
    u64 connection_id = 0;
    u32 request_bytes_max = 0;
    duration silence{};
    std::size_t partial_bytes = 0;  // The size of the incomplete frame in the input.
    error failure{};  // Why the last connection has closed, unless a new one is ready.
    address_map listed{};
    bool is_foreign = false;  // The connected process leads a group of another history.
    bool is_extra = false;    // A further connection through a load balancer.
    u32 duplicates = 0;   // How often in a row it has reached a member that was connected already.
    duration kept_for{};  // A connection whose lookup was slow is not redialled for this long.
};

/// Returns whether a retry would fail with `why` too, until an operator changes something.
inline bool is_refusal(error why) noexcept {
    return why.code == errc::incompatible || why.code == errc::unauthentic ||
           why.code == errc::corrupt || why.code == errc::foreign;
}

template <class Network>
class server_list {
public:
    static constexpr duration tick_period = milliseconds(250);

    server_list(Network& network, const hello& greeting, remote::client_options options)
        : network_(network), greeting_(greeting), options_(std::move(options)) {}

    /// Adds one of the application's addresses if `node` is 0, and otherwise an announced one.
    void add(const std::string& address, node_id node) {
        if (all_.size() >= directory_size_max ||
            find_if([&](const known_server& each) { return each.address == address; }))
            return;
        ++last_id_;
        all_[last_id_] = {last_id_, address, node, !node};
    }
    known_server* find_if(const auto& matches) {
        for (auto& each : all_) {
            if (matches(each.second)) return &each.second;
        }
        return nullptr;
    }
    /// Returns the server `id`, or the next one in a circle if it does not exist.
    known_server& at_or_after(u64 id) {
        const auto found = all_.lower_bound(id);
        return (found != all_.end() ? found : all_.begin())->second;
    }
    /// Returns the server `id` if it is connected, or else another connected one, or null.
    known_server* ready_server(u64 id) {
        const auto is_usable = [](const auto& each) { return each.is_ready && !each.is_foreign; };
        known_server& preferred = at_or_after(id);
        return is_usable(preferred) ? &preferred : find_if(is_usable);
    }
    /// Returns the most promising server that is known as the member `node`, or null.
    known_server* of_node(node_id node) {
        const auto rank = [](const known_server& each) { return each.is_ready + !each.failure; };
        known_server* best = nullptr;
        for (auto& [id, each] : all_) {
            if (node && each.node == node && (!best || rank(each) > rank(*best))) best = &each;
        }
        return best;
    }

    /// Returns the server that `source` means by the member `node`, or null. A server of another
    /// cluster may have the same node id, but announces another address for itself.
    known_server* redirect_target(const known_server& source, node_id node) {
        if (node && !is_connected_to(node)) dial_through(source, true);
        const auto named = source.listed.find(node.value);
        if (!node || named == source.listed.end()) return of_node(node);
        const std::string& address = named->second;
        known_server* found = announcing(node, address);
        if (found != nullptr) return found;
        if (may_be_address(address)) add(address, node);
        found = find_if([&](const known_server& each) { return each.address == address; });
        return found != nullptr && !found->failure && found->node == node ? found : of_node(node);
    }

    /// Returns the connection to `server`, and dials it if there is none.
    auto& connect(known_server& server) {
        if (server.connection_id != 0) return *network_.find(server.connection_id);
        auto& link = network_.dial(server.address, options_.tls);
        link.deadline = never;
        append(link.output(), greeting_);
        append(link.output(), extension_marker);
        append(link.output(), gapless_marker);
        server.connection_id = link.id();
        server.silence = {};
        return link;
    }

    /// Handles a frame that belongs to no group. Returns the reason to disconnect, if there is one.
    error on_frame(known_server& server, const frame& received) {
        if (welcome answer; !server.is_ready) {
            if (!received.read(answer)) return malformed;
            if (answer.code != errc::ok) return explain_rejection(server, answer);
            server.is_ready = true;
            server.failure = {};
            server.request_bytes_max = answer.request_bytes_max;
            return {};
        }
        if (heartbeat beat; received.read(beat)) return {};
        directory members;
        if (!received.read(members) || members.addresses.size > 1U << 20 ||
            !typed::binary::decode(members.addresses.bytes(), server.listed))
            return malformed;
        const auto is_same = [&](const known_server& each) {
            return &each != &server && each.is_ready && each.node == members.self &&
                   each.address == server.address;
        };
        const bool is_duplicate = server.is_extra && !server.node && find_if(is_same);
        server.duplicates = is_duplicate ? server.duplicates + 1 : 0;
        if (is_duplicate) return {errc::io, 0, remote_errors.disconnected};
        server.node = members.self;
        if (server.connection_id == confirmed_connection_) confirm(server);
        add_listed(server);
        return {};
    }
    static void on_closed(known_server& server, error why) {
        server.is_ready = server.is_foreign = false;
        server.connection_id = server.partial_bytes = 0;
        server.failure = why;
        if (server.is_extra) server.node = {};
        server.listed.clear();
    }

    /// Records that `leader` belongs to the client's cluster.
    void confirm(const known_server& leader) {
        confirmed_connection_ = leader.connection_id;
        if (!leader.listed.empty()) confirmed_ = leader.listed;
    }

    /// Closes the established connections to all servers but those in `in_use`.
    void disconnect_except(const std::set<u64>& in_use) {
        for (auto& [id, each] : all_) {
            if (each.is_ready && each.kept_for.ns == 0 && !in_use.contains(id))
                connect(each).close({errc::io, 0, remote_errors.disconnected});
        }
    }

    /// Call it once per `tick_period`. Silence is counted in ticks, so that a pause of the client's
    /// own process is not blamed on the servers.
    void tick() {
        for (auto& [id, each] : all_) {
            each.kept_for = std::clamp(each.kept_for + tick_period * (is_resolving(each) ? 4 : -1),
                                       duration{}, minutes(1));
            each.silence = is_resolving(each) ? duration{} : each.silence + tick_period;
            if (each.connection_id != 0 && each.silence > options_.silence_timeout)
                connect(each).close(
                    about({errc::timed_out, 0, remote_errors.silent}, each.address));
        }
        if (ticks_++ % 4 != 0) return;
        std::erase_if(all_, [this](const auto& each) { return is_obsolete(each.second); });
        // With a connection to every server, an idle client follows membership changes, and a
        // failover needs no handshake.
        for (auto& [id, each] : all_) {
            if (each.is_extra) continue;
            add_listed(each);
            connect(each);
            for (const auto& member : each.listed) {
                if (!is_connected_to({member.first})) dial_through(each, ticks_ % 128 == 1);
            }
        }
    }

    bool is_resolving(const known_server& server) const {
        return server.connection_id != 0 && network_.find(server.connection_id)->is_resolving();
    }

private:
    // Unless its server announces it as its own alone, an address may be a load balancer's. Another
    // connection to it may then reach a missing member, and is kept only if it does.
    void dial_through(const known_server& source, bool insists) {
        u64 owners = 0;
        for (const auto& [node, address] : source.listed) owners += address == source.address;
        if (owners == 1 || !source.is_ready) return;
        known_server* extra = find_if([&](const known_server& each) {
            return each.is_extra && !each.node && each.address == source.address;
        });
        if (extra == nullptr && all_.size() < directory_size_max) {
            extra = &all_[++last_id_];
            *extra = {.id = last_id_, .address = source.address, .node = {}, .is_extra = true};
        }
        if (extra != nullptr && (insists || extra->duplicates < 8)) connect(*extra);
    }

    // Returns a connected server that announces itself as the member `node` at `address`, or null.
    known_server* announcing(node_id node, const std::string& address) {
        return find_if([&](const known_server& each) {
            const auto own = each.listed.find(node.value);
            return each.node == node && own != each.listed.end() && own->second == address;
        });
    }
    bool is_connected_to(node_id node) {
        const known_server* const best = of_node(node);
        return best != nullptr && best->is_ready;
    }
    void add_listed(const known_server& source) {
        for (const auto& [node, address] : source.listed) {
            if (node != 0 && !is_connected_to({node}) && may_be_address(address))
                add(address, {node});
        }
    }
    bool is_obsolete(const known_server& server) {
        if (server.is_seed || server.connection_id != 0) return false;
        if (server.is_extra) {
            return !find_if([&](const known_server& each) {
                return !each.is_extra && each.address == server.address;
            });
        }
        // The directories of another cluster must not displace the members of the client's own.
        const auto own = confirmed_.find(server.node.value);
        if (own != confirmed_.end() && own->second == server.address)
            return announcing(server.node, server.address) != nullptr;
        if (is_connected_to(server.node)) return true;
        // A server that lists only itself may have restarted and not yet heard from the others.
        return find_if([](const known_server& each) { return each.listed.size() > 1; }) &&
               !find_if([&](const known_server& each) {
                   const auto found = each.listed.find(server.node.value);
                   return found != each.listed.end() && found->second == server.address;
               });
    }
    error explain_rejection(const known_server& server, const welcome& answer) const {
        if (answer.code == errc::busy) return {errc::busy, 0, remote_errors.too_many_clients};
        if (answer.code == errc::unauthentic)
            return {errc::unauthentic, 0, remote_errors.not_listed};
        const auto describe = [](const auto& side) {
            std::string name(as_text(side.name.bytes()).substr(0, service_name_bytes_max));
            std::ranges::replace_if(
                name, [](char each) { return each < ' '; }, '?');
            return '"' + name + "\" version " + std::to_string(side.service_version);
        };
        return about({errc::incompatible, 0, remote_errors.other_service},
                     server.address + " serves " + describe(answer) + ", but this client uses " +
                         describe(greeting_));
    }

    Network& network_;
    const hello greeting_;
    const remote::client_options options_;
    std::map<u64, known_server> all_;
    address_map confirmed_;  // The directory of the last leader that a route has accepted.
    u64 last_id_ = 0, ticks_ = 0, confirmed_connection_ = 0;
};

}  // namespace detail::command_protocol
RAFTKIT_NAMESPACE_END
