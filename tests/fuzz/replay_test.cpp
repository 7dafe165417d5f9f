// The stored corpora under every compiler and sanitizer, without libFuzzer. Seeds are what the
// kit's encoders make today: a format that changes is noticed here. RAFTKIT_REWRITE=1 writes them
// anew.
#include "targets.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>

namespace {

namespace fs = std::filesystem;

using fuzz::targets;

fs::path corpus_of(const fuzz::target& each) {
    return fs::path(RAFTKIT_SOURCE_DIRECTORY) / "tests/fuzz/corpus" / each.name;
}

fuzz::bytes read(const fs::path& path) {
    std::ifstream file(path, std::ios::binary);
    const std::string text{std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
    return fuzz::bytes_of(text);
}

void write(const fs::path& path, const fuzz::bytes& input) {
    fs::create_directories(path.parent_path());
    std::ofstream(path, std::ios::binary) << raftkit::as_text(input);
}

std::vector<fs::path> files_in(const fs::path& folder) {
    std::vector<fs::path> found;
    for (const auto& entry : fs::directory_iterator(folder)) found.push_back(entry.path());
    std::sort(found.begin(), found.end());
    return found;
}

// Whole directories, sockets and databases take their time.
std::size_t changes_max(const fuzz::target& of) {
    const std::string_view name = of.name;
    const bool slow = name == "log" || name == "snapshots" || name == "stream" ||
                      name == "secured" || name == "options" || name == "sql" || name == "blocks";
    return slow ? 40 : 4000;
}

// One number, of any width, becomes another, or the input ends there; behind its end it gets a byte
// more. False: there is no such change.
constexpr std::size_t ways = 9;
bool change(fuzz::bytes& input, std::size_t at, std::size_t way) {
    if (at == input.size()) {
        input.push_back({});
        return way == 0;
    }
    const auto put = [&](auto value) {
        if (input.size() - at < sizeof value) return false;
        raftkit::store_le(input.data() + at, value);
        return true;
    };
    const auto byte = static_cast<unsigned>(input[at]);
    switch (way) {
        case 0: input.resize(at); return true;
        case 1: return put(static_cast<fuzz::u8>(byte + 1));
        case 2: return put(static_cast<fuzz::u8>(byte - 1));
        case 3: return put(fuzz::u8{0});
        case 4: return put(fuzz::u8{0xf8});
        case 5: return put(fuzz::u16{0xffff});
        case 6: return put(fuzz::u32{1} << 30);
        case 7: return put(~fuzz::u32{0});
        default: return put(~fuzz::u64{0});
    }
}

// At most so many, spread over the input; every way has its turn.
template <class Try>
void for_each_change(const fuzz::bytes& input, std::size_t most, Try tried) {
    const std::size_t all = (input.size() + 1) * ways;
    const std::size_t step = all / most + 1;
    for (std::size_t at = 0; at < all; at += step % 3 == 0 ? step + 1 : step) {
        fuzz::bytes changed = input;
        if (change(changed, at / ways, at % ways)) tried(changed);
    }
}

}  // namespace

TEST_CASE("the seeds of every fuzz target are what the encoders make") {
    for (const fuzz::target* each : targets) {
        for (const fuzz::seed& made : each->seeds()) {
            const fs::path path = corpus_of(*each) / ("seed-" + made.name);
            CAPTURE(path.string());
            if (std::getenv("RAFTKIT_REWRITE") != nullptr) write(path, made.input);
            CHECK(read(path) == made.input);
        }
    }
}

TEST_CASE("every stored fuzz input keeps the properties of its target") {
    for (const fuzz::target* each : targets) {
        CAPTURE(std::string(each->name));
        REQUIRE(fs::is_directory(corpus_of(*each)));
        const auto files = files_in(corpus_of(*each));
        CHECK(files.size() >= each->seeds().size());
        for (const fs::path& file : files) {
            INFO(file.string());
            each->run(read(file));  // aborts, and doctest says where
        }
    }
}

// Every number of a format may be any number, and every input may end too early or too late: what
// is only read behind a check is tried without luck.
TEST_CASE("stored fuzz inputs keep the properties with other numbers in them, cut, or longer") {
    for (const fuzz::target* each : targets) {
        CAPTURE(std::string(each->name));
        for (const fs::path& file : files_in(corpus_of(*each))) {
            INFO(file.string());
            for_each_change(read(file), changes_max(*each), [&](const fuzz::bytes& changed) {
                each->run(changed);
                if (each->reseal == nullptr) return;
                fuzz::bytes sealed = changed;
                each->reseal(sealed);
                each->run(sealed);
            });
        }
    }
}

// A seed whose checksums are right is not changed by making them right: the function that reseals
// knows the format, and mutations get behind the checksums.
TEST_CASE("resealing an input of the encoders changes nothing") {
    for (const fuzz::target* each : targets) {
        if (each->reseal == nullptr) continue;
        for (fuzz::seed& made : each->seeds()) {
            CAPTURE(std::string(each->name) + "/" + made.name);
            const fuzz::bytes before = made.input;
            each->reseal(made.input);
            CHECK(made.input == before);
        }
    }
}

TEST_CASE("the fuzz corpora stay small") {
    std::uintmax_t total = 0;
    for (const fuzz::target* each : targets) {
        for (const fs::path& file : files_in(corpus_of(*each))) total += fs::file_size(file);
    }
    CHECK(total > 0);
    CHECK(total < 300 * 1024);
}
