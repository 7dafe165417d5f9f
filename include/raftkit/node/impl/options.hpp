#pragma once
// Validates a node's options, and derives the cluster id from them.

#include <raftkit/node/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

RAFTKIT_INLINE u64 cluster_id_of(std::string_view name, const configuration& bootstrap,
                                 digest128 state) noexcept {
    digest128_builder names, lists;
    names.update(as_bytes(name));
    std::byte words[16];
    for (const member& each : bootstrap.members) {
        byte_writer out(words);
        out.put(each.id);
        out.put_u64(static_cast<u64>(each.role));
        lists.update(words);
    }
    if (state != digest128{}) {
        store_digest(words, state);
        lists.update(words);
    }
    constexpr u64 low_half = 0xffff'ffff;
    const u64 id = names.finish()[0] << 32 | (lists.finish()[0] & low_half);
    return id != 0 ? id : 1;
}

RAFTKIT_INLINE result<void> node_options::validate() const noexcept {
    const auto invalid = [](const char* row) { return error{errc::invalid_option, 0, row}; };
    if (!who.self) return invalid(detail::option_errors.who_self);
    if (who.group == 0) return invalid(detail::option_errors.who_group);
    if (!bootstrap && who.cluster == 0) return invalid(detail::option_errors.who_cluster);
    if (bootstrap) {
        if (const error why = check_configuration(*bootstrap)) return invalid(why.where);
        if (bootstrap->joint || bootstrap->index)
            return invalid(detail::option_errors.bootstrap_joint);
        if (bootstrap->level != 1)
            return detail::option_errors.bootstrap_level.with(bootstrap->level);
        if (bootstrap->find(who.self) == nullptr)
            return invalid(detail::option_errors.bootstrap_lacks_self);
    }
    if (result<void> core = core::options::validate(); !core) return core.why();
    if (result<void> snapshots = snapshot_options::validate(*this); !snapshots)
        return snapshots.why();
    if (operations_max < 1) return detail::option_errors.operations_max.with(operations_max);
    if (persist_batches_max < 1 || persist_batches_max > 64)
        return detail::option_errors.persist_batches_max.with(persist_batches_max);
    if (apply_slice.ns <= 0 || apply_slice > heartbeat_interval) {
        return detail::option_errors.apply_slice.with(apply_slice, heartbeat_interval);
    }
    if (events_per_poll < 1) return detail::option_errors.events_per_poll.with(events_per_poll);
    if (close_timeout.ns < 0) return detail::option_errors.close_timeout.with(close_timeout);
    if (progress_interval < milliseconds(10))
        return detail::option_errors.progress_interval.with(progress_interval);
    if (digest_interval.ns != 0 && digest_interval < milliseconds(10))
        return detail::option_errors.digest_interval.with(digest_interval);
    if (level_after.ns < 0) return detail::option_errors.level_after.with(level_after);
    if (care.steady.ns <= 0) return detail::option_errors.care_steady.with(care.steady);
    if (care.takes_back && care.return_after < election_timeout_max)
        return detail::option_errors.care_return_after.with(care.return_after,
                                                            election_timeout_max);
    if (care.replaces_after.ns != 0 && care.replaces_after < election_timeout_max)
        return detail::option_errors.care_replaces_after.with(care.replaces_after,
                                                              election_timeout_max);
    if (first_start == start_rule::returns && first_start_trusted)
        return invalid(detail::option_errors.returns_and_trusted);
    return {};
}

RAFTKIT_INLINE core::options node_options::for_core() const noexcept {
    const core::options& mine = *this;
    core::options numbers = mine;
    numbers.first_start_trusted = first_start_trusted || first_start == start_rule::trusted;
    return numbers;
}

RAFTKIT_NAMESPACE_END
