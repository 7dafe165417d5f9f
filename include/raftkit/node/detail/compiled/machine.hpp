#pragma once
// Type-erased proxies for a state machine, its snapshot images and its restore writers. In
// precompiled mode, the user's translation unit builds one function table for each type, and
// impl.cpp calls through those tables. One indirect call applies a whole range of entries.
//
//   user's translation unit                         impl.cpp
//   state machine ◀── machine_calls_of<Machine> ◀── machine_proxy, in the applier
//   image, restore writer ◀──────────────────────── image_proxy, writer_proxy, in snapshot jobs

#include <utility>

#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/node/detail/compiled/erased_ptr.hpp>
#include <raftkit/node/detail/machines/owner_file.hpp>
#include <raftkit/node/detail/machines/storage_hooks.hpp>
#include <raftkit/node/simple_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Owns a snapshot image, which is therefore destroyed on the thread that destroys the proxy.
class image_proxy : public type_erased_proxy {
public:
    struct calls {
        result<image_step> (*next)(void*, std::span<std::byte>);
        std::optional<section_meta> (*section)(const void*);
        std::optional<log_id> (*at)(const void*) noexcept;
        // The next two pointers are null unless the image satisfies image_of_files.
        std::string (*immutable_file)(void*) = nullptr;
        u64 (*skip_immutable_file)(void*) = nullptr;
        image_proxy (*next_delta_base)(const void*) = nullptr;  // Null if the image lacks it.
    };

    image_proxy(erased_ptr image, const calls& table) noexcept
        : image_(std::move(image)), calls_(&table) {}

    result<image_step> next(std::span<std::byte> chunk);
    std::optional<section_meta> section() const;
    std::optional<log_id> at() const noexcept;
    std::string immutable_file() {
        return calls_->immutable_file != nullptr ? calls_->immutable_file(image_.get()) : "";
    }
    u64 skip_immutable_file() { return calls_->skip_immutable_file(image_.get()); }
    bool provides_delta_base() const noexcept { return calls_->next_delta_base != nullptr; }
    image_proxy next_delta_base() const { return calls_->next_delta_base(image_.get()); }
    const void* object() const noexcept { return image_.get(); }

private:
    erased_ptr image_;
    const calls* calls_;
};

// Owns a restore writer.
class writer_proxy : public type_erased_proxy {
public:
    struct calls {
        result<void> (*write)(void*, const chunk&);
        void (*commit)(void*) noexcept;
        result<void> (*on_manifest)(void*, const snapshot_manifest&);
        mutable_byte_span (*chunk_destination)(void*, u32 section, u64 offset, u32 bytes);
        bool (*link_stored_file)(void*, const std::string&);
        error (*commit_error)(const void*) noexcept;
    };

    writer_proxy(erased_ptr writer, const calls& table) noexcept
        : writer_(std::move(writer)), calls_(&table) {}

    result<void> write(const chunk& part) { return calls_->write(writer_.get(), part); }
    void commit() noexcept { calls_->commit(writer_.get()); }
    result<void> on_manifest(const snapshot_manifest& manifest) {
        return calls_->on_manifest(writer_.get(), manifest);
    }
    mutable_byte_span chunk_destination(u32 section, u64 offset, u32 bytes) {
        return calls_->chunk_destination(writer_.get(), section, offset, bytes);
    }
    bool link_stored_file(const std::string& path) {
        return calls_->link_stored_file(writer_.get(), path);
    }
    error commit_error() const noexcept { return calls_->commit_error(writer_.get()); }

private:
    erased_ptr writer_;
    const calls* calls_;
};

struct machine_calls {
    error (*apply)(void*, const run_view&, reply_sink&, machine_call* failed, index_t* full_at);
    result<image_proxy> (*capture)(void*);
    result<writer_proxy> (*restore)(void*, const snapshot_meta&);
    machine_capabilities capabilities;
    // Each of the following pointers is null if the state machine lacks the optional member
    // function that it calls.
    u64 (*digest)(const void*) noexcept = nullptr;
    log_id (*durable_index)(const void*) noexcept = nullptr;
    log_id (*stored_position)(const void*) noexcept = nullptr;
    void (*on_membership)(void*, log_id, const configuration&) = nullptr;
    instant (*latest_until)(const void*) noexcept = nullptr;
    const reply_codec* (*reply_encoding)(const void*) noexcept = nullptr;
    error (*on_clock)(void*, const entry_view&) = nullptr;
    detail::timer_state (*timer_state)(const void*) = nullptr;
    result<void> (*commit_batch)(void*, transactional::batch&) = nullptr;
    error (*reload_wrappers)(void*, u32 traits) = nullptr;
    result<image_proxy> (*capture_delta)(void*, const void* since) = nullptr;
    owned<owner_file> (*find_owner_file)(const void*) = nullptr;
    storage_hooks (*find_storage_hooks)(const void*) = nullptr;
};

