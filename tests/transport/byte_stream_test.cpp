// Tests the TCP transport over a custom network.

#include <doctest/doctest.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <thread>

#include "../../examples/custom_policies/unix_network.hpp"
#include "tcp_support.hpp"

using namespace raftkit;

namespace {

// The troubles of a troubled_network. A test may change them at any time.
struct network_troubles {
    std::atomic<std::size_t> read_bytes_max{~std::size_t{0}};
    std::atomic<bool> drops_writes{false}, blocks_writes{false}, blocks_dials{false};
    std::atomic<bool> throws{false};
    std::atomic<int> dials{0}, open_connections{0}, empty_blocks{0};
};

class troubled_network : public custom::unix_network {
public:
    class connection {
    public:
        connection(unix_network::connection inner, network_troubles& troubles)
            : inner_(std::move(inner)), troubles_(&troubles) {
            ++troubles.open_connections;
        }
        result<u64> read(mutable_byte_span into) const {
            return inner_.read(into.first(std::min(into.size(), troubles_->read_bytes_max.load())));
        }
        result<void> write(byte_span bytes) const {
            if (troubles_->throws) throw std::runtime_error("the cable is cut");
            if (troubles_->blocks_writes) is_closed_->wait(false);
            troubles_->empty_blocks += bytes.size() == 4 ? 1 : 0;
            return troubles_->drops_writes ? result<void>() : inner_.write(bytes);
        }
        void close() const noexcept {
            --troubles_->open_connections;
            inner_.close();
            is_closed_->store(true);
            is_closed_->notify_all();
        }

    private:
        unix_network::connection inner_;
        network_troubles* troubles_;
        std::unique_ptr<std::atomic<bool>> is_closed_ = std::make_unique<std::atomic<bool>>();
    };

    explicit troubled_network(network_troubles& troubles) : troubles_(&troubles) {}
    result<connection> accept() const { return wrap(unix_network::accept()); }
    result<connection> dial(const std::string& path) const {
        ++troubles_->dials;
        if (troubles_->throws) throw std::runtime_error("the cable is cut");
        troubles_->blocks_dials.wait(true);
        return wrap(unix_network::dial(path));
    }
    void close() const noexcept {
        unix_network::close();
        troubles_->blocks_dials = false;
        troubles_->blocks_dials.notify_all();
    }

private:
    result<connection> wrap(result<unix_network::connection> inner) const {
        if (!inner) return inner.why();
        return connection(std::move(*inner), *troubles_);
    }
    network_troubles* troubles_;
};

struct stream_nodes {
    stream_nodes() { REQUIRE(::mkdtemp(directory.data()) != nullptr); }
    stream_nodes(stream_nodes&&) = delete;
    stream_nodes& operator=(stream_nodes&&) = delete;
    ~stream_nodes() {
        all.nodes.clear();
        std::filesystem::remove_all(directory);
    }
    std::string path(u64 id) const { return directory + "/" + std::to_string(id); }
    tcp_support::tcp_node& add(u64 id, u64 cluster = 1) {
        tcp_options chosen = options;
        chosen.listen = path(id);
        chosen.network = byte_stream::adapter(troubled_network(troubles.at(id - 1)));
        return all.add(tcp_support::who(id, cluster), chosen);
    }
    // Starts two nodes, of which the first dials the second.
    void connect() {
        first = &add(1);
        second = &add(2);
        all.connect(*first, 2, *second);
        REQUIRE(all.until([&] { return first->states == "2+" && second->states == "1+"; }));
    }
    bool delivers(u64 term) {
        first->transport.send(envelope{{2}, 0, timeout_now{{term}}});
        return all.until([&] { return second->has("term " + std::to_string(term)); });
    }

    std::string directory = "/tmp/raftkit-streams-XXXXXX";  // Socket paths must be short.
    tcp_options options;
    std::array<network_troubles, 2> troubles;
    tcp_support::network all;
    tcp_support::tcp_node *first = nullptr, *second = nullptr;
};

}  // namespace

TEST_CASE_FIXTURE(stream_nodes,
                  "a custom network carries messages and chunks in reads of any size") {
    u32 chunk_bytes = 20'000;
    SUBCASE("one byte") { troubles[1].read_bytes_max = 1; }
    SUBCASE("less than a header") { troubles[1].read_bytes_max = 3; }
    SUBCASE("many blocks") { chunk_bytes = 1'000'000; }
    connect();
    const buffer chunk = buffer::copy_of(as_bytes(std::string(chunk_bytes, 'x')));
    snapshot_piece piece;
    piece.bytes = bytes_view::of(chunk);
    first->transport.send(bulk_envelope{{2}, 0, piece});
    CHECK(delivers(7));
    CHECK(all.until([&] { return second->bulk_bytes == chunk_bytes; }));
    CHECK(second->transport.counters().garbage == 0);
}

