#pragma once
// A hub inside one process: for tests, examples and nodes that share a program. Bytes are not
// copied: a message keeps the block that it points to. Two kinds of transport sit at it:
// inproc_transport is drained by its node's loop (which it wakes), inproc_posting_transport posts
// to the completion port, as a transport with a thread of its own would.
//
//   a.send ─▶ hub: cut? held? ─▶ inbox of b ─▶ b.drain(sink)   or   received{} on b's port

#include <algorithm>
#include <array>
#include <memory>
#include <mutex>
#include <utility>
#include <variant>
#include <vector>

#include <raftkit/base/detail/errors/transport.hpp>
#include <raftkit/core/note.hpp>
#include <raftkit/io/poller.hpp>
#include <raftkit/port/mailbox.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// A field visitor that takes ownership of the bytes that a message borrows.
struct bytes_keeper {
    buffer& kept;
    bytes_view* prefix = nullptr;

    void operator()(run_view& entries) noexcept {
        if (entries.empty()) return;
        keep_block(entries.owner);
        kept = buffer(entries.owner, entries.data(), entries.bytes);
    }
    void operator()(bytes_view& bytes, with_size) noexcept { prefix = &bytes; }
    void operator()(bytes_view& bytes) noexcept {
        if (prefix == nullptr) {
            if (bytes.size != 0) bytes = bytes_view::of(kept = bytes.keep());
            return;
        }
        kept = concatenate(*prefix, bytes);
        if (!kept.valid()) return;
        *prefix = {kept.owner(), kept.data(), prefix->size};
        bytes = {kept.owner(), kept.data() + prefix->size, bytes.size};
    }
    void operator()(auto&, auto...) noexcept {}  // Other fields hold values.
};

// Returns a copy of the message that owns its bytes, so that it can outlive send().
inline received own_mail(const envelope& mail) noexcept {
    received owned{mail, {}};
    for_each_field(owned.mail.body, bytes_keeper{owned.keep});
    return owned;
}
inline received_bulk own_mail(const bulk_envelope& mail) noexcept {
    received_bulk owned{mail, {}};
    for_each_field(owned.mail.body, bytes_keeper{owned.keep});
    return owned;
}
struct received_note {
    core::note_envelope mail;
    buffer keep{};
};
inline received_note own_mail(const core::note_envelope& mail) noexcept {
    received_note owned{mail};
    owned.keep = core::keep_bytes(owned.mail.body);
    return owned;
}

using inproc_mail = std::variant<received, received_bulk, peer_state, received_note>;

enum class inproc_lane : u8 { control, bulk, told };  // told: of peers; always taken, never many
struct inproc_weight {
    inproc_lane lane;
    u64 bytes;
};
inline inproc_weight weight_of(const received& one) noexcept {
    return {inproc_lane::control, sizeof(inproc_mail) + one.keep.size()};
}
inline inproc_weight weight_of(const received_bulk& one) noexcept {
    const bool chunk = std::holds_alternative<snapshot_piece>(one.mail.body);
    return {chunk ? inproc_lane::bulk : inproc_lane::control,
            sizeof(inproc_mail) + one.keep.size()};
}
inline inproc_weight weight_of(const received_note& one) noexcept {
    if (std::holds_alternative<core::about>(one.mail.body)) return {inproc_lane::told, 0};
    return {inproc_lane::control, sizeof(inproc_mail) + one.keep.size()};
}
inline inproc_weight weight_of(peer_state) noexcept { return {inproc_lane::told, 0}; }

struct inproc_inbox : watcher {
    identity who;
    completion_port port;
    bool posting = false;
    core::about program;  // under the hub's lock
    waker alarm;
    poller* loop = nullptr;
    u64 lane_bytes_max = 0;
    std::mutex guard;
    std::vector<inproc_mail> waiting;
    std::array<u64, 3> waiting_bytes{};  // of each lane: one that is full must not stop the other