// A non-owning, type-erased reference to a state machine. The proxy has every optional member
// function, and capabilities() reports at run time which of them the state machine implements.
class machine_proxy : public type_erased_proxy {
public:
    machine_proxy(void* machine, const machine_calls& table) noexcept
        : machine_(machine), calls_(&table) {}

    error apply(const run_view& commands, reply_sink& replies, machine_call* failed,
                index_t* full_at) {
        return calls_->apply(machine_, commands, replies, failed, full_at);
    }
    // This overload is declared only to satisfy the state_machine concept, and is never called.
    result<void> apply(const command_range& batch, reply_sink& replies);
    result<image_proxy> capture() { return calls_->capture(machine_); }
    result<image_proxy> capture_delta(const image_proxy& since) {
        return calls_->capture_delta(machine_, since.object());
    }
    result<writer_proxy> restore(const snapshot_meta& meta) {
        return calls_->restore(machine_, meta);
    }

    const machine_capabilities& capabilities() const noexcept { return calls_->capabilities; }
    u64 digest() const noexcept { return calls_->digest != nullptr ? calls_->digest(machine_) : 0; }
    log_id durable_index() const noexcept { return calls_->durable_index(machine_); }
    owned<owner_file> find_owner_file() const { return calls_->find_owner_file(machine_); }
    storage_hooks find_storage_hooks() const {
        return capabilities().is_durable ? calls_->find_storage_hooks(machine_) : storage_hooks{};
    }
    log_id stored_position() const noexcept {
        return calls_->stored_position != nullptr ? calls_->stored_position(machine_) : log_id{};
    }
    void on_membership(log_id at, const configuration& now) {
        if (calls_->on_membership != nullptr) calls_->on_membership(machine_, at, now);
    }
    result<void> commit_batch(transactional::batch& batch) {
        return calls_->commit_batch(machine_, batch);
    }
    error reload_wrappers(u32 traits) {
        return calls_->reload_wrappers != nullptr ? calls_->reload_wrappers(machine_, traits)
                                                  : error{};
    }
    instant latest_until() const noexcept { return calls_->latest_until(machine_); }
    const reply_codec* reply_encoding() const noexcept {
        return calls_->reply_encoding != nullptr ? calls_->reply_encoding(machine_) : nullptr;
    }
    error on_clock(const entry_view& entry) {
        return capabilities().keeps_clock ? calls_->on_clock(machine_, entry) : error{};
    }
    detail::timer_state timer_state() const {
        return capabilities().keeps_clock ? calls_->timer_state(machine_) : detail::timer_state{};
    }

private:
    void* machine_;
    const machine_calls* calls_;
};

// For a proxy, this overload replaces the apply_commands() template.
inline error apply_commands(machine_proxy& machine, const run_view& commands, reply_sink& replies,
                            machine_call* failed, index_t* full_at) {
    return machine.apply(commands, replies, failed, full_at);
}

// ---- The function tables, which the user's translation unit instantiates ----

template <class Image>
image_proxy make_image_proxy(Image image);

template <class Image>
constexpr image_proxy::calls make_image_calls() noexcept {
    image_proxy::calls calls{
        [](void* self, std::span<std::byte> chunk) {
            return static_cast<Image*>(self)->next(chunk);
        },
        [](const void* self) { return section_of(*static_cast<const Image*>(self)); },
        [](const void* self) noexcept { return position_of(*static_cast<const Image*>(self)); }};
    if constexpr (image_of_files<Image>) {
        calls.immutable_file = [](void* self) {
            return static_cast<Image*>(self)->immutable_file();
        };
        calls.skip_immutable_file = [](void* self) {
            return static_cast<Image*>(self)->skip_immutable_file();
        };
    }
    if constexpr (requires(const Image& image) { image.next_delta_base(); }) {
        calls.next_delta_base = [](const void* self) {
            return make_image_proxy<Image>(static_cast<const Image*>(self)->next_delta_base());
        };
    }
    return calls;
}
template <class Image>
inline constexpr image_proxy::calls image_calls_of = make_image_calls<Image>();

