#pragma once

#include <raftkit/node/hosting/events.hpp>
#include <raftkit/open.hpp>

struct word_list {
    std::string all;
    std::string apply(std::string_view word) { return all += word; }
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};

// Defined in another translation unit. The program links only if both translation units see the
// same types.
[[gnu::visibility("default")]] std::size_t count_of(raftkit::replicated<word_list>& node);

// With CMake, these functions are in a shared library that has its own hidden copy of raftkit.
[[gnu::visibility("default")]] void add_watch(raftkit::open_options& options);
[[gnu::visibility("default")]] std::string describe(raftkit::error why);
[[gnu::visibility("default")]] void report_stop(raftkit::hosting::host_observer observer);
