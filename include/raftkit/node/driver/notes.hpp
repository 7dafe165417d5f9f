#pragma once
// Wire 2 at the node: what it says of itself, and what it makes of the notes of others. Over a
// transport without notes every peer counts as one that speaks wire 1. Included by driver.hpp.

#include <raftkit/base/prng.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/driver.hpp>

RAFTKIT_NAMESPACE_BEGIN

// A seed that a program has fixed is the same in its next life; the time is not.
template <class Parts>
void driver<Parts>::introduce_program() noexcept {
    const u64 seed = parts_.options.seed;
    prng draws(seed != 0 ? seed ^ static_cast<u64>(parts_.now.ns) : os_random());
    questions_.number_from(draws.next());
    program_.level_max = core::level_newest;
    program_.commands_max = is_witness() ? ~u32{0} : detail::commands_known_to(parts_.machine);
    program_.traits = detail::takes_keys(parts_.machine) ? core::traits_of_exactly_once : u16{0};
    if (is_witness()) program_.traits = 0xffff;
    if constexpr (has_notes) {
        program_.priority = 0;
        program_.speaks_max = core::wire_newest;
        program_.process = draws.next() | 1;
        program_.takes_no_lease = !parts_.options.lease_reads;
        parts_.transport.announce_program(program_);
    }
    // Members may have one seed, and start at one instant.
    prng own(draws.next() ^ parts_.self.incarnation ^ parts_.self.self.value);
    if constexpr (maybe_keyed) keyed_.requests.draw(own);
}

// A node that could not serve as a leader announces priority 0. So does a witness: it leads only to
// pass its entries on.
template <class Parts>
bool driver<Parts>::wants_lead() noexcept {
    if (lacked_room_ && parts_.now >= unwell_until_) {
        lacked_room_ = !has_room_for(parts_.options.message_bytes_max);
        if (lacked_room_) unwell_until_ = parts_.now + minutes(1);
    }
    return parts_.phase == node_phase::serving && !parts_.closing && !is_witness() &&
           parts_.now >= unwell_until_;
}

template <class Parts>
void driver<Parts>::announce_changes() noexcept {
    if constexpr (has_notes) {
        core::about now = program_;
        now.priority = static_cast<u8>(wants_lead() ? parts_.options.priority : 0);
        now.level_min = static_cast<u16>(level_.agreed().level);
        now.commands_min = level_.agreed().commands;
        now.wants_vote = parts_.options.care.stands_by && parts_.phase == node_phase::serving;
        now.wants_traits = wants_traits_;
        if (now == program_) return;
        program_ = now;
        parts_.transport.announce_program(program_);
    }
}

// Until a peer has said something the transport may be one that drops notes: then nobody would ever
// be known to read anything.
template <class Parts>
void driver<Parts>::programs_changed() noexcept {
    if (parts_.core && !programs_.empty()) parts_.core->programs_are(programs_);
}

template <class Parts>
u8 driver<Parts>::speaks(node_id peer) const noexcept {
    if (peer == parts_.self.self) return program_.speaks_max;
    return has_notes ? programs_.speaks(peer) : u8{1};
}

template <class Parts>
void driver<Parts>::send_note(node_id to, const core::note& body) noexcept {
    if constexpr (has_notes) {
        if (speaks(to) != 1) parts_.transport.send_note({to, parts_.self.incarnation, body});
    }
}

template <class Parts>
void driver<Parts>::receive(const core::note_envelope& mail) noexcept {
    if (!mail.peer || mail.peer == parts_.self.self) return;
    // Another directory under a known name is nobody: it would get no entries.
    const u64 known = parts_.core ? parts_.core->peers().find(mail.peer) : 0;
    const bool same =
        known == 0 || mail.incarnation == 0 || same_directory(known, mail.incarnation);
    if (const auto* program = std::get_if<core::about>(&mail.body)) {
        programs_.heard(mail.peer, *program, parts_.now,
                        parts_.core ? &parts_.core->members() : nullptr);
        programs_changed();
        level_.heard(*program);
        // Its leader sends this node nothing more: somebody should know why.
        configuration agreed;
        agreed.commands = program->commands_min;
        if (const error why = level_.refuses(agreed)) parts_.notify(rejected{mail.peer, why});
        return questions_.lost_on_way_to(mail.peer);
    }
    if (const auto* answer = std::get_if<core::read_tell>(&mail.body))
        return on_read_tell(mail.peer, *answer);
    if constexpr (maybe_keyed) {
        if (const auto* asked = std::get_if<core::pass_ask>(&mail.body))
            return on_pass_ask(mail.peer, same, *asked);
        if (const auto* answer = std::get_if<core::pass_tell>(&mail.body); answer && parts_.core)
            return on_pass_tell(mail.peer, *answer);
    }
    const auto* question = std::get_if<core::read_ask>(&mail.body);
    if (question == nullptr) return;
    if (!same) return tell(mail.peer, {question->number, {}, {}, errc::not_member});
    on_read_ask(mail.peer, *question);
}

// A leader with a lease may live, and serve reads, behind a firewall that rejects.
template <class Parts>
void driver<Parts>::process_ended(node_id peer, u64 process) noexcept {
    const core::peer_programs::entry* last = programs_.find(peer);
    if (!parts_.core || last == nullptr || last->program.process != process) return;
    if (last->program.takes_no_lease) parts_.core->peer_crashed(peer);
}

RAFTKIT_NAMESPACE_END
