#pragma once
// The headers and template instantiations that most translation units of the tests need. With
// RAFTKIT_TESTS_SHARE_CODE, this header is precompiled, and its functions are emitted only once.

#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <map>
#include <set>

#include <raftkit/exactly_once.hpp>
#include <raftkit/node/detail/compiled/store_table.hpp>
#include <raftkit/open.hpp>
#include <raftkit/parts.hpp>
#include <raftkit/testing/machine/register_map.hpp>
#include <raftkit/testing/sim/disk.hpp>
#include <raftkit/timers.hpp>

namespace shared_code {

struct empty_machine {
    long apply(std::string_view /*command*/) { return 0; }
    std::string snapshot() const { return {}; }
    void restore(std::string&& /*saved*/) {}
};

// Instantiates the code of a node that does not depend on its state machine.
inline bool instantiate_node() {
    return raftkit::open<empty_machine>(raftkit::open_options()).has_value();
}

// Instantiates the file store on the simulated disk, with its reader and its writer.
inline void instantiate_store(raftkit::basic_file_snapshots<raftkit::testing::sim_files> store) {
    (void)raftkit::detail::erase_store(std::move(store));
}

}  // namespace shared_code
