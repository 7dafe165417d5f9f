// MULTI, EXEC and DISCARD: commands gather on the connection and become one log entry, or one read.

#include <algorithm>

#include "data_commands.hpp"
#include "session.hpp"

namespace kvd {

namespace {
constexpr std::size_t transaction_commands_max = 65536;
}  // namespace

void session::queue_in_transaction(const command_row* row, words args) {
    if (row == nullptr) {
        const command_row* known = find_command(args[0]);
        transaction_failed_ = true;
        return fail(known == nullptr ? unknown_command(args) : wrong_arity(known->name));
    }
    if (row->code == watch_code) return fail("ERR WATCH inside MULTI is not allowed");
    if (row->data == nullptr || (row->flags & no_multi_flag) != 0) {
        transaction_failed_ = true;
        return fail("ERR Command not allowed inside a transaction");
    }
    // As in Redis: what only its words say is found out by EXEC, which goes on with the rest.
    std::string why = server_->is_sharded() ? route_in_transaction(*row, args) : std::string();
    if (why.empty()) why = growth_refusal(*row, args);
    if (!why.empty()) {
        transaction_failed_ = true;
        return fail(why);
    }
    if (transaction_commands_.size() >= transaction_commands_max) {
        transaction_failed_ = true;
        return fail("ERR too many commands in a transaction");
    }
    transaction_bytes_ += entry_writer::bytes_of(args);
    if (transaction_bytes_ > server_->values().value_bytes_max + (1u << 20)) {
        transaction_failed_ = true;
        transaction_commands_ = {};
        return fail("ERR the transaction exceeds the maximum size of a log entry");
    }
    transaction_commands_.push_back(queue_of(*row, args));
    answer().status("QUEUED");
}

void session::begin_transaction() {
    transaction_ = true;
    transaction_failed_ = false;
    transaction_bytes_ = watches_.bytes;
    transaction_commands_.clear();
}

void session::drop_transaction() {
    transaction_ = transaction_failed_ = transaction_has_keys_ = false;
    transaction_commands_.clear();
    release_watches();
}

bool session::transaction_needs_agreement() const {
    return std::any_of(transaction_commands_.begin(), transaction_commands_.end(),
                       [](const queued_command& each) { return needs_agreement(*each.row); });
}

// Selects the transaction's group. Returns true if EXEC has to wait. It may be a write or a read,
// so all earlier requests must complete first.
bool session::exec_waits() {
    if (!requests_.empty()) return true;
    if (server_->is_sharded()) {
        select_group(pinned_group_->number);
        if (transaction_has_keys_ && waits_for_leader(*group_)) return true;
    }
    if (waits_for_reply_memory(expected_reply_bytes(transaction_commands_))) return true;
    return transaction_needs_agreement() && waits_for_agreement();
}

// Returns why EXEC cannot run `commands`, or "".
std::string session::transaction_error(const std::vector<queued_command>& commands) {
    if (transaction_failed_) return "EXECABORT Transaction discarded because of previous errors.";
    if (!commands.empty() && !group_->serving) return loading;
    growth before;  // one command may lengthen what the next one does
    for (const queued_command& each : commands) {
        const std::vector<std::string_view> args = views(each.args);
        std::string why = agreement_error(*each.row, args);
        if (!why.empty() && !group_->leading) return why;
        // There may be less room than when it was queued, or the leader was another node then.
        if (why.empty()) why = growth_refusal(*each.row, args);
        if (!why.empty()) return "EXECABORT Transaction discarded because of: " + why;
        will_append(before, *each.row, args);
    }
    return {};
}

// EXEC: one log entry if anything in it writes or if keys are watched, else one read.
void session::run_transaction() {
    std::vector<queued_command> commands = std::exchange(transaction_commands_, {});
    const auto needs_log = [&](const queued_command& each) {
        return (each.row->flags & write_flag) != 0 ||
               needs_current_time(*each.row, views(each.args));
    };
    const std::string why = transaction_error(commands);
    transaction_ = false;
    if (!why.empty()) {
        fail(why);
    } else if (!watches_.empty() || std::any_of(commands.begin(), commands.end(), needs_log)) {
        start_write(request::what_for::write, &commands, nullptr, {});
        if (!commands.empty())
            requests_.back()->slot = slot_of(*commands[0].row, views(commands[0].args));
    } else if (commands.empty() || (server_->is_sharded() && !transaction_has_keys_)) {
        reply_writer reply = answer();
        reply.array(commands.size());
        for (const queued_command& each : commands)
            group_->run_read(*each.row, views(each.args), reply);
    } else {
        start_read(std::move(commands), true);
    }
    drop_transaction();
}

}  // namespace kvd
