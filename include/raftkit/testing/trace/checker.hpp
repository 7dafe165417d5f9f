#pragma once
// Judges a trace from its text alone: every line must be well-formed and must be a step that Raft
// allows after the lines before it. It shares no code with the nodes that wrote the lines, and asks
// them for no opinion: who led, what is durable where and what is committed follow from the lines.
//
//     trace_checker check;
//     while (std::getline(file, line) && check.take(line)) {}
//     if (!check.ok()) report(check.violation().text());
//         // "line 12: I-1 a node votes once a term: node 2: its vote changed within a term, ..."
//
// The rules are those of simulated runs (check/rules.hpp: Raft, Figures 2, 3 and 8, §5.4.2 and §6).
// Here is what a text needs besides: its fields, and the order of a node's lines. The lines are
// described in trace/writer.hpp.

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/testing/check/rules.hpp>
#include <raftkit/testing/trace/line.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// Which rule a line breaks. The tests inject a defect for each.
namespace trace_rule {
using namespace raft_rule;
inline constexpr const char* syntax = "a line is well-formed";
inline constexpr const char* life = "a node speaks between its start and its crash";
}  // namespace trace_rule

struct trace_verdict {
    u64 line = 0;  // from 1; 0: none
    const char* rule = nullptr;
    std::string what;

    std::string text() const {
        if (rule == nullptr) return "";
        return "line " + std::to_string(line) + ": " + rule + ": " + what;
    }
};

