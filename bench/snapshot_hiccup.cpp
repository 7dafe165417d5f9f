// Whether a save is felt. One durable node (log, file snapshots, default throttle) holds a state of
// 1 GiB in a persistent_map and overwrites keys of it, one proposal at a time in flight as a
// trickle of clients would have it; in turn while nothing is saved, and while the whole state is.
// What counts are the gaps between two applies, and how long a proposal takes until it is durable
// and applied. `--busy-mib`: what the throttle lets a save write in a second.
//
//   snapshot_hiccup --mib 1024 --rounds 5 --seconds 5 --in-flight 16 --busy-mib 512 --directory .
//                   --settle 4

#include <memory>

#include <raftkit/node/drive/loop.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#if defined(RAFTKIT_COMPILED)
#include <raftkit/transport/tcp_transport.hpp>
#else
#include <raftkit/transport/inproc.hpp>
#endif

#include "support/measure.hpp"

using namespace bench;

namespace {

constexpr std::uint32_t value_bytes = 1024;
constexpr double stall_us = 3000, p999_us_max = 10'000, stalls_more_max = 5;
constexpr double gap_ratio_max = 1.2, commit_ratio_max = 1.5;  // beside as much without a save

struct phase {
    histogram applies, gaps, commits;
    std::uint64_t stalls = 0;
    double seconds = 0;
};

// Command: key, then value.
class map_machine {
public:
    explicit map_machine(phase& now) : now_(&now) {}
    struct restore_writer {
        map_machine* into;
        raftkit::map_stream_reader reader{0};
        raftkit::result<void> write(const raftkit::chunk& piece) {
            if (auto fed = reader.feed(piece.bytes.bytes()); !fed) return fed;
            return piece.end ? reader.finish() : raftkit::result<void>{};
        }
        void commit() noexcept { into->values_.swap(reader.map()); }
    };
    void apply(raftkit::command_range batch, raftkit::reply_sink&) {
        std::int64_t begun = now_ns();
        for (const raftkit::command& each : batch) {
            values_.insert(raftkit::as_text(each.body.first(8)), each.body.subspan(8));
            const std::int64_t done = now_ns();
            now_->applies.add(done - std::exchange(begun, done));
        }
    }
    raftkit::result<raftkit::persistent_map_image> capture() noexcept { return values_.capture(); }
    raftkit::result<restore_writer> restore(const raftkit::snapshot_meta&) {
        return restore_writer{this};
    }
    // Before the node runs: filling by entries would take as long as the bench itself.
    void fill(std::uint64_t keys) {
        const std::vector<std::byte> value(value_bytes, std::byte{7});
        for (std::uint64_t k = 0; k < keys; ++k)
            values_.insert({reinterpret_cast<const char*>(&k), sizeof k}, value);
    }

private:
    phase* now_;
    raftkit::persistent_map values_;
};

struct rules : raftkit::default_policies {
    raftkit::trigger::entries trigger{raftkit::trigger::by_hand};
    raftkit::compaction::to_snapshot compaction{};
    raftkit::retention::newest retention{1};
};
// A single node sends nothing. A smoke build takes the transport of the compiled part.
#if defined(RAFTKIT_COMPILED)
using transport = raftkit::tcp_transport;
using network = raftkit::tcp_options;
#else
using transport = raftkit::inproc_transport;
using network = raftkit::inproc_hub;
#endif
using node = raftkit::node<raftkit::wal, transport, map_machine, raftkit::file_snapshots, rules>;

class bench_node {
public:
    bench_node(const std::string& where, std::uint64_t mib, unsigned in_flight,
               std::uint64_t busy_mib)
        : keys_(mib * 1024),
          node_(numbers(), raftkit::wal(log_numbers(where)), transport(network_),
                filled(keys_, now_in_), raftkit::file_snapshots(where + "/snap"),
                paced(busy_mib << 20)),
          loop_(node_) {
        for (unsigned k = 0; k < in_flight; ++k) slots_.push_back(std::make_unique<slot>(this));
    }
    bool open() {
        if (const auto opened = loop_.open(); !opened) {
            std::fprintf(stderr, "%s\n", opened.why().where);
            return false;
        }
        loop_.on_turn_end([](void* self) noexcept { static_cast<bench_node*>(self)->turn_end(); },
                          this);
        return true;
    }
    void run(unsigned rounds, double seconds, double settle_seconds) {
        settle_ns_ = static_cast<std::int64_t>(settle_seconds * 1e9);
        rounds_ = rounds;
        phase_ns_ = static_cast<std::int64_t>(seconds * 1e9);
        loop_.run_here();
    }
    std::vector<phase> without, with;
    std::vector<double> save_mb_a_second;

private:
    struct slot : raftkit::operation {
        explicit slot(bench_node* home) : operation(&slot::end), of(home) {}
        static void end(raftkit::operation& self, raftkit::error how, raftkit::byte_span) noexcept {
            slot& mine = static_cast<slot&>(self);
            mine.of->applied(mine, !how);
        }
        bench_node* of;
        std::int64_t began = 0;
    };
    struct save : raftkit::snapshot_ticket {
        explicit save(bench_node* home) : snapshot_ticket(&save::end), of(home) {}
        static void end(raftkit::operation& self, raftkit::error how, raftkit::byte_span) noexcept {
            static_cast<save&>(self).of->saved(!how);
        }
        bench_node* of;
    };

