#include "forwarder.hpp"

#include <algorithm>
#include <cstring>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/clock.hpp>

namespace sqlited {

using raftkit::instant, raftkit::monotonic_now;

forwarder::forwarder(const leader_link::context& dependencies) : context_(dependencies) {
    timer_watcher_.callback = [this](raftkit::u32) { tick(); };
    resolver_watcher_.callback = [this](raftkit::u32) { on_resolved(); };
}

forwarder::~forwarder() {
    for (serving::callback_watcher* each : {&timer_watcher_, &resolver_watcher_}) {
        if (each->fd >= 0) context_.loop->unwatch(*each);
    }
}

void forwarder::send(forwarded_request req) {
    constexpr auto not_sent = forwarded_response::delivery::not_sent;
    for (leader_link& each : links_) {
        if (each.can_send(req)) return each.send_request(std::move(req));
    }
    if (!arm_timer()) return req.on_response({not_sent, std::strerror(errno)});
    if (!free_link_slot())
        return req.on_response(
            {not_sent, std::to_string(links_max) + " other requests are already being forwarded"});
    const std::string address = req.address;
    const bool resolving = std::ranges::any_of(
        links_, [&](const leader_link& each) { return each.is_resolving(address); });
    leader_link& link = links_.emplace_back(context_, std::move(req));
    if (const auto numeric = raftkit::parse_address(address)) return link.connect({*numeric});
    if (!resolving) resolve(address);
}

void forwarder::warn(const std::string& line) {
    const instant now = monotonic_now();
    if (now < next_warning_at_) return;
    next_warning_at_ = now + raftkit::seconds(10);
    context_.loop->warn(line);
}

bool forwarder::free_link_slot() {
    const auto open =
        std::ranges::count_if(links_, [](const leader_link& each) { return !each.is_closed(); });
    if (static_cast<std::size_t>(open) < links_max) return true;
    const auto idle = std::ranges::find_if(links_, &leader_link::is_idle);
    if (idle == links_.end()) return false;
    idle->close("");
    return true;
}

// ---- Name resolution ----

void forwarder::resolve(const std::string& address) {
    if (const auto started = resolver_.ask(0, address); !started)
        return fail_waiting_links(address, to_string(started.why()));
    if (resolver_watcher_.fd >= 0) return;
    resolver_watcher_.fd = resolver_.fd();
    if (context_.loop->watch(resolver_watcher_, raftkit::poll_in)) return;
    resolver_watcher_.fd = -1;
    fail_waiting_links(address, std::strerror(errno));
}

void forwarder::on_resolved() {
    for (const auto& answer : resolver_.take()) {
        if (answer->found.empty()) {
            fail_waiting_links(answer->address, to_string(answer->why));
            continue;
        }
        for (leader_link& each : links_) {
            if (each.is_resolving(answer->address)) each.connect(answer->found);
        }
    }
}

void forwarder::fail_waiting_links(const std::string& address, const std::string& why) {
    for (leader_link& each : links_) {
        if (each.is_resolving(address)) each.close(why);
    }
}

// ---- Timeouts ----

// The timer is created on first use, and is armed only while there are connections.
bool forwarder::arm_timer() {
    if (timer_watcher_.fd < 0) {
        if (!timer_.open()) return false;
        timer_watcher_.fd = timer_.fd();
        if (!context_.loop->watch(timer_watcher_, raftkit::poll_in)) {
            timer_watcher_.fd = -1;
            return false;
        }
    }
    if (timer_.armed_for() == raftkit::never)
        timer_.arm(monotonic_now() + raftkit::milliseconds(100));
    return true;
}

void forwarder::tick() {
    timer_.drain();
    const instant now = monotonic_now();
    for (leader_link& each : links_) each.check_timeout(now);
    links_.remove_if([](const leader_link& each) { return each.is_closed(); });
    if (!links_.empty()) arm_timer();
}

}  // namespace sqlited
