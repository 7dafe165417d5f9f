// A durable cluster of processes over TCP on loopback: proposals from a client inside the leader's
// loop, W of them in flight. In turn with the bare quorum probe, which is the limit, and with
// cowsql's C-Raft and hashicorp/raft where they were found, all on one file system:
//
//   durable_cluster --rounds 8 --seconds 2 --in-flight 1,64,1024 --directory .
//                   --systems probe,probe-direct,raftkit,cowsql,hashicorp --nodes 3 --payload 128
//
// --tls is short for --systems raftkit,tls, and adds these two to others that are named.
// --warm-up SECONDS lets raftkit's log grow until it reuses its segments, before each measurement.

#include "support/baseline_member.hpp"
#include "support/cluster_report.hpp"
#include "support/forwarding_probe.hpp"
#include "support/hashicorp_member.hpp"
#include "support/quiet.hpp"
#include "support/quorum_probe.hpp"
#include "support/raftkit_member.hpp"
#if defined(BENCH_HAS_COWSQL)
#include "support/cowsql_member.hpp"
#endif
#if defined(BENCH_HAS_GRPC)
#include "support/grpc_member.hpp"
#endif

using namespace bench;

namespace {

struct system_kind {
    std::string_view name;
    cluster::body member;
    write_mode writes;
    unsigned spares;
};
#if defined(BENCH_HAS_COWSQL)
constexpr cluster::body cowsql_member = cowsql::member;
#else
constexpr cluster::body cowsql_member = nullptr;
#endif
#if defined(BENCH_HAS_TLS)
constexpr cluster::body tls_member = kit::tls_member;
#else
constexpr cluster::body tls_member = nullptr;
#endif
#if defined(BENCH_HAS_GRPC)
constexpr cluster::body grpc_member = kit::grpc_member;
#else
constexpr cluster::body grpc_member = nullptr;
#endif
#if defined(BENCH_HAS_BASELINE)
constexpr cluster::body baseline_member = baseline::member;
#else
constexpr cluster::body baseline_member = nullptr;
#endif
const unsigned default_spares = raftkit::wal_options().spare_segments;
const std::array<system_kind, 14> known_systems{{
    {"probe", probe::member<probe::no_duties>, write_mode::buffered, 0},
    {"probe-direct", probe::member<probe::no_duties>, write_mode::direct, 0},
    {"minimal-node", probe::member<probe::node_duties>, write_mode::direct, 0},
    {"forwarding-probe", probe::forwarding_member, write_mode::direct, 0},
    {"raftkit", kit::member<kit::counter>, write_mode::automatic, default_spares},
    {"raftkit-thread", kit::member<kit::counter, kit::thread_client>, write_mode::automatic,
     default_spares},
    {"raftkit-direct", kit::member<kit::counter>, write_mode::direct, default_spares},
    {"raftkit-buffered", kit::member<kit::counter>, write_mode::buffered, default_spares},
    {"keyed", kit::member<raftkit::exactly_once<kit::counter>>, write_mode::automatic,
     default_spares},
    {"tls", tls_member, write_mode::automatic, default_spares},
    {"grpc", grpc_member, write_mode::automatic, default_spares},
    {"cowsql", cowsql_member, write_mode::automatic, 0},
    {"hashicorp", hashicorp::member, write_mode::automatic, 0},
    {"baseline", baseline_member, write_mode::automatic, default_spares},
}};

struct settings {
    unsigned rounds = 0;
    double seconds = 0;
    double log_warm_up = 0;  // The seconds that a log with spares gets to reach its steady size.
    double probe_p99_us_max = 0;  // above it the machine was busy with something else; 0: no limit
    std::uint64_t segment_bytes = 0;
    std::vector<unsigned> in_flight, payloads;
    std::vector<system_kind> systems;
};

// Null if it can run here.
const char* obstacle(const system_kind& kind, const std::string& directory) {
    if (kind.name == "tls") return tls_unavailable_reason();
    if (kind.name == "hashicorp") return hashicorp::unavailable_reason();
    if (kind.name == "grpc" && kind.member == nullptr)
        return "it was not found at configure time; apt install libgrpc++-dev pkgconf";
    if (kind.name == "baseline" && kind.member == nullptr)
        return "configure with -DRAFTKIT_BENCH_BASELINE=DIR, the other version's include directory";
    if (kind.member == nullptr)
        return "it was not found at configure time; apt install libraft-dev libuv1-dev";
    if (kind.writes == write_mode::direct && !probe::allows_direct_writes(directory))
        return "the file system refuses O_DIRECT; give another --directory";
    return nullptr;
}

class comparison {
public:
    comparison(const settings& given, unsigned nodes, const std::string& parent)
        : given_(given), directory_(parent) {
        std::vector<system_rounds> empty;
        for (const system_kind& kind : given.systems) {
            if (kind.name == "tls") make_certificates(directory_.path(), nodes);
            const cluster_layout layout{nodes, given.segment_bytes, kind.writes};
            clusters_.push_back(std::make_unique<cluster>(std::string(kind.name), kind.member,
                                                          layout, directory_.path()));
            for (const std::string& path : clusters_.back()->directories())
                logs_.push_back({path, kind.spares});
            empty.push_back({clusters_.back()->name()});
        }
        for (const unsigned payload : given.payloads) {
            for (const unsigned in_flight : given.in_flight)
                cases_.push_back({{nodes, payload, in_flight}, empty, empty});
        }
    }
    // Returns false if a system failed; a disturbed round is no failure.
    bool run() {
        for (const auto& each : clusters_) {
            if (each->wait_for_leader(120)) continue;
            std::fprintf(stderr, "%s: no node leads after 120 s; see its errors above\n",
                         each->name().c_str());
            return false;
        }
        wait_until_quiet(logs_, 60);
        // Rounds that did not count are made up for, within a bound.
        for (unsigned number = 0; number < given_.rounds + given_.rounds / 2; ++number) {
            for (case_rounds& each : cases_) {
                if (each.systems[0].per_second.size() < given_.rounds) round(each, number);
            }
        }
        for (const case_rounds& each : cases_) report(each);
        return !failed_;
    }

private:
    struct case_rounds {
        cluster_case which;
        std::vector<system_rounds> systems, with_disturbed;
        unsigned lost = 0;
    };