    static raftkit::node_options numbers() {
        raftkit::node_options made;
        made.who.self = {1};
        made.cluster_name = "bench";
        raftkit::configuration members;
        members.members.resize(1);
        members.members[0].id = {1};
        made.bootstrap = members;
        made.close_timeout = {};
        return made;
    }
    static raftkit::wal_options log_numbers(const std::string& where) {
        raftkit::wal_options made;
        made.directory = where;
        return made;
    }
    static rules paced(std::uint64_t busy_bytes_per_second) {
        rules made;
        made.throttle.busy_bytes_per_second = busy_bytes_per_second;
        return made;
    }
    static map_machine filled(std::uint64_t keys, phase& now) {
        map_machine made(now);
        made.fill(keys);
        return made;
    }

    void propose(slot& one) {
        const std::uint64_t key = (next_key_ += 0x9e3779b97f4a7c15u) % keys_;
        std::memcpy(command_.data(), &key, sizeof key);
        one.began = now_ns();
        node_.propose(command_, one);
    }
    void applied(slot& one, bool good) {
        if (ending_) return;
        if (!good) {
            std::fprintf(stderr, "a proposal failed\n");
            std::exit(1);
        }
        const std::int64_t now = now_ns();
        if (one.began >= began_) now_in_.commits.add(now - one.began);
        propose(one);
        if (stamped_) return;  // what is applied in one turn is one apply
        stamped_ = true;
        if (last_ != 0) {
            now_in_.gaps.add(now - last_);
            now_in_.stalls += static_cast<double>(now - last_) > stall_us * 1e3;
        }
        last_ = now;
    }
    void turn_end() {
        stamped_ = false;
        const std::int64_t now = now_ns();
        if (state_ == state::waiting) {
            const raftkit::node_status seen = node_.status();
            if (seen.role != raftkit::role_kind::leader ||
                seen.phase != raftkit::node_phase::serving) {
                return;
            }
            settle_until_ = settle_until_ == 0 ? now + settle_ns_ : settle_until_;
            if (now < settle_until_) return;  // spares are filled
            for (auto& each : slots_) propose(*each);
            enter(state::warming, now);
            return;
        }
        if (ending_ || state_ == state::saving || now < phase_end_) return;
        if (state_ == state::quiet) without.push_back(leave(now));
        if (state_ == state::quiet) {
            enter(state::saving, now);
            node_.snapshot_now(save_);
        } else {
            enter(state::quiet, now);
        }
    }
    void saved(bool good) {
        if (!good) {
            std::fprintf(stderr, "the save failed\n");
            std::exit(1);
        }
        const std::int64_t now = now_ns();
        phase_ns_ = std::max(phase_ns_, now - began_);  // what is compared takes as long
        with.push_back(leave(now));
        save_mb_a_second.push_back(static_cast<double>(keys_ * (value_bytes + 16)) / 1e6 /
                                   with.back().seconds);
        std::printf(
            "round %zu: quiet %.1f s, p99.9 %.0f us, %lu stalls; saving %.1f s, p99.9 %.0f "
            "us, %lu stalls\n",
            with.size(), without.back().seconds, without.back().gaps.quantile_us(0.999),
            without.back().stalls, with.back().seconds, with.back().gaps.quantile_us(0.999),
            with.back().stalls);
        std::fflush(stdout);
        if (with.size() == rounds_) {
            ending_ = true;
            loop_.stop({});
            return;
        }
        enter(state::resting, now);
    }
    enum class state { waiting, warming, resting, quiet, saving };
    void enter(state next, std::int64_t now) {
        state_ = next;
        began_ = now;
        phase_end_ =
            now + (next == state::resting || next == state::warming ? settle_ns_ / 4 : phase_ns_);
        now_in_ = {};
        last_ = 0;
    }
    phase leave(std::int64_t now) {
        now_in_.seconds = static_cast<double>(now - began_) / 1e9;
        return now_in_;
    }

