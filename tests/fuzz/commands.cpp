// What kvd finds in its log: a command, or those of a transaction. An entry that no kvd wrote must
// do the same to every node, and it comes back at every start. Each is also read as the words that
// a client puts behind ONCE, with spaces between them.
//
//   commands: u16 bytes | an entry, and so on
#include "fuzz.hpp"

#include <kvd/keyspace.hpp>
#include <kvd/once_args.hpp>
#include <raftkit/testing/conform/state_machine/user.hpp>

#include <algorithm>
#include <charconv>
#include <deque>

using namespace raftkit;

namespace {

std::vector<fuzz::bytes> entries_in(byte_span input) {
    std::vector<fuzz::bytes> found;
    byte_reader in(input);
    while (in.left() >= 2) {
        const std::size_t size = in.take_u16();
        const byte_span body = in.take_bytes(std::min(size, in.left()));
        found.emplace_back(body.begin(), body.end());
    }
    return found;
}

// One value of the protocol is taken away from the front. False: there is none.
bool take_value(std::string_view& text) {
    const std::size_t end = text.find("\r\n");
    if (end == std::string_view::npos || end == 0) return false;
    const char kind = text[0];
    long long count = 0;
    const auto number = std::from_chars(text.data() + 1, text.data() + end, count);
    const bool counted = number.ec == std::errc{} && number.ptr == text.data() + end;
    text.remove_prefix(end + 2);
    switch (kind) {
        case '+':
        case '-': return true;
        case '_': return end == 1;
        case ':': return counted;
        case '$': {
            if (!counted || count < -1) return false;
            if (count == -1) return true;
            const auto size = static_cast<std::size_t>(count);
            if (text.size() < size + 2 || text.substr(size, 2) != "\r\n") return false;
            text.remove_prefix(size + 2);
            return true;
        }
        case '*':
            if (!counted || count < -1) return false;
            while (count > 0 && take_value(text)) --count;
            return count <= 0;
        default: return false;
    }
}

// What a machine answers that gets them all at once, or one by one. The entries are in memory of
// just their size.
std::vector<std::string> replies_of(const std::vector<fuzz::bytes>& entries, bool at_once) {
    std::vector<std::string> replies;
    if (entries.empty()) return replies;
    kvd::keyspace machine(7);
    reply_sink out;
    const u64 step = at_once ? entries.size() : 1;
    for (u64 first = 1; first <= entries.size(); first += step) {
        const run batch = conform::detail::run_of(first, first + step - 1, {1}, [&](u64 index) {
            return std::pair(entry_kind::command, entries[static_cast<std::size_t>(index - 1)]);
        });
        machine.apply(command_range(batch.view(), instant{} + seconds(1)), out);
        for (u64 index = first; index < first + step; ++index)
            replies.emplace_back(as_text(out.reply_of({index})));
        out.clear();
    }
    return replies;
}

constexpr u64 cluster = 0x1122334455667788;

void check_once_line(const std::vector<std::string_view>& args, kvd::once_sequence& run) {
    kvd::once_args read, elsewhere;
    FUZZ_PROPERTY(!kvd::parse_once_args(args, cluster, read).empty() ||
                  !kvd::parse_once_args(args, cluster + 1, elsewhere).empty());
    if (const std::string why = kvd::parse_once_args(args, cluster, read); !why.empty()) {
        FUZZ_PROPERTY(why.starts_with("ERR ") && why.size() < 512);
        return;
    }
    const any_member::request_key key = read.key.to_request_key();
    FUZZ_PROPERTY(detail::is_valid_request_key(key) && key.answered <= key.number &&
                  key.until.ns >= 0);
    FUZZ_PROPERTY(args[2] == std::to_string(key.number));
    const bool has_done = kvd::same_text(args[3], "done");
    FUZZ_PROPERTY(has_done ? args[4] == std::to_string(key.answered - 1) : key.answered == 1);
    FUZZ_PROPERTY(!read.command.empty() && read.command.size() == args.size() - (has_done ? 5 : 3));
    // Two names for one session would be two clients with each other's replies.
    const std::byte* random = as_bytes(key.session).data() + 8;
    FUZZ_PROPERTY(
        kvd::same_text(args[1], kvd::once_session_name(cluster, key.until, load_le<u64>(random),
                                                       load_le<u64>(random + 8))));
    // A line that has to wait is dispatched again.
    const bool in_order = run.record(read.key);
    FUZZ_PROPERTY(run.record(read.key) == in_order && (!in_order || key.number > 1));
}

void check_once_lines(const std::vector<fuzz::bytes>& lines) {
    kvd::once_sequence run;
    for (const fuzz::bytes& each : lines) {
        std::deque<fuzz::exact_copy> held;
        std::vector<std::string_view> args{"ONCE"};
        for (std::string_view rest = as_text(each); !rest.empty();) {
            const std::string_view word = rest.substr(0, rest.find(' '));
            args.push_back(held.emplace_back(as_bytes(word)).text());
            rest.remove_prefix(std::min(word.size() + 1, rest.size()));
        }
        check_once_line(args, run);
    }
}

void run_commands(byte_span input) {
    const std::vector<fuzz::bytes> entries = entries_in(input);
    check_once_lines(entries);
    const std::vector<std::string> replies = replies_of(entries, false);
    FUZZ_PROPERTY(replies == replies_of(entries, true));
    for (const std::string& each : replies) {
        std::string_view text = each;
        FUZZ_PROPERTY(take_value(text) && text.empty());
    }
}

using line = std::initializer_list<std::string_view>;
void put(fuzz::bytes& into, int protocol, std::initializer_list<line> commands,
         const kvd::watch_list& watches = {}) {
    kvd::entry_writer entry;
    entry.begin(protocol, commands.size() != 1);
    entry.add_watches(watches);
    for (const line& each : commands) {
        const kvd::words args(each.begin(), each.size());
        entry.add(kvd::variant_for(*kvd::find_command(args[0]), args), args);
    }
    into.resize(into.size() + 2);
    store_le(into.data() + into.size() - 2, static_cast<u16>(entry.bytes().size()));
    fuzz::append(into, entry.bytes());
}

fuzz::bytes once_lines(std::initializer_list<std::string> lines) {
    fuzz::bytes made;
    for (const std::string& each : lines) {
        made.resize(made.size() + 2);
        store_le(made.data() + made.size() - 2, static_cast<u16>(each.size()));
        fuzz::append(made, as_bytes(each));
    }
    return made;
}

std::vector<fuzz::seed> commands_seeds() {
    fuzz::bytes strings, numbers, several, few, expiring;
    put(expiring, 2, {{"watch", "k", "other"}});
    put(expiring, 2, {{"set", "k", "v", "nx", "px", "100"}, {"pttl", "k"}}, {{{"k", 1}}});
    put(expiring, 2, {{"expire", "k", "9", "gt"}, {"pexpireat", "k", "-5", "lt"}}, {{{"k", 1}}});
    put(expiring, 3, {{"set", "k", "w", "ifeq", "v", "keepttl", "get"}, {"delifeq", "k", "w"}});
    put(expiring, 2, {{"setex", "k", "9223372036854775", "v"}, {"ttl", "k"}, {"persist", "k"}});
    put(strings, 2, {{"set", "k", "value"}});
    put(strings, 2, {{"set", "k", "more", "xx", "get"}});
    put(strings, 3, {{"append", "k", " of it"}});
    put(strings, 2, {{"mset", "a", "1", "b", "2"}});
    put(strings, 2, {{"del", "a", "k", "none"}});
    put(numbers, 2, {{"incr", "n"}});
    put(numbers, 2, {{"incrby", "n", "41"}});
    put(numbers, 2, {{"decrby", "n", "-7"}});
    put(numbers, 2, {{"setnx", "n", "0"}});
    put(several, 3, {{"set", "k", "v"}, {"get", "k"}, {"get", "none"}, {"mget", "k", "none"}});
    put(several, 2, {{"exists", "k"}, {"strlen", "k"}, {"dbsize"}, {"flushall"}, {"ping"}});
    put(several, 2, {});
    // Arguments are missing: it read behind the end of the list.
    put(few, 2, {{"get"}});
    put(few, 2, {{"set", "k"}, {"incr"}, {"mset", "k"}});
    const std::string session = kvd::once_session_name(cluster, {minutes(10).ns}, 0xabc, ~u64{0});
    const auto with = [&](std::size_t at, std::string_view other) {
        return std::string(session).replace(at, other.size(), other);
    };
    const fuzz::bytes once =
        once_lines({session + " 1 INCR n", session + " 2 DONE 1 SET k v", session + " 2 SETTLE",
                    with(9, "FFFFFFFFFF") + " 9223372036854775807 done 9223372036854775806 EXEC"});
    const fuzz::bytes mistaken = once_lines(
        {session + " 0 INCR n", session + " 9223372036854775808 EXEC", session + " 2 DONE 2 EXEC",
         session + " 2 DONE -1 EXEC", session + " 2 DONE 1", with(9, "-") + " 1 EXEC",
         with(30, "g") + " 1 EXEC", with(19, "0") + " 1 EXEC", session + "0 1 EXEC"});
    return {{"expiring", expiring},      {"few_words", few},   {"numbers", numbers}, {"once", once},
            {"once_mistaken", mistaken}, {"several", several}, {"strings", strings}};
}

}  // namespace

extern "C" const fuzz::target commands_target;
const fuzz::target commands_target{"commands", run_commands, nullptr, commands_seeds};
