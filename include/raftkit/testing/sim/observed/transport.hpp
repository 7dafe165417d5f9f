#pragma once
// The transport of a simulated node. It fails the run if the node sends a message that the peer's
// software version cannot read (I-16 in testing/README.md).

#include <string>
#include <utility>

#include <raftkit/concepts/transport.hpp>
#include <raftkit/core/snapshot_meta.hpp>
#include <raftkit/node/detail/requests/forwarded_range.hpp>
#include <raftkit/testing/sim/coverage.hpp>
#include <raftkit/testing/sim/observed/witness.hpp>

RAFTKIT_NAMESPACE_BEGIN

class poller;

namespace testing {

/// Returns true if the message carries a configuration above feature level 1, which version 0.1
/// rejects.
inline bool names_level_2(const envelope& mail) {
    if (const auto* request = std::get_if<append_request>(&mail.body))
        return names_level_2(request->entries);
    const auto* offer = std::get_if<snapshot_offer>(&mail.body);
    return offer != nullptr && decode_snapshot_meta(offer->meta.bytes())->members.level > 1;
}

/// Returns a short description of an extension message for the simulation's log.
inline std::string note_words(const core::note& said) {
    const auto numbered = [](const char* name, u64 number) {
        return name + std::to_string(number % 1000);
    };
    const raftkit::detail::overloaded print{
        [](const core::about&) { return std::string("about"); },
        [&](const core::read_ask& m) { return numbered("read_ask ", m.number); },
        [&](const core::read_tell& m) {
            return numbered("read_tell ", m.number) + " " +
                   (m.status == errc::ok ? words(m.index) : name_of(m.status));
        },
        [&](const core::pass_ask& m) { return numbered("pass_ask ", m.number); },
        [&](const core::pass_tell& m) {
            return numbered("pass_tell ", m.number) + " " + words(m.index) + " " +
                   name_of(m.status);
        }};
    return raftkit::detail::dispatch(said, print);
}

/// Returns true if `message` forwards at least one command, and each has a request id.
inline bool has_request_ids(const core::pass_ask& message) noexcept {
    const auto has_id = [](byte_span entry) {
        any_member::request_key key;
        return raftkit::detail::read_command_frame(entry, key) && !key.session.empty();
    };
    raftkit::detail::range_reader rest(message.number, message.entry.bytes());
    if (!rest.has_item()) return has_id(message.entry.bytes());
    RAFTKIT_MARK(sim_forwarded_range);
    while (rest.has_item() && has_id(rest.bytes())) rest.next();
    return !rest.has_item();
}

/// Connects a simulated node to the simulated network.
///
/// Outgoing messages are held until the node's poll() returns, when the checker has seen all the
/// state that they depend on. A crashed process sends nothing. As on a real connection, a peer's
/// announcement of its capabilities is delivered before its other messages.
class sim_transport {
public:
    explicit sim_transport(witness_handle by) : witness_(std::move(by)) {}

