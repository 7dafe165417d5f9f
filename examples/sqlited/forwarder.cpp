#include "forwarder.hpp"

#include <algorithm>
#include <cstring>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/clock.hpp>

namespace sqlited {

using raftkit::instant, raftkit::monotonic_now;

forwarder::forwarder(const leader_link::means& with) : with_(with) {
    alarm_.call = [this](raftkit::u32) { tick(); };
    names_found_.call = [this](raftkit::u32) { take_addresses(); };
}

forwarder::~forwarder() {
    for (serving::calling_watcher* each : {&alarm_, &names_found_}) {
        if (each->fd >= 0) with_.loop->unwatch(*each);
    }
}

void forwarder::send(forwarded_request asked) {
    constexpr auto not_sent = forwarded_answer::fate::not_sent;
    for (leader_link& each : links_) {
        if (each.can_take(asked)) return each.take(std::move(asked));
    }
    if (!arm_timer()) return asked.then({not_sent, std::strerror(errno)});
    if (!make_room())
        return asked.then(
            {not_sent, std::to_string(links_max) + " other requests are already being forwarded"});
    const std::string address = asked.address;
    const bool looked_up = std::ranges::any_of(
        links_, [&](const leader_link& each) { return each.waits_for(address); });
    leader_link& made = links_.emplace_back(with_, std::move(asked));
    if (const auto numeric = raftkit::parse_address(address)) return made.dial({*numeric});
    if (!looked_up) look_up(address);
}

void forwarder::warn(const std::string& line) {
    const instant now = monotonic_now();
    if (now < quiet_until_) return;
    quiet_until_ = now + raftkit::seconds(10);
    with_.loop->warn(line);
}

bool forwarder::make_room() {
    const auto open =
        std::ranges::count_if(links_, [](const leader_link& each) { return !each.is_over(); });
    if (static_cast<std::size_t>(open) < links_max) return true;
    const auto idle = std::ranges::find_if(links_, &leader_link::is_idle);
    if (idle == links_.end()) return false;
    idle->end("");
    return true;
}

// ---- Name resolution ----

void forwarder::look_up(const std::string& address) {
    if (const auto asked = names_.ask(0, address); !asked)
        return fail_waiting_links(address, to_string(asked.why()));
    if (names_found_.fd >= 0) return;
    names_found_.fd = names_.fd();
    if (with_.loop->watch(names_found_, raftkit::poll_in)) return;
    names_found_.fd = -1;
    fail_waiting_links(address, std::strerror(errno));
}

void forwarder::take_addresses() {
    for (const auto& answer : names_.take()) {
        if (answer->found.empty()) {
            fail_waiting_links(answer->address, to_string(answer->why));
            continue;
        }
        for (leader_link& each : links_) {
            if (each.waits_for(answer->address)) each.dial(answer->found);
        }
    }
}

void forwarder::fail_waiting_links(const std::string& address, const std::string& why) {
    for (leader_link& each : links_) {
        if (each.waits_for(address)) each.end(why);
    }
}

// ---- Timeouts ----

// The timer is created on first use, and is armed only while there are connections.
bool forwarder::arm_timer() {
    if (alarm_.fd < 0) {
        if (!timer_.open()) return false;
        alarm_.fd = timer_.fd();
        if (!with_.loop->watch(alarm_, raftkit::poll_in)) {
            alarm_.fd = -1;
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
    links_.remove_if([](const leader_link& each) { return each.is_over(); });
    if (!links_.empty()) arm_timer();
}

}  // namespace sqlited
