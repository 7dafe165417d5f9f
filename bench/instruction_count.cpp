// Counts the instructions that a leader and a follower execute for each command. Unlike a time,
// this count does not depend on the other load of the host. The program runs itself under
// callgrind, with one process for each of three members.
//
//   instruction_count --commands 40960 --in-flight 1024 --directory .
//
// With --keep DIR, the profiles stay in DIR, where callgrind_annotate breaks them down by function.

#include <valgrind/callgrind.h>

#include <filesystem>
#include <latch>

#include "support/raftkit_member.hpp"

namespace {

constexpr unsigned member_count = 3;
constexpr raftkit::duration timeout = raftkit::seconds(100);

enum class caller { leader_loop, leader_thread, follower_loop };
struct scenario {
    const char* name;
    caller from;
};
constexpr std::array<scenario, 3> scenarios{{{"from the leader's loop", caller::leader_loop},
                                             {"from another thread", caller::leader_thread},
                                             {"from a follower's loop", caller::follower_loop}}};

struct workload {
    unsigned in_flight = 0, commands = 0;
    std::string directory, profiles;
};

// The memory that the processes of one cluster share.
struct shared_state {
    std::atomic<unsigned> arrivals{0};
    std::array<unsigned, member_count> ports{};
    std::array<double, scenarios.size()> leader{}, follower{};  // Instructions per command.

    void wait_for_all() {
        const unsigned wanted = (arrivals++ / member_count + 1) * member_count;
        while (arrivals < wanted) usleep(50'000);
    }
};

void require(raftkit::error why) {
    if (!why) return;
    std::fprintf(stderr, "instruction_count: %s\n", to_string(why).c_str());
    _exit(1);
}

template <class Node>
class client {
public:
    client(Node& node, const workload& work) : node_(node), work_(work) {}

    // Submits each command from the callback of an earlier one.
    void run_on_loop() {
        unsent_ = work_.commands;
        run_window([this] {
            node_.read_local([](const auto&) {}, timeout, [this](const auto&) { submit_window(); });
        });
    }
    // Submits a window of commands whenever the previous window has completed.
    void run_on_this_thread() {
        for (unsigned sent = 0; sent < work_.commands; sent += work_.in_flight)
            run_window([this] { submit_window(); });
    }

private:
    void run_window(auto start) {
        std::latch completed(1);
        completed_ = &completed;
        open_ = work_.in_flight;
        if (unsent_ != 0) unsent_ -= work_.in_flight;
        start();
        completed.wait();
    }
    void submit_window() {
        for (unsigned slot = 0; slot < work_.in_flight; ++slot) submit();
    }
    void submit() {
        node_.execute(command_, timeout, [this](const raftkit::result<long>& reply) {
            if (!reply) require(reply.error());
            if (unsent_ != 0) {
                --unsent_;
                return submit();
            }
            if (--open_ == 0) completed_->count_down();
        });
    }

