#pragma once
// The handlers that replace sqlited's own under `--api rqlite`. docs/servers/sqlited-rqlite.md
// describes the dialect.

#include "session.hpp"

namespace sqlited::rqlite {

void handle_execute(session& client, request& req);
void handle_query(session& client, request& req);
/// Handles /db/request, whose role depends on whether the statements write.
void handle_request(session& client, request& req);
void handle_backup(session& client, request& req);
void handle_load(session& client, request& req);
void handle_status(session& client, request& req);
void handle_nodes(session& client, request& req);
void handle_ready(session& client, request& req);

}  // namespace sqlited::rqlite
