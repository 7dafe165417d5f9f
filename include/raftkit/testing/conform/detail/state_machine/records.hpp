#pragma once
// A model of the records that a transactional state machine must hold. The conformance suite and
// simulation() compare it with the result of load_records().

#include <map>
#include <optional>
#include <string>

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

/// Returns the suite's records after entry `index`. Each entry adds one and erases an older one,
/// and overwrites another. The keys and the values are binary.
inline record_map sample_records(u64 index) {
    const std::string prefix("\xff\0\n", 3);
    record_map all;
    for (u64 added = index; added > 0 && added + 5 > index; --added)
        all[prefix + std::to_string(added)] = prefix;
    if (index > 0) all[prefix] = prefix + std::to_string(index);
    return all;
}

/// Adds the changes of the suite's records since entry `previous` to `batch`.
inline void add_sample_records(u64 previous, transactional::batch& batch) {
    record_map before = sample_records(previous);
    for (const auto& [key, value] : sample_records(batch.at().index.value)) {
        if (before[key] != value) batch.add(key, value);
        before.erase(key);
    }
    for (const auto& erased : before) batch.add(erased.first, {});
}

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
