#pragma once
// The handlers of the paths below /nodes, which change the membership and the leader. Parameters
// come from the URL or from a form in the body (curl -d id=4).

#include "session.hpp"

namespace sqlited {

void add_member(session& from, request& asked);
void promote_member(session& from, request& asked);
void remove_member(session& from, request& asked);
void replace_member(session& from, request& asked);
void found_cluster(session& from, request& asked);
void raise_level(session& from, request& asked);
void transfer_lead(session& from, request& asked);
void set_client_peers(session& from, request& asked);

}  // namespace sqlited
