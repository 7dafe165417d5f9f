#pragma once
// An observer whose numbers Prometheus reads. It counts on the raft context; write() may be called
// by any thread, with the status that node.status() gives to any thread:
//
//   struct rules : default_policies { prometheus observer{}; };
//   std::string text;
//   node.policies().observer.write(text, node.status());
//
// The metrics stand in metric_table.hpp.

#include <string>
#include <type_traits>

#include <raftkit/policy/observe/metric_table.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
// Matches `node_status`, which belongs to a higher layer than this header.
template <class NodeStatus>
concept status_with_identity = std::is_base_of_v<core::status, NodeStatus> &&
                               requires(const NodeStatus& now, identity labels) {
                                   labels.self = now.self;
                                   labels.group = now.group;
                               };
}  // namespace detail

struct prometheus {
    identity self{};            // labels: group and node
    std::string_view prefix{};  // before every name
    bool aliases = false;       // each metric once more under the names that other systems have
    counters counted{};

    template <class Event>
        requires hears<counters, Event>
    void on(const Event& what) noexcept {
        counted.on(what);
    }

    // What does not fit is cut. Returns how many bytes the whole text has.
    std::size_t write(std::span<char> into, const core::status& now) const noexcept;
    // Replaces what was there; a string that is used again is allocated once.
    void write(std::string& into, const core::status& now) const;

    /// Writes the metrics for a `node_status`. Unless `self` names a node, the labels `node` and
    /// `group` are taken from that status. Thread-safe.
    template <detail::status_with_identity NodeStatus>
    std::size_t write(std::span<char> into, const NodeStatus& now) const noexcept {
        return write_labelled(into, now, labels_for(now), condition_of(now));
    }
    /// Replaces the content of `into` with the metrics for a `node_status`. Unless `self` names a
    /// node, the labels `node` and `group` are taken from that status. Thread-safe.
    template <detail::status_with_identity NodeStatus>
    void write(std::string& into, const NodeStatus& now) const {
        write_labelled(into, now, labels_for(now), condition_of(now));
    }

private:
    static exposition::node_condition condition_of(const auto& now) noexcept {
        if constexpr (requires { now.readiness; }) {
            constexpr auto none = decltype(now.leadership_obstacle)::none;
            return {true,
                    now.ready(),
                    static_cast<u64>(now.health),
                    now.foreign_peer.value,
                    now.leadership_obstacle == none,
                    now.snapshot_obstacle == none,
                    now.load.overloaded,
                    now.load.predicted_delay,
                    now.load.limited_by,
                    now.disk_is_low,
                    now.snapshot_needs_bytes};
        }
        return {};
    }
    identity labels_for(const auto& now) const noexcept {
        identity labels = self;
        if (self.self) return labels;
        labels.self = now.self;
        if (self.group == identity{}.group) labels.group = now.group;
        return labels;
    }
    std::size_t write_labelled(std::span<char> into, const core::status& now,
                               const identity& labels,
                               const exposition::node_condition& condition) const noexcept;
    void write_labelled(std::string& into, const core::status& now, const identity& labels,
                        const exposition::node_condition& condition) const;
};

inline std::size_t prometheus::write(std::span<char> into, const core::status& now) const noexcept {
    return write_labelled(into, now, self, {});
}

inline void prometheus::write(std::string& into, const core::status& now) const {
    write_labelled(into, now, self, {});
}

inline std::size_t prometheus::write_labelled(
    std::span<char> into, const core::status& now, const identity& labels,
    const exposition::node_condition& condition) const noexcept {
    exposition::text_writer out(into);
    for (const exposition::metric& each : exposition::metrics) {
        const auto write_as = [&](std::string_view before, std::string_view name) {
            exposition::samples under(
                out, {prefix, before, name, each.help, each.type, each.in, labels});
            each.write({counted, now, condition}, under);
        };
        write_as("raftkit_", each.name);
        std::string_view others = aliases ? each.aliases : "";
        while (!others.empty()) {
            const std::size_t end = std::min(others.find(' '), others.size());
            write_as("", others.substr(0, end));
            others.remove_prefix(std::min(end + 1, others.size()));
        }
    }
    return out.size();
}

inline void prometheus::write_labelled(std::string& into, const core::status& now,
                                       const identity& labels,
                                       const exposition::node_condition& condition) const {
    // Numbers that grow meanwhile may make it longer than it was.
    for (std::size_t size = into.capacity();;) {
        into.resize(size);
        size = write_labelled(std::span(into), now, labels, condition);
        if (size <= into.size()) return into.resize(size);
    }
}

RAFTKIT_NAMESPACE_END