    void put(inproc_mail mail) {
        if (posting) {
            return dispatch(mail, overloaded{[&](received& one) { port.post(std::move(one)); },
                                             [&](received_bulk& one) { port.post(std::move(one)); },
                                             [&](peer_state state) { port.post(state); },
                                             ignoring<received_note>{}});
        }
        {
            const std::lock_guard<std::mutex> hold(guard);
            const inproc_weight weight =
                dispatch(mail, [](const auto& one) { return weight_of(one); });
            u64& taken = waiting_bytes[static_cast<std::size_t>(weight.lane)];
            if (taken + weight.bytes > lane_bytes_max) return;  // lost: it does not listen
            taken += weight.bytes;
            waiting.push_back(std::move(mail));
        }
        alarm.wake();
    }
    void take(std::vector<inproc_mail>& into) {
        const std::lock_guard<std::mutex> hold(guard);
        into.swap(waiting);
        waiting_bytes = {};
    }
};

}  // namespace detail

// Any thread. Must outlive its transports.
class inproc_hub {
public:
    // What waits for a node that does not drain, on each lane; beyond it is lost.
    explicit inproc_hub(u64 lane_bytes_max) : lane_bytes_max_(lane_bytes_max) {}
    inproc_hub() = default;
    inproc_hub(inproc_hub&&) = delete;

    // Held: messages wait for deliver(), so that a test decides when they arrive.
    void hold(bool held) {
        const std::lock_guard<std::mutex> lock(guard_);
        held_ = held;
    }
    // At most `count` of those that wait, in the order of their sending. Returns how many were
    // taken off.
    std::size_t deliver(std::size_t count = ~std::size_t{0}) {
        const std::lock_guard<std::mutex> lock(guard_);
        const std::size_t taken = std::min(count, held_mail_.size());
        for (std::size_t i = 0; i < taken; ++i) {
            if (detail::inproc_inbox* to = find(held_mail_[i].group, held_mail_[i].to)) {
                to->put(std::move(held_mail_[i].mail));
            }
        }
        held_mail_.erase(held_mail_.begin(),
                         held_mail_.begin() + static_cast<std::ptrdiff_t>(taken));
        return taken;
    }
    // Messages in this direction are lost from now on, or pass again.
    void cut(node_id from, node_id to, bool lost = true) {
        const std::lock_guard<std::mutex> lock(guard_);
        std::erase(cuts_, std::pair(from, to));
        if (lost) cuts_.emplace_back(from, to);
    }

private:
    template <bool>
    friend class basic_inproc_transport;
    struct held_parcel {
        u64 group;
        node_id to;
        detail::inproc_mail mail;
    };

    result<void> join(std::shared_ptr<detail::inproc_inbox> made) {
        const std::lock_guard<std::mutex> lock(guard_);
        if (find(made->who.group, made->who.self) != nullptr) {
            return error{errc::busy, 0, detail::transport_errors.inproc_id_taken,
                         made->who.self.value};
        }
        made->lane_bytes_max = lane_bytes_max_;
        for (const auto& other : seats_) {
            if (other->who.group != made->who.group || other->who.cluster != made->who.cluster)
                continue;
            other->put(peer_state{made->who.self, true});
            made->put(peer_state{other->who.self, true});
            introduce(*made, *other);
            introduce(*other, *made);
        }
        seats_.push_back(std::move(made));
        return {};
    }
    void announce_program(detail::inproc_inbox& from, const core::about& program) {
        const std::lock_guard<std::mutex> lock(guard_);
        from.program = program;
        if (find(from.who.group, from.who.self) != &from) return;
        for (const auto& other : seats_) {
            const bool ours =
                other->who.group == from.who.group && other->who.cluster == from.who.cluster;
            if (ours && other.get() != &from) introduce(from, *other);
        }
    }
    // Who has announced nothing speaks wire 1, and is told nothing.
    static void introduce(const detail::inproc_inbox& from, detail::inproc_inbox& to) {
        if (to.program.speaks_max < 2) return;
        to.put(detail::received_note{{from.who.self, from.who.incarnation, from.program}});
    }
    void leave(const detail::inproc_inbox& gone) {
        const std::lock_guard<std::mutex> lock(guard_);
        std::erase_if(seats_, [&](const auto& each) { return each.get() == &gone; });
        for (const auto& other : seats_) {
            if (other->who.group == gone.who.group) other->put(peer_state{gone.who.self, false});
        }
    }
    template <class Mail>
    void send(const identity& from, const Mail& mail) {
        const std::lock_guard<std::mutex> lock(guard_);
        for (const auto& [one, other] : cuts_) {
            if (one == from.self && other == mail.peer) return;
        }
        detail::inproc_inbox* to = find(from.group, mail.peer);
        if (!held_ && (to == nullptr || to->who.cluster != from.cluster)) return;
        auto owned = detail::own_mail(mail);
        owned.mail.peer = from.self;
        owned.mail.incarnation = from.incarnation;
        if (held_) return void(held_mail_.push_back({from.group, mail.peer, std::move(owned)}));
        to->put(std::move(owned));
    }
    detail::inproc_inbox* find(u64 group, node_id id) const noexcept {
        for (const auto& each : seats_) {
            if (each->who.group == group && each->who.self == id) return each.get();
        }
        return nullptr;
    }

