#pragma once
// Wraps the user's transport and policies for a simulated node.
//
//   node ─▶ delayed_transport::send ─▶ network: loss, delay, partitions ─▶ Transport::send ─▶ peer

#include <memory>
#include <string>
#include <utility>

#include <raftkit/base/error_text.hpp>
#include <raftkit/testing/simulation/shared.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

inline constexpr const char* wipe_advice =
    "The function passed to use::wipe must erase everything that the node keeps outside "
    "simulated_host::files(). Every component must be able to start without data or a "
    "configuration.";

// The state that the simulation keeps for a node across its restarts.
struct member_state {
    shared* in;
    node_id id;
    sim_disk disk;
    std::shared_ptr<sim_workshop> work{};
    hard_state promised{};  // the last vote that the node granted to a peer
    std::string trouble{};  // the last problem that the node reported
    index_t applied{};      // the last entry that the state of the node's state machine includes
    // True from the call of the use::wipe function until the node has started again.
    bool must_start_empty = false;
    // The last position that a transactional state machine has promised to keep in a power cut.
    index_t synced_state{};

    simulated_host host() { return {id, disk, work}; }
};

// Passes each message through the simulated network before the user's transport sends it. The class
// derives from that transport so that the node still detects its optional members.
template <class Transport>
class delayed_transport : public Transport {
    static_assert(raftkit::detail::diagnose_transport<Transport>::checked);

public:
    delayed_transport(Transport&& inner, member_state& of)
        : Transport(std::move(inner)), member_(&of) {}

    void send(const envelope& mail) noexcept {
        if (member_->disk.crashed()) return;
        const auto* vote = std::get_if<vote_reply>(&mail.body);
        if (vote != nullptr && vote->granted && !vote->pre) {
            member_->promised.term = vote->term;
            member_->promised.voted_for = mail.peer;
        }
        member_->in->net.send(member_->id, mail);
    }
    void send(const bulk_envelope& mail) noexcept {
        if (!member_->disk.crashed()) member_->in->net.send(member_->id, mail);
    }
    void send_note(const core::note_envelope& mail) noexcept
        requires raftkit::need::transport_send_note<Transport>
    {
        if (!member_->disk.crashed()) member_->in->net.send_note(member_->id, mail);
    }
    void pass_on([[maybe_unused]] const core::note_envelope& mail) noexcept {
        Transport& inner = *this;
        if constexpr (raftkit::need::transport_send_note<Transport>) inner.send_note(mail);
        if constexpr (requires { inner.flush(); }) inner.flush();
    }
    void pass_on(const parcel& mail) noexcept {
        Transport& inner = *this;
        if (mail.letter() != nullptr) inner.send(*mail.letter());
        if (mail.bulk() != nullptr) inner.send(*mail.bulk());
        if constexpr (requires { inner.flush(); }) inner.flush();
    }

private:
    member_state* member_;
};

inline void report_incomplete_wipe(member_state& of) {
    of.in->log.fail("An incomplete wipe: " + node_name(of.id) + " started with old data.",
                    wipe_advice);
}

inline void record(member_state& of, const role_changed& now) {
    if (now.role == role_kind::leader)
        of.in->log.event(node_name(of.id) + " leads in term " + words(now.term));
}
inline void record(member_state& of, const snapshot_published& made) {
    const bool received = made.origin == snapshot_origin::installed;
    ++(received ? of.in->log.counts.installs : of.in->log.counts.snapshots);
    of.in->log.event(of.id, lane_row::snapshot, received ? "received" : "saved",
                     node_name(of.id) + (received ? " receives" : " saves") +
                         " the snapshot of entry " + words(made.id.at.index));
}
inline void record(member_state& of, const snapshot_failed& failed) {
    if (failed.why.code == errc::cancelled) return;
    of.trouble =
        std::string("could not ") + name_of(failed.use) + " a snapshot: " + to_string(failed.why);
}
// The simulation never corrupts synced data, so any corruption is a bug. Fail at once, because the
// node could hide it by falling back to an older snapshot.
inline void record(member_state& of, const damage_found& found) {
    if (of.must_start_empty) return report_incomplete_wipe(of);
    const std::string file = found.what.file.empty() ? "" : " in " + found.what.file;
    of.in->log.fail("Data that " + node_name(of.id) + " had stored is lost or unreadable" + file +
                        ": " + raftkit::detail::corruption_text(found.what.where) + ".",
                    std::string(sync_advice) +
                        " The state machine must be able to read every snapshot that it writes.");
}

template <class Observer>
struct recording_observer {
    member_state* of;
    Observer* users = nullptr;  // set once the policies have been moved into the node

    template <raftkit::detail::known_event Event>
    void on(const Event& what) noexcept {
        if (of->disk.crashed()) return;
        if constexpr (requires { record(*of, what); }) record(*of, what);
        tell(*users, what);
    }
};

// Wraps the user's policies and replaces their executors, because threads would make a run
// nondeterministic.
template <class Policies>
struct watched_policies : Policies {
    static_assert(raftkit::detail::diagnose_policies<Policies>::checked);

    watched_policies(Policies&& users, member_state& of, bool applies_off_loop)
        : Policies(std::move(users)), work_on(of.work), observer{&of} {
        if (applies_off_loop || of.in->options.node.apply_off_loop)
            apply_on = sim_apply_thread(of.work);
        of.work->apply_max = of.work->job_max / 2;
    }
    void connect_observer() noexcept { observer.users = &static_cast<Policies&>(*this).observer; }

    sim_apply_thread apply_on{};
    sim_executor work_on;
    recording_observer<std::remove_reference_t<decltype(Policies::observer)>> observer;
};

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
