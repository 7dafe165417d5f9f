#pragma once
// The checks of conform/network.hpp. Each check gets its own object, and may block for ever.

#include <array>
#include <cerrno>
#include <chrono>
#include <thread>

#include <raftkit/io/clock.hpp>
#include <raftkit/io/detail/process_probes.hpp>
#include <raftkit/testing/conform/detail/network_node.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace conform::detail {

template <class Network>
struct network_checks {
    using node = network_node<Network>;
    using end = typename node::end;
    struct link {
        end local, remote;
    };

    /// Runs `check` on a connection from `a` to `b`. Returns the reason of a failure, or nullptr.
    const char* run(bool (network_checks::*check)(), const char* why) {
        if (!a->listen() || !b->listen() || !c->listen()) {
            why = "listen() failed; an address must be free again after close() (SO_REUSEADDR)";
        } else if (!connect(first, *b)) {
            why = "dial() or accept() failed, or the first bytes did not arrive";
        } else if ((this->*check)()) {
            why = nullptr;
        }
        for (node* each : {a.get(), b.get(), c.get()}) {
            if (each != nullptr) each->network.close();
        }
        return why;
    }

    bool exchanges_bytes() { return works(first); }
    bool reads_what_has_arrived() { return transfer(first.local, first.remote, 5, 5, 4096); }
    bool keeps_unread_bytes() {
        return transfer(first.local, first.remote, 70'000, 65'540, 7) &&
               transfer(first.local, first.remote, 2000, 1, 1000);
    }
    bool waits_for_slow_reader() { return delivers_after_pause(300); }
    // Only the dialled end can have kept the timeout of dial().
    bool waits_for_stalled_reader() { return is_reversed || delivers_after_pause(3500); }
    bool delivers_after_pause(int ms) {
        auto sent = in_background([this] { return first.local->send(16U << 20, 1); });
        (void)is_waiting(sent, ms);
        const bool has_arrived = first.remote->receive(16U << 20, 1);
        if (!has_arrived) first.local->close();
        return sent.get() && has_arrived;
    }
    bool reads_while_writing() {
        auto got = in_background([this] { return first.local->receive(1U << 20, 1); });
        if (!is_waiting(got) || !transfer(first.local, first.remote, 8, 8, 8)) first.local->close();
        auto sent = in_background([this] { return first.remote->send(1U << 20, 1); });
        return transfer(first.local, first.remote, 1U << 20, 5000, 3000) && got.get() && sent.get();
    }
    bool reports_end_of_stream() {
        auto got = in_background([this] { return first.local->read(scratch); });
        const bool has_waited = is_waiting(got);
        first.remote.reset();
        return got.get() == 0 && has_waited;
    }
    bool close_interrupts_read() {
        auto got = in_background([this] { return first.local->read(scratch); });
        (void)is_waiting(got);
        first.local->close();
        return got.get() == 0 && first.local->read(scratch) == 0;
    }
    bool close_interrupts_write() {
        auto has_ended = flood_until_blocked();
        first.local->close();
        if (!has_ended.get()) return false;
        // A few more writes may fit into the buffer of a socket that close() has left writable.
        for (int i = 0; i < 256; ++i) (void)first.local->flood();
        return true;
    }
    bool close_interrupts_accept() {
        auto accepted = in_background([this] { return bool(c->accept()); });
        const bool has_waited = is_waiting(accepted);
        c->network.close();
        return !accepted.get() && has_waited && !c->accept();
    }
    bool write_to_closed_peer_fails() {
        first.remote.reset();
        return first.local->flood();
    }
    bool raises_no_sigpipe() {
        first.remote.reset();
        for (int i = 0; i < 2; ++i) (void)first.local->flood();  // TCP first reports ECONNRESET.
        first.local.reset();
        return !raftkit::detail::has_raised_sigpipe();
    }
    bool listens_again() {
        b->network.close();
        first.remote.reset();
        first.local.reset();
        return b->listen() && connect(first, *b) && works(first);
    }
    bool dials_each_address() {
        link second, third;
        return connect(second, *c) && connect(third, *b) && works(first) && works(second);
    }
    bool keeps_connections_apart() {
        std::vector<std::future<bool>> tasks;
        for (u8 number = 0; number < 8; ++number) {
            tasks.push_back(in_background([this, number] {
                result<end> own = a->dial((number % 2 == 0 ? b : c)->address);
                std::array<std::byte, 1> tag{std::byte{number}};
                return own && (*own)->write(tag) && (*own)->receive(1U << 20, number) &&
                       (*own)->send(1, 0) && (*own)->read(tag) == 0;
            }));
        }
        for (int i = 0; i < 8; ++i) {
            tasks.push_back(in_background([accepted = (i % 2 == 0 ? b : c)->accept(), i]() mutable {
                const end own = accepted ? std::move(*accepted) : nullptr;
                std::array<std::byte, 1> number{};
                return own && own->read(number) == 1 && u8(number[0]) % 2 == i % 2 &&
                       own->send(1U << 20, u8(number[0])) && own->receive(1, 0);
            }));
        }
        return std::ranges::all_of(tasks, [](auto& each) { return each.get(); });
    }
    bool isolates_blocked_connection() {
        auto has_ended = flood_until_blocked();
        link second;
        const bool is_isolated = connect(second, *b) && works(second);
        first.local->close();
        return is_isolated && works(second);
    }
    // A new descriptor gets the lowest free number, which close() may just have released.
    bool spares_reused_descriptors() {
        first.local->close();
        first.remote->close();
        c->network.close();
        std::array<link, 2> later;
        if (!connect(later[0], *b) || !connect(later[1], *b)) return false;
        (void)first.local->flood();
        first = {};
        c->network.close();
        c.reset();
        return works(later[0]) && works(later[1]);
    }
    bool leaks_no_descriptors() {
        const int limit = raftkit::detail::count_open_descriptors() + 16;
        for (int round = 0; round < 32; ++round) {
            c->network.close();
            if (detects_refusal) (void)a->dial(c->address);
            if (link next; !c->listen() || !connect(next, *b)) return false;
        }
        // A library may close its descriptors in the background.
        for (int i = 0; i < 300 && raftkit::detail::count_open_descriptors() > limit; ++i)
            std::this_thread::sleep_for(std::chrono::milliseconds(10));
        return raftkit::detail::count_open_descriptors() <= limit;
    }
    // Nagle's algorithm holds the second of two writes for about 40 ms, except in the first rounds.
    bool sends_small_writes_at_once() {
        int fast_rounds = 0;
        for (int round = 0; round < 60 && fast_rounds < 10; ++round) {
            const instant began = monotonic_now();
            if (!works(first, 4)) return false;
            if (round >= 20 && monotonic_now() - began < milliseconds(20)) ++fast_rounds;
        }
        return fast_rounds == 10;
    }
    bool survives_idle_second() {
        auto got = in_background([this] { return first.local->receive(1, 1); });
        return is_waiting(got, 1200) && first.remote->send(1, 1) && got.get();
    }
    bool reports_refusal() {
        c->network.close();
        return a->dial(c->address).why().os == ECONNREFUSED;
    }
    bool gives_up_dialling() {
        auto why = in_background([this] { return a->dial(unresponsive_address).why(); });
        (void)is_waiting(why, 300);
        a->network.close();
        return why.get().os != ECONNREFUSED;
    }

