#pragma once
// The handlers of the paths below /nodes, which change the membership and the leader. Parameters
// come from the URL or from a form in the body (curl -d id=4).

#include "session.hpp"

namespace sqlited {

void add_member(session& client, request& req);
void promote_member(session& client, request& req);
void remove_member(session& client, request& req);
void replace_member(session& client, request& req);
void bootstrap_cluster(session& client, request& req);
void raise_level(session& client, request& req);
void transfer_leadership(session& client, request& req);
void set_client_peers(session& client, request& req);

}  // namespace sqlited
