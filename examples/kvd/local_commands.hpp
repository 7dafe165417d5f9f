#pragma once
// Commands that a node answers by itself, on the connection: who it is, who leads, how it is.

#include "commands.hpp"

namespace kvd {

void do_quit(session&, words);
void do_reset(session&, words);
void do_hello(session&, words);
void do_auth(session&, words);
void do_acl(session&, words);
void do_readonly(session&, words);
void do_readwrite(session&, words);
void do_client(session&, words);
void do_command(session&, words);
void do_config(session&, words);
void do_info(session&, words);
void do_role(session&, words);
void do_shutdown(session&, words);
void do_multi(session&, words);
void do_exec(session&, words);
void do_discard(session&, words);
void do_once(session&, words);  // what has no request in it
void do_cluster(session&, words);
void do_sentinel(session&, words);
void do_subscribe(session&, words);  // and its like
void do_raft(session&, words);
void do_snapshot(session&, words);

/// Returns the error for a command that is not available with --groups, or null.
const char* sharded_refusal(const command_row& row);
/// Runs a local command on a server with --groups.
void run_sharded(session& client, const command_row& row, words args);

}  // namespace kvd
