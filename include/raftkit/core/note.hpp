#pragma once
// Notes: what nodes say to each other since wire 2, beside `message`. None of them enters the core.
// They are a variant of their own, because programs visit that one; a transport that can't carry
// them is complete without.

#include <variant>

#include <raftkit/base/buffer.hpp>
#include <raftkit/base/error.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

inline constexpr u8 wire_newest = 2;

// What a peer's program can do. The defaults describe one that speaks wire 1, and says nothing.
struct about {
    u8 speaks_max = 1, speaks_min = 1;
    u16 level_max = 1, level_min = 1, traits = 0;
    u32 commands_max = 0, commands_min = 0;  // this min and level_min: what its cluster agreed on
    u64 process = 0;                         // drawn at each start
    bool takes_no_lease = false;             // for as long as that process runs
    u8 priority = 100;                       // to lead
    bool wants_vote = false;                 // a learner that stands by for a voter
    bool wants_traits = false;               // it was given a request that needs them
    friend bool operator==(const about&, const about&) = default;
};

// Whether that program can store and execute all that may follow this list.
inline bool can_follow(const about& program, const configuration& members) noexcept {
    return members.level <= program.level_max && members.commands <= program.commands_max &&
           (members.traits & ~u32{program.traits}) == 0;
}

// Up to where must a member have applied, to see all that ended before it asked?
struct read_ask {
    u64 number = 0;  // of this question alone, also of a repeated one
    bool lease_allowed = false;
    friend bool operator==(const read_ask&, const read_ask&) = default;
};
struct read_tell {
    u64 number = 0;
    index_t index;
    node_id leader;  // with `not_leader`; 0: none is known
    errc status = errc::ok;
    friend bool operator==(const read_tell&, const read_tell&) = default;
};

// A request with a key, for the leader. Its bytes are borrowed, as those of a message are.
inline constexpr u32 passed_bytes_max = 64u << 10;
struct passed_bytes : bytes_view {
    friend bool operator==(const passed_bytes& a, const passed_bytes& b) noexcept {
        return as_text(a.bytes()) == as_text(b.bytes());
    }
};
struct pass_ask {
    u64 number = 0;       // the same in each try
    u32 patience_ms = 0;  // 0: no deadline
    passed_bytes entry;   // frame and command
    friend bool operator==(const pass_ask&, const pass_ask&) = default;
};
struct pass_tell {
    u64 number = 0;
    index_t index;   // of the entry that decided it; 0: there is none
    node_id leader;  // with `not_leader`
    errc status = errc::ok;
    passed_bytes reply;
    friend bool operator==(const pass_tell&, const pass_tell&) = default;
};

using note = std::variant<about, read_ask, read_tell, pass_ask, pass_tell>;

// For who keeps a note beyond the call that lent it: afterwards it points into what is returned.
inline buffer keep_bytes(note& body) noexcept {
    bytes_view* lent = nullptr;
    if (auto* ask = std::get_if<pass_ask>(&body)) lent = &ask->entry;
    if (auto* tell = std::get_if<pass_tell>(&body)) lent = &tell->reply;
    if (lent == nullptr || lent->size == 0) return {};
    buffer kept = lent->keep();
    // Without memory an empty reply would pass for the real one.
    if (auto* tell = std::get_if<pass_tell>(&body); tell != nullptr && !kept.valid())
        tell->status = errc::reply_lost;
    *lent = bytes_view::of(kept);
    return kept;
}

struct note_envelope {  // to or from, as `envelope`
    node_id peer;
    u64 incarnation = 0;
    note body;
};
static_assert(std::is_trivially_copyable_v<note_envelope>);

// What a node gives to its transport's drain(). By name: a sink that takes anything is not meant.
template <class Sink>
concept note_sink = requires(Sink& sink, const note_envelope& mail) {
    sink.take_note(mail);
    sink.process_ended(mail.peer, u64{});
};

}  // namespace core

RAFTKIT_NAMESPACE_END