    result<void> open(const identity& who, completion_port) {
        begin_again(who.incarnation);
        return {};
    }
    void begin_again(u64 incarnation) noexcept {
        witness_->incarnation = incarnation;
        // The autopilot needs a transport that rejects and reports a peer whose data directory
        // differs from the one known for its node id.
        const bool checks = witness_->in->plan.checks_directories || witness_->in->plan.heals;
        witness_->in->net.attach(
            witness_->id, {witness_.get(), &on_message, incarnation, capabilities_,
                           &on_extension_message, &on_connection_refused,
                           checks ? &accepts_incarnation : nullptr, &on_incarnation_rejected,
                           &on_progress, &rejection_details, &take_details, &claim, &take_claim});
    }
    void use_evidence(raftkit::detail::directory_evidence& shared) noexcept {
        witness_->evidence = &shared;
    }
    void know(node_id peer, u64 incarnation) noexcept { witness_->known[peer] = incarnation; }
    void send(const envelope& mail) noexcept {
        const core::about* peer_capabilities = witness_->programs.find(mail.peer);
        if (peer_capabilities != nullptr && peer_capabilities->level_max < 2 && names_level_2(mail))
            witness_->in->fail(
                witness_->id,
                "I-16 sends a configuration of feature level 2 to a member that cannot read it");
        queue_outgoing(mail);
    }
    void send(const bulk_envelope& mail) noexcept { queue_outgoing(mail); }
    void announce_program(const core::about& self) noexcept {
        if (witness_->speaks_1) return;
        capabilities_ = self;
        witness_->in->net.announce_program(witness_->id, self);
    }
    void send_note(const core::note_envelope& mail) noexcept {
        const core::about* peer_capabilities = witness_->programs.find(mail.peer);
        if (peer_capabilities != nullptr && peer_capabilities->speaks_max < 2)
            witness_->in->fail(witness_->id,
                               "I-16 sends an extension message to a member that cannot read it");
        if (const auto* passed = std::get_if<core::pass_ask>(&mail.body)) {
            RAFTKIT_MARK(sim_passed_on);
            if (!has_request_ids(*passed))
                witness_->in->fail(witness_->id, "I-18 forwards a command that has no request id");
        }
        if (!witness_->disk->crashed() && !witness_->speaks_1)
            witness_->notes_leaving.emplace_back(mail);
    }
    void members(const configuration&) noexcept {}
    void close() noexcept {
        witness_->evidence = nullptr;
        witness_->in->net.detach(witness_->id);
    }
    result<void> attach(poller&) { return {}; }
    template <class Sink>
    void drain(Sink& sink) noexcept {
        if constexpr (core::note_sink<Sink>) drain_extension_messages(sink);
        while (!witness_->arrived.empty()) {
            const parcel mail = std::move(witness_->arrived.front());
            witness_->arrived.pop_front();
            witness_->heard_at[mail.peer()] = witness_->now;
            if (mail.letter() != nullptr) {
                sink(*mail.letter());
            } else {
                sink(*mail.bulk());
            }
        }
        if constexpr (requires { sink.message_arriving(node_id{}, u64{}); }) {
            for (const auto& [peer, bytes] : std::exchange(witness_->arriving_bytes, {}))
                sink.message_arriving(peer, bytes);
        }
        if constexpr (core::note_sink<Sink>) {
            for (const node_id peer : std::exchange(witness_->refused_by, {})) {
                if (const core::about* was = witness_->programs.find(peer))
                    sink.process_ended(peer, was->process);
            }
            for (const peer_refused& each : std::exchange(witness_->refusals, {})) sink(each);
        }
    }

private:
    template <class Sink>
    void drain_extension_messages(Sink& sink) noexcept {
        for (const auto& [mail, keep] : witness_->notes_arrived) {
            if (const auto* said = std::get_if<core::about>(&mail.body))
                witness_->programs[mail.peer] = *said;
            sink.take_note(mail);
        }
        witness_->notes_arrived.clear();
    }
    template <class Envelope>
    void queue_outgoing(const Envelope& mail) noexcept {
        if (!witness_->disk->crashed()) witness_->leaving.emplace_back(mail);
    }
    static void queue_peer_capabilities(sim_witness& by, node_id peer, u64 incarnation) {
        if (by.evidence != nullptr) by.evidence->on_reached(incarnation, "");
        const core::about* peer_capabilities = by.in->net.program_at(peer);
        const core::about* known = by.programs.find(peer);
        if (by.speaks_1 || peer_capabilities == nullptr) return;
        const mail_slot* foreign = by.in->net.misdirected_to(by.id, peer);
        const bool is_foreign =
            foreign != nullptr && same_directory(foreign->incarnation, incarnation);
        // The node may have ignored the announcement from the unrelated cluster. The member with
        // the same id has a separate connection, which begins with another announcement.
        const bool is_new_connection = !is_foreign && by.announcer_is_foreign[peer];
        if (!is_new_connection && known != nullptr && *known == *peer_capabilities) return;
        // A node of the unrelated cluster never imitates 0.1, even if the member with its id does.
        if (is_foreign && peer_capabilities->speaks_max < 2) return;
        by.announcer_is_foreign[peer] = is_foreign;
        by.notes_arrived.emplace_back(core::note_envelope{peer, incarnation, *peer_capabilities});
    }
    // Imitates version 0.1, which closes a connection that carries a configuration of feature
    // level 2. By then it has answered the marker, which is the message that opens each connection
    // to negotiate the protocol version. The sender thus learns that this node supports only
    // version 1.
    static void answer_version_marker(sim_witness& by, node_id peer) {
        if (by.failed) return;  // In version 0.1 the core answers, and a failed write stops it.
        introduce answer;
        answer.answer = true;
        answer.asker = 1;  // No node has this incarnation, so the answer registers no peer.
        by.leaving.emplace_back(envelope{peer, by.incarnation, answer});
        by.wake(by.seat);
    }
    static void on_message(void* who, parcel&& mail) {
        auto* by = static_cast<sim_witness*>(who);
        if (by->in->log.in_words() && mail.letter() != nullptr) {
            by->in->say(by->id,
                        "<- " + words(mail.letter()->peer) + " " + words(mail.letter()->body));
        }
        if (by->speaks_1 && mail.letter() != nullptr && names_level_2(*mail.letter()))
            return answer_version_marker(*by, mail.peer());
        queue_peer_capabilities(*by, mail.peer(), mail.incarnation());
        by->arrived.push_back(std::move(mail));
        by->wake(by->seat);
    }
    static void on_extension_message(void* who, const core::note_envelope& mail) {
        auto* by = static_cast<sim_witness*>(who);
        // A node that behaves like version 0.1 has no extension messages. This one was sent to an
        // earlier process of the node, over a connection that no longer exists.
        if (by->speaks_1) return;
        if (by->in->log.in_words())
            by->in->say(by->id, "<- " + words(mail.peer) + " " + note_words(mail.body));
        queue_peer_capabilities(*by, mail.peer, mail.incarnation);
        by->notes_arrived.emplace_back(mail);
        by->wake(by->seat);
    }
    static void on_progress(void* who, node_id peer, u64 bytes) {
        auto* by = static_cast<sim_witness*>(who);
        if (by->speaks_1) return;  // Versions 0.1 and 0.2 see only complete messages.
        by->arriving_bytes[peer] += bytes;
        by->wake(by->seat);
    }
    static void on_connection_refused(void* who, node_id peer) {
        auto* by = static_cast<sim_witness*>(who);
        if (by->in->log.in_words()) by->in->say(by->id, "is refused by " + words(peer));
        RAFTKIT_MARK(sim_dial_refused);
        by->refused_by.push_back(peer);
        by->wake(by->seat);
    }
    static bool accepts_incarnation(void* who, node_id peer, u64 incarnation) {
        const u64* known = static_cast<sim_witness*>(who)->known.find(peer);
        return known == nullptr || *known == 0 || same_directory(*known, incarnation);
    }
    static void on_incarnation_rejected(void* who, node_id peer, u64 answered_as) {
        auto* by = static_cast<sim_witness*>(who);
        by->rejected_a_directory |= answered_as != 0;
        if (by->in->log.in_words())
            by->in->say(by->id, (answered_as != 0 ? "rejects " : "is rejected by ") + words(peer));
        by->refusals.push_back(
            {peer, refusal_reason::other_incarnation, answered_as == 0, {}, 0, answered_as});
        by->wake(by->seat);
    }
    static u64 rejection_details(void* who, node_id peer, bool misdirected) {
        const auto* by = static_cast<sim_witness*>(who);
        if (by->evidence == nullptr) return 0;
        const u64 expected = *by->known.find(peer);
        if (misdirected) return by->evidence->details_for(expected, "a wrong address");
        // Within one simulated network, each node has dialled the other.
        return raftkit::detail::rejection_details::after_dialling(
            by->evidence->details_for(expected, ""));
    }
    static void take_details(void* who, u64 details) {
        static_cast<sim_witness*>(who)->refusals.back().peer_details = details;
    }
    static u64 claim(void* who, node_id peer, bool misdirected) {
        const auto* by = static_cast<sim_witness*>(who);
        // The unrelated cluster has its own network and correct addresses, so it has not dialled.
        if (by->evidence == nullptr || (misdirected && by->in->own_network)) return 0;
        return by->evidence->claim_against(peer, *by->known.find(peer));
    }
    static void take_claim(void* who, u64 claim) {
        auto* by = static_cast<sim_witness*>(who);
        const peer_refused& last = by->refusals.back();
        if (by->evidence != nullptr) by->evidence->on_claim(last.peer, last.peer_details, claim);
    }

    witness_handle witness_;
    core::about capabilities_;
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
