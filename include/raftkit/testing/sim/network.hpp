#pragma once
// A network that loses, repeats, delays and reorders, with cuts and slow links in one direction,
// partitions and a switch that heals it all. It knows nothing of Raft: what it carries are parcels
// between node ids. A link may also have limited bandwidth and a latency: sim/limited_link.hpp.

#include <memory>
#include <utility>
#include <vector>

#include <raftkit/base/flat_map.hpp>
#include <raftkit/testing/sim/limited_link.hpp>
#include <raftkit/testing/sim/parcel.hpp>
#include <raftkit/testing/sim/scheduler.hpp>
#include <raftkit/transport/wire/notes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

struct link_faults {  // chances are per million
    u32 loss = 0, repeat = 0, linger = 0;
    duration delay_min = microseconds(50), delay_max = milliseconds(2);
    duration linger_max =
        milliseconds(500);  // of a message that overtakes nobody: the late, stale ones
};

struct kept_note {
    explicit kept_note(const core::note_envelope& lent)
        : mail(lent), bytes(core::keep_bytes(mail.body)) {}
    core::note_envelope mail;
    buffer bytes;
};

// Who gets the mail of a node. The parcel is the receiver's to move from; what it points to lives
// as long as it does.
struct mail_slot {
    void* who = nullptr;
    void (*deliver)(void* who, parcel&& mail) = nullptr;
    u64 incarnation = 0;
    // Of one that speaks wire 2.
    core::about program{};
    void (*deliver_note)(void* who, const core::note_envelope& mail) = nullptr;
    void (*refused_by)(void* who, node_id peer) = nullptr;  // after every connection to it ended
    // Of one that refuses directories, as TCP's hellos do. `answered_as` 0: the peer refuses it.
    bool (*lets_in)(void* who, node_id peer, u64 incarnation) = nullptr;
    void (*not_let_in)(void* who, node_id peer, u64 answered_as) = nullptr;
    /// Called when `bytes` more of an unfinished frame have arrived on the control lane.
    void (*deliver_progress)(void* who, node_id peer, u64 bytes) = nullptr;
    /// Returns the details that accompany the rejection of `peer`, which a wrong address may have
    /// led to. `take_details` passes them to the rejected node, directly after `not_let_in`.
    u64 (*rejection_details)(void* who, node_id peer, bool misdirected) = nullptr;
    void (*take_details)(void* who, u64 details) = nullptr;
    /// Return and deliver the claim that follows those details (rule M8 in node/README.md).
    u64 (*claim)(void* who, node_id peer, bool misdirected) = nullptr;
    void (*take_claim)(void* who, u64 claim) = nullptr;
};

// What a partition stops, as those inside see it.
enum class cut_way : u8 { both, in, out };

class network {
public:
    network(scheduler& time, u64 seed) noexcept : time_(&time), dice_(seed) {}

    link_faults faults;
    // Counters for bounds and for tests of the simulator itself.
    u64 sent = 0, lost = 0, repeated = 0, delivered = 0;
    u64 overflowed = 0;  ///< The number of messages that were dropped because a queue was full.

    void attach(node_id at, mail_slot slot) { slots_[at] = slot; }
    void detach(node_id at) noexcept {
        slots_.erase(at);
        for (const auto& [ends, link] : links_) {
            if (ends.first == at || ends.second == at) link->reset();
        }
    }

    /// Sets the bandwidth and latency of one direction of a link. From then on the link keeps
    /// messages in order, except for those that `faults.linger` or slow() delays.
    void limit(node_id from, node_id to, const link_limits& limits) {
        std::unique_ptr<limited_link>& link = links_[{from, to}];
        if (link == nullptr) {
            link = std::make_unique<limited_link>(*time_, [this, from, to](u64 bytes) {
                const mail_slot* slot = slots_.find(to);
                if (slot != nullptr && slot->deliver_progress != nullptr && connected(from, to))
                    slot->deliver_progress(slot->who, from, bytes);
            });
        }
        link->limits = limits;
    }
    /// Sets the limits of every link between the nodes in `all`, in both directions.
    void limit(const std::vector<node_id>& all, const link_limits& limits) {
        for (const node_id from : all) {
            for (const node_id to : all) {
                if (from != to) limit(from, to, limits);
            }
        }
    }
    /// Returns a link for which limit() has been called, or null.
    const limited_link* link(node_id from, node_id to) const noexcept {
        const auto* found = links_.find({from, to});
        return found != nullptr ? found->get() : nullptr;
    }

