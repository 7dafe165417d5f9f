#pragma once
// Gives the node access to the optional members with which a durable state machine reports on its
// storage engine (docs/reference/concepts.md). The calls bypass the wrappers of the state machine,
// which have no storage and must not see a commit twice.

#include <concepts>
#include <optional>

#include <raftkit/concepts/refinements.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The argument of poll_compaction(), which only the RocksDB adapter has.
enum class compaction_mode : u8 {
    automatic,
    paused,  ///< No compaction may start, because it might fill the disk.
    reclaim  ///< One compaction of the deleted and overwritten data may start.
};
struct compaction_status {
    u64 bytes_needed = 0;     ///< The most that one compaction writes.
    u64 completed = 0;        ///< Changes whenever a compaction has replaced files.
    bool is_running = false;  ///< A requested compaction has not ended yet.
    /// A compaction that is running or due will free the space of deleted keys.
    bool will_free_space = false;
};

/// Each function is null if the state machine lacks the member of that name.
struct storage_hooks {
    void* machine = nullptr;  ///< Null if the state machine has none of the members.
    error (*check_storage)(void*) = nullptr;
    error (*retry_commit)(void*) = nullptr;
    void (*request_flush)(void*) = nullptr;
    void (*close_storage)(void*) = nullptr;
    std::optional<u32> (*stored_schema)(void*) = nullptr;
    u64 (*unflushed_bytes)(void*) = nullptr;
    /// Grows the file <state>.reserve, or deletes it if `bytes` is 0. Set with `unflushed_bytes`.
    error (*resize_reserve)(void*, u64 bytes) = nullptr;
    u64 (*free_bytes)(void*) = nullptr;  ///< Of the state's disk. Set with `unflushed_bytes`.
    compaction_status (*poll_compaction)(void*, compaction_mode) = nullptr;
};

template <class Machine>
storage_hooks own_storage_hooks(Machine& machine) {
    storage_hooks hooks{&machine};
    [[maybe_unused]] static constexpr auto of = [](void* self) -> Machine& {
        return *static_cast<Machine*>(self);
    };
    if constexpr (checks_storage<Machine>)
        hooks.check_storage = [](void* self) { return of(self).check_storage().why(); };
    if constexpr (retries_commits<Machine>)
        hooks.retry_commit = [](void* self) { return of(self).retry_commit().why(); };
    if constexpr (flushes_on_request<Machine>)
        hooks.request_flush = [](void* self) { of(self).request_flush(); };
    if constexpr (closes_storage<Machine>)
        hooks.close_storage = [](void* self) { of(self).close_storage(); };
    if constexpr (stores_schema<Machine>)
        hooks.stored_schema = [](void* self) { return of(self).stored_schema(); };
    if constexpr (reserves_space<Machine>) {
        // A state machine with directory snapshots has included state_files.hpp, which declares
        // resize_reserve_file(). The first argument lets argument-dependent lookup find it.
        hooks.unflushed_bytes = [](void* self) { return of(self).unflushed_bytes(); };
        hooks.resize_reserve = [](void* self, u64 bytes) {
            return resize_reserve_file(storage_hooks{}, of(self), bytes);
        };
        hooks.free_bytes = [](void* self) { return free_state_bytes(storage_hooks{}, of(self)); };
        if constexpr (requires {
                          {
                              machine.poll_compaction(compaction_mode{})
                          } -> std::same_as<compaction_status>;
                      })
            hooks.poll_compaction = [](void* self, compaction_mode mode) {
                return of(self).poll_compaction(mode);
            };
    }
    return hooks;
}

/// Returns the members of the application's state machine, which may be wrapped in `machine`.
template <class Machine>
storage_hooks storage_hooks_of([[maybe_unused]] const Machine& machine) {
    if constexpr (is_proxy<Machine> && requires { machine.find_storage_hooks(); }) {
        return machine.find_storage_hooks();
    } else if constexpr (checks_storage<Machine> || retries_commits<Machine> ||
                         flushes_on_request<Machine> || closes_storage<Machine> ||
                         stores_schema<Machine> || reserves_space<Machine>) {
        // The wrappers expose the state machine as const, but its functions need not be.
        return detail::own_storage_hooks(const_cast<Machine&>(machine));
    } else if constexpr (durable_machine<Machine> && wraps_machine<Machine> &&
                         requires { typename Machine::machine_type; }) {
        return detail::storage_hooks_of(machine.machine());
    } else {
        return {};
    }
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
