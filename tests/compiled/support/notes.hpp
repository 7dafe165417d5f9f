#pragma once
// One application in each form that a state machine can take. Every command appends to a text.

#include <string>
#include <string_view>
#include <utility>

#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/snapshot/capture/fork.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>

namespace note_machines {

using namespace raftkit;

struct simple_notes {
    void apply(std::string_view more) { all += more; }
    std::string snapshot() const { return all; }
    void restore(std::string&& saved) { all = std::move(saved); }
    std::string text() const { return all; }

    std::string all;
};
struct newer_notes : simple_notes {
    static constexpr u32 schema = 2;
    static bool reads(u32 written) noexcept { return written == schema; }
};

struct note {
    std::string text;
};
struct typed_notes {
    using command_set = typed::commands<typed::id<1, note>>;
    void apply(const note& more) { all.text += more.text; }
    note snapshot() const { return all; }
    void restore(note&& saved) { all = std::move(saved); }
    std::string text() const { return all.text; }

    note all;
};

struct copied_notes {
    void apply(const command& entry, reply_sink&) { all += as_text(entry.body); }
    result<copy_image<std::string>> capture() const { return copy_image(all); }
    result<copy_restore<std::string>> restore(const snapshot_meta&) { return copy_restore(all); }
    std::string text() const { return all; }

    std::string all;
};
struct forked_notes : copied_notes {
    result<fork_image> capture() const {
        return fork_image::of([this](child_input& to) { return to.write(as_bytes(all)); });
    }
};
struct in_place_notes : copied_notes {
    static constexpr bool restores_in_place = true;
};
/// A durable state machine that has not flushed anything yet.
struct durable_notes : copied_notes {
    log_id durable_index() const noexcept { return {}; }
};
/// Its images hold the last text of even length.
struct checkpointed_notes : copied_notes {
    struct image : copy_image<std::string> {
        log_id at() const noexcept { return position; }
        log_id position;
    };
    void apply(const command& entry, reply_sink& replies) {
        copied_notes::apply(entry, replies);
        if (all.size() % 2 == 0) checkpoint = {copy_image(all), entry.at};
    }
    result<image> capture() const { return checkpoint; }

    image checkpoint{copy_image(std::string()), {}};
};

struct map_notes {
    void apply(const command& entry, reply_sink&) {
        all.insert(std::to_string(all.size()), entry.body);
    }
    result<persistent_map_image> capture() const { return all.capture(); }
    result<persistent_map_image> capture_delta(const persistent_map_image& since) const {
        return all.capture_delta(since);
    }
    result<persistent_map_restore> restore(const snapshot_meta&) {
        return persistent_map_restore(all);
    }
    std::string text() const {
        std::string joined;
        for (u64 key = 0; key < all.size(); ++key)
            joined += as_text(*all.find(std::to_string(key)));
        return joined;
    }

    persistent_map all;
};
struct newer_map_notes : map_notes {
    static constexpr u32 schema = 1;
    static bool reads(u32 written) noexcept { return written <= schema; }
};

/// Adds a timer that fires once, and thereby starts the replicated clock.
template <class Notes>
struct with_alarm : Notes {
    instant next_due() const { return rang ? never : instant{} + milliseconds(1); }
    void on_due(const command&) { rang = true; }

    bool rang = false;
};

}  // namespace note_machines
