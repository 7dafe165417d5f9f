#pragma once
// The conformance suite for a network of byte_stream::adapter(). It works with any test framework.
// docs/reference/test-tools.md describes the fixture.

#include <chrono>
#include <future>
#include <memory>
#include <utility>

#include <raftkit/io/thread.hpp>
#include <raftkit/testing/conform/detail/network_checks.hpp>
#include <raftkit/testing/conform/report.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace conform {
namespace detail {

template <class Fixture, class Report>
class network_suite {
public:
    network_suite(Fixture& fixture, Report& report) : fixture_(fixture), report_(report) {}

    void run() {
        check(&checks::exchanges_bytes, "a connection carries bytes in both directions",
              "a call failed, or the bytes differ");
        check_streams();
        check_connections();
        if (has_failed_) RAFTKIT_NOT_CHECKED(report_, "the remaining checks", "a check has failed");
    }

private:
    using checks = network_checks<decltype(std::declval<Fixture&>().make(node_id{}))>;
    using check_function = bool (checks::*)();

    void check_streams() {
        check(&checks::reads_what_has_arrived, "read() does not wait to fill its buffer",
              "read() failed, or returned a wrong count");
        check(&checks::keeps_unread_bytes, "bytes arrive in order for any size of read and write",
              "bytes were lost, repeated or reordered, or read() overran its buffer");
        check(&checks::waits_for_slow_reader, "write() delivers every byte to a slow reader",
              "continue after a short write, and wait until the socket is writable");
        check(&checks::reads_while_writing, "read() waits for bytes, and write() runs meanwhile",
              "read() returned before any bytes had arrived, or the bytes differ");
        check(&checks::reports_end_of_stream, "read() ends when the peer closes",
              "read() returned bytes, or returned before the peer had closed");
        check(&checks::close_interrupts_read, "close() interrupts read()", "read() returned bytes");
        check(&checks::close_interrupts_write, "write() blocks until close() if the peer stalls",
              "write() accepted 256 MiB that the peer did not read");
        check(&checks::write_to_closed_peer_fails, "write() fails after the peer has closed",
              "write() accepted 256 MiB");
        check(&checks::raises_no_sigpipe, "write() raises no SIGPIPE", "pass MSG_NOSIGNAL");
    }
    void check_connections() {
        check(&checks::close_interrupts_accept, "accept() waits until the network's close()",
              "accept() returned too early, or succeeded after close()");
        check(&checks::dials_each_address, "each dial() opens a new connection to its address",
              "a call failed, or the bytes arrived on another connection");
        check(&checks::keeps_connections_apart, "concurrent connections are not mixed up",
              "a call failed, or the bytes arrived on another connection");
        check(&checks::spares_reused_descriptors, "closing does not affect later connections",
              "release each descriptor once, in the destructor and not in close()");
        check(&checks::listens_again, "a closed network can listen again on its address",
              "listen(), accept() or dial() failed after close()");
        check(&checks::isolates_blocked_connection, "a blocked connection does not affect others",
              "another connection failed");
        if (detects_refusal())
            check(&checks::reports_refusal, "dial() fails with ECONNREFUSED if nothing listens",
                  "dial() to a closed network succeeded, or error::os had another value");
        else
            RAFTKIT_NOT_CHECKED(report_, "ECONNREFUSED", "detects_refusal() is false");
        check(&checks::leaks_no_descriptors, "no file descriptors are leaked",
              "descriptors stayed open after connections, failed dials or repeated listen() calls");
        check(&checks::sends_small_writes_at_once, "small writes are not delayed",
              "most round trips took over 20 ms; set TCP_NODELAY on both ends");
        check(&checks::survives_idle_second, "a connection may be idle between two keep-alives",
              "read() or write() failed within 1.2 seconds");
        check(&checks::waits_for_stalled_reader, "write() outlasts a pause of the reader",
              "bytes were lost or write() failed within 3.5 seconds; clear the timeout of dial()");
        if constexpr (requires { fixture_.unresponsive_address(); })
            check(&checks::gives_up_dialling, "dial() gives up on an unresponsive peer",
                  "dial() reported ECONNREFUSED, which means that the peer has exited");
        else
            RAFTKIT_NOT_CHECKED(report_, "the timeout of dial()", "no unresponsive_address()");
    }

    // Runs `function` on the dialled end of a connection, and then on the accepted end.
    void check(check_function function, const char* name, const char* why) {
        if (has_failed_) return;
        const char* failure = run_with_timeout(prepare(false), function, why);
        if (failure == nullptr) failure = run_with_timeout(prepare(true), function, why);
        has_failed_ = failure != nullptr;
        report_(name, !has_failed_, has_failed_ ? failure : "");
    }
    std::unique_ptr<checks> prepare(bool is_reversed) {
        auto made = std::make_unique<checks>();
        u64 id = 0;
        for (auto* node : {&made->a, &made->b, &made->c}) {
            ++id;
            node->reset(new typename checks::node{fixture_.make({id}), fixture_.address({id})});
        }
        if constexpr (requires { fixture_.unresponsive_address(); })
            made->unresponsive_address = fixture_.unresponsive_address();
        made->detects_refusal = detects_refusal();
        made->is_reversed = is_reversed;
        return made;
    }
    const char* run_with_timeout(std::unique_ptr<checks> state, check_function function,
                                 const char* why) {
        using task = std::packaged_task<const char*()>;
        struct job {
            task body;
            thread runner;  // It blocks signals, as the adapter's threads do.
        };
        auto started = std::make_unique<job>();
        started->body = task([state = std::move(state), function, why]() mutable {
            return std::exchange(state, nullptr)->run(function, why);
        });
        std::future<const char*> failure = started->body.get_future();
        const auto run = [](void* body) noexcept { (*static_cast<task*>(body))(); };
        if (!started->runner.start(run, &started->body)) return "cannot start a thread";
        duration timeout = seconds(20);
        if constexpr (requires { fixture_.timeout(); }) timeout = fixture_.timeout();
        if (failure.wait_for(std::chrono::nanoseconds(timeout.ns)) != std::future_status::ready) {
            [[maybe_unused]] const job* abandoned = started.release();  // Its thread still uses it.
            return "a call did not return before the timeout";
        }
        started->runner.join();
        return failure.get();
    }
    bool detects_refusal() {
        if constexpr (requires { fixture_.detects_refusal(); }) return fixture_.detects_refusal();
        return true;
    }

    Fixture& fixture_;
    Report& report_;
    bool has_failed_ = false;
};

}  // namespace detail

/// Checks the networks that `fixture.make(id)` returns, which listen on `fixture.address(id)`.
/// Calls the fixture and `report(name, ok, why)` only on the calling thread, and stops at the first
/// failure. If a call of the network hangs, its check fails and its threads are abandoned.
template <class Fixture, class Report>
void check_network(Fixture&& fixture, Report&& report) {
    detail::network_suite(fixture, report).run();
}

}  // namespace conform
RAFTKIT_NAMESPACE_END
