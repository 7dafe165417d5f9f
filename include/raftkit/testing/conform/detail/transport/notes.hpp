#pragma once
// Checks for conform/transport.hpp that cover extension messages (protocol version 2).

#include <string>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/testing/conform/detail/transport/cluster.hpp>
#include <raftkit/testing/conform/detail/transport/random_mail.hpp>
#include <raftkit/testing/conform/report.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class transport_notes : transport_cluster<Places> {
public:
    transport_notes(Places& places, Report& report) : base(places), report_(report) {}

    void run() {
        this->announces_ = true;
        const bool announced = this->start_cluster() && receives_announcement(a, b) &&
                               receives_announcement(b, a) && receives_announcement(c, a);
        // A transport may inherit send_note() from a raftkit transport, but pass incoming messages
        // to a custom sink that has no take_note(). Such a transport supports only protocol version
        // 1, which is not a failure.
        constexpr bool declares_send_note = requires {
            requires std::is_same_v<decltype(&transport::send_note),
                                    void (transport::*)(const core::note_envelope&) noexcept>;
        };
        if (!announced && !declares_send_note) {
            RAFTKIT_NOT_CHECKED(report_, "notes", "drain() passes none on");
            return this->clear();
        }
        check("announce_program() reaches every peer", announced,
              "a peer's take_note() never received the announcement");
        if (announced) check_extension_messages();
        this->clear();
    }

private:
    using base = transport_cluster<Places>;
    using base::a, base::b, base::c, base::at, base::poll_all, base::iterations_max;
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
        for (int i = 0; i < iterations_max && !has_received(by, of, at(of).program); ++i) {
            if (i % 10 == 0) at(of).send(mail_of(timeout_now{{1}}), by);
            poll_all();
        }
        return has_received(by, of, at(of).program);
    }
    // Sends an extension message and then overwrites its payload, which the transport may borrow
    // only during the call.
    void send_and_overwrite(core::note what) {
        if (bytes_view* tail = raftkit::detail::borrowed_bytes(what)) {
            payload_.assign(as_text(tail->bytes()));
            *tail = bytes_view::of(as_bytes(payload_));
        }
        at(a).wire().send_note({b, at(a).who().incarnation, what});
        payload_.assign(payload_.size(), '?');
    }
    bool extension_message_arrives(const core::note& what) {
        for (int i = 0; i < iterations_max && !has_received(b, a, what); ++i) {
            if (i % 10 == 0) send_and_overwrite(what);
            at(a).flush();
            poll_all();
        }
        return has_received(b, a, what) && !has_received(c, a, what);
    }
    // Makes random capabilities valid, announces them, and waits until a peer has received them.
    bool announcement_arrives(core::about program) {
        // The first three fields do not change while a process runs.
        program.speaks_max = at(a).program.speaks_max;
        program.speaks_min = at(a).program.speaks_min;
        program.process = at(a).program.process;
        program.level_min = std::min(program.level_min, program.level_max);
        program.commands_min = std::min(program.commands_min, program.commands_max);
        program.priority %= core::about{}.priority;
        at(a).announce_program(program);
        return receives_announcement(b, a);
    }
    void check_large_payloads() {
        core::about accepts = at(b).program;
        accepts.accepts_large_notes = true;
        at(b).announce_program(accepts);
        const std::string text(std::min(this->command_bytes_max(), 4 * core::passed_bytes_max),
                               'p');
        const core::passed_bytes payload{bytes_view::of(as_bytes(text))};
        check("a forwarded command or reply may exceed 64 KiB",
              receives_announcement(a, b) &&
                  extension_message_arrives(core::pass_ask{8, 500, payload}) &&
                  extension_message_arrives(core::pass_tell{8, {9}, {}, errc::ok, payload}),
              "a message was altered or lost; carry it, or set carries_large_notes to false");
    }
    void check_extension_messages() {
        const std::string largest_payload(core::passed_bytes_max, 'p');
        const core::passed_bytes large{bytes_view::of(as_bytes(largest_payload))};
        bool arrive = extension_message_arrives(core::pass_ask{7, 500, large}), announced = true;
        random_values random(3);
        std::vector<buffer> blocks;
        for (int round = 0; round < 12; ++round) {
            for_each_type(core::note{}, [&]<class Body>(Body body) {
                randomize_message(body, random, blocks);
                if constexpr (std::is_same_v<Body, core::about>) {
                    announced = announced && this->announcement_arrives(body);
                } else {
                    arrive = arrive && this->extension_message_arrives(body);
                }
            });
        }
        check(
            "an extension message arrives unchanged, only at its destination, with its sender's "
            "identity",
            arrive, "a message was altered, misdelivered or lost");
        check("a later announce_program() also reaches the peers",
              announced && receives_announcement(c, a),
              "a peer never received the new announcement, or one of its fields was altered");
        core::about accepts = at(a).program;
        accepts.accepts_large_notes = true;
        at(a).announce_program(accepts);
        if constexpr (need::transport_large_notes<transport>) check_large_payloads();
        check("process_ended() is not called for a running process",
              at(a).ended.empty() && at(b).ended.empty(), "process_ended() was called");
        const bool restarted = this->start_endpoint(b);
        this->distribute_addresses();
        check("a restarted peer and the other nodes exchange their announcements",
              restarted && receives_announcement(a, b) && receives_announcement(b, a),
              "an announcement is missing; send it on each new connection");
        for (const u64 cluster : {1U, 2U}) {
            bool open = this->start_cluster(cluster, 3 - cluster);
            for (int i = 0; open && i < 30; ++i) {
                at(a).wire().send_note({c, at(a).who().incarnation, core::read_ask{}});
                at(a).flush();
                poll_all(2);
            }
            check("extension messages from another cluster or group are dropped",
                  open && at(c).notes.empty(), "a message or an announcement crossed over");
        }
    }

    Report& report_;
    std::string payload_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
