#pragma once
// Checks for conform/transport.hpp that cover extension messages (protocol version 2).

#include <string>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/testing/conform/detail/transport/cluster.hpp>
#include <raftkit/testing/conform/report.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class transport_notes : mail_cluster<Places> {
public:
    transport_notes(Places& places, Report& report) : base(places), report_(report) {}

    void run() {
        this->announces_ = true;
        const bool announced = this->gather() && receives_announcement(a, b) &&
                               receives_announcement(b, a) && receives_announcement(c, a);
        // A transport may inherit send_note() from a raftkit transport, but pass incoming messages
        // to a custom sink that has no take_note(). Such a transport supports only protocol version
        // 1, which is not a failure.
        constexpr bool own = requires {
            requires std::is_same_v<decltype(&transport::send_note),
                                    void (transport::*)(const core::note_envelope&) noexcept>;
        };
        if (!announced && !own) {
            RAFTKIT_NOT_CHECKED(report_, "notes", "drain() passes none on");
            return this->clear();
        }
        check("announce_program() reaches every peer", announced,
              "a peer's take_note() never received the announcement");
        if (announced) check_extension_messages();
        this->clear();
    }

private:
    using base = mail_cluster<Places>;
    using base::a, base::b, base::c, base::at, base::turn, base::turns_max;
    using typename base::transport;

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }
    bool has_received(node_id by, node_id from, const core::note& what) {
        return raftkit::detail::some_of(at(by).notes, [&](const core::note_envelope& each) {
            return each.peer == from && each.incarnation == at(from).who().incarnation &&
                   each.body == what;
        });
    }
    // Waits until node `by` has received the capabilities that node `of` passed to
    // announce_program(), and returns false if they never arrive. Ordinary messages are sent
    // meanwhile, as they would be between real nodes.
    bool receives_announcement(node_id by, node_id of) {
        for (int i = 0; i < turns_max && !has_received(by, of, at(of).program); ++i) {
            if (i % 10 == 0) at(of).send(mail_of(timeout_now{{1}}), by);
            turn();
        }
        return has_received(by, of, at(of).program);
    }
    // Sends an extension message and then overwrites its payload, which the transport may borrow
    // only during the call.
    void send_and_overwrite(core::note what) {
        if (bytes_view* tail = raftkit::detail::borrowed_bytes(what)) {
            lent_.assign(as_text(tail->bytes()));
            *tail = bytes_view::of(as_bytes(lent_));
        }
        at(a).wire().send_note({b, at(a).who().incarnation, what});
        lent_.assign(lent_.size(), '?');
    }
    bool note_arrives(const core::note& what) {
        for (int i = 0; i < turns_max && !has_received(b, a, what); ++i) {
            if (i % 10 == 0) send_and_overwrite(what);
            at(a).flush();
            turn();
        }
        return has_received(b, a, what) && !has_received(c, a, what);
    }
    void check_extension_messages() {
        const std::string most(core::passed_bytes_max, 'p');
        const core::passed_bytes large{bytes_view::of(as_bytes(most))};
        const core::passed_bytes small{bytes_view::of(as_bytes("reply"))};
        const bool arrive = note_arrives(core::read_ask{u64{1} << 63, true}) &&
                            note_arrives(core::read_tell{7, {8}, {9}, errc::not_leader}) &&
                            note_arrives(core::pass_ask{7, 500, large}) &&
                            note_arrives(core::pass_tell{7, {8}, {}, errc::ok, small});
        check(
            "an extension message arrives unchanged, only at its destination, with its sender's "
            "identity",
            arrive, "a message was altered, misdelivered or lost");
        core::about changed = at(a).program;
        changed.priority = 7;
        changed.takes_no_lease = true;
        at(a).announce_program(changed);
        check("a later announce_program() also reaches the peers", receives_announcement(b, a),
              "the peer never received the new announcement");
        check("process_ended() is not called for a running process",
              at(a).ended.empty() && at(b).ended.empty(), "process_ended() was called");
        const bool back = this->sit_down(b);
        this->introduce_all();
        check("a restarted peer and the other nodes exchange their announcements",
              back && receives_announcement(a, b) && receives_announcement(b, a),
              "an announcement is missing; send it on each new connection");
    }

    Report& report_;
    std::string lent_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
