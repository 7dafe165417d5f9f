// The subcommands that kvd has, what HELP says of them, and what an answer to an unknown word
// names: a command that is written nearly so, or what kvd has instead.

#include <algorithm>
#include <array>

#include "commands.hpp"

namespace kvd {

namespace {

using serving::role;

struct subcommand_row {
    std::string_view container, name;
    int arity;  // with the container; negative: at least
    role needs;
    const char *arguments, *what;
};
constexpr subcommand_row subcommands[] = {
    {"acl", "whoami", 2, role::read, "",
     "The user of this connection. Users are in the --users-file."},
    {"client", "getname", 2, role::read, "", "The name of this connection."},
    {"client", "id", 2, role::read, "", "The number of this connection."},
    {"client", "setinfo", 4, role::read, " <option> <value>",
     "Accepted from client libraries, and not kept."},
    {"client", "setname", 3, role::read, " <name>", "Give this connection a name."},
    {"command", "count", 2, role::read, "", "How many commands this server has."},
    {"command", "docs", -2, role::read, " [<command> ...]",
     "Nothing: the README lists the commands."},
    {"command", "info", -2, role::read, " [<command> ...]",
     "Arity, flags and keys of these commands."},
    {"config", "get", -3, role::read, " <pattern> [<pattern> ...]", "Settings whose names match."},
    {"config", "set", 4, role::admin, " client-peers|tls-client-peers <list>",
     "Where clients reach the members, 1=HOST:PORT,2=..., until the next start."},
    {"cluster", "info", 2, role::read, "", "Whether a leader is known, and its term."},
    {"cluster", "keyslot", 3, role::read, " <key>", "The hash slot of a key."},
    {"cluster", "myid", 2, role::read, "", "The name of this node."},
    {"cluster", "nodes", 2, role::read, "", "The members, a line each."},
    {"cluster", "shards", 2, role::read, "", "The members and their health."},
    {"cluster", "slots", 2, role::read, "",
     "The leader and its replicas, as client libraries ask for them."},
    {"sentinel", "ckquorum", 3, role::read, " <cluster>",
     "Whether a next leader could be elected."},
    {"sentinel", "get-master-addr-by-name", 3, role::read, " <cluster>",
     "Where clients reach the leader."},
    {"sentinel", "master", 3, role::read, " <cluster>", "The leader."},
    {"sentinel", "masters", 2, role::read, "", "The leader, as a list."},
    {"sentinel", "myid", 2, role::read, "", "The name of this node."},
    {"sentinel", "replicas", 3, role::read, " <cluster>", "The members that do not lead."},
    {"sentinel", "sentinels", 3, role::read, " <cluster>",
     "The other members: each is a sentinel as well."},
    {"sentinel", "slaves", 3, role::read, " <cluster>", "The old name of REPLICAS."},
    {"raft", "add", -4, role::admin, " <id> <host:port> [VOTER]",
     "Add a learner by its peer address. VOTER: promote it when it has caught up."},
    {"raft", "found", 2, role::admin, "",
     "Found a new cluster whose nodes run with --found on-request. Send it to one node, once."},
    {"raft", "leader", 2, role::read, "", "The id of the leader, 0 if none is known."},
    {"raft", "level", -2, role::admin, " [<level>]",
     "The cluster's level; or raise it, and shut older programs out."},
    {"raft", "members", 2, role::read, "", "The members: id, role, peer address, client address."},
    {"raft", "metrics", 2, role::read, "", "What Prometheus reads."},
    {"raft", "promote", -3, role::admin, " <id> [FORCE]", "Let a member vote that has caught up."},
    {"raft", "reload", 2, role::admin, "", "Read certificates and users again, on this node."},
    {"raft", "remove", -3, role::admin, " <id> [FORCE]",
     "Remove a member. FORCE: even if that leaves no quorum, which stops all writes."},
    {"raft", "replace", -4, role::admin, " <id> <new id> [<host:port>]",
     "Let a new member catch up, and take the place of another."},
    {"raft", "snapshot", 2, role::admin, "", "Save a snapshot now; the answer is its index."},
    {"raft", "status", 2, role::read, "",
     "Role, term, indexes and members, as this node knows them."},
    {"raft", "tls", 2, role::admin, "", "Certificates, and with which members this node has TLS."},
    {"raft", "transfer", -2, role::admin, " [<id>]",
     "Let another member lead: this one, or the best."},
};

// What Redis has and kvd has not. Names that stand here are no misspelt ones: HGET is not GET.
struct missing_row {
    std::string_view names;
    const char* instead;
};
constexpr missing_row missing[] = {
    {" expire expireat expiretime getex persist pexpire pexpireat pexpiretime psetex pttl setex "
     "ttl ",
     "keys do not expire here: SET them, and DEL them when their time is over"},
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
     "setbit object sort type ",
     "all values are strings here: SET and GET them"},
    {" getrange setrange substr ", "GET and SET whole values"},
    {" keys randomkey ", "use SCAN"},
    {" flushdb ", "use FLUSHALL"},
    {" unlink ", "use DEL"},
    {" touch ", "use EXISTS"},
    {" getset ", "use SET key value GET"},
    {" getdel ", "use GET and DEL between MULTI and EXEC"},
    {" incrbyfloat ", "use INCRBY with whole numbers"},
    {" copy move rename renamenx ", "GET the value, and SET it under the other key"},
    {" eval eval_ro evalsha evalsha_ro fcall fcall_ro function script msetnx unwatch watch ",
     "there are no scripts and no WATCH here: use MULTI and EXEC, or SETNX"},
    {" bgrewriteaof bgsave lastsave save ", "every write is on disk: SNAPSHOT saves a copy"},
    {" wait waitaof ", "a majority has every write on disk before it is answered"},
    {" failover ", "use RAFT TRANSFER"},
    {" psync replconf replicaof slaveof sync ", "members are changed with RAFT ADD, RAFT REMOVE"},
    {" publish pubsub spublish ssubscribe sunsubscribe ",
     "SUBSCRIBE tells of new leaders here, and of nothing else"},
    {" debug latency memory monitor slowlog ", "see INFO and RAFT METRICS"},
    {" asking dump lcs lolwut migrate module restore swapdb time ", "kvd does not have it"},
};

std::string upper(std::string_view name) {
    std::string made(name);
    for (char& c : made) {
        if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    }
    return made;
}

// How many letters are wrong, missing, too many, or in the place of their neighbours.
std::size_t mistakes_between(std::string_view typed, std::string_view meant) {
    constexpr std::size_t longest = 32;  // of the names in the tables
    if (typed.size() >= longest || meant.size() >= longest) return longest;
    std::array<std::array<std::size_t, longest>, longest> best{};
    for (std::size_t a = 0; a <= typed.size(); ++a) {
        for (std::size_t b = 0; b <= meant.size(); ++b) {
            if (a == 0 || b == 0) {
                best[a][b] = a + b;
                continue;
            }
            const std::size_t other = typed[a - 1] == meant[b - 1] ? 0 : 1;
            best[a][b] =
                std::min({best[a - 1][b] + 1, best[a][b - 1] + 1, best[a - 1][b - 1] + other});
            const bool swapped =
                a > 1 && b > 1 && typed[a - 1] == meant[b - 2] && typed[a - 2] == meant[b - 1];
            if (swapped) best[a][b] = std::min(best[a][b], best[a - 2][b - 2] + 1);
        }
    }
    return best[typed.size()][meant.size()];
}

// The nearest name, if it is near enough to be what was meant.
class nearest_name {
public:
    explicit nearest_name(std::string_view typed) : typed_(lower(typed)) {
        if (typed_.size() > 2) fewest_ = typed_.size() < 6 ? 2 : 3;
    }
    void look_at(std::string_view name) {
        const std::size_t mistakes = mistakes_between(typed_, name);
        if (mistakes >= fewest_) return;
        fewest_ = mistakes;
        found_ = name;
    }
    std::string found() const { return upper(found_); }

private:
    std::string typed_;
    std::size_t fewest_ = 0;
    std::string_view found_;
};

std::string hint_for(std::string_view command) {
    const std::string name = ' ' + lower(command) + ' ';
    for (const missing_row& each : missing) {
        if (each.names.find(name) != each.names.npos) return each.instead;
    }
    nearest_name near(command);
    for (const command_row& row : command_table()) near.look_at(row.name);
    return near.found().empty() ? "" : "did you mean " + near.found() + "?";
}

}  // namespace