    void round(case_rounds& into, unsigned number) {
        const cluster_case& which = into.which;
        std::vector<outcome> results(clusters_.size());
        // The order turns, so that none always runs after the same neighbour.
        for (std::size_t k = 0; k < clusters_.size(); ++k) {
            const std::size_t next = (k + number) % clusters_.size();
            wait_until_quiet(logs_, 15);
            double warm_up = std::min(given_.seconds / 4, 2.0);
            if (given_.systems[next].spares != 0) warm_up = std::max(warm_up, given_.log_warm_up);
            results[next] = clusters_[next]->run(
                {which.in_flight, warm_up, given_.seconds, which.payload_bytes});
        }
        const bool good = std::ranges::all_of(results, &outcome::good);
        const bool counts = good && !disturbed(which, results);
        failed_ = failed_ || !good;
        std::printf("%s:", which.name().c_str());
        for (std::size_t k = 0; k < results.size(); ++k) {
            const outcome& each = results[k];
            std::printf("  %s %.0f/s p99 %.0f p99.9 %.0f us cpu %.2f us%s",
                        clusters_[k]->name().c_str(), each.a_second, each.latency_us[at_p99],
                        each.latency_us[at_p999], each.cpu_us, each.good ? "" : " FAILED");
        }
        std::printf("%s\n", counts ? "" : "  (not counted)");
        std::fflush(stdout);
        if (!counts) ++into.lost;
        for (std::size_t k = 0; good && k < results.size(); ++k) {
            into.with_disturbed[k].add(results[k]);
            if (counts) into.systems[k].add(results[k]);
        }
    }
    // The limit is meant for three nodes with 1,024 usual commands; more bytes may take longer.
    double probe_p99_us_max(const cluster_case& which) const {
        const double bytes = 1.0 * which.nodes * which.in_flight * which.payload_bytes;
        return given_.probe_p99_us_max * std::max(1.0, bytes / (3.0 * 1024 * command_bytes));
    }
    // One probe may be slow by its way of writing; the machine was busy only if all were.
    bool disturbed(const cluster_case& which, const std::vector<outcome>& results) const {
        bool slow = false;
        for (std::size_t k = 0; given_.probe_p99_us_max > 0 && k < results.size(); ++k) {
            if (!clusters_[k]->name().starts_with("probe")) continue;
            if (results[k].latency_us[at_p99] <= probe_p99_us_max(which)) return false;
            slow = true;
        }
        return slow;
    }
    void report(const case_rounds& of) const {
        // Figures with a warning are worth more than none after minutes of measuring.
        const bool too_few = 2 * of.systems[0].per_second.size() < given_.rounds;
        cluster_report(of.which, too_few ? of.with_disturbed : of.systems).print();
        if (too_few) {
            record_warning(of.which.name() +
                           ": most rounds were disturbed or failed, so the disturbed ones are "
                           "counted too; run it again on a quiet machine");
        } else if (of.lost != 0) {
            std::printf("  %u rounds are not counted (probe p99 above %.0f us, or a failed run)\n",
                        of.lost, probe_p99_us_max(of.which));
        }
        std::fflush(stdout);
    }

