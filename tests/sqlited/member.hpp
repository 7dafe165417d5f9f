#pragma once
// A node as its database sees it: entries come one after the other, and nobody else is there.

#include <sqlited/database.hpp>
#include <sqlited/statements.hpp>

#include <doctest/doctest.h>

#include <unistd.h>

#include <filesystem>
#include <optional>
#include <string>

#include <raftkit/testing/conform/state_machine.hpp>

namespace sqlited::testing {

namespace fs = std::filesystem;
using raftkit::log_id;

struct folder {
    explicit folder(const char* name)
        : path((fs::temp_directory_path() / ("sqlited-" + std::to_string(::getpid()) + name))
                   .string()) {
        fs::remove_all(path);
        fs::create_directories(path);
    }
    ~folder() { fs::remove_all(path); }
    std::string path;
};

template <class... Statements>
std::string list_of(const Statements&... all) {
    std::string json;
    ((json += (json.empty() ? "[\"" : ",\"") + std::string(all) + "\""), ...);
    return json + "]";
}

inline std::string rows(const database& of, const std::string& sql) {
    const auto reader = of.now()->reader();
    REQUIRE(reader);
    return run_statements(*reader, list_of(sql), 1 << 20).json;
}

inline constexpr surroundings then{1'700'000'000'000, 42, 100'000'000};

inline constexpr surroundings then_in_0_4{then.unix_ms, then.seed, then.steps_max, true};

// A node as its machine sees it: entries get their places here.
struct member {
    explicit member(const std::string& where) : directory(where) { start(); }
    void start() {
        machine.reset();
        auto opened = database::open(directory);
        REQUIRE(opened);
        machine.emplace(std::move(*opened));
        last = machine->durable_index();
    }
    std::string entry(const std::string& bytes) {
        last = {last.index.next(), {3}};
        raftkit::reply_sink replies;
        REQUIRE(machine->apply({last, raftkit::as_bytes(bytes)}, replies));
        return std::string(raftkit::as_text(replies.reply_of(last.index)));
    }
    template <class... Statements>
    std::string execute(const Statements&... all) {
        return execute_in(then, list_of(all...));
    }
    /// Executes the statements as an entry of 0.3.
    template <class... Statements>
    std::string request(const Statements&... all) {
        return entry(entry_of_request(then, list_of(all...)));
    }
    std::string execute_in(surroundings around, const std::string& json) {
        return entry(entry_of(entry_kind::statements, around, json));
    }

    std::string directory;
    std::optional<database> machine;
    log_id last;
};

inline std::vector<std::byte> file_of(page_image& image) {
    const auto sections = raftkit::conform::read_image(image, 1000);
    REQUIRE(sections);
    std::vector<std::byte> file = sections->at(1);
    file.insert(file.end(), sections->at(0).begin(), sections->at(0).end());
    return file;
}

}  // namespace sqlited::testing
