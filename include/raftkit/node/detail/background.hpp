#pragma once
// What a node does beside the work of its clients, a step at a time. Each of them is a class with
//
//   advance(node)        in every round of a poll: begins what is due
//   deadline()           when it wants to be advanced at the latest
//   stepped(job, node)   a job of an executor has ended; false: it is somebody else's
//   owns(id), loaded(..) if it reads the log: whether a load is its own, and the answer to one
//   close(until)         nothing new begins; what may still be done is, until then
//   idle()               no job is with an executor
//
// and stands in `each` below. `node` is the driver: what it offers them is listed there.

#include <raftkit/node/background/archive.hpp>
#include <raftkit/node/background/divergence.hpp>
#include <raftkit/node/background/replace_state.hpp>
#include <raftkit/node/background/scrub.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class background {
public:
    explicit background(Parts& parts) noexcept
        : log_scrub(parts), states(parts), archive(parts), replacement(parts) {}

    template <class Node>
    void advance(Node& node) {
        each(*this, [&](auto& activity) { activity.advance(node); });
    }
    instant deadline() const noexcept {
        instant next = never;
        each(*this, [&](const auto& activity) { next = earliest(next, activity.deadline()); });
        return next;
    }
    template <class Node>
    bool stepped(const operation* job, Node& node) {
        bool found = false;
        each(*this, [&](auto& activity) { found = found || activity.stepped(job, node); });
        return found;
    }
    // False: the load is the core's.
    bool loaded(raftkit::loaded& read) noexcept {
        bool found = false;
        each(*this, [&](auto& activity) {
            if constexpr (requires { activity.owns(read.id); }) {
                if (found || !activity.owns(read.id)) return;
                found = true;
                activity.loaded(read);
            }
        });
        return found;
    }
    void close(instant until) noexcept {
        each(*this, [until](auto& activity) { activity.close(until); });
    }
    bool idle() const noexcept {
        bool all = true;
        each(*this, [&](const auto& activity) { all = all && activity.idle(); });
        return all;
    }

    log_scrubber<Parts> log_scrub;
    divergence<Parts> states;
    std::conditional_t<archiving_parts<Parts>, log_archiver<Parts>, no_archiver<Parts>> archive;
    state_replacer<Parts> replacement;

private:
    template <class Self, class Do>
    static void each(Self& self, Do&& what) {
        what(self.log_scrub), what(self.states), what(self.archive), what(self.replacement);
    }
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
