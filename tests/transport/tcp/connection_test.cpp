#include <raftkit/transport/tcp/connection.hpp>

#include <string>
#include <vector>

#include <doctest/doctest.h>

#include "transport/tcp_support.hpp"

using namespace tcp_support;

namespace {

// A connection with small socket buffers, and the raw socket at its other end.
struct small_buffer_connection {
    small_buffer_connection() {
        REQUIRE(loop.open());
        auto listener = listen_tcp(*parse_address("127.0.0.1:0"));
        REQUIRE(listener);
        far = raw_peer(raw_peer::connected(text_of(*local_address(*listener))));
        auto taken = accept_tcp(*listener);
        REQUIRE((taken && taken->is_open()));
        const int small = 8 << 10;
        ::setsockopt(taken->fd(), SOL_SOCKET, SO_SNDBUF, &small, sizeof small);
        ::setsockopt(far.socket().fd(), SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
        near = std::make_unique<tcp_connection>(loop, blocks, *std::move(taken), false);
        near->phase = connection_phase::open;
        near->ready = [](watcher& which, u32) noexcept {
            (void)static_cast<tcp_connection&>(which).flush();
        };
        REQUIRE(near->watch());
    }
    poller loop;
    block_pool blocks;
    raw_peer far;
    std::unique_ptr<tcp_connection> near;
};

}  // namespace

TEST_CASE("a frame sent in many writes arrives intact and keeps its entries alive until then") {
    small_buffer_connection both;
    block_pool pool;
    run_builder builder(pool);
    std::string text(200'000, '?');
    for (std::size_t i = 0; i < text.size(); ++i) text[i] = static_cast<char>('a' + i % 23);
    const run_view one = builder.append({{1}, {1}}, entry_kind::command, as_bytes(text), 0);
    std::vector<std::byte> expected;
    for (int i = 0; i < 3; ++i) {
        encoded_frame made;
        REQUIRE(encode(envelope{{1}, 0, append_request{{1}, {}, {}, {}, 0, one}}, made));
        expected.insert(expected.end(), made.head.begin(), made.head.begin() + made.head_bytes);
        expected.insert(expected.end(), made.tail.bytes().begin(), made.tail.bytes().end());
        REQUIRE(both.near->send(made, false));
    }
    CHECK(both.near->queued_bytes() > 400'000);
    CHECK(one.owner->refs.load() == 1 + 3);  // one for the builder and one for each frame
    int parts = 0;
    while (both.far.received.size() < expected.size() && parts < 100'000) {
        REQUIRE(both.far.listen());
        REQUIRE(both.loop.wait(monotonic_now(), monotonic_now() + milliseconds(1)));
        ++parts;
    }
    CHECK(parts > 6);
    CHECK(both.far.received == expected);
    CHECK(both.near->queued_bytes() == 0);
    CHECK(one.owner->refs.load() == 1);
}

// A peer can claim any length, so memory must grow only with the bytes received.
TEST_CASE("the buffer for a large frame grows as data arrives, not when its length is announced") {
    small_buffer_connection both;
    block_pool pool;
    run_builder builder(pool);
    const std::string text(6'000'000, 'x');
    const run_view one = builder.append({{1}, {1}}, entry_kind::command, as_bytes(text), 0);
    encoded_frame made;
    REQUIRE(encode(envelope{{1}, 0, append_request{{1}, {}, {}, {}, 0, one}}, made));
    std::vector<std::byte> whole(made.head.begin(), made.head.begin() + made.head_bytes);
    whole.insert(whole.end(), made.tail.bytes().begin(), made.tail.bytes().end());
    constexpr u32 body_max = 64u << 20, reserve_max = 300'000;
    std::size_t put = 0;
    u64 frames = 0, arrived = 0, most = 0;
    while (frames == 0) {
        const byte_span rest =
            std::span(whole).subspan(put, std::min<std::size_t>(whole.size() - put, 4096));
        put += static_cast<std::size_t>(*send_some(both.far.socket(), {&rest, 1}));
        const auto taken = both.near->read(body_max, reserve_max);
        if (!taken) {
            REQUIRE(taken.why().code == errc::busy);
            continue;
        }
        arrived += *taken;
        most = std::max(most, both.near->input_room() * 1000 / std::max<u64>(arrived, reserve_max));
        REQUIRE(both.near->take_frames(body_max, [&](const wire_frame&) { ++frames; }));
    }
    CHECK(arrived == whole.size());
    // `most` is in thousandths, so the buffer was at most twice as large as the bytes received.
    CHECK(most <= 2'000);
}

TEST_CASE("frames are buffered until a flush, unless they exceed the limit") {
    small_buffer_connection both;
    block_pool pool;
    run_builder builder(pool);
    const std::string text(1000, 'x');
    const run_view one = builder.append({{1}, {1}}, entry_kind::command, as_bytes(text), 0);
    const auto send = [&](bool owned) {
        encoded_frame made;
        REQUIRE(encode(envelope{{1}, 0, append_request{{1}, {}, {}, {}, 0, one}}, made));
        if (!owned) made.tail.owner = nullptr;
        REQUIRE(both.near->send(made, true, 3000));
        return both.near->queued_bytes();
    };
    CHECK(send(false) > 1000);
    CHECK(send(true) > 2000);
    CHECK(send(true) == 0);
}

TEST_CASE("a frame of typical size is never split across blocks") {
    small_buffer_connection both;
    block_pool pool;
    run_builder builder(pool);
    const std::string text(100'000, 'x');
    const run_view one = builder.append({{1}, {1}}, entry_kind::command, as_bytes(text), 0);
    encoded_frame made;
    REQUIRE(encode(envelope{{1}, 0, append_request{{1}, {}, {}, {}, 0, one}}, made));
    std::vector<std::byte> whole(made.head.begin(), made.head.begin() + made.head_bytes);
    whole.insert(whole.end(), made.tail.bytes().begin(), made.tail.bytes().end());
    std::vector<run> kept;
    while (kept.size() < 3) {
        const std::size_t before = kept.size();
        for (byte_span rest = whole; kept.size() == before;) {
            if (!rest.empty()) rest = rest.subspan(*send_some(both.far.socket(), {&rest, 1}));
            if (!both.near->read(1u << 20)) continue;
            REQUIRE(both.near->take_frames(1u << 20, [&](const wire_frame& frame) {
                kept.emplace_back(std::get<append_request>(std::get<envelope>(frame).body).entries);
            }));
            CHECK(both.near->read_all() == (kept.size() != before));
        }
        // The third frame must start in a new memory block. If it started in the current block, it
        // would have to be copied once its length is known.
        if (kept.size() == 2) {
            CHECK(kept[1].view().owner == kept[0].view().owner);
            (void)both.near->read(1u << 20);
            CHECK(kept[0].view().owner->refs.load() == 2);
        }
    }
}

TEST_CASE("small borrowed frames share few writes, and arrive intact among other frames") {
    // Takes at most 100,000 bytes per call.
    struct counting_stream : tcp_streams::plain_stream {
        result<u64> write(const tcp_socket&, std::span<const byte_span> pieces) {
            std::string offered;
            for (const byte_span each : pieces) offered += as_text(each);
            offered.resize(std::min<std::size_t>(offered.size(), 100'000));
            written += offered;
            ++writes;
            return u64{offered.size()};
        }
        std::string written;
        std::size_t writes = 0;
    };
    poller loop;
    REQUIRE(loop.open());
    block_pool blocks;
    detail::basic_connection<counting_stream> connection(
        loop, blocks, *listen_tcp(*parse_address("127.0.0.1:0")), false);
    REQUIRE(connection.watch());
    std::string expected;
    const auto send = [&](u64 number, std::size_t size) {
        const std::string text(size, static_cast<char>(number));
        const buffer owned = buffer::copy_of(as_bytes(text));
        const bytes_view tail =
            number % 500 == 7 ? bytes_view::of(owned) : bytes_view::of(as_bytes(text));
        encoded_frame made;
        REQUIRE(detail::encode_note(core::pass_ask{number, 0, {tail}}, made));
        expected.append(as_text(made.head_span())).append(text);
        REQUIRE(connection.send(made, true, 1U << 20));
    };
    for (u64 number = 0; number < 5000; ++number) send(number, number < 2000 ? 0 : number % 200);
    CHECK(connection.stream.writes == 0);
    while (connection.queued_bytes() != 0) REQUIRE(connection.flush());
    CHECK(connection.stream.writes <= expected.size() / 100'000 + 2);
    send(0, 20'000);  // A large borrowed frame is written instead of copied.
    CHECK(bool(connection.stream.written == expected));
}