std::string subcommand_error(const command_row& row, words args, bool hints) {
    if (args.size() < 2) return "";
    bool contains = false;
    nearest_name near(args[1]);
    for (const subcommand_row& each : subcommands) {
        if (each.container != row.name) continue;
        contains = true;
        if (hints) near.look_at(each.name);
        if (!same_text(each.name, args[1])) continue;
        const std::string name = std::string(each.container) + "|" + std::string(each.name);
        return arity_fits(each.arity, args.size()) ? "" : wrong_arity(name);
    }
    if (!contains) return "";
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
            return {each.needs, row.name, each.name};
    }
    return {row.needs, row.name, {}};
}

std::string help_of(const command_row& row, words args, int protocol) {
    if (args.size() != 2 || !same_text(args[1], "help")) return "";
    const auto count = static_cast<std::size_t>(
        std::count_if(std::begin(subcommands), std::end(subcommands),
                      [&](const subcommand_row& each) { return each.container == row.name; }));
    if (count == 0) return "";
    std::string text;
    reply_writer reply(text, protocol);
    reply.array(2 * count + 3);  // in the form that Redis gives it
    reply.status(upper(row.name) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:");
    for (const subcommand_row& each : subcommands) {
        if (each.container != row.name) continue;
        reply.status(upper(each.name) + each.arguments);
        reply.status("    " + std::string(each.what));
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