    const settings& given_;
    scratch directory_;
    std::vector<std::unique_ptr<cluster>> clusters_;
    std::vector<log_directory> logs_;
    std::vector<case_rounds> cases_;
    bool failed_ = false;
};

bool choose_systems(const std::vector<std::string>& names, const std::string& parent,
                    std::vector<system_kind>& chosen) {
    const scratch directory(parent);
    for (const std::string& name : names) {
        if (std::ranges::count(known_systems, name, &system_kind::name) != 0) continue;
        std::fprintf(stderr, "--systems: '%s' is unknown; choose among", name.c_str());
        for (const system_kind& each : known_systems) std::fprintf(stderr, " %s", each.name.data());
        std::fprintf(stderr, "\n");
        return false;
    }
    for (const system_kind& kind : known_systems) {
        if (std::ranges::count(names, kind.name) == 0) continue;
        if (const char* why = obstacle(kind, directory.path())) {
            record_not_run(std::string(kind.name), why);
        } else {
            chosen.push_back(kind);
        }
    }
    return !chosen.empty();
}

}  // namespace

int main(int count, char** words) {
    arguments given(count, words);
    const bool tls = given.flag("--tls");
    settings chosen;
    chosen.rounds = static_cast<unsigned>(given.number("--rounds", 8));
    chosen.seconds = given.number("--seconds", 2);
    chosen.log_warm_up = given.number("--warm-up", 0);
    chosen.probe_p99_us_max = given.number("--probe-p99-max", 2000);
    chosen.in_flight = given.list("--in-flight", "1,64,1024");
    chosen.payloads = given.list("--payload", "128");
    const auto segment_mib = static_cast<unsigned>(given.number("--segment-mib", 64));
    chosen.segment_bytes = std::uint64_t{segment_mib} << 20;
    const std::vector<unsigned> nodes = given.list("--nodes", "3");
    std::string usual_systems = "probe,probe-direct,raftkit,cowsql,hashicorp";
#if defined(BENCH_HAS_BASELINE)
    usual_systems += ",baseline";
#endif
    auto systems = given.names("--systems", tls ? "raftkit" : usual_systems.c_str());
    if (tls) systems.insert(systems.end(), {"raftkit", "tls"});
    const std::string where = given.text("--directory", ".");
    if (!given.all_known() || !within("--in-flight", chosen.in_flight, 1, in_flight_max) ||
        !within("--payload", chosen.payloads, 8, 1U << 20) || !within("--nodes", nodes, 1, 9) ||
        !within("--segment-mib", {segment_mib}, 1, 1024) ||
        !choose_systems(systems, where, chosen.systems))
        return 2;
    print_machine();
    print_load("before");
    bool good = true;
    for (const unsigned each : nodes) good = comparison(chosen, each, where).run() && good;
    print_load("after");
    return good ? 0 : 1;
}
