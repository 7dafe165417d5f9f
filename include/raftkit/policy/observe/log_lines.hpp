#pragma once
// An observer that writes what happens as lines on the standard error output, each with its time.
// It never waits for who reads them, and a line that comes again and again is held back, then says
// how often.
//
//   struct rules : default_policies { presets::log_lines observer{}; };
//
// raftkit::open has it unless the program brings policies of its own: it writes problems alone.

#include <array>
#include <string_view>

#include <raftkit/concepts/observer.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace presets {

class log_lines {
public:
    enum class level : u8 { nothing, problems, all };

    level shows = level::all;
    const char* program = "raftkit";
    node_id id{};
    damage* first_damage = nullptr;    // filled in, for the last line of a node that refuses
    const char* turned_off = nullptr;  // how: told behind the first line
    // Also gets every line of a problem, and those of line(), whatever `shows` says; without
    // their end. For programs that show the last ones elsewhere.
    void (*keep)(void* with, std::string_view line) noexcept = nullptr;
    void* keep_with = nullptr;

    void on(const role_changed& now) noexcept;
    void on(const log_persisted& now) noexcept {
        if (now.write + now.sync >= slow) slow_disk(now);
    }
    void on(const prepare_failed& now) noexcept;
    void on(const apply_batch& now) noexcept {
        if (now.took >= slow) slow_apply(now);
    }
    void on(const snapshot_begun& now) noexcept;
    void on(const snapshot_published& now) noexcept;
    void on(const snapshot_progress& now) noexcept;
    void on(const snapshot_failed& now) noexcept;
    void on(const snapshot_shipped& now) noexcept;
    void on(const snapshot_restored& now) noexcept;
    void on(const compacted& now) noexcept;
    void on(const rejected& now) noexcept;
    void on(const peer_changed& now) noexcept;
    void on(const phase_changed& now) noexcept;
    void on(const log_archived& now) noexcept;
    void on(const disk_measured&) noexcept;  // once a minute: what was held back is written
    void on(const damage_found& now) noexcept;
    void on(const divergence_found& now) noexcept;
    void on(const core::level_changed& now) noexcept;
    void on(const core::member_cared& now) noexcept;
    void on(const stopped& now) noexcept;

    // For what is no event of the node; as printf().
    [[gnu::format(printf, 2, 3)]] void line(const char* format, ...) noexcept;

private:
    // What others feel: elections begin after about as long.
    static constexpr duration slow = seconds(1);
    static constexpr duration long_snapshot = seconds(10);
    static constexpr std::size_t text_max = 900;

    // A line that came before. The newest one is written when `pause` is over, which doubles with
    // each one that is written, until none has come for ten minutes.
    struct repeated {
        u64 key = 0, held_back = 0;
        instant until{};
        duration pause{};
        bool problem = false;
        char text[text_max];
    };

    void slow_disk(const log_persisted& now) noexcept;
    void slow_apply(const apply_batch& now) noexcept;
    // `key`: what makes it the same line, whatever numbers are in it; 0: each is written.
    [[gnu::format(printf, 4, 5)]] void say(level least, u64 key, const char* format, ...) noexcept;
    void write_late(instant now) noexcept;
    void write(const char* text, u64 times, bool problem) noexcept;

    std::array<repeated, 8> before_{};
    u64 held_back_ = 0;  // lines that are still to be written
    u64 left_out_ = 0;   // that nobody would have read
};

}  // namespace presets

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/policy/impl/log_lines.hpp>
#endif