    void cut(node_id from, node_id to) { cuts_[{from, to}] = true; }
    void join(node_id from, node_id to) noexcept { cuts_.erase({from, to}); }
    bool connected(node_id from, node_id to) const noexcept { return !cuts_.contains({from, to}); }
    // What this link carries from now on takes so much longer.
    void slow(node_id from, node_id to, duration by) { slow_[{from, to}] = by; }
    void slow(node_id from, node_id to, raftkit::detail::chrono_duration auto by) {
        slow(from, to, duration::from(by));
    }
    // Every link whole and as fast as `faults` says.
    void join_all() noexcept {
        cuts_.clear();
        slow_.clear();
    }
    // Cuts between every node inside and every node outside; other links are joined.
    void partition(const std::vector<node_id>& all, const std::vector<node_id>& inside,
                   cut_way way = cut_way::both) {
        cuts_.clear();
        const auto in = [&inside](node_id who) {
            return std::find(inside.begin(), inside.end(), who) != inside.end();
        };
        for (node_id a : all) {
            for (node_id b : all) {
                const bool stopped = way == cut_way::both || in(b) == (way == cut_way::in);
                if (in(a) != in(b) && stopped) cut(a, b);
            }
        }
    }
    // Everybody hears two neighbours only, in the order of the list.
    void ring(const std::vector<node_id>& all) {
        cuts_.clear();
        const std::size_t count = all.size();
        for (std::size_t a = 0; a < count; ++a) {
            for (std::size_t b = 0; b < count; ++b) {
                const bool near = (a + 1) % count == b || (b + 1) % count == a;
                if (a != b && !near) cut(all[a], all[b]);
            }
        }
    }
    // Two halves that hear each other only through `middle`, which hears everybody. The others are
    // split by their order; `as_before` by that of all, which may leave one half empty.
    void bridge(const std::vector<node_id>& all, node_id middle, bool as_before = false) {
        std::vector<node_id> others = all;
        if (!as_before) std::erase(others, middle);
        if (others.size() < 2) return;  // nobody to cut off
        cuts_.clear();
        for (std::size_t a = 0; a < others.size(); ++a) {
            for (std::size_t b = 0; b < others.size(); ++b) {
                const bool across = a % 2 != b % 2;
                if (across && others[a] != middle && others[b] != middle) cut(others[a], others[b]);
            }
        }
    }
    /// Gives node `from` a wrong address for node `to`, which leads to the node with that id in
    /// `other`. That node then has two peers with the id `from`, and its messages may reach either.
    void misdirect(node_id from, node_id to, network& other) {
        cut(to, from);
        detours_[{from, to}] = {&other, true};
        other.detours_[{to, from}] = {this, false};
    }
    /// Returns the node of another network that `from` may reach instead of `to`, or null.
    const mail_slot* misdirected_to(node_id from, node_id to) const noexcept {
        const detour* route = detours_.find({from, to});
        return route != nullptr ? route->to->slots_.find(to) : nullptr;
    }
    /// Undoes misdirect(). Call it on both networks.
    void correct_addresses() noexcept {
        for (const auto& [ends, route] : detours_) join(ends.second, ends.first);
        detours_.clear();
    }
    // The network of the liveness phase: no loss, no cuts, short delays.
    void heal() {
        join_all();
        faults = link_faults{};
        for (const auto& [ends, link] : links_) link->limits = {};
    }

