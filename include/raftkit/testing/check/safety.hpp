#pragma once
// The judge of simulated runs. It is notified of every batch given to a disk, every completion,
// every message that leaves, every state of a core, every applied entry and every snapshot, and
// feeds the rules of Raft (check/rules.hpp). What a trace does not say is checked here alone:
// contents of messages, of snapshots and of machines, replies to clients, and limits of bytes.

#include <array>
#include <unordered_map>

#include <raftkit/core/message.hpp>
#include <raftkit/core/options.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/testing/check/rules.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

class safety : public raft_rules {
public:
    using raft_rules::raft_rules;
    // What a core may hold at most (I-12).
    void limit(const core::options& numbers) noexcept;
    index_t acknowledged() const noexcept { return acknowledged_; }

    void failed(node_id who) { nodes_[who].failed = true; }
    /// Records that the node's apply thread may have received the entries up to `last`. The thread
    /// may still acknowledge those after a later write has failed.
    void applies_in_background(node_id who, index_t last) {
        if (!nodes_[who].failed) nodes_[who].applying = last;
    }
    void persisting(node_id who, const persist_batch& wanted);
    void compacting(node_id who, const log_base& upto);
    void sending(node_id from, const envelope& mail);
    // After every input of a core, before its effects are looked at.
    void observe(node_id who, const core::status& now) { check_status(who, now, false); }
    /// Checks the status of a whole node, which may still be loading its snapshot.
    void observe(node_id who, const node_status& now) {
        check_status(who, now, is_loading(who, now));
    }

    // --- machine
    void applied(node_id who, const entry_view& entry) {
        raft_rules::applied(who, entry.at, cached_sum(entry));
    }
    void applied_command(node_id who, const entry_view& entry);
    // The same for a command in a frame; then executes() if the machine inside was given it.
    void applied_framed(node_id who, const entry_view& entry);
    void executes(node_id who, index_t at, byte_span command);
    // Its table of requests behind that entry.
    void remembers(node_id who, index_t at, u64 table);
    // The status says what is applied: no command may be missing.
    void check_applied(node_id who);
    // The digest of a machine that has applied everything up to `at`.
    void digest(node_id who, index_t at, u64 value);
    void acknowledged(node_id who, log_id at);
    void acknowledged_command(node_id who, index_t at, byte_span body);

    // The machine became another one by the entry at `at`, known by `name`.
    void replaced(node_id who, log_id at, u64 name, u64 digest_now);

    // Was a command with this body ever applied? Bodies are unique.
    bool executed(byte_span body) const { return executed_.contains(hash_of(body)); }
    bool has_replaced(u64 name) const { return executed_.contains(name); }

    // --- snapshots
    void published(node_id who, const snapshot_meta& meta) {
        raft_rules::published(who, meta);
        check_contents(who, meta);
    }
    void listed(node_id who, const std::vector<snapshot_meta>& all) {
        raft_rules::listed(who, all);
        for (const snapshot_meta& each : all) check_contents(who, each);
    }
    // The state that a snapshot of `at` turned out to hold, and the last command in it.
    void stored(node_id who, log_id at, index_t command, u64 digest_now);

private:
    using hash_cache = std::array<std::pair<std::string, u64>, 64>;
    // Returns hash_of(bytes). Every node stores and applies the same entries, and comparing a
    // body with a recent one is much faster than hashing it.
    static u64 cached_hash(hash_cache& cache, index_t at, byte_span bytes) {
        auto& [body, hash] = cache[at.value % cache.size()];
        if (body.empty() || body != as_text(bytes)) {
            body = as_text(bytes);
            hash = hash_of(bytes);
        }
        return hash;
    }
    u64 cached_hash(const entry_view& entry) {
        return cached_hash(recent_bodies_, entry.at.index, entry.body);
    }
    // Returns sum_of(entry).
    u64 cached_sum(const entry_view& entry) {
        return cached_hash(entry) + static_cast<u64>(entry.kind);
    }
    void execute(node_id who, u64 what, index_t at, const char* rule = raft_rule::executed);
    void check_contents(node_id who, const snapshot_meta& meta);
    void check_members(node_id who, const char* of, index_t at, const configuration& members);
    bool is_loading(node_id who, const node_status& now);
    void check_status(node_id who, const core::status& now, bool loading);
    void check_peers(node_id who, const core::status& now);
    void check_memory(node_id who, const core::status& now);
    void check_append(node_id from, const append_request& append);
    void check_done(node_id from, const snapshot_done& done);

