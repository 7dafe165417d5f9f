#pragma once
// A replacement for a node, whose requests complete when and how a test says.

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include <raftkit/node/detail/driver/event_feed.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/port/mailbox.hpp>
#include <raftkit/remote/detail/node_link.hpp>

namespace remote_support {

using namespace raftkit;

class manual_node : public raftkit::detail::node_ref {
public:
    manual_node() : node_ref{&table_} {
        table_.status = [](node_ref& self) noexcept { return of(self).now; };
        table_.members = [](node_ref& self) noexcept -> const configuration* {
            return of(self).config.members.empty() ? nullptr : &of(self).config;
        };
        table_.announce_metadata = [](node_ref& self, const std::string& text) {
            of(self).metadata[of(self).now.self.value] = text;
        };
        table_.metadata_of = [](node_ref& self, node_id id) { return of(self).metadata[id.value]; };
        inbox = &mailbox_;
        machine = this;
        now.self = now.leader = {1};
        now.readiness = node_readiness::state::ready;
    }
    ~manual_node() { stop(); }

    // Runs the submitted jobs and listeners, and appends the other requests to `pending`.
    void poll() {
        std::deque<operation*> submitted;
        for (operation* each = mailbox_.take_submitted(); each != nullptr; each = each->next)
            submitted.push_front(each);
        for (operation* each : submitted) {
            if (each->what == operation::kind::listen) {
                listen(static_cast<raftkit::detail::listener&>(*each));
            } else if (each->what == operation::kind::job) {
                each->finish(*each, {}, {});
            } else {
                pending.push_back(each);
            }
        }
    }
    // Completes the oldest pending request.
    void complete(error why = {}, std::string_view reply = {}) {
        operation& oldest = *pending.at(0);
        pending.pop_front();
        oldest.finish(oldest, why, as_bytes(reply));
    }
    // Reports a change of `key`, or of the whole state if it is null.
    void signal(const std::string_view* key) {
        for (auto* each : listeners_) {
            if (each->on_signal != nullptr) each->on_signal(*each, key);
        }
    }
    void stop() {
        poll();
        for (auto* each : std::exchange(listeners_, {}))
            each->on_stop ? each->on_stop(*each, {}) : each->finish(*each, {errc::stopped}, {});
        while (!pending.empty()) complete({errc::stopped});
    }

    node_status now;
    node_options options;
    configuration config;
    std::map<u64, std::string> metadata;
    std::deque<operation*> pending;

private:
    static manual_node& of(node_ref& base) { return static_cast<manual_node&>(base); }
    void listen(raftkit::detail::listener& added) {
        if (added.on_feed == nullptr) return listeners_.push_back(&added);
        added.on_feed(added, feed_, options);
        added.finish(added, {}, {});
    }

    raftkit::detail::node_calls table_{};
    mailbox mailbox_;
    raftkit::detail::event_feed feed_;
    std::vector<raftkit::detail::listener*> listeners_;
};

}  // namespace remote_support