    u64 lane_bytes_max_ = 256u << 20;
    std::mutex guard_;
    std::vector<std::shared_ptr<detail::inproc_inbox>> seats_;
    std::vector<std::pair<node_id, node_id>> cuts_;
    std::vector<held_parcel> held_mail_;
    bool held_ = false;
};

template <bool Drained>
class basic_inproc_transport {
public:
    explicit basic_inproc_transport(inproc_hub& hub)
        : hub_(&hub), inbox_(std::make_shared<detail::inproc_inbox>()) {}
    basic_inproc_transport(basic_inproc_transport&& other) noexcept
        : hub_(other.hub_),
          inbox_(std::move(other.inbox_)),
          open_(std::exchange(other.open_, false)) {}
    basic_inproc_transport& operator=(basic_inproc_transport&&) = delete;
    ~basic_inproc_transport() { close(); }

    // Mail from other threads then wakes this loop. Without it the host polls.
    result<void> attach(poller& loop) noexcept
        requires Drained
    {
        if (const auto opened = inbox_->alarm.open(); !opened) return opened;
        inbox_->fd = inbox_->alarm.fd();
        inbox_->ready = [](watcher& woken, u32) noexcept {
            static_cast<detail::inproc_inbox&>(woken).alarm.drain();
        };
        inbox_->loop = &loop;
        return loop.add(*inbox_, poll_in);
    }
    result<void> open(const identity& who, completion_port port) noexcept {
        inbox_->who = who;
        inbox_->port = port;
        inbox_->posting = !Drained;
        const auto joined = hub_->join(inbox_);
        open_ = bool(joined);
        return joined;
    }
    void send(const envelope& mail) noexcept {
        if (open_) hub_->send(inbox_->who, mail);
    }
    void send(const bulk_envelope& mail) noexcept {
        if (open_) hub_->send(inbox_->who, mail);
    }
    void announce_program(const core::about& self) noexcept
        requires Drained
    {
        announced_ = true;
        hub_->announce_program(*inbox_, self);
    }
    /// Forwarded commands and replies may be as large as a log entry.
    static constexpr bool carries_large_notes = true;
    void send_note(const core::note_envelope& mail) noexcept
        requires Drained
    {
        if (open_) hub_->send(inbox_->who, mail);
    }
    void members(const configuration&) noexcept {}

    template <class Sink>
        requires Drained
    void drain(Sink& sink) noexcept {
        // One that is derived from this transport inherits announce_program(), and may drop notes.
        if constexpr (!core::note_sink<Sink>) {
            if (std::exchange(announced_, false)) hub_->announce_program(*inbox_, {});
        }
        inbox_->take(turn_);
        const detail::overloaded deliver{[&](const received& one) { sink(one.mail); },
                                         [&](const received_bulk& one) { sink(one.mail); },
                                         [&](peer_state state) { sink(peer_state(state)); },
                                         [&](const detail::received_note& one) {
                                             if constexpr (core::note_sink<Sink>)
                                                 sink.take_note(one.mail);
                                         }};
        for (const detail::inproc_mail& each : turn_) detail::dispatch(each, deliver);
        turn_.clear();
    }
    void close() noexcept {
        if (inbox_ == nullptr) return;
        if (open_) hub_->leave(*inbox_);
        open_ = false;
        std::vector<detail::inproc_mail> unheard;
        inbox_->take(unheard);
        if (inbox_->loop != nullptr) inbox_->loop->remove(*inbox_);
        inbox_->loop = nullptr;
    }

private:
    inproc_hub* hub_;
    std::shared_ptr<detail::inproc_inbox> inbox_;
    bool open_ = false, announced_ = false;
    std::vector<detail::inproc_mail> turn_;
};

using inproc_transport = basic_inproc_transport<true>;
using inproc_posting_transport = basic_inproc_transport<false>;

RAFTKIT_NAMESPACE_END