    std::uint64_t keys_;
    phase now_in_;
    network network_;
    node node_;
    raftkit::drive::loop<node> loop_;
    std::vector<std::unique_ptr<slot>> slots_;
    save save_{this};
    std::array<std::byte, 8 + value_bytes> command_{};
    std::uint64_t next_key_ = 0;
    state state_ = state::waiting;
    std::int64_t last_ = 0, began_ = 0, phase_end_ = 0, settle_until_ = 0, phase_ns_ = 0;
    std::int64_t settle_ns_ = 0;
    unsigned rounds_ = 0;
    bool ending_ = false, stamped_ = false;
};

std::vector<double> quantiles_of(const std::vector<phase>& of, histogram phase::*what,
                                 double quantile) {
    std::vector<double> made;
    for (const phase& each : of) made.push_back((each.*what).quantile_us(quantile));
    return made;
}
spread tail_of(const std::vector<phase>& of, histogram phase::*what, double quantile) {
    return spread_of(quantiles_of(of, what, quantile));
}
// How much larger a quantile is while a state is saved, round by round.
void compare_phases(const bench_node& of, const std::string& name) {
    const auto compare = [&](const char* metric, histogram phase::*what, double quantile,
                             double most) {
        print_and_record({name,
                          metric,
                          better::lower,
                          {"saving", quantiles_of(of.with, what, quantile)},
                          {"quiet", quantiles_of(of.without, what, quantile)},
                          most});
    };
    compare("gap between applies, p99 us", &phase::gaps, 0.99, gap_ratio_max);
    compare("durable commit, p99.9 us", &phase::commits, 0.999, commit_ratio_max);
    for (std::size_t k = 0; k < curve_quantiles.size(); ++k) {
        const double quantile = curve_quantiles[k];
        for (const series& each :
             {series{"saving", quantiles_of(of.with, &phase::commits, quantile)},
              series{"quiet", quantiles_of(of.without, &phase::commits, quantile)}}) {
            record({name + ", " + curve_names[k],
                    "durable commit us",
                    better::lower,
                    each,
                    {},
                    {},
                    {{"quantile", quantile}}});
        }
    }
}
// In as much time as the save took.
std::vector<double> stalls_of(const std::vector<phase>& of, const std::vector<phase>& time) {
    std::vector<double> made;
    for (std::size_t k = 0; k < of.size(); ++k)
        made.push_back(static_cast<double>(of[k].stalls) * time[k].seconds / of[k].seconds);
    return made;
}

}  // namespace

int main(int count, char** words) {
    arguments given(count, words);
    const auto mib = static_cast<std::uint64_t>(given.number("--mib", 1024));
    const auto rounds = static_cast<unsigned>(given.number("--rounds", 8));
    const double seconds = given.number("--seconds", 5);
    const auto in_flight = static_cast<unsigned>(given.number("--in-flight", 16));
    const auto busy_mib = static_cast<std::uint64_t>(given.number("--busy-mib", 512));
    const double settle_seconds = given.number("--settle", 4);
    const std::string where = given.text("--directory", ".");
    if (!given.all_known() || mib == 0 || rounds == 0 || in_flight == 0 || busy_mib == 0) return 2;
    print_machine();
    print_load("before");
    const scratch directory(where);
    const auto here = std::make_unique<bench_node>(directory.path(), mib, in_flight, busy_mib);
    if (!here->open()) return 1;
    here->run(rounds, seconds, settle_seconds);

    const spread quiet = tail_of(here->without, &phase::gaps, 0.999),
                 saving = tail_of(here->with, &phase::gaps, 0.999);
    const spread quiet_stalls = spread_of(stalls_of(here->without, here->with)),
                 stalls = spread_of(stalls_of(here->with, here->with)),
                 rate = spread_of(here->save_mb_a_second);
    const double tail_max = std::max(p999_us_max, 2 * quiet.middle);
    const double stalls_max = stalls_more_max + 2 * quiet_stalls.middle;
    std::printf("\n%lu MiB, %u in flight; min / median / max of %zu rounds\n",
                static_cast<unsigned long>(mib), in_flight, here->with.size());
    std::printf(
        "  gap between applies, p99.9 us: quiet %.0f / %.0f / %.0f, saving %.0f / %.0f / %.0f; at "
        "most %.0f: %s\n",
        quiet.low, quiet.middle, quiet.high, saving.low, saving.middle, saving.high, tail_max,
        saving.middle <= tail_max ? "met" : "MISSED");
    std::printf(
        "  stalls above 3 ms in the time of a save: quiet %.1f / %.1f / %.1f, saving %.0f / "
        "%.0f / %.0f; at most %.1f: %s\n",
        quiet_stalls.low, quiet_stalls.middle, quiet_stalls.high, stalls.low, stalls.middle,
        stalls.high, stalls_max, stalls.middle <= stalls_max ? "met" : "MISSED");
    const std::string name = std::to_string(mib) + " MiB";
    record({name,
            "gap between applies, p99.9 us",
            better::lower,
            {"saving", quantiles_of(here->with, &phase::gaps, 0.999)},
            {},
            tail_max});
    record({name,
            "stalls above 3 ms",
            better::lower,
            {"saving", stalls_of(here->with, here->with)},
            {},
            stalls_max});
    compare_phases(*here, name);
    std::printf("  one command in apply(), p99: quiet %.1f us, saving %.1f us\n",
                tail_of(here->without, &phase::applies, 0.99).middle,
                tail_of(here->with, &phase::applies, 0.99).middle);
    std::printf("  saved at %.0f / %.0f / %.0f MB/s\n", rate.low, rate.middle, rate.high);
    print_load("after");
}
