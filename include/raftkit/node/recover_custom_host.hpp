#pragma once
// Moves a stopped host between a custom Storage and the built-in log. The tools that recover a host
// or one of its groups read only the built-in log, so such a host is exported, recovered, and then
// imported into an empty Storage.

#include <string>
#include <vector>

#include <raftkit/node/detail/recovery/blocking_log.hpp>
#include <raftkit/node/detail/recovery/directory_marks.hpp>
#include <raftkit/node/detail/recovery/stopped_host.hpp>
#include <raftkit/node/detail/recovery/write_steps.hpp>
#include <raftkit/node/hosting/components.hpp>
#include <raftkit/node/hosting/rules.hpp>
#include <raftkit/storage/shared/detail/wal_directory.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::recovery {

inline basic_wal<posix_files, inline_runner> built_in_log(const host_options& options,
                                                          const std::string& directory) {
    wal_options settings = hosting::wal_options_of(options);
    settings.directory = shared_disk::log_directory_of(directory);
    return basic_wal<posix_files, inline_runner>(settings);
}

/// Copies all records of a host's log into the empty Storage `to`.
error copy_host_log(const host_options& options, auto& from, auto& to) {
    blocking_log source(from);
    const result<recovered_log> old = source.open(hosting::identity_of(options));
    if (!old) return old.why();
    if (old->found) return {errc::corrupt, 0, old->found->where, old->found->offset};
    if (!old->last.index)
        return about({errc::not_found, 0, node_errors.recover_no_state}, options.directory);
    blocking_log target(to);
    const result<recovered_log> empty = target.open_empty(old->self);
    if (!empty) return empty.why();
    const auto load = [&](const load_request& request) { return source.load(request); };
    return copy_log(load, target, old->hard, old->base, old->last.index, [](u64) { return true; });
}

}  // namespace detail::recovery

namespace hosting {

/// Copies the stopped host that `options` and `log` describe into the new data directory `into`,
/// which then has the built-in log. `log` must not be open, and is opened as at a restart.
///
/// May be called on any thread, and blocks. Fails with `busy` while the host runs, with
/// `invalid_option` if `into` exists, and with `not_found` if `log` is empty. A failure or a crash
/// leaves `into` complete or absent.
template <storage Storage>
result<void> export_host(const host_options& options, Storage log, const std::string& into) {
    namespace recovery = detail::recovery;
    posix_files files;
    if (const error why = recovery::check_recovery_finished(options.directory)) return why;
    const auto locks = recovery::lock_stopped_member(options.directory, identity_of(options));
    if (!locks) return locks.why();
    if (files.list(into))
        return detail::about({errc::invalid_option, 0, detail::node_errors.recover_target_exists},
                             into);
    return recovery::create_atomically(files, into, [&](const std::string& draft) {
        auto copy = recovery::built_in_log(options, draft);
        error why = recovery::copy_host_log(options, log, copy);
        if (!why) why = recovery::copy_tree(files, options.directory + "/snap", draft + "/snap");
        return why ? why : files.sync_directory(draft).why();
    });
}

/// Moves the built-in log of the stopped host in `options.directory` into `empty_log`, which must
/// not be open. The old log remains as `log.imported`, and is no longer needed.
///
/// May be called on any thread, and blocks. Fails with `busy` while the host runs, and with
/// `invalid_option` if `empty_log` holds data. After a failure or a crash during the copy,
/// open_host() rejects a custom Storage for that directory until an import has succeeded.
template <storage Storage>
result<void> import_host(const host_options& options, Storage empty_log) {
    namespace recovery = detail::recovery;
    posix_files files;
    const std::string& directory = options.directory;
    const std::string log = detail::shared_disk::log_directory_of(directory);
    if (!files.list(log))
        return detail::about({errc::not_found, 0, detail::node_errors.recover_no_state}, directory);
    identity_store<posix_files> owner(files, directory, 0);
    const auto lock = owner.lock();
    if (!lock) return lock.why();
    auto source = recovery::built_in_log(options, directory);
    error why = recovery::copy_under_marker(
        directory, [&] { return recovery::copy_host_log(options, source, empty_log); });
    // Neither a host nor a tool may mistake the old log for the current one.
    if (!why) why = snapshot_disk::remove_if_present(files, owner.path()).why();
    if (!why) why = files.sync_directory(directory).why();
    if (!why) why = files.rename(log, log + ".imported").why();
    return why ? why : files.sync_directory(directory).why();
}

}  // namespace hosting

RAFTKIT_NAMESPACE_END