template <class Writer>
inline constexpr writer_proxy::calls writer_calls_of{
    [](void* self, const chunk& part) { return static_cast<Writer*>(self)->write(part); },
    [](void* self) noexcept { static_cast<Writer*>(self)->commit(); },
    [](void* self, const snapshot_manifest& manifest) {
        return detail::announce_manifest(*static_cast<Writer*>(self), manifest);
    },
    [](void* self, u32 section, u64 offset, u32 bytes) {
        return detail::chunk_destination(*static_cast<Writer*>(self), section, offset, bytes);
    },
    [](void* self, const std::string& path) {
        return detail::link_stored_file(*static_cast<Writer*>(self), path);
    },
    [](const void* self) noexcept {
        return detail::commit_error_of(*static_cast<const Writer*>(self));
    }};

template <class Image>
image_proxy make_image_proxy(Image image) {
    return {erased_ptr(new Image(std::move(image))), image_calls_of<Image>};
}
template <class Writer>
writer_proxy make_writer_proxy(Writer writer) {
    return {erased_ptr(new Writer(std::move(writer))), writer_calls_of<Writer>};
}
// All simple state machines share one image type and one writer type. These overloads are defined
// in impl.cpp, so that the function tables for those two types are compiled only once.
image_proxy make_image_proxy(simple_image&& image);
writer_proxy make_writer_proxy(simple_restore_writer&& writer);

template <class Machine>
struct machine_table {
    static Machine& of(void* self) noexcept { return *static_cast<Machine*>(self); }
    static const Machine& of(const void* self) noexcept {
        return *static_cast<const Machine*>(self);
    }
    static error apply(void* self, const run_view& commands, reply_sink& replies,
                       machine_call* failed, index_t* full_at) {
        return raftkit::apply_commands(of(self), commands, replies, failed, full_at);
    }
    static result<image_proxy> erase(result<image_of<Machine>> image) {
        if (!image) return image.why();
        return make_image_proxy(std::move(*image));
    }
    static result<image_proxy> capture(void* self) { return erase(of(self).capture()); }
    static result<writer_proxy> restore(void* self, const snapshot_meta& meta) {
        result<restore_writer_of<Machine>> object = of(self).restore(meta);
        if (!object) return object.why();
        return make_writer_proxy(std::move(*object));
    }
    static constexpr machine_calls make() noexcept {
        machine_calls calls{&apply, &capture, &restore, declared_capabilities<Machine>};
        if constexpr (incremental_machine<Machine>) {
            calls.capture_delta = [](void* self, const void* since) {
                return erase(of(self).capture_delta(*static_cast<const image_of<Machine>*>(since)));
            };
        }
        if constexpr (keyed_machine<Machine>) {
            calls.latest_until = [](const void* self) noexcept { return of(self).latest_until(); };
            calls.reply_encoding = [](const void* self) noexcept {
                return reply_codec_of(of(self));
            };
        }
        if constexpr (clocked_machine<Machine>) {
            calls.on_clock = [](void* self, const entry_view& entry) {
                return of(self).on_clock(entry);
            };
            calls.timer_state = [](const void* self) { return of(self).timer_state(); };
        }
        if constexpr (digesting_machine<Machine>)
            calls.digest = [](const void* self) noexcept { return of(self).digest(); };
        if constexpr (durable_machine<Machine>) {
            calls.durable_index = [](const void* self) noexcept {
                return of(self).durable_index();
            };
            calls.find_owner_file = [](const void* self) {
                return detail::owner_file_of(of(self));
            };
            calls.find_storage_hooks = [](const void* self) {
                return detail::storage_hooks_of(of(self));
            };
        }
        if constexpr (transactional_machine<Machine>) {
            calls.commit_batch = [](void* self, transactional::batch& batch) {
                return of(self).commit_batch(batch);
            };
        }
        if constexpr (reloads_records<Machine>) {
            calls.reload_wrappers = [](void* self, u32 traits) {
                return of(self).reload_wrappers(traits);
            };
        }
        if constexpr (adapts_stored_state<Machine>) {
            calls.stored_position = [](const void* self) noexcept {
                return stored_position_of(of(self));
            };
        }
        if constexpr (membership_machine<Machine>) {
            calls.on_membership = [](void* self, log_id at, const configuration& now) {
                of(self).on_membership(at, now);
            };
        }
        return calls;
    }
};
template <class Machine>
inline constexpr machine_calls machine_calls_of = machine_table<Machine>::make();

}  // namespace detail

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/detail/compiled/impl/machine.hpp>
#endif