    bool connect(link& made, node& listener) {
        const u64 seed = ++seeds;
        auto accepted = in_background([&] {
            result<end> own = listener.accept();
            return own && (*own)->receive(8, seed, 8) ? std::move(*own) : nullptr;
        });
        result<end> dialled = a->dial(listener.address);
        const bool has_sent = dialled && (*dialled)->send(8, seed);
        if (!has_sent) listener.network.close();
        made.remote = accepted.get();
        if (!has_sent || !made.remote) return false;
        made.local = std::move(*dialled);
        if (is_reversed) std::swap(made.local, made.remote);
        return true;
    }
    bool transfer(const end& from, const end& to, u64 size, u64 write_step, u64 read_step) {
        const u64 seed = ++seeds;
        auto sent = in_background([&] { return from->send(size, seed, write_step); });
        const bool has_arrived = to->receive(size, seed, read_step);
        if (!has_arrived) from->close();
        return sent.get() && has_arrived;
    }
    bool works(const link& both, u64 write_step = 8) {
        return transfer(both.local, both.remote, 8, write_step, 8) &&
               transfer(both.remote, both.local, 8, write_step, 8);
    }
    std::future<bool> flood_until_blocked() {
        auto has_ended = in_background([this] { return first.local->flood(); });
        u32 before = 0;
        while (is_waiting(has_ended) && before != first.local->flood_writes)
            before = first.local->flood_writes;
        return has_ended;
    }
    static bool is_waiting(const auto& task, int ms = 100) {
        return task.wait_for(std::chrono::milliseconds(ms)) == std::future_status::timeout;
    }

    std::unique_ptr<node> a{}, b{}, c{};
    std::string unresponsive_address{};
    bool detects_refusal = true;
    bool is_reversed = false;  // If true, the local end of a link is the accepted one.
    link first{};
    u64 seeds = 100;
    std::array<std::byte, 16> scratch{};
};

}  // namespace conform::detail
RAFTKIT_NAMESPACE_END
