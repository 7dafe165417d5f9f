#pragma once
// An observer that writes a line of JSON for each transition of a node: for people, for other
// programs, and for testing/trace/tracer_checker.hpp, which judges the lines of a whole cluster.
//
//     struct rules : default_policies {
//         tracer observer{
//             .self = {.group = 1, .self = {3}}, .take = tracer::to_file, .who = stderr};
//     };
//
//   {"event":"role","at":81250000,"group":1,"node":3,"role":"leader","term":4,"leader":3}
//
// `at` is the clock's nanoseconds. Values are numbers and plain words. What took time is a `span`
// with the name of its code path: open, recover_snapshot, recover_log, apply, install; `at` is its
// end. The first line of a life is `start`. Nothing is allocated.

#include <array>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <string_view>
#include <utility>

#include <raftkit/concepts/observer.hpp>
#include <raftkit/io/clock.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct told_field {
    constexpr told_field() noexcept = default;
    constexpr told_field(std::string_view called, std::string_view word) noexcept
        : name(called), text(word) {}
    constexpr told_field(std::string_view called, u64 value) noexcept
        : name(called), number(value) {}
    constexpr told_field(std::string_view called, duration took) noexcept
        : told_field(called, took.ns < 0 ? u64{0} : static_cast<u64>(took.ns)) {}
    template <class Tag>
    constexpr told_field(std::string_view called, ordinal<Tag> value) noexcept
        : told_field(called, value.value) {}

    std::string_view name, text;  // without a text: the number
    u64 number = 0;
};

}  // namespace detail

struct tracer {
    identity self{};  // group and node of every line
    // One line with its end, on the raft context; whoever is slow here makes the node slow.
    void (*take)(void* who, std::string_view line) noexcept = nullptr;
    void* who = nullptr;
    instant (*now)() noexcept = monotonic_now;

    // Requires: `who` is an open FILE.
    static void to_file(void* who, std::string_view line) noexcept {
        (void)std::fwrite(line.data(), 1, line.size(), static_cast<std::FILE*>(who));
    }

    void on(const role_changed& what) noexcept {
        tell("role", {{"role", name_of(what.role)}, {"term", what.term}, {"leader", what.leader}});
    }
    void on(const committed& what) noexcept { tell("commit", {{"upto", what.upto}}); }
    void on(const log_persisted& what) noexcept {
        tell("persisted", {{"ticket", what.upto},
                           {"write_ns", what.write},
                           {"sync_ns", what.sync},
                           {"status", name_of(what.status.code)}});
    }
    void on(const apply_batch& what) noexcept {
        span("apply", what.took, {"first", what.first}, {"last", what.last});
    }
    void on(const snapshot_begun& what) noexcept { step("begun", what.at); }
    void on(const snapshot_progress& what) noexcept {
        if (what.waits) return;
        if (what.use == bulk_use::receive) receiving = what.took;
    }
    void on(const snapshot_published& what) noexcept {
        const bool saved = what.origin == snapshot_origin::captured;
        step(saved ? "saved" : "received", what.id.at, {"bytes", what.bytes});
    }
    void on(const snapshot_failed& what) noexcept {
        step("failed", what.at, {"use", name_of(what.use)}, {"status", name_of(what.why.code)});
    }
    void on(const snapshot_shipped& what) noexcept {
        step("shipped", what.id.at, {"to", what.to}, {"status", name_of(what.status)});
    }
    void on(const snapshot_restored& what) noexcept {
        const bool opens = phase == node_phase::restoring;
        const duration took = opens ? what.took : what.took + std::exchange(receiving, {});
        span(opens ? "recover_snapshot" : "install", took, {"index", what.id.at.index},
             {"term", what.id.at.term});
    }
    void on(const snapshot_removed& what) noexcept { step("removed", what.id.at); }
    void on(const compacted& what) noexcept { tell("compact", {{"first", what.first}}); }
    void on(const phase_changed& what) noexcept {
        tell("phase", {{"from", name_of(what.from)}, {"to", name_of(what.to)}});
        phase = what.to;
        if (what.from == node_phase::replaying) span("recover_log", what.took);
        if (opened) return;
        opening = opening + what.took;
        opened = what.to == node_phase::serving;
        if (opened) span("open", opening);
    }
    void on(const stopped& what) noexcept { tell("stopped", {{"status", name_of(what.why.code)}}); }

    // What is remembered between two events.
    node_phase phase = node_phase::recovering;
    bool started = false, opened = false;
    duration opening{}, receiving{};

private:
    using field = detail::told_field;
    using fields = std::initializer_list<field>;  // without a name: not there

    void step(std::string_view did, log_id at, field more = {}, field last = {}) noexcept {
        tell("snapshot", {{"step", did}, {"index", at.index}, {"term", at.term}, more, last});
    }
    void span(std::string_view name, duration took, field more = {}, field last = {}) noexcept {
        tell("span", {{"name", name}, {"took_ns", took}, more, last});
    }
    void tell(std::string_view named, fields all) noexcept;
};

inline void tracer::tell(std::string_view named, fields all) noexcept {
    if (take == nullptr) return;
    if (!std::exchange(started, true)) tell("start", {});
    std::array<char, 512> line;  // nine fields of at most 48 bytes
    char* end = line.data();
    const auto put = [&end](std::string_view text) {
        std::memcpy(end, text.data(), text.size());
        end += text.size();
    };
    const auto add = [&](const field& each) {
        if (each.name.empty()) return;
        put(end == line.data() ? "{\"" : ",\"");
        put(each.name);
        put(each.text.empty() ? "\":" : "\":\"");
        if (each.text.empty()) end = std::to_chars(end, end + 20, each.number).ptr;
        if (!each.text.empty()) put(each.text);
        if (!each.text.empty()) put("\"");
    };
    for (const field& each : {field{"event", named}, field{"at", now() - instant{}},
                              field{"group", self.group}, field{"node", self.self}}) {
        add(each);
    }
    for (const field& each : all) add(each);
    put("}\n");
    take(who, {line.data(), static_cast<std::size_t>(end - line.data())});
}

RAFTKIT_NAMESPACE_END
