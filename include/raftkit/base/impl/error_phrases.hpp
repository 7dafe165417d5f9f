#pragma once
// The tables that select an error's message by its `where`.

#include <span>
#include <string_view>

#include <raftkit/base/impl/messages/log_causes.hpp>
#include <raftkit/base/impl/messages/membership_phrases.hpp>
#include <raftkit/base/impl/messages/option_causes.hpp>
#include <raftkit/base/impl/messages/request_phrases.hpp>
#include <raftkit/base/impl/messages/snapshot_causes.hpp>
#include <raftkit/base/impl/messages/snapshot_phrases.hpp>
#include <raftkit/base/impl/messages/startup_phrases.hpp>
#include <raftkit/base/impl/messages/system_phrases.hpp>
#include <raftkit/base/impl/messages/transport_phrases.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// The first row that matches is used.
inline constexpr std::span<const placed_phrase> phrase_tables[] = {
    membership_phrases, request_phrases, snapshot_phrases,
    startup_phrases,    system_phrases,  transport_phrases};

inline constexpr std::span<const plain_cause> cause_tables[] = {log_causes, option_causes,
                                                                snapshot_causes};

// The `where` of a node's first start is assembled at run time and contains node ids, so its
// fragments are replaced one by one.
inline constexpr plain_cause first_start_fragments[] = {
    {"waits for the instruction to found a cluster",
     "this node is waiting for the instruction to bootstrap a cluster"},
    {"If it exists and this node has lost its data, do not: start the other members, and add this "
     "node again",
     "If the cluster already exists and this node has lost its data, do not bootstrap. Instead, "
     "start the other members and add this node again"},
    {"waits for node", "waiting for node"},
    {": every member must be started once",
     ". A new cluster forms only after every member has started"},
};

// Parts of the kit: what stands after one of these and a colon is said in words.
inline constexpr std::string_view kit_places[] = {
    "archive",  "bootstrap_from", "capture",         "chained",         "change_members",
    "chunk_p",  "code",           "configuration: ", "coordinator",     "copy_",
    "core",     "dedup",          "discard_",        "drive/",          "image.",
    "manifest", "memory_",        "merge",           "no_snapshots",    "node",
    "object",   "once: ",         "open: ",          "persistent_map",  "policy/",
    "propose",  "read",           "receiver",        "reconfigure",     "recover_offline",
    "replace",  "restore_",       "s3_client: ",     "save_job",        "scrub",
    "snapshot", "transfer",       "transport",       "verify_snapshot", "wal"};

}  // namespace detail

RAFTKIT_NAMESPACE_END
