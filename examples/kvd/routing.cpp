// With --groups, these functions choose the Raft group of each command. The session then handles
// the command as it does without --groups, so the rules for pipelines apply across groups.

#include <algorithm>

#include "session.hpp"

namespace kvd {

namespace {

constexpr const char* keys_span_groups =
    "CROSSSLOT Keys in request don't hash to the same Raft group: give them the same {hash tag}";
constexpr const char* transaction_spans_groups =
    "CROSSSLOT The keys of a transaction and its watched keys must hash to the same Raft group: "
    "give them the same {hash tag}";

std::string keyless_error(const command_row& row, const char* context) {
    return "ERR with --groups, '" + std::string(row.name) +
           "' covers several Raft groups, so it cannot be used " + context;
}

}  // namespace

// Removes the group number from "RAFT <group> <subcommand>", so that the checks of permissions and
// arity find the subcommand in its usual place.
session::flow session::dispatch_sharded(words args) {
    const bool has_number = args.size() > 2 && same_text(args[0], "raft") && !args[1].empty() &&
                            args[1][0] >= '0' && args[1][0] <= '9';
    group_argument = has_number ? args[1] : std::string_view();
    if (!has_number) return dispatch(args);
    std::vector<std::string_view> rest(args.begin() + 1, args.end());
    rest[0] = args[0];
    return dispatch(rest);
}

// Selects the group of a command with keys. Returns an error or "".
std::string session::route(const command_row& row, words args) {
    const auto number = server_->slots().group_of_keys(row, args);
    if (!number) return keys_span_groups;
    select_group(*number);
    return {};
}

// Makes the selected group the one to which the watches and the transaction belong. Returns an
// error if they are already tied to another group, or else "".
std::string session::pin_group() {
    if (pinned_group_ == group_) return {};
    const bool watches_keys = std::ranges::any_of(
        watches_.keys, [](const auto& watch) { return watch.second != watch_list::failed; });
    if (transaction_has_keys_ || watches_keys) return transaction_spans_groups;
    // A WATCH that was redirected must still abort the next EXEC, but must not tie the connection
    // to its group.
    if (!watches_.keys.empty()) watches_ = {.keys = {}, .bytes = 0, .was_rejected = true};
    pinned_group_ = group_;
    return {};
}

std::string session::route_in_transaction(const command_row& row, words args) {
    if (row.first_key == 0)
        return (row.flags & stale_flag) != 0 ? "" : keyless_error(row, "in a transaction");
    std::string why = route(row, args);
    if (why.empty()) why = pin_group();
    transaction_has_keys_ |= why.empty();
    return why;
}

// A ONCE session belongs to one group, whose number follows the '@' in the session's name. Selects
// that group, and parses the arguments. Returns an error or "".
std::string session::route_once(words args, once_args& into) {
    const std::string_view number = args[1].substr(args[1].rfind('@') + 1);
    select_group(server_->slots().parse_group(number).value_or(1));
    return parse_once_args(args, group_->cluster_id, into, group_->number);
}

// Checks that the command of a ONCE request belongs to the group of its session. `row` is null for
// EXEC. Returns an error or "".
std::string session::check_once_group(const command_row* row, words command) {
    if (row != nullptr && row->first_key == 0) return keyless_error(*row, "with ONCE");
    const bool matches = row != nullptr
                             ? server_->slots().group_of_keys(*row, command) == group_->number
                             : pin_group().empty();
    if (matches) return {};
    return "CROSSSLOT The session belongs to Raft group " + std::to_string(group_->number) +
           ", which does not own all keys of the request: use a session from ONCE BEGIN <key>";
}

// Leaders move routinely to keep the nodes balanced, and some client libraries do not retry after
// CLUSTERDOWN. A request therefore waits for an election or a leadership transfer of normal length.
bool session::waits_for_leader(const raft_group& group) {
    if (group.unsettled_since == raftkit::never || !group.serving || group.removed) return false;
    const options& opts = server_->values();
    const bool waits = raftkit::monotonic_now() - group.unsettled_since <
                       std::min(opts.election_max, opts.request);
    held_back_ |= waits;  // The session is then processed again in each event-loop iteration.
    return waits;
}

}  // namespace kvd
