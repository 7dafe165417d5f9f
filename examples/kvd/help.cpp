// The table of kvd's subcommands with their HELP texts, and the hints for unknown commands. A hint
// suggests a similarly spelled command, or kvd's alternative to an unsupported Redis command.

#include <algorithm>
#include <array>

#include "commands.hpp"

namespace kvd {

namespace {

using serving::role;

struct subcommand_row {
    std::string_view container, name;
    // The number of arguments, counting the command and the subcommand. -N means at least N.
    int arity;
    role required_role;
    const char *arguments, *description;
};
constexpr subcommand_row subcommands[] = {
    {"acl", "whoami", 2, role::read, "",
     "Return the user of this connection. Users are defined in the --users-file."},
    {"client", "getname", 2, role::read, "", "Return the name of this connection."},
    {"client", "id", 2, role::read, "", "Return the id of this connection."},
    {"client", "setinfo", 4, role::read, " <option> <value>",
     "Accepted for compatibility with client libraries. The value is ignored."},
    {"client", "setname", 3, role::read, " <name>", "Set the name of this connection."},
    {"command", "count", 2, role::read, "",
     "Return the number of commands that this server supports."},
    {"command", "docs", -2, role::read, " [<command> ...]",
     "Return an empty reply. The manual describes the commands."},
    {"command", "info", -2, role::read, " [<command> ...]",
     "Return the arity, flags and key positions of the given commands."},
    {"config", "get", -3, role::read, " <pattern> [<pattern> ...]",
     "Return the settings whose names match a pattern."},
    {"config", "set", 4, role::admin, " client-peers|tls-client-peers <list>",
     "Set the members' client addresses (1=HOST:PORT,2=...) on this node until it restarts."},
    {"cluster", "info", 2, role::read, "",
     "Return whether every hash slot has a leader, and the current term."},
    {"cluster", "keyslot", 3, role::read, " <key>", "Return the hash slot of a key."},
    {"cluster", "myid", 2, role::read, "", "Return this node's id in Redis's 40-character form."},
    {"cluster", "nodes", 2, role::read, "", "List the members, one per line."},
    {"cluster", "shards", 2, role::read, "", "List the members and their health."},
    {"cluster", "slots", 2, role::read, "",
     "Return the nodes that serve each range of hash slots."},
    {"sentinel", "ckquorum", 3, role::read, " <cluster>",
     "Check whether enough members are reachable to elect a new leader."},
    {"sentinel", "get-master-addr-by-name", 3, role::read, " <cluster>",
     "Return the leader's client address."},
    {"sentinel", "master", 3, role::read, " <cluster>", "Return the state of the leader."},
    {"sentinel", "masters", 2, role::read, "",
     "Return the state of the leader, as a list with one element."},
    {"sentinel", "myid", 2, role::read, "", "Return this node's id in Redis's 40-character form."},
    {"sentinel", "replicas", 3, role::read, " <cluster>",
     "List the members other than the leader."},
    {"sentinel", "sentinels", 3, role::read, " <cluster>",
     "List the other members. Every member also acts as a sentinel."},
    {"sentinel", "slaves", 3, role::read, " <cluster>", "Alias for REPLICAS."},
    {"raft", "add", -4, role::admin, " <id> <host:port> [VOTER]",
     "Add a learner with the given peer address. With VOTER, promote it once it has caught up."},
    {"raft", "found", 2, role::admin, "",
     "Bootstrap a new cluster whose nodes run with --found on-request. Send it to one node, once."},
    {"raft", "leader", 2, role::read, "",
     "Return the id of the leader, or 0 if no leader is known."},
    {"raft", "level", -2, role::admin, " [<level>]",
     "Return the feature level, or raise it. Raising is irreversible and excludes older versions."},
    {"raft", "members", 2, role::read, "",
     "List the id, role, peer address and client address of each member."},
    {"raft", "metrics", 2, role::read, "", "Return the metrics in the Prometheus text format."},
    {"raft", "promote", -3, role::admin, " <id> [FORCE]",
     "Promote a learner that has caught up to voter. FORCE skips the check that a quorum remains."},
    {"raft", "reload", 2, role::admin, "",
     "Reload the certificates and the users file on this node."},
    {"raft", "remove", -3, role::admin, " <id> [FORCE]",
     "Remove a member. FORCE removes it even if no quorum remains, which stops all writes."},
    {"raft", "replace", -4, role::admin, " <id> <new id> [<host:port>]",
     "Replace member <id> with member <new id> once the new member has caught up."},
    {"raft", "snapshot", 2, role::admin, "", "Take a snapshot now and return its log index."},
    {"raft", "status", 2, role::read, "",
     "Return this node's role, term, log indexes and view of the members."},
    {"raft", "tls", 2, role::admin, "",
     "Return the certificates in use, and which peer connections use TLS."},
    {"raft", "transfer", -2, role::admin, " [<id>]",
     "Transfer leadership to the given member, or to the most suitable voter."},
};

// Redis commands that kvd does not support. They are never treated as misspellings, so HGET does
// not suggest GET.
struct unsupported_row {
    std::string_view names;
    const char* alternative;
};
constexpr unsupported_row unsupported_commands[] = {
    {" getex ", "use GET and EXPIRE between MULTI and EXEC"},
    {" hdel hexists hget hgetall hincrby hincrbyfloat hkeys hlen hmget hmset hrandfield hscan hset "
     "hsetnx hstrlen hvals blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop "
     "lpop lpos lpush lpushx lrange lrem lset ltrim rpop rpoplpush rpush rpushx sadd scard sdiff "
     "sdiffstore sinter sintercard sinterstore sismember smembers smismember smove spop "
     "srandmember srem sscan sunion sunionstore bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff "
     "zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin "
     "zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex "
     "zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan "
     "zscore zunion zunionstore xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending "
     "xrange xread xreadgroup xrevrange xsetid xtrim geoadd geodist geohash geopos georadius "
     "geosearch geosearchstore pfadd pfcount pfmerge bitcount bitfield bitop bitpos getbit "
     "setbit object sort ",
     "kvd supports only string values: use SET and GET"},
    {" getrange setrange substr ", "use GET and SET on the whole value"},
    {" keys randomkey ", "use SCAN"},
    {" flushdb ", "use FLUSHALL"},
    {" touch ", "use EXISTS"},
    {" getset ", "use SET key value GET"},
    {" getdel ", "use GET and DEL between MULTI and EXEC"},
    {" incrbyfloat ", "use INCRBY with integers"},
    {" copy move rename renamenx ", "GET the value, and SET it under the other key"},
    {" msetnx ", "use WATCH and EXISTS, then MSET between MULTI and EXEC"},
    {" eval eval_ro evalsha evalsha_ro fcall fcall_ro function script ",
     "kvd has no scripts: release a lock with DELIFEQ key token, extend it with SET key token IFEQ "
     "token PX milliseconds, and use WATCH with MULTI and EXEC for other conditional writes"},
    {" bgrewriteaof bgsave lastsave save ",
     "every acknowledged write is already on disk; use SNAPSHOT to take a snapshot"},
    {" wait waitaof ", "every write is on the disks of a majority before it is acknowledged"},
    {" failover ", "use RAFT TRANSFER"},
    {" psync replconf replicaof slaveof sync ",
     "use RAFT ADD and RAFT REMOVE to change the members"},
    {" publish pubsub spublish ssubscribe sunsubscribe ",
     "kvd supports SUBSCRIBE only for notifications of leader changes"},
    {" debug latency memory monitor slowlog ", "see INFO and RAFT METRICS"},
    {" asking dump lcs lolwut migrate module restore swapdb time ",
     "kvd does not support this command"},
};

std::string upper(std::string_view name) {
    std::string out(name);
    for (char& c : out) {
        if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    }
    return out;
}

// Returns the edit distance, counting substitutions, insertions, deletions and adjacent swaps.
std::size_t edit_distance(std::string_view typed, std::string_view candidate) {
    constexpr std::size_t longest = 32;  // exceeds the length of every name in the tables
    if (typed.size() >= longest || candidate.size() >= longest) return longest;
    std::array<std::array<std::size_t, longest>, longest> best{};
    for (std::size_t a = 0; a <= typed.size(); ++a) {
        for (std::size_t b = 0; b <= candidate.size(); ++b) {
            if (a == 0 || b == 0) {
                best[a][b] = a + b;
                continue;
            }
            const std::size_t other = typed[a - 1] == candidate[b - 1] ? 0 : 1;
            best[a][b] =
                std::min({best[a - 1][b] + 1, best[a][b - 1] + 1, best[a - 1][b - 1] + other});
            const bool swapped = a > 1 && b > 1 && typed[a - 1] == candidate[b - 2] &&
                                 typed[a - 2] == candidate[b - 1];
            if (swapped) best[a][b] = std::min(best[a][b], best[a - 2][b - 2] + 1);
        }
    }
    return best[typed.size()][candidate.size()];
}

// Finds the most similar name, if one is close enough to be a plausible correction.
class nearest_name {
public:
    explicit nearest_name(std::string_view typed) : typed_(lower(typed)) {
        if (typed_.size() > 2) best_distance_ = typed_.size() < 6 ? 2 : 3;
    }
    void consider(std::string_view name) {
        const std::size_t distance = edit_distance(typed_, name);
        if (distance >= best_distance_) return;
        best_distance_ = distance;
        found_ = name;
    }
    std::string found() const { return upper(found_); }

private:
    std::string typed_;
    std::size_t best_distance_ = 0;
    std::string_view found_;
};

std::string hint_for(std::string_view command) {
    const std::string name = ' ' + lower(command) + ' ';
    for (const unsupported_row& each : unsupported_commands) {
        if (each.names.find(name) != each.names.npos) return each.alternative;
    }
    nearest_name near(command);
    for (const command_row& row : command_table()) near.consider(row.name);
    return near.found().empty() ? "" : "did you mean " + near.found() + "?";
}

}  // namespace

std::string subcommand_error(const command_row& row, words args, bool hints) {
    if (args.size() < 2) return "";
    bool has_subcommands = false;
    nearest_name near(args[1]);
    for (const subcommand_row& each : subcommands) {
        if (each.container != row.name) continue;
        has_subcommands = true;
        if (hints) near.consider(each.name);
        if (!same_text(each.name, args[1])) continue;
        const std::string name = std::string(each.container) + "|" + std::string(each.name);
        return arity_fits(each.arity, args.size()) ? "" : wrong_arity(name);
    }
    if (!has_subcommands) return "";
    if (same_text(args[1], "help"))
        return args.size() == 2 ? "" : wrong_arity(std::string(row.name) + "|help");
    return "ERR unknown subcommand '" + std::string(args[1].substr(0, 128)) + "'. " +
           (near.found().empty() ? "" : "Did you mean " + near.found() + "? ") + "Try " +
           upper(row.name) + " HELP.";
}

permission permission_for(const command_row& row, words args) {
    if (row.local == nullptr || args.size() < 2) return {row.needs, row.name, {}};
    for (const subcommand_row& each : subcommands) {
        if (each.container == row.name && same_text(each.name, args[1]))
            return {each.required_role, row.name, each.name};
    }
    return {row.needs, row.name, {}};
}

std::string help_of(const command_row& row, words args, int protocol, bool sharded) {
    if (args.size() != 2 || !same_text(args[1], "help")) return "";
    const auto count = static_cast<std::size_t>(
        std::count_if(std::begin(subcommands), std::end(subcommands),
                      [&](const subcommand_row& each) { return each.container == row.name; }));
    if (count == 0) return "";
    std::string text;
    reply_writer reply(text, protocol);
    const bool takes_group = sharded && std::string_view(row.name) == "raft";
    // As in Redis, there is a title, and two lines for each subcommand and for HELP.
    reply.array(2 * count + (takes_group ? 5 : 3));
    if (takes_group) {
        reply.status("With --groups, a group number precedes the subcommand, as in RAFT 3 LEADER.");
        reply.status(
            "FOUND, METRICS, RELOAD and TLS take no number. Without a number, STATUS and SNAPSHOT "
            "cover all groups.");
    }
    reply.status(upper(row.name) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:");
    for (const subcommand_row& each : subcommands) {
        if (each.container != row.name) continue;
        reply.status(upper(each.name) + each.arguments);
        reply.status("    " + std::string(each.description));
    }
    reply.status("HELP");
    reply.status("    Print this help.");
    return text;
}

std::string unknown_command(words args, bool hints) {
    std::string text = "ERR unknown command '" + std::string(args[0].substr(0, 128)) +
                       "', with args beginning with: ";
    for (std::size_t k = 1; k < args.size() && text.size() < 256; ++k) {
        text += "'" + std::string(args[k].substr(0, 128)) + "' ";
    }
    const std::string hint = hints ? hint_for(args[0]) : "";
    return hint.empty() ? text : text + "(" + hint + ")";
}

}  // namespace kvd
