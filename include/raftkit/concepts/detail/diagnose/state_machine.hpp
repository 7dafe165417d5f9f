#pragma once
// Compile-time messages for a type that is not a valid StateMachine, or has an invalid image or
// restore writer (concepts/diagnose.hpp).

#include <raftkit/concepts/detail/diagnose/ignored_members.hpp>
#include <raftkit/concepts/diagnose/say.hpp>
#include <raftkit/concepts/state_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

namespace lax {

template <class R>
concept commit = requires(R& r) {
    { r.commit() } -> std::same_as<void>;
};
template <class M>
concept digest = requires(M& m) { m.digest(); };
template <class M>
concept durable_index = requires(M& m) { m.durable_index(); };
template <class M>
concept cuts_log = requires { &M::cuts_log_at_durable_index; };
template <class M>
concept cuts_no_log = std::is_same_v<decltype(&M::cuts_log_at_durable_index), const bool*> &&
                      !M::cuts_log_at_durable_index;
template <class M>
concept capture_delta = requires { &M::capture_delta; };
template <class M>
concept reads =
    requires { &M::reads; } || requires { requires std::is_pointer_v<decltype(&M::schema)>; };
template <class Image>
concept at = requires(Image& i) { i.at(); };
template <class Image>
concept section = requires(Image& i) { i.section(); };

}  // namespace lax

template <class Image>
struct diagnose_image {
    RAFTKIT_SAY(std::movable<Image>, "an image (the result of `capture`) is not movable");
    RAFTKIT_SAY(need::image_fills<Image>,
                "an image (the result of `capture`) lacks "
                "`result<image_step> next(std::span<std::byte>)`");
    RAFTKIT_SAY(!lax::section<Image> || sectioned_image<Image>,
                "an image's optional `section` must be declared as `section_meta section() const`");
    RAFTKIT_SAY(!lax::at<Image> || positioned_image<Image>,
                "an image's optional `at` must be declared as `log_id at() const noexcept`");
    static constexpr bool checked = true;
};
template <class R>
struct diagnose_restore_writer {
    RAFTKIT_SAY(std::movable<R>, "a restore writer (the result of `restore`) is not movable");
    RAFTKIT_SAY(need::restore_write<R>,
                "a restore writer (the result of `restore`) lacks "
                "`result<void> write(const chunk&)`");
    RAFTKIT_SAY_BOTH(lax::commit<R>, need::restore_commit<R>,
                     "a restore writer (the result of `restore`)", "void commit()", "noexcept");
    static constexpr bool checked = true;
};
template <class M>
constexpr bool check_machine_image() noexcept {
    if constexpr (need::machine_captures<M>) return diagnose_image<image_of<M>>::checked;
    return true;
}
template <class M>
constexpr bool check_restore_writer() noexcept {
    if constexpr (need::machine_restores<M>) {
        return diagnose_restore_writer<restore_writer_of<M>>::checked;
    }
    return true;
}
// Checks the optional members, such as digest(), that both a full StateMachine and a simple state
// machine may have.
template <class M>
struct diagnose_machine_extras {
    RAFTKIT_SAY(
        !lax::digest<M> || digesting_machine<M>,
        "StateMachine's optional `digest` must be declared as `u64 digest() const noexcept`");
    RAFTKIT_SAY(!lax::reads<M> || versioned_machine<M>,
                "a StateMachine that versions its snapshots must declare both `static bool "
                "reads(u32) noexcept` and `static constexpr u32 schema`");
    static constexpr bool checked = true;
};

template <class M>
struct diagnose_state_machine {
    RAFTKIT_SAY((need::machine_apply_each<M> || need::machine_apply_range<M>),
                "StateMachine needs either `void apply(const command&, reply_sink&)` or `void "
                "apply(command_range, reply_sink&)`; the return type may also be result<void>");
    RAFTKIT_SAY(need::machine_captures<M>, "StateMachine lacks `result<Image> capture()`");
    RAFTKIT_SAY(need::machine_restores<M>,
                "StateMachine lacks `result<RestoreWriter> restore(const snapshot_meta&)`");
    static_assert(check_machine_image<M>() && check_restore_writer<M>());
    static_assert(diagnose_machine_extras<M>::checked);
    RAFTKIT_SAY(!lax::durable_index<M> || durable_machine<M>,
                "StateMachine's optional `durable_index` must be declared as `log_id "
                "durable_index() const noexcept`");
    RAFTKIT_SAY(!lax::cuts_log<M> || lax::cuts_no_log<M> ||
                    (log_cutting_machine<M> && lax::durable_index<M>),
                "StateMachine's optional `cuts_log_at_durable_index` must be a `static constexpr "
                "bool`, and requires `log_id durable_index() const noexcept`");
    RAFTKIT_SAY(!lax::capture_delta<M> || incremental_machine<M>,
                "StateMachine's optional `capture_delta` must be declared as `result<Image> "
                "capture_delta(const Image&)`, where Image is the image type of `capture` and has "
                "`section_meta section() const`");
    static_assert(check_members_with_capture<M>());
    static constexpr bool checked = true;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