// Every line of a trace, until one is bad.
template <class Checker>
bool take_lines(Checker& judge, std::string_view text) {
    while (judge.ok() && !text.empty()) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        judge.take(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return judge.ok();
}

// What the judges of traces share: the line at hand, and the verdict. A missing or misshapen field
// is a syntax error.
class trace_judge {
public:
    bool ok() const noexcept { return verdict_.rule == nullptr; }
    const trace_verdict& violation() const noexcept { return verdict_; }
    u64 lines() const noexcept { return line_; }

protected:
    // False if the line does not parse, or a former one was bad.
    bool read(std::string_view text) {
        if (!ok()) return false;
        ++line_;
        who_ = {};
        fields_read_ = 1;  // the event itself
        result<trace_line> parsed = trace_line::parse(text);
        if (parsed) now_ = std::move(*parsed);
        if (!parsed) {
            broken(trace_rule::syntax, std::string(parsed.why().where) + " at column " +
                                           std::to_string(parsed.why().detail));
        }
        return ok();
    }
    const trace_field& field(std::string_view name, trace_kind kind) {
        static const trace_field none;
        const trace_field* found = now_.find(name);
        ++fields_read_;
        if (found != nullptr && found->kind == kind) return *found;
        broken(trace_rule::syntax,
               "field " + std::string(name) + " is missing or has the wrong type");
        return none;
    }
    u64 number(std::string_view name) { return field(name, trace_kind::number).number; }
    const std::string& word(std::string_view name) { return field(name, trace_kind::word).word; }
    const std::vector<u64>& list(std::string_view name) {
        return field(name, trace_kind::list).list;
    }
    void broken(const char* rule, const std::string& what) {
        if (ok()) verdict_ = {line_, rule, (who_ ? "node " + words(who_) + ": " : "") + what};
    }

    trace_line now_;
    node_id who_;
    std::size_t fields_read_ = 0;
    trace_verdict verdict_;

private:
    u64 line_ = 0;
};

class trace_checker : public trace_judge {
public:
    // False from the first bad line on; later lines are not looked at.
    bool take(std::string_view text);
    bool take_all(std::string_view text) { return take_lines(*this, text); }

    index_t committed() const noexcept { return rules_.committed(); }
    std::size_t terms_led() const noexcept { return rules_.terms_led(); }

private:
    struct life {  // of a node, as far as it has been written
        bool spoke = false;
        ticket durable;
    };

    bool has(std::string_view name) const noexcept { return now_.find(name) != nullptr; }
    log_id position(std::string_view index = "index", std::string_view term = "term") {
        return {{number(index)}, {number(term)}};
    }
    hard_state hard() { return {{number("term")}, {number("vote")}, {}}; }
    configuration members();

    void event();
    bool life_event(std::string_view name);
    void persist();
    void take_entries(ghost_batch& batch);
    void durable();
    void state();
    void promise(std::string_view name);
    void shelf();

    std::map<node_id, life> lives_;
    raft_rules rules_{{}};
};

inline bool trace_checker::take(std::string_view text) {
    if (!read(text)) return false;
    event();
    if (ok() && !rules_.ok()) {
        verdict_ = {lines(), rules_.broken_rule(), std::string(rules_.what())};
    }
    if (ok() && fields_read_ != now_.fields().size()) {
        broken(trace_rule::syntax, "the line has a field that its event does not allow");
    }
    return ok();
}

inline void trace_checker::event() {
    const std::string name(now_.event());
    if ((name == "boot") != (lines() == 1)) {
        return broken(trace_rule::syntax, "boot must be the first line, and may appear only once");
    }
    if (name == "boot") {
        rules_ = raft_rules(members());
        rules_.hears_all();
        return;
    }
    if (name == "backup") {
        if (lines() != 2) return broken(trace_rule::syntax, "backup must be the second line");
        const log_id last = position();
        if (last.index.value > 1'000'000)
            return broken(trace_rule::syntax, "the backup's index is too large");
        return rules_.begins_from_backup(last);
    }
    who_ = {number("node")};
    if (!who_) return broken(trace_rule::syntax, "the event names no node");
    if (life_event(name)) return;
    if (!rules_.of(who_).up)
        return broken(trace_rule::life, name + " event from a node that is down");
    bool& spoke = lives_[who_].spoke;
    spoke = spoke || name != "shelf";  // a repair looks there first
    if (name == "members") return rules_.spell_members(who_, position(), members());
    if (name == "persist") return persist();
    if (name == "durable") return durable();
    if (name == "compact") return rules_.compacting(who_, position());
    if (name == "state") return state();
    if (name == "in_force") return rules_.check_in_force(who_, members());
    if (name == "ask" || name == "grant" || name == "ack") return promise(name);
    if (name == "restore") return rules_.restored(who_, position());
    if (name == "shelf") return shelf();
    if (name == "rotten") return rules_.rotted(who_, {{{number("index")}, {}}, 0});
    if (name == "apply") {
        const log_id at = position();
        const u64 sum = number("sum");
        rules_.check_commit(who_);
        rules_.pass_silent(who_, at.index.previous());
        return rules_.applied(who_, at, sum);
    }
    if (name == "publish" || name == "remove") {
        snapshot_meta meta;
        meta.id = {position(), number("nonce")};
        if (name == "remove") return rules_.removed(who_, meta.id);
        if (word("origin") != "captured") meta.origin = snapshot_origin::installed;
        return rules_.published(who_, meta);
    }
    broken(trace_rule::syntax, "no such event: " + name);
}

inline configuration trace_checker::members() {
    configuration made;
    const auto add = [&](std::string_view name, member_role member::*half, member_role role) {
        for (const u64 id : list(name)) {
            auto at = std::find_if(made.members.begin(), made.members.end(),
                                   [id](const member& each) { return each.id.value >= id; });
            if (at == made.members.end() || at->id.value != id) {
                at = made.members.insert(at, {{id}, member_role::none, member_role::none, 0, {}});
            }
            if ((*at).*half != member_role::none) {
                broken(trace_rule::syntax, "member " + std::to_string(id) + " is listed twice");
            }
            (*at).*half = role;
        }
    };
    add("voters", &member::role, member_role::voter);
    add("old", &member::old_role, member_role::voter);
    add("learners", &member::role, member_role::learner);
    made.joint = has("old") && !now_.find("old")->list.empty();
    return made;
}

// A start may stand before what is recovered or after it; anything else comes later.
inline bool trace_checker::life_event(std::string_view name) {
    life& now = lives_[who_];
    const bool up = rules_.of(who_).up;
    if (name == "start") {
        if (now.spoke) broken(trace_rule::life, "starts a second time without a crash in between");
        rules_.started(who_);
    } else if (name == "recover" || name == "repair") {
        if (now.spoke) broken(trace_rule::life, "recovers while it is already running");
        const hard_state kept = hard();
        const log_id base = position("base", "base_term"), last = position("last", "last_term");
        now.durable = {};
        name == "recover" ? rules_.recovered(who_, kept, base, last)
                          : rules_.repaired(who_, kept, base, last);
    } else if (name == "damage" || name == "empty") {
        if (up) broken(trace_rule::life, "its disk is corrupted or wiped while it is running");
        name == "damage" ? rules_.damaged(who_) : rules_.emptied(who_);
        if (name == "empty") now = {};
    } else if (name == "swap") {
        if (up) broken(trace_rule::life, "changes its disk while it is running");
        rules_.swapped(who_);
        now = {};
    } else if (name == "forget") {
        rules_.forgotten(who_);
    } else if (name == "crash") {
        if (!up) broken(trace_rule::life, "crashes while it is already down");
        rules_.check_commit(who_);
        rules_.crashed(who_);
        now.spoke = false;
    } else {
        return false;
    }
    return true;
}

inline void trace_checker::persist() {
    ghost_batch batch = rules_.ask(who_, {number("ticket")});
    if (has("reset")) rules_.ask_reset(who_, batch, position("reset", "reset_term"));
    if (has("term")) rules_.ask_hard(who_, batch, hard());
    if (has("first")) take_entries(batch);
    if (ok()) rules_.asked(who_, std::move(batch));
}

inline void trace_checker::take_entries(ghost_batch& batch) {
    const u64 first = number("first");
    const std::vector<u64>&terms = list("terms"), &kinds = list("kinds"), &sums = list("sums");
    if (terms.empty() || terms.size() != kinds.size() || terms.size() != sums.size()) {
        return broken(trace_rule::syntax, "terms, kinds and sums differ in length");
    }
    for (std::size_t each = 0; each < terms.size() && rules_.ok(); ++each) {
        const log_id at{{first + each}, {terms[each]}};
        const auto kind = static_cast<entry_kind>(kinds[each]);
        if (kinds[each] > 255 || !is_entry(static_cast<u8>(kind))) {
            return broken(trace_rule::syntax, "unknown entry kind " + std::to_string(kinds[each]));
        }
        if (kind == entry_kind::membership && !rules_.spelt(at)) {
            return broken(trace_rule::syntax,
                          "no members line precedes the membership entry " + words(at));
        }
        rules_.ask_entry(who_, batch, at, kind, sums[each]);
    }
}

inline void trace_checker::durable() {
    ticket& before = lives_[who_].durable;
    const ticket upto{number("ticket")};
    if (upto <= before) {
        broken(trace_rule::tickets,
               "ticket " + words(upto) + " is reported durable after ticket " + words(before));
    }
    before = upto;
    rules_.check_commit(who_);
    rules_.durable(who_, upto);
}

inline void trace_checker::state() {
    core::status next;
    const std::string& role = word("role");
    const std::array roles{role_kind::follower, role_kind::pre_candidate, role_kind::candidate,
                           role_kind::leader};
    const auto* const known = std::find_if(roles.begin(), roles.end(),
                                           [&](role_kind each) { return role == name_of(each); });
    if (known == roles.end()) return broken(trace_rule::syntax, "no such role: " + role);
    next.role = *known;
    next.term = {number("term")};
    next.leader = {number("leader")};
    next.first = {number("first")};
    next.last = {number("last")};
    next.commit = {number("commit")};
    next.applied = {number("applied")};
    if (ok()) rules_.observe(who_, next);
}

inline void trace_checker::promise(std::string_view name) {
    const node_id to{number("to")};
    const term_t term{number("term")};
    // A node's commit index may be written before the batch that it speaks of: it is looked at now.
    rules_.check_commit(who_);
    if (name == "ask") return rules_.asks_for_votes(who_, term);
    if (name == "grant") return rules_.grants(who_, to, term);
    rules_.acknowledges(who_, to, term, {number("match")});
}

inline void trace_checker::shelf() {
    const std::vector<u64>&indexes = list("indexes"), &terms = list("terms"),
          &nonces = list("nonces");
    if (indexes.size() != terms.size() || indexes.size() != nonces.size()) {
        return broken(trace_rule::syntax, "indexes, terms and nonces differ in length");
    }
    std::vector<snapshot_meta> all(indexes.size());
    for (std::size_t at = 0; at < all.size(); ++at) {
        all[at].id = {{{indexes[at]}, {terms[at]}}, nonces[at]};
    }
    rules_.listed(who_, all);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
