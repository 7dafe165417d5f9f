// How fast a snapshot is saved, loaded and shipped, beside plain calls that write, read and send as
// many bytes with a checksum. The log is idle, and the state is one block of bytes, so that nothing
// but the way of the snapshot counts. At the end the last learner, which was away while a hundredth
// of the state changed in one place, gets the next snapshot: what counts is how much is sent.
//
//   snapshot_rates --mib 1024 --rounds 5 --directory .
//
// With --tls a second leader ships the same state over TLS, in turn with the first.

#include <atomic>
#include <raftkit/node/drive/loop.hpp>
#include <raftkit/node/typed.hpp>
#include <raftkit/storage/wal/wal.hpp>

#include "support/shelf.hpp"
#include "support/transports.hpp"

using namespace bench;

namespace {

// ---- shipped: from a leader to a learner that has nothing ----

struct arrival {
    std::atomic<std::int64_t>* at = nullptr;
    void on(const raftkit::snapshot_published& what) noexcept {
        if (at != nullptr && what.origin == raftkit::snapshot_origin::installed) *at = now_ns();
    }
};
struct rules : raftkit::default_policies {
    raftkit::trigger::entries trigger{raftkit::trigger::by_hand};
    raftkit::compaction::to_snapshot compaction{};
    raftkit::retention::newest retention{1};
    arrival observer{};
};
// Counts what is sent of snapshots.
struct counting_wire : raftkit::tcp_transport {
    using tcp_transport::send;
    using tcp_transport::tcp_transport;
    void send(const raftkit::bulk_envelope& mail) noexcept {
        if (const auto* piece = std::get_if<raftkit::snapshot_piece>(&mail.body))
            sent += piece->bytes.size;
        tcp_transport::send(mail);
    }
    static inline std::atomic<std::uint64_t> sent{0};
};
struct counted {
    using transport = counting_wire;
    static transport make(raftkit::tcp_options options, const std::string&, unsigned) {
        return transport(std::move(options));
    }
};

template <class Wire>
class member_over {
    using node = raftkit::node<raftkit::wal, typename Wire::transport, blob_machine,
                               raftkit::file_snapshots, rules>;

public:
    member_over(const std::string& directory, unsigned id, unsigned last, std::uint16_t port,
                blob_machine state)
        : node_(numbers(id, last, port), raftkit::wal(log_numbers(directory)),
                Wire::make(wire_numbers(id, port), directory, id), std::move(state),
                raftkit::file_snapshots(directory + "/snap"), heard(arrived_)),
          loop_(node_) {
        std::filesystem::create_directories(directory);
        demand(loop_.open().why());
        demand(loop_.start().why());
    }
    ~member_over() {
        loop_.stop({});
        loop_.join();
    }
    // When the snapshot was durable and listed here.
    std::int64_t wait_for_arrival() const {
        while (arrived_ == 0) usleep(200);
        return arrived_;
    }
    // A learner that leaves before the leader has heard of its install keeps the log from being
    // compacted until the snapshot's lease ends. It gets new entries only once that was heard.
    void replicate_to(const member_over& learner) {
        append({});
        while (learner.node_.status().last < node_.status().last) usleep(1000);
    }
    void append(std::byte command) {
        waited entry;
        raftkit::proposal proposed(&waited::end);
        do {
            entry = {};
            proposed.next = nullptr;
            proposed.command = {&command, 1};
            current() = &entry;
            node_.propose(proposed);
        } while (!entry.wait());
    }
    // An entry, so that there is something to save; then the log begins after it.
    void save_and_compact(std::byte command = {}) {
        const raftkit::u64 first = node_.status().first.value;
        append(command);
        waited save;
        raftkit::snapshot_ticket ticket(&waited::end);
        current() = &save;
        node_.snapshot_now(ticket);
        if (!save.wait()) demand({raftkit::errc::io, 0, "bench: the leader's save failed"});
        while (node_.status().first.value <= std::max<raftkit::u64>(first, 1)) usleep(1000);
    }

private:
    struct waited {
        std::atomic<int> ended{0};
        waited() = default;
        waited& operator=(const waited&) {
            ended = 0;
            return *this;
        }
        static void end(raftkit::operation&, raftkit::error how, raftkit::byte_span) noexcept {
            current()->ended = how ? -1 : 1;
        }
        bool wait() const {
            while (ended == 0) usleep(200);
            return ended == 1;
        }
    };
    static waited*& current() {
        static waited* now = nullptr;
        return now;
    }
    static std::string address(unsigned id, std::uint16_t port) {
        return "127.0.0.1:" + std::to_string(port + id);
    }
    static raftkit::node_options numbers(unsigned id, unsigned last, std::uint16_t port) {
        raftkit::node_options made;
        made.who.self = {id};
        made.cluster_name = "bench";
        made.close_timeout = {};
        raftkit::configuration members;
        for (unsigned each = 1; each <= last; ++each) {
            raftkit::member one;
            one.id = {each};
            one.role = each == 1 ? raftkit::member_role::voter : raftkit::member_role::learner;
            one.address = address(each, port);
            members.members.push_back(one);
        }
        made.bootstrap = members;
        return made;
    }
    static raftkit::wal_options log_numbers(const std::string& directory) {
        raftkit::wal_options made;
        made.directory = directory;
        made.segment_bytes = 4u << 20;  // filling spares would compete for the disk
        return made;
    }
    static raftkit::tcp_options wire_numbers(unsigned id, std::uint16_t port) {
        raftkit::tcp_options made;
        made.listen = address(id, port);
        return made;
    }
    static rules heard(std::atomic<std::int64_t>& at) {
        rules made;
        made.observer.at = &at;
        return made;
    }

