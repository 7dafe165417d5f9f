#pragma once
// One member's state machine wrapped in exactly_once, and a sequence of requests that fills its
// session table. record.cpp compiles this file with the headers of release 0.2, and
// replies_test.cpp compiles it with the current headers.

#include <cstdlib>
#include <string>
#include <vector>

#include <raftkit/exactly_once.hpp>
#include <raftkit/testing/conform/state_machine/user.hpp>

namespace compat {

using namespace raftkit;

struct ticket {
    bool granted;
    u64 token;
};

// A state machine whose replies have padding and whose errors contain a pointer.
struct ticket_dispenser {
    u64 last = 0;
    result<ticket> apply(std::string_view text) {
        ++last;
        if (text == "fail") return error{errc::busy, 0, "the office is closed", last};
        return ticket{true, last};
    }
    std::string snapshot() const { return std::to_string(last); }
    void restore(std::string&& saved) { last = std::stoul(saved); }
    u64 digest() const noexcept { return last; }
};

inline constexpr once::bounds small_table{.table_bytes = 16'384};
inline constexpr u64 sessions_that_fill_it = 24, requests_per_session = 3;

template <class Machine>
class replica {
public:
    /// Applies a configuration entry that enables `traits`, the optional state machine features
    /// (`core::trait_*`) that all members support.
    void agree_on(u32 traits) {
        machine.on_membership({{++index_}, {1}}, configuration_with(traits));
    }

    /// Applies request `number` of a session, and returns the bytes of its reply.
    result<std::string> request(u64 session, u64 number) {
        const std::string name = "client " + std::to_string(session);
        const detail::command_frame frame({name, number, 0, instant{} + minutes(5)});
        const std::string body =
            std::string(as_text(frame.bytes())) + (number == 2 ? "fail" : "take");
        const index_t at{++index_};
        reply_sink replies;
        if (!machine.apply({{at, {1}}, as_bytes(body), 1}, replies)) std::abort();
        if (const error why = replies.refusal_of(at)) return why;
        return std::string(as_text(replies.reply_of(at)));
    }

    /// Sends each request twice until the table is full. Returns a line for each request, with its
    /// outcomes and with the bytes that count towards the table's budget.
    std::string fill_table() {
        std::string lines;
        for (u64 number = 1; number <= requests_per_session; ++number) {
            for (u64 session = 1; session <= sessions_that_fill_it; ++session) {
                lines += name_of(request(session, number).why().code) + std::string(" ");
                lines += name_of(request(session, number).why().code) + std::string(" ");
                lines += std::to_string(machine.requests().bytes()) + "\n";
            }
        }
        return lines;
    }

    /// Returns the sections of a snapshot: the session table, then the state.
    conform::image_bytes save() {
        auto image = machine.capture();
        return conform::read_image(*image, 4096).value();
    }
    /// Restores a snapshot whose configuration enabled the state machine features `traits`
    /// (`core::trait_*`).
    void restore(const conform::image_bytes& sections, u32 traits) {
        snapshot_meta of;
        of.members = configuration_with(traits);
        of.sections = static_cast<u32>(sections.size());
        auto writer = machine.restore(of);
        conform::fill_writer(*writer, sections, 4096).value();
        writer->commit();
    }

    exactly_once<Machine, small_table> machine;

private:
    static configuration configuration_with(u32 traits) {
        configuration made;
        made.level = 2;
        made.traits = traits;
        return made;
    }

    u64 index_ = 0;
};

}  // namespace compat
