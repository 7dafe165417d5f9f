#pragma once
// The fixture for the checks of conform/transport.hpp: three transports that know each other's
// addresses.

#include <algorithm>
#include <memory>

#include <raftkit/core/options.hpp>
#include <raftkit/testing/conform/transport/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places>
class transport_cluster {
protected:
    using transport = std::remove_reference_t<decltype(std::declval<Places&>().make(node_id{}))>;
    using endpoint = mail_seat<transport>;
    static constexpr node_id a{1}, b{2}, c{3};
    static constexpr int iterations_max = 2000;

    explicit transport_cluster(Places& places) : places_(places) {}

    u32 command_bytes_max() {
        if constexpr (requires { places_.command_bytes_max(); }) return places_.command_bytes_max();
        return core::options{}.command_bytes_max;
    }
    need::frame_sizes frames() {
        return need::frame_sizes::for_payload(
            std::max(command_bytes_max(), core::options{}.message_bytes_max));
    }
    void clear() {
        endpoints_.clear();
        places_.clear();
        sent_messages_.clear();
    }
    // Keeps a sent message alive for as long as the transports exist. A transport that holds on to
    // borrowed bytes too long then fails a check instead of crashing the suite.
    own_message& keep_alive(own_message&& what) {
        return sent_messages_.emplace_back(std::move(what));
    }
    endpoint& at(node_id id) { return *endpoints_[static_cast<std::size_t>(id.value - 1)]; }
    bool start_endpoint(node_id id, u64 cluster = 1, u64 group = 1, u16 repairs = 0) {
        u64 seed = id.value;
        return start_endpoint(id,
                              identity{cluster, group, id, prng::scramble(seed) << 16 | repairs});
    }
    // The fixture knows the transport as `id`, and the other nodes know it as `who.self`.
    bool start_endpoint(node_id id, const identity& who) {
        const auto place = static_cast<std::size_t>(id.value - 1);
        if (endpoints_.size() <= place) endpoints_.resize(place + 1);
        endpoints_[place] = nullptr;
        endpoints_[place] = std::make_unique<endpoint>(places_.make(id), who);
        if constexpr (need::transport_expect_frames<transport>)
            endpoints_[place]->wire().expect_frames(frames());
        if constexpr (need::transport_notes<transport>) {
            if (announces_)
                endpoints_[place]->announce_program({.speaks_max = 2, .process = ++processes_});
        }
        return bool(endpoints_[place]->open());
    }
    configuration all_members() {
        configuration all;
        all.index = {++configurations_};
        for (const auto& each : endpoints_) {
            all.members.push_back({each->who().self, member_role::voter, member_role::none, 0,
                                   places_.address({all.members.size() + 1})});
        }
        return all;
    }
    void distribute(const configuration& members, node_id except = {}) {
        for (const auto& each : endpoints_) {
            if (each->who().self != except) each->members(members);
        }
    }
    // Gives every transport but `except` a configuration with the addresses of all nodes.
    void distribute_addresses(node_id except = {}) { distribute(all_members(), except); }
    bool start_cluster(u64 third_cluster = 1, u64 third_group = 1) {
        clear();
        const bool open =
            start_endpoint(a) && start_endpoint(b) && start_endpoint(c, third_cluster, third_group);
        if (open) distribute_addresses();
        return open;
    }
    void poll_all(int count = 1) {
        for (int i = 0; i < count; ++i) {
            places_.wait();
            for (const auto& each : endpoints_) {
                if (!each->deaf) each->listen();
            }
        }
    }
    // Resends `what` until the receiver gets one more copy of it. Returns false if no copy arrives.
    bool arrives(const own_message& what, node_id from, node_id to, int resend_interval = 10) {
        const std::string words = what.words();
        const std::size_t before = at(to).heard(words);
        for (int i = 0; i < iterations_max; ++i) {
            if (i % resend_interval == 0) at(from).send(what, at(to).who().self);
            poll_all();
            if (at(to).heard(words) > before) return true;
        }
        return false;
    }

    bool arrives(own_message&& what, node_id from, node_id to) {
        return arrives(keep_alive(std::move(what)), from, to);
    }

    // Returns whether a small control message and a chunk both arrive with the sender's identity.
    bool both_lanes_work(node_id from, node_id to) {
        const auto works = [&](own_message&& what) {
            const std::string words = what.words();
            return arrives(std::move(what), from, to) &&
                   at(to).heard_only_from(words, at(from).who());
        };
        return works(mail_of(timeout_now{{++probes_}})) && works(mail_with_piece(probes_, 10));
    }

    Places& places_;
    bool announces_ = false;  // if true, new transports announce protocol version 2
    u64 processes_ = 0, configurations_ = 0, probes_ = 1U << 20;
    std::deque<own_message> sent_messages_;
    std::vector<std::unique_ptr<endpoint>> endpoints_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