    std::atomic<std::int64_t> arrived_{0};
    node node_;
    raftkit::drive::loop<node> loop_;
};

// A leader with a snapshot, and a new learner in each round. Their directories are `homes` and id.
template <class Wire>
class shipper {
public:
    shipper(std::string homes, unsigned rounds, unsigned port, const blob_machine& state)
        : homes_(std::move(homes)),
          last_(rounds + 1),
          port_(static_cast<std::uint16_t>(port)),
          bytes_(state.state().size()),
          leader_(homes_ + "1", 1, last_, port_, state) {
        leader_.save_and_compact();
    }
    // MB/s. The last learner's directory stays.
    double ship(unsigned round) {
        const unsigned id = round + 2;
        double rate = 0;
        {
            const std::int64_t begun = now_ns();
            const member_over<Wire> learner(homes_ + std::to_string(id), id, last_, port_, {});
            rate = static_cast<double>(bytes_) * 1e3 /
                   static_cast<double>(learner.wait_for_arrival() - begun);
            leader_.replicate_to(learner);
        }
        if (id != last_) std::filesystem::remove_all(homes_ + std::to_string(id));
        return rate;
    }
    void ship_a_change() {
        leader_.save_and_compact(std::byte{1});
        counting_wire::sent = 0;
        const member_over<Wire> learner(homes_ + std::to_string(last_), last_, last_, port_, {});
        (void)learner.wait_for_arrival();
    }

private:
    std::string homes_;
    unsigned last_;
    std::uint16_t port_;
    std::uint64_t bytes_;
    member_over<Wire> leader_;
};

#if defined(BENCH_HAS_TLS)
using tls_shipper = shipper<tls_factory>;
#else
using tls_shipper = shipper<counted>;  // never made
#endif

// Null if it is not wanted, or can't run here.
std::unique_ptr<tls_shipper> begin_tls(bool wanted, const scratch& directory, unsigned rounds,
                                       unsigned port, const blob_machine& state) {
    if (!wanted) return nullptr;
    if (const char* why = tls_unavailable_reason()) return record_not_run("tls", why), nullptr;
    make_certificates(directory.path(), rounds + 1);
    return std::make_unique<tls_shipper>(directory.path() + "/tls-", rounds, port, state);
}

}  // namespace

int main(int count, char** words) {
    arguments given(count, words);
    const bool tls = given.flag("--tls");
    const auto mib = static_cast<std::uint64_t>(given.number("--mib", 1024));
    const auto rounds = static_cast<unsigned>(given.number("--rounds", 8));
    const std::string where = given.text("--directory", ".");
    if (!given.all_known() || mib == 0 || rounds == 0 || rounds > 30) return 2;
    print_machine();
    print_load("before");
    const scratch directory(where);
    const std::string copy = directory.path() + "/copy";
    const std::uint64_t bytes = mib << 20;
    blob_machine state(bytes);
    std::vector<std::byte> place(bytes);

    const auto port = static_cast<unsigned>(20'000 + getpid() % 20'000);
    shipper<counted> leader(directory.path() + "/", rounds, port, state);
    const auto secured = begin_tls(tls, directory, rounds, port + 32, state);

    std::vector<double> written, saved, read, loaded, sent, shipped, over_tls;
    for (unsigned round = 0; round < rounds; ++round) {
        // Files stay to the end: blocks that were read before may come from a cache behind the
        // disk.
        const std::string plain = directory.path() + "/plain-" + std::to_string(round);
        written.push_back(bulk::write(plain, state.state()));
        {
            shelf store(directory.path() + "/store-" + std::to_string(round));
            saved.push_back(store.save(state, bytes));
            read.push_back(bulk::read(plain, place));
            blob_machine empty;
            loaded.push_back(store.load(empty, bytes));
        }
        sent.push_back(bulk::ship(plain, copy));
        // The order turns, so that neither always runs after the same neighbour.
        if (secured && round % 2 != 0) over_tls.push_back(secured->ship(round));
        shipped.push_back(leader.ship(round));
        if (secured && round % 2 == 0) over_tls.push_back(secured->ship(round));
        std::printf(
            "round %u, MB/s: written %.0f, saved %.0f; read %.0f, loaded %.0f; sent %.0f, shipped "
            "%.0f",
            round + 1, written.back(), saved.back(), read.back(), loaded.back(), sent.back(),
            shipped.back());
        if (secured) std::printf(", over TLS %.0f", over_tls.back());
        std::printf("\n");
        std::fflush(stdout);
    }
    leader.ship_a_change();
    const double again =
        100 * static_cast<double>(counting_wire::sent) / static_cast<double>(bytes);
    std::printf("\n%lu MiB; ratio of each round, min / median / max\n",
                static_cast<unsigned long>(mib));
    const std::string name = std::to_string(mib) + " MiB";
    print_and_record({name, "MB/s", better::higher, {"saved", saved}, {"written", written}, 0.8});
    print_and_record({name, "MB/s", better::higher, {"loaded", loaded}, {"read", read}, 0.8});
    print_and_record({name, "MB/s", better::higher, {"shipped", shipped}, {"sent", sent}, 0.7});
    if (secured) {
        print_and_record(
            {name, "MB/s", better::higher, {"over TLS", over_tls}, {"shipped", shipped}, 0.7});
    }
    print_and_record({name,
                      "% sent after 1 % changed in one place",
                      better::lower,
                      {"shipped", {again}},
                      {},
                      1.5});
    print_load("after");
}
