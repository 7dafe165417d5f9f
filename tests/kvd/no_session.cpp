// kvd's table of commands also names those that a server answers by itself. No entry of a log holds
// one, so a keyspace that is tested without a server never comes here.
#include <kvd/local_commands.hpp>

#include <cstdlib>

namespace kvd {

void do_quit(session&, words) { std::abort(); }
void do_reset(session&, words) { std::abort(); }
void do_hello(session&, words) { std::abort(); }
void do_auth(session&, words) { std::abort(); }
void do_acl(session&, words) { std::abort(); }
void do_readonly(session&, words) { std::abort(); }
void do_readwrite(session&, words) { std::abort(); }
void do_client(session&, words) { std::abort(); }
void do_command(session&, words) { std::abort(); }
void do_config(session&, words) { std::abort(); }
void do_info(session&, words) { std::abort(); }
void do_role(session&, words) { std::abort(); }
void do_shutdown(session&, words) { std::abort(); }
void do_multi(session&, words) { std::abort(); }
void do_exec(session&, words) { std::abort(); }
void do_discard(session&, words) { std::abort(); }
void do_once(session&, words) { std::abort(); }
void do_cluster(session&, words) { std::abort(); }
void do_sentinel(session&, words) { std::abort(); }
void do_subscribe(session&, words) { std::abort(); }
void do_raft(session&, words) { std::abort(); }
void do_snapshot(session&, words) { std::abort(); }

}  // namespace kvd
