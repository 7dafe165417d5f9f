#include <doctest/doctest.h>

#include <raftkit/snapshot/capture/fork.hpp>
#include <raftkit/snapshot/chunk_pump.hpp>

#include <csignal>
#include <numeric>
#include <vector>

using namespace raftkit;

namespace {

using numbers = std::vector<u64>;

result<fork_image> captured(const numbers& state) {
    return fork_image::of(
        [&](child_input& to) { return to.write(std::as_bytes(std::span(state))); });
}

// By the pump that a save uses.
result<numbers> read_all(fork_image& image) {
    chunk_pump<fork_image> pump(4096);
    std::vector<std::byte> bytes;
    while (!pump.ended()) {
        const result<chunk> next = pump.pull(image);
        if (!next) return next.why();
        const byte_span part = next->bytes.bytes();
        bytes.insert(bytes.end(), part.begin(), part.end());
    }
    numbers made(bytes.size() / 8);
    if (!bytes.empty()) std::memcpy(made.data(), bytes.data(), bytes.size());
    return made;
}

}  // namespace

TEST_CASE("a forked image has the state of its moment, whatever is written meanwhile") {
    numbers state(100'000);
    std::iota(state.begin(), state.end(), 0u);
    const numbers before = state;
    result<fork_image> image = captured(state);
    REQUIRE(image);
    std::fill(state.begin(), state.end(), 7u);
    const result<numbers> read = read_all(*image);
    CHECK((read && *read == before));
    result<fork_image> empty = captured({});
    REQUIRE(empty);
    CHECK(read_all(*empty)->empty());
}

TEST_CASE("a child that dies, or gives up, is an error and never the end of a state") {
    const numbers state(1000, 5u);
    for (const bool dies : {true, false}) {
        result<fork_image> image = fork_image::of([&](child_input& to) {
            (void)to.write(std::as_bytes(std::span(state)));
            if (dies) std::raise(SIGKILL);
            return false;
        });
        REQUIRE(image);
        CHECK(read_all(*image).why().code == errc::io);
    }
}

TEST_CASE("an image that is dropped leaves no child behind") {
    const numbers state(1'000'000, 5u);  // more than a pipe holds: it waits to be read
    { REQUIRE(captured(state)); }
    CHECK(::waitpid(-1, nullptr, WNOHANG) == -1);
    CHECK(errno == ECHILD);
}

TEST_CASE("only a child that finishes completes an image, even if SIGCHLD is ignored") {
    enum outcome { finishes, is_killed, exits_early, fails };
    const numbers state(1000, 5u);
    const auto previous = std::signal(SIGCHLD, SIG_IGN);
    for (const outcome child : {finishes, is_killed, exits_early, fails}) {
        CAPTURE(child);
        result<fork_image> image = fork_image::of([&](child_input& to) {
            (void)to.write(std::as_bytes(std::span(state)));
            if (child == is_killed) std::raise(SIGKILL);
            if (child == exits_early) ::_exit(0);
            return child == finishes;
        });
        CHECK(read_all(image.value()).why().code == (child == finishes ? errc::ok : errc::io));
    }
    std::signal(SIGCHLD, previous);
}
