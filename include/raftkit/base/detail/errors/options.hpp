#pragma once
// The errors about invalid options. Each `%` in a text is a placeholder for one of the option
// values that are passed to error_definition::with().

#include <raftkit/base/detail/errors/definition.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// clang-format off
inline constexpr struct option_error_group : error_group {
    cause busy_bytes_per_second{"adaptive.busy_bytes_per_second: at least 4 KiB/s",
        "adaptive.busy_bytes_per_second% must be at least 4 KiB/s"};
    cause least_bytes_per_second{"adaptive.least_bytes_per_second: at least 4 KiB/s",
        "adaptive.least_bytes_per_second% must be at least 4 KiB/s"};
    cause log_slowdown_percent{"adaptive.log_slowdown_percent: at most 1000",
        "adaptive.log_slowdown_percent% must be at most 1000"};
    cause light_load_delay{"adaptive.light_load_delay: not negative",
        "adaptive.light_load_delay% must not be negative"};
    cause apply_batch_entries_max{"apply_batch_entries_max: at least 1",
        "apply_batch_entries_max% must be at least 1"};
    cause apply_bytes_max{"apply_bytes_max: at least 1", "apply_bytes_max% must be at least 1"};
    cause apply_slice{"apply_slice: above 0, at most heartbeat_interval",
        "apply_slice% must be above 0 and at most heartbeat_interval%"};
    cause bootstrap_level{"bootstrap: a cluster begins at level 1",
        "the bootstrap configuration must have feature level 1[, not @]"};
    message bootstrap_lacks_self{"bootstrap: does not name who.self",
        "the list of members does not include this node",
        "Add this node's id, with the address at which the other members reach it"};
    cause bootstrap_joint{"bootstrap: must not be joint or have an index",
        "the bootstrap configuration must not be joint or have an index"};
    cause bootstrap_missing{"bootstrap: needed by bootstrap_from()",
        "bootstrap_from() requires the option `bootstrap`"};
    cause bytes_count{"bytes.count: at least 1", "bytes.count% must be at least 1"};
    cause bytes_max{"bytes_max: above the average, to 1 MiB",
        "bytes_max% must be above bytes_average% and at most 1 MiB"};
    cause bytes_min{"bytes_min: 64 to below the average",
        "bytes_min% must be at least 64 and below bytes_average%"};
    cause care_replaces_after{"care.replaces_after: at least election_timeout_max, or 0",
        "care.replaces_after% must be 0 or at least election_timeout_max%"};
    cause care_return_after{"care.return_after: at least election_timeout_max",
        "care.return_after% must be at least election_timeout_max%"};
    cause care_steady{"care.steady: above 0", "care.steady% must be above 0"};
    cause close_timeout{"close_timeout: not negative", "close_timeout% must not be negative"};
    cause cluster_name_changed{"cluster_name: cannot be changed",
        "cluster_name% cannot be changed while the node is running"};
    cause command_bytes_max{"command_bytes_max: 1 B to 64 MiB",
        "command_bytes_max% must be between 1 byte and 64 MiB"};
    cause delayed_by{"delayed.by: not negative", "delayed.by% must not be negative"};
    cause no_digest{"digest_interval: StateMachine has no digest()",
        "digest_interval requires a state machine that has digest()"};
    cause digest_interval{"digest_interval: at least 10 ms, or 0",
        "digest_interval% must be 0 or at least 10 ms"};
    cause begin_with_needs_store{"begin_with: the store keeps no snapshots",
        "begin_with needs a snapshot store that keeps snapshots"};
    message directory{"directory: where the log is kept", "no data directory is set",
        "Set the option `directory`"};
    cause election_timeout_max{"election_timeout_max: above election_timeout_min, at most 10 min",
        "election_timeout_max% must be above election_timeout_min% and at most 10 minutes"};
    cause election_timeout_min{"election_timeout_min: at least 5 heartbeat intervals",
        "election_timeout_min% must be at least 5 times heartbeat_interval%"};
    cause entries_count{"entries.count: at least 1", "entries.count% must be at least 1"};
    cause events_per_poll{"events_per_poll: at least 1", "events_per_poll% must be at least 1"};
    cause file_mode{"file_mode: readable and writable by the owner, not world-writable",
        "file_mode% must let the owner read and write, and must not be world-writable"};
    message returns_unsupported{"first_start: `returns` needs",
        "first_start = returns requires a Storage with stores_incarnation and a Transport with "
        "begin_again()",
        "Use the built-in log and TCP transport, or add those members to your custom components"};
    cause returns_and_trusted{"first_start: `returns` not together with first_start_trusted",
        "first_start = returns cannot be combined with first_start_trusted"};
    cause heartbeat_interval{"heartbeat_interval: 1 ms to 1 min",
        "heartbeat_interval% must be between 1 ms and 1 minute"};
    cause inflight_bytes_max{"inflight_bytes_max: at least message_bytes_max",
        "inflight_bytes_max% must be at least message_bytes_max%"};
    cause inflight_messages_max{"inflight_messages_max: at least 1",
        "inflight_messages_max% must be at least 1"};
    cause interval_jitter_percent{"interval.jitter_percent: 0 to 100",
        "interval.jitter_percent% must be between 0 and 100"};
    cause interval_period{"interval.period: at least 5 ms",
        "interval.period% must be at least 5 ms"};
    cause lease_drift_max{"lease_drift_max: below election_timeout_min",
        "lease_drift_max% must not be negative, and must be below election_timeout_min%"};
    cause lease_reads{"lease_reads: needs check_quorum", "lease_reads requires check_quorum"};
    cause level_after{"level_after: not negative", "level_after% must not be negative"};
    cause message_bytes_max{"message_bytes_max: 4 KiB to 64 MiB",
        "message_bytes_max% must be between 4 KiB and 64 MiB"};
    cause min_spacing_apart{"min_spacing.apart: not negative",
        "min_spacing.apart% must not be negative"};
    cause newest_count{"newest.count: at least 1", "newest.count% must be at least 1"};
    cause object_bytes{"object.object_bytes: 1 B to 1 GiB",
        "object.object_bytes% must be between 1 byte and 1 GiB"};
    cause object_prefix{"object.prefix: letters, digits and -_./, at most 512",
        "object.prefix% may have at most 512 characters, which must be letters, digits or any of "
        "-_./"};
    cause object_read_bytes{"object.read_bytes: at most 1 GiB",
        "object.read_bytes% must be at most 1 GiB"};
    cause operations_max{"operations_max: at least 1", "operations_max% must be at least 1"};
    cause persist_batches_max{"persist_batches_max: 1 to 64",
        "persist_batches_max% must be between 1 and 64"};
    cause prepare_delay{"prepare_delays: at least 1 ms each",
        "each element of prepare_delays% must be at least 1 ms"};
    cause no_prepare_delays{"prepare_delays: at least one", "prepare_delays must not be empty"};
    cause priority{"priority: 0 to 100", "priority% must be between 0 and 100"};
    cause progress_interval{"progress_interval: at least 10 ms",
        "progress_interval% must be at least 10 ms"};
    cause recovery_time_bound{"recovery_time.bound: at least 10 ms",
        "recovery_time.bound% must be at least 10 ms"};
    cause relative_bytes{"relative_bytes: ratio or bytes_min above 0",
        "relative_bytes.ratio% or relative_bytes.bytes_min% must be above 0"};
    cause retrying{"retrying: at least 1 attempt, and no delay below 0",
        "a retrying store requires at least 1 attempt% and a delay% that is not negative"};
    cause directory_bytes_max{"directory_bytes_max: at least 8 segments",
        "directory_bytes_max% must be at least 8 times segment_bytes%"};
    cause directory_has_large_segment{"directory_bytes_max: twice the existing segments",
        "directory_bytes_max% is too small for the size of an existing log segment%, and should be "
        "at least twice that size"};
    cause segment_bytes{"segment_bytes: 16 KiB to 1 TiB",
        "segment_bytes% must be between 16 KiB and 1 TiB"};
    cause segment_alignment{"segment_bytes: a multiple of 4 KiB",
        "segment_bytes% must be a multiple of 4 KiB"};
    cause snapshot_backoff_min{"snapshot_backoff_min: at most snapshot_backoff_max",
        "snapshot_backoff_min% must be between 0 and snapshot_backoff_max%"};
    cause snapshot_chain_max{"snapshot_chain_max: 1 to 64",
        "snapshot_chain_max% must be between 1 and 64"};
    cause snapshot_chunk_bytes{"snapshot_chunk_bytes: 4 KiB to message_bytes_max",
        "snapshot_chunk_bytes% must be between 4 KiB and message_bytes_max%"};
    cause chunk_bytes_changed{"snapshot_chunk_bytes: cannot be changed",
        "snapshot_chunk_bytes% cannot be changed while the node is running"};
    cause snapshot_disk_depth{"snapshot_disk_depth: 1 to 64",
        "snapshot_disk_depth% must be between 1 and 64"};
    cause snapshot_initial_credit{"snapshot_initial_credit: 0 to 64",
        "snapshot_initial_credit% must be between 0 and 64"};
    cause snapshot_lease{"snapshot_lease: at least two election timeouts",
        "snapshot_lease% must be at least twice election_timeout_max%"};
    cause installs_max{"snapshot_quota.installs_max: at least 1",
        "snapshot_quota.installs_max% must be at least 1"};
    cause saves_max{"snapshot_quota.saves_max: at least 1",
        "snapshot_quota.saves_max% must be at least 1"};
    cause snapshot_scrub_interval{"snapshot_scrub_interval: not negative",
        "snapshot_scrub_interval% must not be negative"};
    cause snapshot_sends_max{"snapshot_sends_max: 1 to 64",
        "snapshot_sends_max% must be between 1 and 64"};
    cause snapshot_staging_ttl{"snapshot_staging_ttl: not negative",
        "snapshot_staging_ttl% must not be negative"};
    cause snapshot_window_chunks{"snapshot_window_chunks: 1 to 64",
        "snapshot_window_chunks% must be between 1 and 64, or 0 for an adaptive window"};
    cause spare_segments{"spare_segments: 1 to 8", "spare_segments% must be between 1 and 8"};
    cause sync_inline_max{"sync_inline_max: not negative", "sync_inline_max% must not be negative"};
    cause tail_bytes_max{"tail_bytes_max: at least inflight_bytes_max and one block",
        "tail_bytes_max% must be at least inflight_bytes_max% and at least 260 KiB"};
    cause tail_resident_bytes{"tail_resident_bytes: at least one block",
        "tail_resident_bytes% must be at least 260 KiB"};
    cause tcp_buffer_bytes_max{"tcp_options.buffer_bytes_max",
        "tcp_options.buffer_bytes_max% must be at least 256 KiB plus twice the larger of "
        "message_bytes_max% and command_bytes_max%"};
    cause tcp_command_bytes_max{"tcp_options.command_bytes_max",
        "tcp_options.command_bytes_max% must be at most 64 MiB"};
    cause tcp_greeting_max{"tcp_options.greeting_max", "tcp_options.greeting_max% must be above 0"};
    cause tcp_message_bytes_max{"tcp_options.message_bytes_max",
        "tcp_options.message_bytes_max% must be between 4 KiB and 64 MiB"};
    cause tcp_reconnect_min{"tcp_options.reconnect_min",
        "tcp_options.reconnect_min% must be above 0 and at most reconnect_max%"};
    cause tcp_silence_seconds_max{"tcp_options.silence_seconds_max",
        "tcp_options.silence_seconds_max% must be above 0"};
    cause token_bucket_rate{"token_bucket.bytes_per_second: at least 4 KiB/s",
        "token_bucket.bytes_per_second% must be at least 4 KiB/s"};
    cause uncommitted_bytes_max{"uncommitted_bytes_max: at least command_bytes_max",
        "uncommitted_bytes_max% must be at least command_bytes_max%"};
    cause catching_up_in_step{"unless_catching_up.in_step: below behind_max",
        "unless_catching_up.in_step% must be at most behind_max%"};
    cause catching_up_patience{"unless_catching_up.patience: not negative",
        "unless_catching_up.patience% must not be negative"};
    message join_cluster{"join: needs a cluster id", "join() was called with the cluster id 0",
        "Pass the id that status().cluster returns on a running member"};
    message who_cluster{"who.cluster: needed without a bootstrap list",
        "the options contain neither a list of members nor a cluster id",
        "To create a cluster, list its members. To join an existing cluster, set who.cluster"};
    cause who_group{"who.group: not 0", "who.group must not be 0"};
    message who_self{"who.self: not 0", "the node has no id", "Set who.self to a number above 0"};
    cause who_changed{"who: cannot be changed",
        "the option `who` cannot be changed while the node is running"};
} option_errors;
// clang-format on

}  // namespace detail

RAFTKIT_NAMESPACE_END
