#pragma once
// Directory snapshots, for a durable state machine that keeps its state in a directory of files.
// Instead of `capture` and `restore`, it has `state_directory`, `checkpoint` or `begin_checkpoint`,
// `adopt`, and optionally `is_immutable` and `file_verifier`.
// See docs/guides/directory-snapshots.md.

#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include <raftkit/concepts/detail/diagnose/ignored_members.hpp>
#include <raftkit/node/detail/machines/state_files.hpp>
#include <raftkit/node/detail/machines/wrapper.hpp>
#include <raftkit/snapshot/detail/directory/builder.hpp>
#include <raftkit/snapshot/detail/directory/image.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Machine>
auto make_work_directory(Machine& machine) {
    return make_owned<work_directory<state_files<Machine>>>(detail::state_files_of(machine),
                                                            std::string(machine.state_directory()));
}

template <class Machine>
bool declares_immutable([[maybe_unused]] const std::string& path) {
    if constexpr (requires { Machine::is_immutable(path); }) {
        return Machine::is_immutable(path);
    } else {
        static_assert(
            !requires { &Machine::is_immutable; },
            "raftkit: declare `static bool is_immutable(std::string_view path)`; see "
            "docs/guides/directory-snapshots.md");
        return false;
    }
}

template <class Machine>
file_check file_check_of([[maybe_unused]] const Machine& machine) {
    if constexpr (verifies_files<Machine>) {
        using verifier = std::decay_t<decltype(machine.file_verifier())>;
        file_check made{std::make_shared<verifier>(machine.file_verifier()),
                        [](void* self, const std::string& path) {
                            return (*static_cast<verifier*>(self))(path);
                        }};
        if constexpr (requires(verifier& own, const std::string& path) {
                          own.check_directory(path);
                      }) {
            made.check_directory = [](void* self, const std::string& path) -> result<void> {
                return static_cast<verifier*>(self)->check_directory(path);
            };
        }
        return made;
    }
    return {};
}

}  // namespace detail

namespace checkpoints {

/// A restored snapshot, as a state machine's adopt() receives it. Valid only during that call.
template <class Files>
class basic_incoming {
public:
    basic_incoming(detail::work_directory<Files>& work, const snapshot_meta& meta) noexcept
        : work_(&work), meta_(&meta) {}

    /// Returns the directory that holds the checkpoint's files, which are already synced. The state
    /// machine may add, rename and delete files there, and may change those that are not immutable.
    const std::string& directory() const noexcept { return work_->path(); }
    /// Returns the position that durable_index() must report for the adopted state. Store it in
    /// directory() and sync it before move_into_place().
    log_id position() const noexcept { return meta_->id.at; }
    /// Returns the snapshot's metadata, which includes its schema and its configuration.
    const snapshot_meta& meta() const noexcept { return *meta_; }
    /// Durably replaces the state directory with directory(). Close the old state first. Its files
    /// are deleted later, on the work thread. Fails with `io` or `no_space`.
    ///
    /// After a crash or a failure, the state directory may be missing. The state machine must then
    /// start empty, and the node restores the snapshot again.
    result<void> move_into_place() { return work_->replace_state_directory(); }

private:
    detail::work_directory<Files>* work_;
    const snapshot_meta* meta_;
};
using incoming = basic_incoming<posix_files>;

/// The restore writer of a directory snapshot.
template <class Machine>
class writer : public detail::directory_builder<detail::state_files<Machine>> {
    using files_type = detail::state_files<Machine>;

public:
    writer(Machine& machine, snapshot_meta meta)
        : detail::directory_builder<files_type>(detail::make_work_directory(machine),
                                                &detail::declares_immutable<Machine>,
                                                detail::file_check_of(machine)),
          machine_(&machine),
          meta_(std::move(meta)) {}