TEST_CASE_FIXTURE(stream_nodes, "a peer on a custom network gets chunks if it can only dial") {
    troubles[1].blocks_dials = true;
    connect();
    second->transport.pin_address({1}, path(1));
    const buffer chunk = buffer::copy_of(as_bytes(std::string(20'000, 'x')));
    snapshot_piece piece;
    piece.bytes = bytes_view::of(chunk);
    second->transport.send(bulk_envelope{{1}, 0, piece});
    CHECK(all.until([&] { return first->bulk_bytes == chunk.size(); }));
    CHECK(first->transport.counters().garbage == 0);

    first->transport.send(bulk_envelope{{2}, 0, piece});  // This node can dial the bulk lane.
    CHECK(all.until([&] { return second->bulk_bytes == chunk.size(); }));
    CHECK(troubles[0].dials == 2);
}

TEST_CASE_FIXTURE(stream_nodes, "both ends of a custom network report another cluster") {
    first = &add(1);
    second = &add(2, 5);
    all.connect(*first, 2, *second);
    REQUIRE(all.until([&] { return !first->refusals.empty() && !second->refusals.empty(); }));
    CHECK(first->refusals[0].reason == refusal_reason::other_cluster);
    CHECK(first->refusals[0].by_peer);
    CHECK(first->told.find(path(2)) != std::string::npos);
    CHECK(first->states.empty());
}

TEST_CASE_FIXTURE(stream_nodes, "a refused dial of a custom network reports the peer's exit") {
    first = &add(1);
    second = &add(2);
    core::about program{.speaks_max = core::wire_newest};
    first->transport.announce_program(program);
    program.process = 77;
    second->transport.announce_program(program);
    all.connect(*first, 2, *second);
    REQUIRE(all.until([&] { return first->programs[2].process == 77; }));

    all.nodes[1].reset();
    CHECK(troubles[1].open_connections == 0);
    CHECK(all.until([&] { return first->ended == "2:77 " && !first->unreached.empty(); }));
    CHECK(first->unreached[0].find(path(2)) != std::string::npos);
    second = &add(2);
    REQUIRE(all.until([&] { return first->states == "2+2-2+"; }));
    CHECK(delivers(8));
}

TEST_CASE_FIXTURE(stream_nodes, "a connection of a custom network is replaced if it is stuck") {
    options.silence_seconds_max = 1;
    std::atomic<bool>* trouble = nullptr;
    SUBCASE("its bytes vanish") { trouble = &troubles[0].drops_writes; }
    SUBCASE("a write throws") { trouble = &troubles[0].throws; }
    connect();
    *trouble = true;
    REQUIRE(all.until([&] { return first->states.starts_with("2+2-"); }));
    *trouble = false;
    REQUIRE(all.until([&] { return first->states.ends_with("2+"); }));
    CHECK(delivers(9));
}

TEST_CASE_FIXTURE(stream_nodes, "a blocked write of a custom network closes its connection") {
    second = &add(2);  // With its default limit, the peer would wait for eleven seconds.
    options.silence_seconds_max = 1;
    first = &add(1);
    all.connect(*first, 2, *second);
    REQUIRE(all.until([&] { return first->states == "2+"; }));
    const int keepalives = troubles[1].empty_blocks;
    troubles[0].blocks_writes = true;
    REQUIRE(all.until([&] { return first->states == "2+2-"; }));
    CHECK(troubles[1].empty_blocks - keepalives < 10);
}

TEST_CASE_FIXTURE(stream_nodes, "an idle connection of a custom network stays open") {
    options.silence_seconds_max = 2;
    connect();
    REQUIRE(all.until([&] { return troubles[0].empty_blocks >= 4; }));
    CHECK(first->states == "2+");
    CHECK(troubles[0].dials == 1);
}

TEST_CASE_FIXTURE(stream_nodes, "dials that never return occupy a bounded number of threads") {
    options.greeting_max = milliseconds(10);
    troubles[0].blocks_dials = true;
    first = &add(1);
    first->transport.pin_address({2}, path(2));
    REQUIRE(all.until([&] { return first->transport.counters().dials > 12; }));
    CHECK(troubles[0].dials <= 8);
    CHECK(all.until([&] { return !first->unreached.empty(); }));
}

TEST_CASE_FIXTURE(stream_nodes, "the report of a failed dial names the address") {
    troubles[0].throws = true;
    first = &add(1);
    first->transport.pin_address({2}, "the other side");
    REQUIRE(all.until([&] { return !first->unreached.empty(); }));
    CHECK(first->unreached[0] == "can't connect to the other side (the cable is cut)");
}

TEST_CASE_FIXTURE(stream_nodes, "a custom network serves one transport at a time") {
    options.listen = path(1);
    options.network = byte_stream::adapter(custom::unix_network());
    const auto open_another = [&] {
        tcp_transport another(options);
        REQUIRE(another.attach(all.loop));
        return another.open(tcp_support::who(1), {}).why();
    };
    all.add(tcp_support::who(1), options);
    CHECK(open_another().code == errc::busy);
    const tcp_streams::network_handle used =
        std::exchange(options.network, byte_stream::adapter(custom::unix_network()));
    CHECK(open_another().os == EADDRINUSE);
    CHECK(to_string(open_another()).find(path(1) + " (cannot open") != std::string::npos);
    all.nodes.clear();
    options.network = used;
    CHECK_FALSE(open_another());
}