    std::vector<std::pair<u64, bool>> digests_;  // by index: value, known
    std::map<snapshot_id, digest128, bool (*)(snapshot_id, snapshot_id) noexcept> contents_{older};
    // Hashes of applied commands and names of states, and where they stand in the log.
    std::unordered_map<u64, index_t> executed_;
    struct framed_entry {
        bool executed = false;
        std::optional<u64> table;
    };
    std::unordered_map<u64, framed_entry> framed_;  // by index
    hash_cache recent_bodies_{}, recent_commands_{};
    index_t acknowledged_;
    u64 changes_seen_ = 0;
    u64 inflight_bytes_max_ = ~u64{0}, tail_bytes_max_ = ~u64{0}, uncommitted_bytes_max_ = ~u64{0};
};

inline void safety::persisting(node_id who, const persist_batch& wanted) {
    ghost_batch batch = ask(who, wanted.id);
    if (wanted.reset != nullptr) {
        const index_t at = wanted.reset->at.index;
        ask_reset(who, batch, wanted.reset->at);
        if (at) check_members(who, "a reset", at, wanted.reset->members);
    }
    if (wanted.hard != nullptr) ask_hard(who, batch, *wanted.hard);
    for (const run_view& entries : wanted.append) {
        index_t expected = entries.first;
        for (const entry_view entry : entries) {
            const index_t index = entry.at.index;
            if (entry.at != log_id{expected, entries.term}) {
                broken(raft_rule::gapless, who, "the entries of a run are not consecutive", index);
            }
            if (entry.kind == entry_kind::membership) {
                result<configuration> members = decode_configuration(entry.body);
                if (!members)
                    return broken(raft_rule::changes, who, "a membership entry cannot be decoded",
                                  index);
                spell_members(who, entry.at, std::move(*members));
            }
            ask_entry(who, batch, entry.at, entry.kind, cached_sum(entry));
            if (!ok()) return;
            expected = expected.next();
        }
    }
    if (wanted.peers != nullptr) {
        batch.joined = wanted.peers->joined;
        batch.newcomer = wanted.peers->newcomer;
        batch.met.emplace();
        for (const auto& known : wanted.peers->incarnations) batch.met->push_back(known.first);
    }
    batch.lifts = wanted.fence != nullptr && !wanted.fence->at_damage;
    asked(who, std::move(batch));
}

inline void safety::compacting(node_id who, const log_base& upto) {
    raft_rules::compacting(who, upto.at);
    // A node that joined without a list does not know what was in force before the first membership
    // entry.
    if (!upto.members.members.empty())
        check_members(who, "a compaction", upto.at.index, upto.members);
}

inline void safety::check_members(node_id who, const char* of, index_t at,
                                  const configuration& members) {
    if (!ok() || at > committed()) return;
    const configuration& truth = committed_members(at);
    if (truth == members) return;
    broken(raft_rule::snapshots, who,
           std::string(of) + " has the configuration " + words(members) + " from index " +
               words(members.index) + " instead of " + words(truth) + " from index " +
               words(truth.index),
           at);
}

inline void safety::check_contents(node_id who, const snapshot_meta& meta) {
    check_members(who, "a snapshot", meta.id.at.index, meta.members);  // known bug 37
    const auto [known, fresh] = contents_.try_emplace(meta.id, meta.digest);
    if (!fresh && known->second != meta.digest) {
        broken(raft_rule::snapshots, who, "two snapshots with the same id have different contents",
               meta.id.at.index);
    }
}

inline void safety::limit(const core::options& numbers) noexcept {
    const u64 message =
        std::max<u64>(numbers.message_bytes_max, numbers.command_bytes_max) + record_header_bytes;
    inflight_bytes_max_ = numbers.inflight_bytes_max + message;  // one may cross the limit
    // A follower takes what is not committed beyond its own limit: those of its leader bound that.
    // In one process a message keeps the whole block into which its leader has loaded a window.
    tail_bytes_max_ = numbers.tail_bytes_max + inflight_bytes_max_ + block_bytes +
                      std::min(numbers.uncommitted_bytes_max, numbers.tail_bytes_max);
    // Barriers, changes and headers are not held back. They are small.
    uncommitted_bytes_max_ = numbers.uncommitted_bytes_max + 4096;
}