    // Requires: its address is the receiver; it arrives with that of `from` and the sender's
    // incarnation.
    void send(node_id from, parcel mail) {
        const mail_slot* sender = slots_.find(from);
        const u64 incarnation = sender != nullptr ? sender->incarnation : mail.incarnation();
        const node_id to = mail.peer();
        ++sent;
        if (!connected(from, to) || dice_.chance(faults.loss)) {
            ++lost;
            return;
        }
        if (dice_.chance(faults.repeat)) {
            ++repeated;
            carry(from, incarnation, to, mail.again());
        }
        carry(from, incarnation, to, std::move(mail));
    }
    // The same for a note, which goes through its bytes as well.
    void send_note(node_id from, const core::note_envelope& mail) {
        encoded_frame made;
        RAFTKIT_ASSERT(raftkit::detail::encode_note(mail.body, made));
        std::vector<std::byte> frame(made.head_span().begin(), made.head_span().end());
        frame.insert(frame.end(), made.tail.bytes().begin(), made.tail.bytes().end());
        const auto head = raftkit::detail::peek_note(frame.data());
        RAFTKIT_ASSERT(head && *raftkit::detail::decode_note(*head, frame.data()) == mail.body);
        const node_id to = mail.peer;
        ++sent;
        if (!connected(from, to) || dice_.chance(faults.loss)) return void(++lost);
        const core::note_envelope arrives{from, mail.incarnation, mail.body};
        for (int copies = dice_.chance(faults.repeat) ? 2 : 1; copies > 0; --copies) {
            auto deliver = [this, from, to, kept = kept_note(arrives)] {
                network& there = destination(from, to);
                const mail_slot* slot = there.slots_.find(to);
                if (slot == nullptr || slot->deliver_note == nullptr || !connected(from, to) ||
                    !greet(from, to, there))
                    return void(++lost);
                ++delivered;
                slot->deliver_note(slot->who, kept.mail);
            };
            transmit(from, to, wire_lane::control, frame.size(), std::move(deliver));
        }
    }
    /// Sends `bytes` bytes that only the caller understands. Calls `on_arrival(true)` for each copy
    /// that arrives, and `on_arrival(false)` for each one that a fault or a cut destroys. Returns
    /// false if the link's queue is full.
    template <class OnArrival>
    bool send_frame(node_id from, node_id to, wire_lane lane, u64 bytes, OnArrival on_arrival) {
        ++sent;
        if (!connected(from, to) || dice_.chance(faults.loss)) {
            ++lost;
            on_arrival(false);
            return true;
        }
        const auto deliver = [this, from, to, on_arrival = std::move(on_arrival)] {
            const bool arrives = connected(from, to);
            ++(arrives ? delivered : lost);
            on_arrival(arrives);
        };
        const u64 overflowed_before = overflowed;
        transmit(from, to, lane, bytes, deliver);
        if (overflowed != overflowed_before) return false;
        if (dice_.chance(faults.repeat)) {
            ++repeated;
            transmit(from, to, lane, bytes, deliver);
        }
        return true;
    }
    // Null while nobody is there.
    const core::about* program_at(node_id at) const noexcept {
        const mail_slot* slot = slots_.find(at);
        return slot != nullptr ? &slot->program : nullptr;
    }
    void announce_program(node_id at, const core::about& program) noexcept {
        if (mail_slot* slot = slots_.find(at)) slot->program = program;
    }
    // The machine of a process that has ended closes its connections, and refuses new ones.
    void process_ended(node_id who) {
        for (const auto& [id, slot] : slots_) {
            time_->after(draw_delay(who, id), 0, [this, who, at = id] {
                if (connected(who, at) && connected(at, who) && !slots_.contains(who))
                    refuse(at, who);
            });
        }
    }
    // So does a firewall that rejects, wherever both directions are cut.
    void reject_at_cuts() {
        for (const auto& [link, cut] : cuts_) {
            if (!connected(link.second, link.first)) refuse(link.first, link.second);
        }
    }

private:
    struct detour {
        network* to = nullptr;
        bool always = false;
    };

