#pragma once
// The list of a node's background tasks, which run one step at a time. Each task has these members:
//
//   advance(node)          Starts work that is due. Runs in every round of poll().
//   deadline()             Returns when the task needs a poll() at the latest.
//   stepped(job, node)     Handles a completed executor job. Returns false for another task's job.
//   owns(id), loaded(..)   Optional: recognizes and receives the task's own reads from the log.
//   close(until)           Starts nothing new, and finishes the current work by `until`.
//   idle()                 Returns true if the task has no job on an executor.
//
// To add a task, list it in `each` below. `node` is the driver, which has callbacks for the tasks.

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
        : log_scrub(parts), states(parts), archive(parts), replacer(parts) {}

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
    /// Passes a completed read from the log to the background task that requested it. Returns false
    /// if no task did, which means that the read belongs to the consensus core.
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
    state_replacer<Parts> replacer;

private:
    template <class Self, class Do>
    static void each(Self& self, Do&& what) {
        what(self.log_scrub), what(self.states), what(self.archive), what(self.replacer);
    }
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
