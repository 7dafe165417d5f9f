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
class mail_cluster {
protected:
    using transport = std::remove_reference_t<decltype(std::declval<Places&>().make(node_id{}))>;
    using seat = mail_seat<transport>;
    static constexpr node_id a{1}, b{2}, c{3};
    static constexpr int turns_max = 2000;

    explicit mail_cluster(Places& places) : places_(places) {}

    u32 command_bytes_max() {
        if constexpr (requires { places_.command_bytes_max(); }) return places_.command_bytes_max();
        return core::options{}.command_bytes_max;
    }
    need::frame_sizes frames() {
        return need::frame_sizes::for_payload(
            std::max(command_bytes_max(), core::options{}.message_bytes_max));
    }
    void clear() {
        seats_.clear();
        places_.clear();
        lent_.clear();
    }
    // Keeps a sent message alive for as long as the transports exist. A transport that holds on to
    // borrowed bytes too long then fails a check instead of crashing the suite.
    own_message& lend(own_message&& what) { return lent_.emplace_back(std::move(what)); }
    seat& at(node_id id) { return *seats_[static_cast<std::size_t>(id.value - 1)]; }
    bool sit_down(node_id id, u64 cluster = 1, u64 group = 1, u16 repairs = 0) {
        const auto place = static_cast<std::size_t>(id.value - 1);
        if (seats_.size() <= place) seats_.resize(place + 1);
        seats_[place] = nullptr;
        const identity who{cluster, group, id, (100 + id.value) << 16 | repairs};
        seats_[place] = std::make_unique<seat>(places_.make(id), who);
        if constexpr (need::transport_expect_frames<transport>)
            seats_[place]->wire().expect_frames(frames());
        if constexpr (need::transport_notes<transport>) {
            if (announces_)
                seats_[place]->announce_program({.speaks_max = 2, .process = ++processes_});
        }
        return bool(seats_[place]->open());
    }
    // Gives every transport but `except` a configuration with the addresses of all nodes.
    void introduce_all(node_id except = {}) {
        configuration all;
        all.index = {1};
        for (const auto& each : seats_) {
            const node_id id = each->who().self;
            all.members.push_back(
                {id, member_role::voter, member_role::none, 0, places_.address(id)});
        }
        for (const auto& each : seats_) {
            if (each->who().self != except) each->members(all);
        }
    }
    bool gather(u64 stranger_cluster = 1, u64 stranger_group = 1) {
        clear();
        const bool open =
            sit_down(a) && sit_down(b) && sit_down(c, stranger_cluster, stranger_group);
        if (open) introduce_all();
        return open;
    }
    void turn(int count = 1) {
        for (int i = 0; i < count; ++i) {
            places_.wait();
            for (const auto& each : seats_) {
                if (!each->deaf) each->listen();
            }
        }
    }
    // Resends `what` until the receiver gets one more copy of it. Returns false if no copy arrives.
    bool arrives(const own_message& what, node_id from, node_id to, int turns_between = 10) {
        const std::string words = what.words();
        const std::size_t before = at(to).heard(words);
        for (int i = 0; i < turns_max; ++i) {
            if (i % turns_between == 0) at(from).send(what, to);
            turn();
            if (at(to).heard(words) > before) return true;
        }
        return false;
    }

    bool arrives(own_message&& what, node_id from, node_id to) {
        return arrives(lend(std::move(what)), from, to);
    }

    Places& places_;
    bool announces_ = false;  // if true, new transports announce protocol version 2
    u64 processes_ = 0;
    std::deque<own_message> lent_;
    std::vector<std::unique_ptr<seat>> seats_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