    Node& node_;
    const workload& work_;
    std::string command_ = std::string(bench::command_bytes, 'x');
    unsigned unsent_ = 0, open_ = 0;
    std::latch* completed_ = nullptr;
};

// Returns the total of this process's profile number `dump`, which counts from 1.
double read_instructions(const workload& work, std::size_t dump) {
    const std::string path =
        work.profiles + "/profile." + std::to_string(getpid()) + "." + std::to_string(dump);
    constexpr std::string_view key = "totals: ";
    const std::string line = bench::first_line(path.c_str(), key);
    if (!line.empty()) return std::stod(line.substr(key.size()));
    std::fprintf(stderr, "instruction_count: callgrind has written no total to %s\n", path.c_str());
    _exit(1);
}

template <class Machine>
[[noreturn]] void run_member(unsigned id, const workload& work, std::size_t scenario_count,
                             shared_state& shared) {
    // These options keep callgrind's slowness from changing the leader or the log's mode.
    raftkit::wal_options log;
    log.sync_inline_max = raftkit::seconds(1);
    log.segment_bytes = 8U << 20;
    raftkit::open_options options;
    options.storage = &log;
    options.log = false;
    options.node.election_timeout_min = raftkit::seconds(8);
    options.node.election_timeout_max = raftkit::seconds(12);
    options.self(id).data_in(work.directory + "/" + std::to_string(getpid()));
    for (unsigned each = 1; each <= member_count; ++each)
        options.member(each, "127.0.0.1:" + std::to_string(shared.ports.at(each - 1)));
    auto node = raftkit::open<Machine>(options);
    require(node.why());
    const auto leader = node->wait_for_leader(timeout).value().value;
    const auto follower = leader % member_count + 1;
    client load(*node, work);
    if (id == leader) load.run_on_loop();  // A warm-up, in which all buffers reach their size.

    for (std::size_t index = 0; index < scenario_count; ++index) {
        const scenario& next = scenarios.at(index);
        shared.wait_for_all();
        CALLGRIND_ZERO_STATS;
        shared.wait_for_all();
        if (id == (next.from == caller::follower_loop ? follower : leader))
            next.from == caller::leader_thread ? load.run_on_this_thread() : load.run_on_loop();
        shared.wait_for_all();
        require(node->read([](const auto&) {}, timeout).why());
        CALLGRIND_DUMP_STATS_AT(id == leader ? "leader" : id == follower ? "follower" : "other");
        const double count = read_instructions(work, index + 1) / work.commands;
        if (id == leader) shared.leader.at(index) = count;
        if (id == follower) shared.follower.at(index) = count;
    }
    shared.wait_for_all();
    _exit(0);
}

template <class Machine>
bool count_cluster(const std::string& name, const workload& work, std::size_t scenario_count) {
    void* const memory = mmap(nullptr, sizeof(shared_state), PROT_READ | PROT_WRITE,
                              MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) return false;
    shared_state& shared = *new (memory) shared_state;
    for (unsigned& port : shared.ports) port = bench::free_port();
    std::fflush(stdout);
    for (unsigned id = 1; id <= member_count; ++id) {
        if (fork() != 0) continue;
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        run_member<Machine>(id, work, scenario_count, shared);
    }
    for (int status = 0; wait(&status) > 0;) {
        if (status != 0) return false;
    }
    for (std::size_t index = 0; index < scenario_count; ++index) {
        const std::string title = name + ", " + scenarios.at(index).name;
        const std::array<bench::series, 2> counts{
            {{"leader", {shared.leader.at(index)}}, {"follower", {shared.follower.at(index)}}}};
        std::printf("%s:\n", title.c_str());
        for (const bench::series& each : counts)
            bench::print_and_record({title, "instructions", bench::better::lower, each});
    }
    return true;
}

int run_under_callgrind(const workload& work) {
    std::vector<std::string> words{"valgrind",
                                   "--quiet",
                                   "--tool=callgrind",
                                   "--fair-sched=yes",
                                   "--callgrind-out-file=" + work.profiles + "/profile.%p",
                                   std::filesystem::read_symlink("/proc/self/exe"),
                                   "--in-flight",
                                   std::to_string(work.in_flight),
                                   "--commands",
                                   std::to_string(work.commands),
                                   "--directory",
                                   work.directory,
                                   "--keep",
                                   work.profiles};
    std::vector<char*> argv(words.size() + 1);
    std::ranges::transform(words, argv.begin(), [](std::string& word) { return word.data(); });
    if (fork() == 0) {
        execvp(argv[0], argv.data());
        std::perror("instruction_count: cannot start valgrind (apt install valgrind)");
        _exit(1);
    }
    int status = 1;
    wait(&status);
    return status == 0 ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
    bench::arguments args(argc, argv);
    workload work{static_cast<unsigned>(args.number("--in-flight", 1024)),
                  static_cast<unsigned>(args.number("--commands", 40'960)),
                  args.text("--directory", "."), args.text("--keep", "")};
    if (!args.all_known() ||
        !bench::within("--in-flight", {work.in_flight}, 1, bench::in_flight_max) ||
        !bench::within("--commands", {work.commands}, work.in_flight, 10'000'000))
        return 2;
    work.commands -= work.commands % work.in_flight;
    if (RUNNING_ON_VALGRIND == 0) {
        const bench::scratch directory(work.directory);
        work.directory = directory.path();
        if (work.profiles.empty()) work.profiles = work.directory;
        return run_under_callgrind(work);
    }
    using bench::kit::counter;
    // Only exactly_once accepts commands at a follower, which is the last scenario.
    const bool completed =
        count_cluster<counter>("plain", work, scenarios.size() - 1) &&
        count_cluster<raftkit::exactly_once<counter>>("exactly_once", work, scenarios.size());
    return completed ? 0 : 1;
}
