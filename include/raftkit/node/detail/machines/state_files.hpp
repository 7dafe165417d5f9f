#pragma once
// Reaches the files beside the state_directory() of a state machine.

#include <span>
#include <string>
#include <utility>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/io/detail/anchored_path.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/node/detail/machines/owner_file.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// A state machine on a simulated disk returns that disk's `Files` from state_files().
template <class Machine>
auto state_files_of([[maybe_unused]] Machine& machine) {
    if constexpr (requires { machine.state_files(); }) {
        return machine.state_files();
    } else {
        return posix_files{};
    }
}
template <class Machine>
using state_files = decltype(detail::state_files_of(std::declval<Machine&>()));

template <class Machine>
void read_owner_file(const owner_file& from, std::span<std::byte> into) {
    auto files = detail::state_files_of(*static_cast<Machine*>(from.machine));
    if (auto file = files.open(from.path, {})) (void)files.read_at(*file, 0, into);
}

template <class Machine>
error write_owner_file(const owner_file& to, byte_span record, bool syncs) {
    auto files = detail::state_files_of(*static_cast<Machine*>(to.machine));
    auto file = files.open(to.path, {.write = true, .create = true});
    if (!file) return file.why();
    const error why = files.write_at(*file, 0, {&record, 1}).why();
    return why || !syncs ? why : files.sync_data(*file).why();
}

template <class Machine>
    requires requires(Machine& machine) { std::string(machine.state_directory()); }
void locate_owner_file(Machine& machine, owned<owner_file>& into) {
    std::string path = anchored_path<state_files<Machine>>(std::string(machine.state_directory()));
    while (path.ends_with('/')) path.pop_back();
    into = make_owned<owner_file>(owner_file{path + ".owner", &machine, &read_owner_file<Machine>,
                                             &write_owner_file<Machine>});
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