// A node reports 0 as its snapshot index and applied index until it has loaded its snapshot. If it
// fails or is closed before then, it keeps reporting 0.
inline bool safety::is_loading(node_id who, const node_status& now) {
    if (now.applied) return false;
    if (now.phase == node_phase::restoring || now.phase == node_phase::needs_install) return true;
    const bool had_state = nodes_[who].seen && nodes_[who].seen->applied;
    return !had_state && (now.phase == node_phase::failed || now.phase == node_phase::stopped);
}

inline void safety::check_status(node_id who, const core::status& now, bool loading) {
    // Whether its last words of that kind reached the disk, only a node that starts can tell.
    if (!nodes_[who].seen) nodes_[who].durable.joined = now.joined;
    if (now.stable > now.last)
        broken(raft_rule::bounds, who, "the durable index exceeds the last index", now.stable);
    // Who lost his snapshots waits for one of the leader's.
    if (now.first > now.snapshot.next() && !now.needs_install && !loading)
        broken(raft_rule::compaction, who, "there is a gap between the snapshot and the log",
               now.first);
    check_memory(who, now);
    if (now.role == role_kind::leader) check_peers(who, now);
    raft_rules::observe(who, now);
    // A leader to come must find it wherever it asks. Who is only in the old half of a joint
    // configuration may be gone already.
    const u64 known = changes_ + acknowledged_.value;  // both only rise
    if (!acknowledged_ || std::exchange(changes_seen_, known) == known) return;
    const u64 chain = committed_[acknowledged_.value - 1].chain;
    if (!majority(members_now(), &member::role, has_durably(acknowledged_, chain))) {
        broken(raft_rule::quorum, who, "a majority lacks an acknowledged entry", acknowledged_);
    }
}

inline void safety::check_peers(node_id who, const core::status& now) {
    const ghost_node& node = nodes_[who];
    const bool still =
        node.seen && node.seen->role == role_kind::leader && node.seen->term == now.term;
    for (u32 slot = 0; slot < now.peer_count; ++slot) {
        const core::peer_status& peer = now.peers[slot];
        const ghost_node& holder = nodes_[peer.id];
        // Most keep their slot. Removed: forgotten with its name. Replaced: what its disk held is
        // gone.
        for (u32 other = 0; still && other < node.seen->peer_count; ++other) {
            const core::peer_status& was = node.seen->peers[(slot + other) % node.seen->peer_count];
            if (was.id != peer.id) continue;
            const bool member = was.role != member_role::none && peer.role != member_role::none;
            if (peer.match < was.match && member && !holder.held) {
                broken(raft_rule::rises, who,
                       "the match index of node " + words(peer.id) + " fell from " +
                           words(was.match) + " to " + words(peer.match));
            }
            break;
        }
        if (peer.id == who) continue;
        if (peer.match >= peer.next)
            broken(raft_rule::bounds, who, "a peer's match index is not below its next index",
                   peer.match);
        if (peer.inflight_bytes > inflight_bytes_max_)
            broken(raft_rule::limits, who, "the data in flight to a peer exceeds the limit",
                   peer.inflight_bytes);
        if (holder.durable.hard.term > now.term) continue;  // a later leader may have cut it
        if (peer.match >                                    // known bugs 21, 22
            std::max({holder.durable.log.last_index(), holder.newest_snapshot(), holder.held})) {
            broken(raft_rule::bounds, who, "a peer's match index exceeds what the peer has stored",
                   peer.match);
        }
    }
}

inline void safety::check_memory(node_id who, const core::status& now) {
    if (now.tail_bytes > tail_bytes_max_)
        broken(raft_rule::limits, who, "the in-memory log exceeds its size limit", now.tail_bytes);
    if (now.role != role_kind::leader) return;
    ghost_node& node = nodes_[who];
    const bool began =
        !node.seen || node.seen->role != role_kind::leader || node.seen->term != now.term;
    if (began) node.inherited_bytes = now.uncommitted_bytes;
    if (now.uncommitted_bytes > std::max(uncommitted_bytes_max_, node.inherited_bytes + 4096)) {
        broken(raft_rule::limits, who, "the uncommitted entries exceed their size limit",
               now.uncommitted_bytes);
    }
}

}  // namespace testing

RAFTKIT_NAMESPACE_END

#include <raftkit/testing/check/safety/machine.hpp>
#include <raftkit/testing/check/safety/wire.hpp>
