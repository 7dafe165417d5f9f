#pragma once
// The checkers of a simulated run, with a trace beside them: whatever they are told is also
// written, if somebody asked for it. Traces that the offline checker accepts are thus those of the
// same runs that the online checkers judge, from the same hooks, but judged from text alone.
//
//     trace_of_run wanted(writer);            // in the thread that makes and runs the cluster
//     cluster(draw_swarm(seed)).run();

#include <vector>

#include <raftkit/testing/check/safety.hpp>
#include <raftkit/testing/trace/writer.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline thread_local trace_writer* trace_wanted = nullptr;

class trace_of_run {
public:
    explicit trace_of_run(trace_writer& to) noexcept { trace_wanted = &to; }
    trace_of_run(trace_of_run&&) = delete;
    ~trace_of_run() { trace_wanted = nullptr; }
};

// The same functions as the checker's; each call goes on to it.
class witness : public safety {
public:
    explicit witness(configuration bootstrap) : safety(bootstrap), to_(trace_wanted) {
        hears_all();
        if (to_ != nullptr) to_->boot(bootstrap);
    }

    void started(node_id who) { both(&trace_writer::start, &safety::started, who); }
    void crashed(node_id who) { both(&trace_writer::crash, &safety::crashed, who); }
    void damaged(node_id who) { both(&trace_writer::damage, &safety::damaged, who); }
    void emptied(node_id who) { both(&trace_writer::empty, &safety::emptied, who); }
    void swapped(node_id who) { both(&trace_writer::swap_disks, &safety::swapped, who); }
    void begins_from_backup(log_id at) {
        if (to_ != nullptr) to_->backup(at);
        safety::begins_from_backup(at);
    }
    /// Ignores all further events of the nodes, and ends the trace.
    void stop_listening() noexcept {
        to_ = nullptr;
        listens_ = false;
    }
    void forgotten(node_id who) { both(&trace_writer::forget, &safety::forgotten, who); }
    void recovered(node_id who, const hard_state& hard, log_id base, log_id last) {
        both(&trace_writer::recover, &safety::recovered, who, hard, base, last);
    }
    void repaired(node_id who, const hard_state& hard, log_id base, log_id last) {
        both(&trace_writer::repair, &safety::repaired, who, hard, base, last);
    }
    void persisting(node_id who, const persist_batch& batch) {
        both(&trace_writer::persist, &safety::persisting, who, batch);
    }
    void durable(node_id who, ticket upto) {
        both(&trace_writer::durable, &safety::durable, who, upto);
    }
    void compacting(node_id who, const log_base& upto) {
        if (to_ != nullptr) to_->compact(who, upto.at);
        safety::compacting(who, upto);
    }
    void sending(node_id from, const envelope& mail) {
        both(&trace_writer::send, &safety::sending, from, mail);
    }
    /// `Status` is core::status or node_status.
    template <class NodeStatus>
    void observe(node_id who, const NodeStatus& now) {
        if (to_ != nullptr) to_->state(who, now);
        if (listens_) safety::observe(who, now);
    }
    void check_in_force(node_id who, const configuration& members) {
        both(&trace_writer::in_force, &safety::check_in_force, who, members);
    }
    void applied(node_id who, const entry_view& entry) {
        if (to_ != nullptr && entry.kind == entry_kind::command) to_->apply(who, entry);
        safety::applied(who, entry);
    }
    void applied_command(node_id who, const entry_view& entry) {
        both(&trace_writer::apply, &safety::applied_command, who, entry);
    }
    void applied_framed(node_id who, const entry_view& entry) {
        both(&trace_writer::apply, &safety::applied_framed, who, entry);
    }
    void published(node_id who, const snapshot_meta& meta) {
        both(&trace_writer::publish, &safety::published, who, meta);
    }
    void removed(node_id who, snapshot_id id) {
        both(&trace_writer::remove, &safety::removed, who, id);
    }
    void rotted(node_id who, snapshot_id id) {
        if (to_ != nullptr) to_->rotten(who, id.at.index);
        safety::rotted(who, id);
    }
    void listed(node_id who, const std::vector<snapshot_meta>& all) {
        both(&trace_writer::shelf, &safety::listed, who, all);
    }
    void restored(node_id who, log_id at) {
        both(&trace_writer::restore, &safety::restored, who, at);
    }

private:
    template <class Line, class Rules, class... Given>
    void both(Line line, Rules rules, node_id who, const Given&... given) {
        if (to_ != nullptr) (to_->*line)(who, given...);
        if (listens_) (this->*rules)(who, given...);
    }

    trace_writer* to_;
    bool listens_ = true;
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
