#pragma once
// Gives the node access to the file that names the owner of a state directory, through any wrappers
// of the state machine. startup/state_owner.hpp describes that file.

#include <span>
#include <string>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/concepts/refinements.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The file <state>.owner, on the file system of the state machine. Its functions block.
struct owner_file {
    std::string path;
    void* machine;
    /// Leaves `into` unchanged as far as the file cannot be read.
    void (*read)(const owner_file&, std::span<std::byte> into);
    /// Overwrites the file in place, which needs no free space.
    error (*write)(const owner_file&, byte_span record, bool syncs);
};

/// Returns null unless the state machine has directory snapshots. Such a state machine includes
/// checkpoints.hpp, which declares locate_owner_file(), so other nodes need no system headers.
template <class Machine>
owned<owner_file> owner_file_of([[maybe_unused]] const Machine& machine) {
    owned<owner_file> found;
    if constexpr (is_proxy<Machine> && requires { machine.find_owner_file(); }) {
        found = machine.find_owner_file();
    } else if constexpr (requires(Machine& own) { locate_owner_file(own, found); }) {
        // The wrappers expose the state machine as const, but its functions need not be.
        locate_owner_file(const_cast<Machine&>(machine), found);
    } else if constexpr (requires {
                             typename Machine::machine_type;
                             &machine.machine();
                         }) {
        found = detail::owner_file_of(machine.machine());
    }
    return found;
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
