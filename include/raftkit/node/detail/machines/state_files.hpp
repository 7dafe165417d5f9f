#pragma once
// Reaches the files beside the state_directory() of a state machine.

#include <algorithm>
#include <cerrno>
#include <span>
#include <string>
#include <utility>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/io/detail/anchored_path.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/node/detail/machines/owner_file.hpp>
#include <raftkit/node/detail/machines/storage_hooks.hpp>
#include <raftkit/snapshot/store/durable_files.hpp>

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
std::string state_path_of(Machine& machine) {
    std::string path = anchored_path<state_files<Machine>>(std::string(machine.state_directory()));
    while (path.ends_with('/')) path.pop_back();
    return path;
}

template <class Machine>
    requires requires(Machine& machine) { std::string(machine.state_directory()); }
void locate_owner_file(Machine& machine, owned<owner_file>& into) {
    into =
        make_owned<owner_file>(owner_file{detail::state_path_of(machine) + ".owner", &machine,
                                          &read_owner_file<Machine>, &write_owner_file<Machine>});
}

// A file system that does not report its free space counts as empty.
template <class Machine>
u64 free_state_bytes(storage_hooks, Machine& machine) {
    const std::string directory = snapshot_disk::directory_above(detail::state_path_of(machine));
    return std::min(detail::state_files_of(machine).free_bytes(directory).value_or(~u64{0}),
                    u64{1} << 60);
}

// If the file system cannot preallocate, the file stays empty, and all `bytes` must be free.
template <class Machine>
error resize_reserve_file(storage_hooks, Machine& machine, u64 bytes) {
    auto files = detail::state_files_of(machine);
    const std::string path = detail::state_path_of(machine) + ".reserve";
    if (bytes == 0) return files.remove(path).why();
    auto file = files.open(path, {.write = true, .create = true});
    if (!file) return file.why();
    if (free_state_bytes({}, machine) + files.size(*file).value_or(0U) < bytes)
        return {errc::no_space};
    if constexpr (requires { files.allocate_blocks(*file, bytes); }) {
        errno = 0;  // The free space does not reflect a user's quota.
        if (!files.allocate_blocks(*file, bytes) && errno == EDQUOT)
            return {errc::no_space, EDQUOT};
    }
    return {};
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
