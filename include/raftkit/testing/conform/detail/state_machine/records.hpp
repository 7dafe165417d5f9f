#pragma once
// A model of the records that a transactional state machine must hold. The conformance suite and
// simulation() commit batches in the same way, and compare the model with load_records().

#include <map>
#include <optional>
#include <string>

#include <raftkit/base/prng.hpp>
#include <raftkit/node/detail/apply/storage_keeper.hpp>
#include <raftkit/port/transactional.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

using record_map = std::map<std::string, std::string>;

inline void apply_records(const transactional::batch& changes, record_map& to) {
    for (const transactional::record each : changes) {
        if (each.erased()) {
            to.erase(std::string(each.key));
        } else {
            to[std::string(each.key)] = each.value;
        }
    }
}

/// Commits `batch`. As a node does, calls retry_commit() during a shortage, but without a pause.
template <class Machine>
error commit_and_retry(Machine& machine, transactional::batch& batch) {
    error why = machine.commit_batch(batch).why();
    const raftkit::detail::storage_hooks hooks = raftkit::detail::storage_hooks_of(machine);
    if (hooks.retry_commit == nullptr) return why;
    for (u32 retries = 0; retries < 100 && raftkit::detail::is_shortage(why); ++retries)
        why = hooks.retry_commit(hooks.machine);
    return why;
}

/// Returns the records of `machine`, or nothing if load_records() fails or repeats a key.
template <class Machine>
std::optional<record_map> records_of(const Machine& machine) {
    transactional::record_sink stored;
    if (!machine.load_records(stored)) return std::nullopt;
    record_map all;
    for (const transactional::record each : stored) {
        if (!all.emplace(each.key, each.value).second) return std::nullopt;
    }
    return all;
}

/// Returns 1 to `size_max` bytes that depend only on `seed`. Most results are short.
inline std::string random_bytes(u64 seed, u64 size_max) {
    prng random(seed);
    std::string bytes(random.below(8) == 0 ? size_max : random.between(1, 40), '\0');
    for (char& each : bytes) each = random.below(8) == 0 ? '\0' : static_cast<char>(random.next());
    return bytes;
}

/// Returns the suite's records after entry `index`. Each entry adds one and erases an older one,
/// and overwrites another. The keys and the values are random, and a key has up to 265 bytes.
inline record_map sample_records(u64 index) {
    record_map all;
    for (u64 added = index; added > 0 && added + 5 > index; --added)
        all[random_bytes(added, 265)] = random_bytes(~added, 5000);
    if (index > 0) all[std::string("\xff\0\n", 3)] = random_bytes(index << 32, 5000);
    return all;
}

/// Adds the changes of the suite's records between the entries `previous` and `last` to `batch`.
inline void add_sample_records(u64 previous, u64 last, transactional::batch& batch) {
    record_map before = sample_records(previous);
    for (const auto& [key, value] : sample_records(last)) {
        if (before[key] != value) batch.add(key, value);
        before.erase(key);
    }
    for (const auto& erased : before) batch.add(erased.first, {});
}

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
