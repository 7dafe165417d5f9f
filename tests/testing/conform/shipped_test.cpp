// What the kit ships and what its conformance tests take through the suites are the same: a new
// storage, transport, machine, store, policy or executor that no suite has seen fails here.

#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <support/source_text.hpp>

namespace {

namespace fs = std::filesystem;
const fs::path root = RAFTKIT_SOURCE_DIRECTORY;

std::string read(const fs::path& path) {
    std::ifstream file(path, std::ios::binary);
    REQUIRE_MESSAGE(file.is_open(), path.string());
    return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

// The names that a test uses: those of headers that it includes say nothing.
std::string code_of_test(const fs::path& path) {
    const std::string code = tidy::code_of(read(root / path));
    std::string all;
    for (const std::string_view line : tidy::lines_of(code)) {
        if (!line.starts_with("#include")) all.append(line).append("\n");
    }
    return all;
}

// A part is known by the member that only its concept asks for, or by a base that has it.
struct kind_of_part {
    const char* member;  // as the house writes it
    const char* test;    // where all of them have to be named
};
constexpr kind_of_part kinds[] = {
    {"persist(const persist_batch&", "tests/storage/conformance_test.cpp"},
    {"send(const bulk_envelope&", "tests/testing/conform/transport_test.cpp"},
    {"restore(const snapshot_meta&", "tests/testing/conform/state_machine_test.cpp"},
    {"next(std::span<std::byte>", "tests/testing/conform/state_machine_test.cpp"},
    {"<snapshot_manifest>> list()", "tests/snapshot/store/conformance_test.cpp"},
    {"public store_decorator<", "tests/snapshot/store/conformance_test.cpp"},
    {"trigger_verdict due(", "tests/testing/conform/policies_test.cpp"},
    {"index_t keep_from(", "tests/testing/conform/policies_test.cpp"},
    {"bool keeps(const kept_snapshot&", "tests/testing/conform/policies_test.cpp"},
    {"instant admit(", "tests/testing/conform/policies_test.cpp"},
    {"clash_verdict decide(", "tests/testing/conform/policies_test.cpp"},
    {"damage_verdict decide(", "tests/testing/conform/policies_test.cpp"},
    {"void run(operation&", "tests/testing/conform/executor_test.cpp"},
};

// Not parts that somebody chooses, and why no suite sees them alone.
const std::map<std::string, std::string> exempt = {
    {"detail::worker", "the inside of thread_executor"},
    {"tcp_streams::basic_tcp_transport",
     "the suite sees it as tcp_transport, and in stream_test.cpp and tls_stream_test.cpp"},
    {"chain_image", "the state is in a store, not in a machine"},
    {"merged_map_image", "the state is in a store, not in a machine"},
    {"detail::directory_image", "adapters/rocksdb_test.cpp runs the suite on it"},
    {"witness_machine", "has no state that commands could change: node/witness_test.cpp"},
    {"applier", "hands a machine its restores"},
    {"detail::snapshot_installer", "orders restores"},
    {"drive::loop", "runs what a node submits"},
    {"node", "hands its requests on"},
    {"testing::core_disk", "the disk of bare cores, late on purpose"},
    {"byte_log::adapter", "storage/byte_log_test.cpp runs the suite on it"},
    {"byte_log::threaded", "storage/byte_log_threaded_test.cpp runs the suite on it"},
    {"hosting::group_log", "storage/shared/conformance_test.cpp runs the suite on it"},
    {"hosting::group_transport", "transport/shared/tcp_host_link_test.cpp runs the suite on it"},
    {"detail::shared_disk::inner_storage", "forwards the calls of shared_log to a Storage"},
    {"detail::timer_adapter", "needs clock entries, which only a node writes"},
    {"drive::shared_loop", "runs the jobs that are submitted to a host"},
    {"detail::free_space_probe", "is a job, not an executor"},
    {"hosting::scheduler", "runs the jobs that are submitted to a host"},
    {"testing::observed_log", "wraps a Storage for the checkers of every simulated run"},
    {"testing::observed_group_log", "wraps group_log for the checkers of every simulated run"},
    {"testing::observed_group_transport",
     "wraps group_transport for the checkers of every simulated run"},
    {"testing::observed_snapshots",
     "a witness around file_snapshots: every simulated run judges it"},
    {"testing::sim_apply_thread", "keeps no order, because a node gives it one job at a time"},
    {"testing::sim_machine", "a witness around register_map: every simulated run judges it"},
    {"testing::sim_transport", "leaves its mail to the seat: every simulated run judges it"},
};

// Stores that go through the suite in a test of their own: it has to name them and the suite.
const std::map<std::string, std::string> tried_apart = {
    {"chained", "tests/snapshot/store/chained_test.cpp"},
    {"coded", "tests/snapshot/store/coded_test.cpp"},
    {"deduplicating", "tests/snapshot/store/deduplicating_test.cpp"},
};

// The name in a line like `class name {`, `struct name : base {`; empty if it is no such line.
std::string class_begun_by(std::string_view line) {
    for (const std::string_view word : {"class ", "struct "}) {
        if (!line.starts_with(word) || line.find('{') == std::string_view::npos) continue;
        std::size_t end = word.size();
        while (end < line.size() && tidy::is_word(line[end])) ++end;
        return std::string(line.substr(word.size(), end - word.size()));
    }
    return {};
}

// The namespaces inside of the kit's own that are open behind each line of a header.
class open_namespaces {
public:
    void read(std::string_view line) {
        constexpr std::string_view word = "namespace ";
        if (line.starts_with(word) && line.ends_with(" {")) {
            const std::size_t name_size = line.size() - word.size() - 2;
            names_.emplace_back(std::string(line.substr(word.size(), name_size)) + "::", depth_);
        }
        depth_ += std::ranges::count(line, '{') - std::ranges::count(line, '}');
        while (!names_.empty() && depth_ <= names_.back().second) names_.pop_back();
    }
    // As code outside of them says it: two namespaces may have a part of the same name.
    std::string qualified(std::string_view name) const {
        std::string all;
        for (const auto& [each, depth] : names_) all += each;
        return all + std::string(name);
    }

private:
    std::vector<std::pair<std::string, std::ptrdiff_t>> names_;  // each with the depth around it
    std::ptrdiff_t depth_ = 0;
};

// The classes at namespace scope of one header that have the member, each with its other names.
std::map<std::string, std::set<std::string>> classes_with(const std::string& code,
                                                          std::string_view member) {
    std::map<std::string, std::set<std::string>> found;
    if (code.find(member) == std::string::npos) return found;
    std::string around;
    open_namespaces here;
    for (const std::string_view line : tidy::lines_of(code)) {
        if (const std::string begun = class_begun_by(line); !begun.empty())
            around = here.qualified(begun);
        if (line.starts_with("}")) around.clear();
        if (!around.empty() && line.find(member) != std::string_view::npos)
            found[around].insert(around);
        here.read(line);
    }
    for (const std::string_view line : tidy::lines_of(code)) {
        here.read(line);
        if (!line.starts_with("using ") || line.find(" = ") == std::string_view::npos) continue;
        const std::string_view name = line.substr(6, line.find(" = ") - 6);
        const std::string target = here.qualified(line.substr(line.find(" = ") + 3));
        for (auto& [part, names] : found) {
            if (target.starts_with(part + "<")) names.insert(here.qualified(name));
        }
    }
    return found;
}

// Path and code, without comments and literals.
std::map<std::string, std::string> shipped_headers() {
    std::map<std::string, std::string> all;
    for (const char* folder :
         {"storage", "transport", "snapshot", "policy", "node", "testing/machine", "testing/sim"}) {
        for (const auto& each :
             fs::recursive_directory_iterator(root / "include/raftkit" / folder)) {
            // Those stand for parts, and have no behaviour of their own.
            const bool stands_in = each.path().string().find("/compiled/") != std::string::npos;
            if (each.path().extension() == ".hpp" && !stands_in)
                all[each.path().string()] = tidy::code_of(read(each.path()));
        }
    }
    return all;
}

}  // namespace

TEST_CASE("a class is found by a member, with its aliases, and not by a member of another") {
    const std::string code =
        "class basic_part {\npublic:\n    struct inner {\n        int x;\n    };\n"
        "    trigger_verdict due(int);\n};\nusing part = basic_part<int>;\n"
        "struct other : base {\n    int x;\n};\nint due_of(part&);\n";
    const auto found = classes_with(code, "trigger_verdict due(");
    REQUIRE(found.size() == 1);
    CHECK(found.begin()->first == "basic_part");
    CHECK(found.begin()->second == std::set<std::string>{"basic_part", "part"});
    CHECK(classes_with(code, "int y;").empty());
}

TEST_CASE("a class is found with its namespace, and by its base") {
    const std::string code =
        "namespace corruption {\nstruct repair {\n    int x;\n};\nint f() {\n}\n}\n"
        "struct repair : public part<int> {\n    int y;\n};\n";
    CHECK(classes_with(code, "int x;").contains("corruption::repair"));
    CHECK(classes_with(code, "public part<").contains("repair"));
}

TEST_CASE("every part that the kit ships is named in its conformance test") {
    const std::map<std::string, std::string> headers = shipped_headers();
    std::size_t parts = 0;
    std::set<std::string> excused;
    for (const kind_of_part& kind : kinds) {
        const std::string test = code_of_test(kind.test);
        std::size_t of_this_kind = 0;
        for (const auto& [header, code] : headers) {
            for (const auto& [part, names] : classes_with(code, kind.member)) {
                if (exempt.contains(part)) {
                    excused.insert(part);
                    continue;
                }
                const auto apart = tried_apart.find(part);
                const bool alone = apart != tried_apart.end();
                const std::string where = alone ? code_of_test(apart->second) : test;
                bool named = false;
                for (const std::string& name : names)
                    named = named || !tidy::places_of(where, name).empty();
                if (alone) named = named && !tidy::places_of(where, "check_snapshot_store").empty();
                CHECK_MESSAGE(named, part, " of ", header, " is not in ", std::string(kind.test));
                ++of_this_kind;
            }
        }
        CHECK_MESSAGE(of_this_kind != 0, "nothing has `", std::string(kind.member),
                      "`: the member is written in another way now");
        parts += of_this_kind;
    }
    CHECK(parts >= 40);
    for (const auto& [part, why] : exempt)
        CHECK_MESSAGE(excused.contains(part), part, " needs no excuse (", why, ")");
}