    /// Calls the state machine's adopt(). Requires that the last chunk has been written.
    void commit() noexcept {
        RAFTKIT_ASSERT(this->is_complete());
        basic_incoming<files_type> snapshot(this->work(), meta_);
        static_assert(
            requires { result<void>(machine_->adopt(snapshot)); },
            "raftkit: a state machine with `checkpoint` also needs `result<void> "
            "adopt(checkpoints::incoming&)`; see docs/guides/directory-snapshots.md");
        failure_ = detail::call_machine(
            [&] { return result<void>(machine_->adopt(snapshot)).why(); },
            [&] { return detail::call_at(meta_.id.at.index, "adopt", detail::advice::restore); });
    }
    /// Returns the error of adopt(), if commit() has failed.
    error commit_error() const noexcept { return failure_; }

private:
    Machine* machine_;
    snapshot_meta meta_;
    error failure_;
};

/// Starts a checkpoint of `machine`, and returns a `result` with its image. Call it on the thread
/// that applies commands. Fails with the state machine's error or with that of the file system.
template <class Machine>
auto capture(Machine& machine) {
    auto work = detail::make_work_directory(machine);
    auto job = [&] {
        if constexpr (detail::begins_checkpoints<Machine>) {
            return machine.begin_checkpoint();
        } else {
            using outcome = result<detail::written_checkpoint>;
            result<void> done = work->create();
            if (done) done = machine.checkpoint(work->path());
            return done ? outcome(detail::written_checkpoint{}) : outcome(done.why());
        }
    }();
    using made =
        detail::directory_image<detail::state_files<Machine>, need::unwrap_t<decltype(job)>>;
    if (!job) return result<made>(job.why());
    made captured(std::move(work), std::move(*job), &detail::declares_immutable<Machine>,
                  detail::file_check_of(machine));
    // The next command could change a file that checkpoint() has linked.
    const error why = detail::begins_checkpoints<Machine> ? error{} : captured.write_checkpoint();
    return why ? result<made>(why) : result<made>(std::move(captured));
}
/// The image that capture() returns.
template <class Machine>
using image = need::unwrap_t<decltype(checkpoints::capture(std::declval<Machine&>()))>;

/// Returns a restore writer for `machine`, which must outlive it. Does no I/O.
template <class Machine>
result<writer<Machine>> restore(Machine& machine, const snapshot_meta& meta) {
    return writer<Machine>(machine, meta);
}

/// The full state machine that a node runs for `Machine`. Pass one to restore_to(), or to a node
/// that you assemble yourself. Its machine() returns the `Machine`.
template <class Machine>
using adapter = detail::adapted_machine<Machine>;

}  // namespace checkpoints

namespace detail {

template <directory_machine Machine>
class directory_adapter<Machine> : public machine_wrapper<Machine, Machine, movable_form<Machine>> {
    static_assert(durable_machine<Machine>,
                  "raftkit: a state machine with `checkpoint` also needs `log_id durable_index() "
                  "const noexcept`; see docs/guides/directory-snapshots.md");
    static_assert(check_members_with_checkpoint<Machine>());

public:
    directory_adapter() : directory_adapter(movable_form<Machine>()) {}
    explicit directory_adapter(movable_form<Machine> machine)
        : machine_wrapper<Machine, Machine, movable_form<Machine>>(std::move(machine)) {
        detail::make_work_directory(mutable_machine())->remove_leftovers();
    }

    auto apply(const command& entry, reply_sink& replies)
        requires need::machine_apply_each<Machine>
    {
        return mutable_machine().apply(entry, replies);
    }
    auto apply(const command_range& batch, reply_sink& replies)
        requires need::machine_apply_range<Machine>
    {
        return mutable_machine().apply(batch, replies);
    }
    auto capture() { return checkpoints::capture(mutable_machine()); }
    auto restore(const snapshot_meta& of) { return checkpoints::restore(mutable_machine(), of); }

protected:
    Machine& mutable_machine() noexcept { return this->inner_; }
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