    network& destination(node_id from, node_id to) {
        const detour* route = detours_.find({from, to});
        if (route == nullptr) return *this;
        return route->always || !slots_.contains(to) || dice_.below(2) == 0 ? *route->to : *this;
    }
    // False if one of the two does not let the other in; then both are told.
    bool greet(node_id one, node_id other, const network& of_other) {
        const mail_slot *judge = slots_.find(one), *judged = of_other.slots_.find(other);
        const bool misdirected = &of_other != this;
        for (int sides = 2; sides > 0; --sides, std::swap(one, other), std::swap(judge, judged)) {
            if (judge == nullptr || judged == nullptr || judge->lets_in == nullptr) return true;
            if (judge->lets_in(judge->who, other, judged->incarnation)) continue;
            judge->not_let_in(judge->who, other, judged->incarnation);
            if (!misdirected && !connected(one, other)) return false;
            judged->not_let_in(judged->who, one, 0);
            if (judge->rejection_details != nullptr && judged->take_details != nullptr)
                judged->take_details(judged->who,
                                     judge->rejection_details(judge->who, other, misdirected));
            if (judge->claim != nullptr && judged->take_claim != nullptr)
                judged->take_claim(judged->who, judge->claim(judge->who, other, misdirected));
            return false;
        }
        return true;
    }
    void refuse(node_id at, node_id by) {
        const mail_slot* slot = slots_.find(at);
        if (slot != nullptr && slot->refused_by != nullptr) slot->refused_by(slot->who, by);
    }
    duration draw_delay(node_id from, node_id to) {
        const auto span = static_cast<u64>((faults.delay_max - faults.delay_min).ns);
        duration delay{faults.delay_min.ns + static_cast<i64>(dice_.below(span + 1))};
        if (dice_.chance(faults.linger)) {
            delay =
                delay +
                duration{static_cast<i64>(dice_.below(static_cast<u64>(faults.linger_max.ns) + 1))};
        }
        if (const duration* more = slow_.find({from, to})) delay = delay + *more;
        return delay;
    }
    void carry(node_id from, u64 incarnation, node_id to, parcel&& mail) {
        const wire_lane lane = mail.bulk() != nullptr ? lane_of(*mail.bulk()) : wire_lane::control;
        const u64 bytes = mail.size();
        mail.address(from, incarnation);
        transmit(from, to, lane, bytes, [this, from, to, mail = std::move(mail)]() mutable {
            network& there = destination(from, to);
            const mail_slot* slot = there.slots_.find(to);
            // A cut takes what is under way with it, as a reset connection does.
            if (slot == nullptr || !connected(from, to) || !greet(from, to, there)) {
                ++lost;
                return;
            }
            ++delivered;
            slot->deliver(slot->who, std::move(mail));
        });
    }
    // Calls `deliver` when a frame of `bytes` has crossed the link, unless its queue is full.
    template <class Deliver>
    void transmit(node_id from, node_id to, wire_lane lane, u64 bytes, Deliver deliver) {
        const duration delay = draw_delay(from, to);
        const auto* link = links_.find({from, to});
        if (link == nullptr) return time_->after(delay, 0, std::move(deliver));
        limited_link::callback<> on_arrival(std::make_unique<Deliver>(std::move(deliver)));
        const bool lingers = delay > faults.delay_max;
        if ((*link)->send(lane, {bytes, delay, lingers, std::move(on_arrival)})) return;
        ++overflowed;
        ++lost;
    }

    scheduler* time_;
    prng dice_;
    flat_map<node_id, mail_slot> slots_;
    flat_map<std::pair<node_id, node_id>, bool> cuts_;
    flat_map<std::pair<node_id, node_id>, duration> slow_;
    flat_map<std::pair<node_id, node_id>, detour> detours_;
    flat_map<std::pair<node_id, node_id>, std::unique_ptr<limited_link>> links_;
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
