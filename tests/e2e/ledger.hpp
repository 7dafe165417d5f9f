#pragma once
// The commands, the queries and the arguments that the ledger's members and clients share.

#include <cstdlib>
#include <iostream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include <raftkit/remote/service.hpp>

#include "../../examples/tls_directory.hpp"

namespace ledger_programs {

using raftkit::u32, raftkit::u64;

inline std::map<std::string, std::string> arguments;

inline void read_arguments(int argc, char** argv) {
    for (const std::string& word : std::vector<std::string>(argv + 1, argv + argc))
        arguments[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
}
inline u64 number(const std::string& name) { return std::stoull(arguments.at(name)); }

inline const examples::tls_directory& certificates() {
    static const examples::tls_directory loaded(
        arguments.contains("tls") ? arguments.at("tls") : "", "ledger",
        arguments.contains("id") ? "node-" + arguments.at("id") : "client");
    return loaded;
}

template <class Value>
Value or_exit(raftkit::result<Value> outcome) {
    if (!outcome) {
        std::cerr << "ledger: " << to_string(outcome.why()) << '\n';
        std::_Exit(1);
    }
    if constexpr (!std::is_void_v<Value>) return std::move(*outcome);
}

inline std::vector<std::string> split(const std::string& list) {
    std::vector<std::string> parts;
    std::istringstream stream(list);
    for (std::string part; std::getline(stream, part, ',');) parts.push_back(part);
    return parts;
}

// ---- the rows, whose calls are recorded and checked ----

struct row {
    u64 id;
    std::string text;
    std::string ballast;  // Takes space in the state, unlike append::padding.
    raftkit::instant expires = raftkit::never;
};
struct append {
    using reply = u64;  // The new length.
    row added;
    std::string padding;  // Takes space only in the log.
    u32 lifetime_s;       // With 0, the row never expires.
};
// Expires the oldest row, like a timer. An expired row keeps only its id and its position.
struct erase_oldest {
    using reply = u64;  // The number of rows that have expired so far.
};
struct length {
    using reply = u64;
};
struct page {
    static constexpr u64 rows_max = 2000;
    u64 member;
    u64 expired;
    std::vector<u64> ids;  // A row whose text is wrong has the id 0.
};
struct read_page {
    using reply = page;
    u64 from;
};

// The text starts with a marker, by which a test finds the row in a file.
inline std::string text_of(u64 id) {
    return "<row " + std::to_string(id) + '>' + std::string(600, static_cast<char>('a' + id % 26));
}

// ---- the values, which carry most of the soak test's load and state ----

struct put_value {
    u64 key;
    std::string value;
};
struct erase_values {
    u64 first, end;
};
struct find_values {
    using reply = page;  // Its ids are the keys that have the right value.
    u64 first, end;
};

// The keys below this one have small values. soak_load.py repeats the key and the large size.
constexpr u64 first_large_key = 2000;

inline std::string value_of(u64 key) {
    std::string value = std::to_string(key);
    value.resize(key < first_large_key ? 1000 : 100'000, static_cast<char>('a' + key % 26));
    return value;
}

struct api {
    template <raftkit::u16 Id, class Request>
    using id = raftkit::typed::id<Id, Request>;

    static constexpr std::string_view service_name = "ledger";
    using command_set = raftkit::typed::commands<id<1, append>, id<2, erase_oldest>,
                                                 id<3, put_value>, id<4, erase_values>>;
    using query_set = raftkit::remote::queries<id<1, length>, id<2, read_page>, id<3, find_values>>;
};

}  // namespace ledger_programs
