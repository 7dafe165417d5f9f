#pragma once
// Starts, completes and discards the uploads of /db/load. The chunks of an upload are part of the
// replicated state until an entry ends the upload.

#include "server.hpp"

namespace sqlited {

/// The timeout for each log entry of an upload. The last entry checks the whole database.
inline constexpr raftkit::duration load_timeout = raftkit::seconds(600);

/// Returns a random id that also records the leader's term and the upload's format.
u64 new_upload_id(const server& host, bool is_dump);
/// Returns whether the upload with this id is an SQL dump.
bool is_dump_upload(u64 upload) noexcept;

/// Proposes to replace the database with the upload, and passes the JSON reply to `then`.
void commit_upload(server& host, u64 upload, u64 bytes, server::answered then);
/// Proposes to delete the upload's chunks.
void discard_upload(server& host, u64 upload);
/// Discards the uploads of earlier terms, whose leaders can no longer complete them. Call it on
/// the leader. `on_failure` runs if the uploads could not be listed.
void discard_abandoned_uploads(server& host, std::function<void()> on_failure);

}  // namespace sqlited
