#pragma once

#include <raftkit/open.hpp>

struct words {
    std::string all;
    std::string apply(std::string_view word) { return all += word; }
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};

// Defined in another translation unit. The program links only if both translation units see the
// same types.
std::size_t count_of(raftkit::replicated<words>& node);
