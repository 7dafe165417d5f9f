// The command protocol. Each input is given to a server as a client's bytes, and to a client as a
// server's bytes.
#include "fuzz.hpp"
#include "remote/support/ledger.hpp"
#include "remote/support/memory_network.hpp"

#include <raftkit/exactly_once.hpp>
#include <raftkit/port/mailbox.hpp>
#include <raftkit/remote/client.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/timers.hpp>

#include <array>

using namespace remote_support;

namespace {

namespace wire = raftkit::detail::command_protocol;
using raftkit::detail::node_ref;

template <class Message>
bool is_canonical(const wire::frame& found) {
    Message decoded;
    if (!found.read(decoded)) return false;
    std::string again;
    wire::append(again, decoded);
    FUZZ_PROPERTY(fuzz::same(as_bytes(again), {found.start, found.head.frame_bytes()}));
    return true;
}
template <class... Message>
bool consists_of(std::string_view bytes) {
    while (!bytes.empty()) {
        const result<wire::frame> next = wire::first_frame(bytes, wire::reply_bytes_max);
        if (!next || next->start == nullptr || !(is_canonical<Message>(*next) || ...)) return false;
        bytes.remove_prefix(next->head.frame_bytes());
    }
    return true;
}

// Omits the query whose purpose is to allocate as much as its client wants.
struct fuzzed_service : ledger_service {
    using query_set = remote::queries<typed::id<1, length>, typed::id<3, position_of>>;
};

// A leader that completes every operation successfully.
struct mock_node : node_ref {
    mock_node() : node_ref{&table} {
        table.status = [](node_ref&) noexcept {
            node_status status;
            status.self = status.leader = {1};
            return status;
        };
        table.members = [](node_ref&) noexcept -> const configuration* { return nullptr; };
        table.announce_metadata = [](node_ref&, const std::string&) {};
        table.metadata_of = [](node_ref&, node_id) { return std::string(); };
        inbox = &submitted;
        machine = &state;
    }
    ~mock_node() {
        poll();
        for (operation* each : listeners) each->finish(*each, {}, {});
    }
    void poll() {
        using enum operation::kind;
        for (operation* next = submitted.take_submitted(); next != nullptr;) {
            operation& each = *std::exchange(next, next->next);
            if (each.what == propose || each.what == propose_keyed) {
                const auto& call = static_cast<any_member::write&>(each);
                const u16 id = byte_reader(call.command).take_u16();
                const bool is_command = id >= 1 && id <= 3 && !call.key.settles;
                const bool is_release =
                    raftkit::detail::is_release(call.key) && call.command.empty();
                FUZZ_PROPERTY((is_command || is_release) && call.key.session.size() == 16);
            }
            each.what == listen ? listeners.push_back(&each) : each.finish(each, {}, {});
        }
    }

    raftkit::detail::node_calls table{};
    mailbox submitted;
    exactly_once<ledger> state;
    std::vector<operation*> listeners;
};

void run_server(std::string_view input) {
    mock_node leader;
    memory_network network;
    wire::dispatcher<memory_network> server(network, {"ledger"}, {});
    server.add(leader, raftkit::detail::typed_service<fuzzed_service, exactly_once<ledger>>::calls);
    memory_network::link& link = network.dial("");
    const std::size_t half = input.size() / 2;
    for (const auto part : {input.substr(0, 0), input.substr(0, half), input.substr(half)}) {
        link.received += part;
        server.on_change(link, {1});
        server.advance({1});
        leader.poll();
        server.advance({1});
    }
    FUZZ_PROPERTY((consists_of<wire::welcome, wire::directory, wire::heartbeat, wire::located,
                               wire::reply, wire::latency_report>(link.unsent)));
}

void run_client(std::string_view input) {
    struct counted_call : wire::client_call {
        int completions = 0;
    };
    std::array<counted_call, 4> calls;
    memory_network network;
    wire::call_router<memory_network> router(network, {"node1:1"}, {}, {});
    calls[2].is_query = calls[3].is_query = calls[3].may_wait = true;
    for (counted_call& each : calls) {
        each.finish = [](wire::client_call& self, error, byte_span) noexcept {
            ++static_cast<counted_call&>(self).completions;
        };
        each.group = 1;
        each.deadline = instant{} + minutes(10);
        router.submit(each);
    }
    instant now{};
    router.advance(now);
    for (; !input.empty() && network.find(1) != nullptr; now = now + milliseconds(20)) {
        network.find(1)->received += input.substr(0, 48);
        input.remove_prefix(std::min<std::size_t>(48, input.size()));
        network.report_to(router, now);
    }
    for (const auto& each : network.links)
        FUZZ_PROPERTY((consists_of<wire::hello, wire::locate, wire::request>(each.second.unsent)));
    router.advance(now + minutes(10));
    for (const counted_call& each : calls) FUZZ_PROPERTY(each.completions == 1);
}

void run_remote(byte_span input) {
    const fuzz::exact_copy copy(input);
    consists_of<wire::hello, wire::welcome, wire::directory, wire::heartbeat, wire::locate,
                wire::located, wire::request, wire::reply, wire::latency_report>(copy.text());
    run_server(copy.text());
    run_client(copy.text());
}

void reseal_remote(mutable_byte_span input) {
    while (input.size() >= frame_header_bytes) {
        std::byte* const at = input.data();
        const std::size_t head = frame_header_bytes + load_le<u16>(at + 10);
        const std::size_t size = std::size_t{frame_header_bytes} + load_le<u32>(at + 4);
        if (size > input.size() || head > size) return;
        if (load_le<u32>(at + 12) != 0)
            store_le(at + 12, mask_crc(crc32c({at + head, size - head})));
        store_le(at, mask_crc(crc32c({at + 4, head - 4})));
        input = input.subspan(size);
    }
}

fuzz::bytes frames_of(const auto&... messages) {
    std::string all;
    (wire::append(all, messages), ...);
    return fuzz::bytes_of(all);
}

std::vector<fuzz::seed> remote_seeds() {
    const std::string write = typed::encode<ledger>(push{7});
    std::string query("\1\0", 2), members;
    raftkit::detail::serialize_into<ledger>(query, length{}, 2);
    raftkit::detail::serialize_into<ledger>(members, wire::address_map{{2, "node2:1"}}, 0);
    const wire::located leader{1, 5, 6, {7}, minutes(10)};
    return {
        {"client", frames_of(wire::hello{1, 2, 0, wire::view_of("ledger")}, wire::locate{1, {2}},
                             wire::request{1, 1, 3, 2, {7}, 1000, false, wire::view_of(write)},
                             wire::request{1, 2, 0, 0, {}, 1000, true, wire::view_of(query)})},
        {"server", frames_of(wire::welcome{0, 1000, errc::ok, wire::view_of("ledger")},
                             wire::directory{{1}, wire::view_of(members)}, leader,
                             wire::heartbeat{}, wire::reply{1, 1, 8, errc::ok, wire::view_of("\1")},
                             wire::reply{1, 2, 2, errc::not_leader, wire::view_of("request")},
                             leader, wire::reply{1, 2, 0, errc::outcome_unknown})}};
}

}  // namespace

extern "C" const fuzz::target remote_target;
const fuzz::target remote_target{"remote", run_remote, reseal_remote, remote_seeds};
