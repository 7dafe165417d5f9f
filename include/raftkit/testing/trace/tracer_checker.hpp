#pragma once
// Judges what real nodes tell of themselves: the lines of `tracer` (policy/observe/trace.hpp), of
// one node or of many in any order between them. They say less than the lines of the simulator,
// whose checker (checker.hpp) knows logs and votes; so this one has the rules that can be read off
// a node.

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/testing/trace/checker.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

class tracer_checker : public trace_judge {
public:
    // False from the first bad line on.
    bool take(std::string_view text);
    bool take_all(std::string_view text) { return take_lines(*this, text); }

    // How often a span was told.
    u64 spans(std::string_view name) const {
        const auto found = spans_.find(name);
        return found == spans_.end() ? 0 : found->second;
    }

private:
    struct life {  // from `start` to `stopped`, or to the next one
        std::string phase = "recovering";
        bool leads = false, over = true;
        u64 term = 0, commit = 0, applied = 0, first = 0, ticket = 0;
    };
    using place = std::pair<u64, u64>;  // group, and node or term

    void rises(u64& from, u64 to, const char* what) {
        if (to < from)
            broken(trace_rule::rises, std::string(what) + " fell to " + std::to_string(to));
        from = to;
    }

    void role(life& of, place who);
    void phase(life& of);
    void span(life& of);

    std::map<place, life> lives_;
    std::map<place, u64> leaders_;
    std::map<std::string, u64, std::less<>> spans_;
};

inline bool tracer_checker::take(std::string_view text) {
    if (!read(text)) return false;
    const std::string said(now_.event());
    const place who{number("group"), number("node")};
    who_ = {who.second};
    life& of = lives_[who];
    if (said == "start") {
        of = {};
    } else if (of.over) {
        broken(trace_rule::life, said + " event from a node that is down");
    }
    if (said == "role") role(of, who);
    if (said == "phase") phase(of);
    if (said == "span") span(of);
    if (said == "commit") rises(of.commit, number("upto"), "commit");
    if (said == "commit" && of.applied > of.commit) {
        broken(trace_rule::bounds,
               "the commit index is below applied index " + std::to_string(of.applied));
    }
    if (said == "persisted" && word("status") == "ok") rises(of.ticket, number("ticket"), "ticket");
    if (said == "compact") rises(of.first, number("first"), "first");
    if (said == "snapshot" && word("step") == "saved" && number("index") > of.applied) {
        broken(trace_rule::snapshots, "saved a snapshot of entries that were not applied");
    }
    of.over = said == "stopped";
    return ok();
}

inline void tracer_checker::role(life& of, place who) {
    const u64 term = number("term"), leader = number("leader");
    const bool leads = word("role") == "leader";
    if (term < of.term) broken(trace_rule::term_rises, "the term fell to " + std::to_string(term));
    if (leads && leader != who.second)
        broken(trace_rule::roles, "is the leader but follows another node");
    if (leads && of.leads && term != of.term)
        broken(trace_rule::roles, "remains the leader after its term changed");
    of.term = term;
    of.leads = leads;
    if (leader == 0) return;
    const auto known = leaders_.try_emplace({who.first, term}, leader).first;
    if (known->second != leader)
        broken(trace_rule::one_leader, "a second leader in term " + std::to_string(term));
}

inline void tracer_checker::phase(life& of) {
    if (word("from") != of.phase)
        broken(trace_rule::life, "leaves a phase other than its current one, " + of.phase);
    of.phase = word("to");
}

inline void tracer_checker::span(life& of) {
    const std::string name = word("name");
    (void)number("took_ns");
    ++spans_[name];
    if (name == "recover_snapshot" || name == "install") of.applied = number("index");
    if (name != "apply") return;
    // What a machine had at its start is not told.
    const u64 first = number("first");
    if (of.applied != 0 && first != of.applied + 1) {
        broken(trace_rule::machine,
               std::to_string(first) + " is applied after " + std::to_string(of.applied));
    }
    of.applied = number("last");
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
