#pragma once
// Backs up, restores and tunes a running node or group through its handle:
//
//   auto path = node->export_snapshot("backups/monday", 60s);
//   auto replaced = node->replace_state(open_backup(*path).value(), 60s);
//   auto tuned = node->update_policy<retention::newest>([](auto& kept) { kept.count = 5; }, 5s);
//
// node/replicated.hpp declares and documents these functions. They are defined here so that other
// applications do not compile them.

#include <concepts>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/io/files.hpp>
#include <raftkit/node/detail/handle/admin_calls.hpp>
#include <raftkit/node/detail/startup/node_setup.hpp>
#include <raftkit/open.hpp>
#include <raftkit/policy/detail/parts.hpp>
#include <raftkit/snapshot/copy.hpp>
#include <raftkit/snapshot/store/impl/file.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// A snapshot reader for any store. A snapshot that replicated::open_snapshot() has opened remains
/// readable even if the retention policy removes it. Use a reader on one thread at a time, and
/// destroy it before the handle that it came from.
class pinned_snapshot {
public:
    explicit pinned_snapshot(detail::reader_proxy reader) noexcept : reader_(std::move(reader)) {}

    /// Returns the snapshot's id, size and sections.
    const snapshot_manifest& manifest() const noexcept { return reader_.manifest(); }
    /// Reads one chunk, and blocks. Fails with `corrupt` or `io`.
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
        return reader_.read(section, offset, bytes_max);
    }

private:
    detail::reader_proxy reader_;
};

/// Opens the snapshot in the directory `path`, which replicated::export_snapshot() or the default
/// store has written. If it is a delta, its bases must be in the same parent directory.
///
/// May be called on any thread, and blocks. Fails with `not_found`, `corrupt` or `io`.
inline result<pinned_snapshot> open_backup(const std::string& path) {
    auto chain = detail::open_chain(path, &detail::open_stored_snapshot);
    if (!chain) return chain.why();
    return pinned_snapshot(detail::make_reader_proxy(std::move(*chain)));
}

namespace detail {

// The node does not see the errors of a pinned_snapshot, and would supply the same corrupt data for
// every later backup. A scrub finds the file, and the node then replaces it. Thread-safe.
inline void scrub_if_corrupt(node_ref& node, error why) {
    if (why.code != errc::corrupt) return;
    const auto destroy = [](operation& self, error, byte_span) noexcept { delete &self; };
    node.submit(*new operation(destroy), operation::kind::scrub_snapshots);
}

// Waits until the node has recovered its state, and then opens a snapshot.
class open_snapshot_call : public basic_call<snapshot_opening> {
public:
    explicit open_snapshot_call(const admin_calls* admin) noexcept
        : basic_call(kind::serving), admin_(admin) {}
    bool continues(error& why) noexcept {
        if (admin_->open_snapshot == nullptr)
            why = {errc::not_found, 0, service_errors.no_snapshot_store};
        if (why || what != kind::serving) return false;
        what = kind::open_snapshot;
        admin_->open_snapshot(attempts.node(), *this);
        return true;
    }
    result<pinned_snapshot> outcome(error why, byte_span) noexcept {
        if (why) return why;
        void* const opened = reader.get();
        if (opened == nullptr) return error{errc::not_found, 0, service_errors.no_snapshot};
        return pinned_snapshot(reader_proxy(opened, *reader_calls, std::move(reader)));
    }

private:
    const admin_calls* admin_;
};

// Waits for a leader, and then starts the replacement from a job on the event loop.
template <class Reader>
class replace_state_call : public basic_call<operation> {
public:
    replace_state_call(const admin_calls* admin, Reader&& reader)
        : basic_call(kind::serving), admin_(admin), reader_(std::move(reader)) {
        waits_for_leader = true;
    }
    bool continues(error& why) noexcept {
        if (why || what == kind::propose) return false;
        if (what == kind::serving) {
            attempts.node().submit(*this, kind::job);
        } else {
            admin_->replace_state(attempts.node(), borrowed_, *this);
        }
        return true;
    }
    // The caller may destroy the reader's store as soon as it has the result.
    result<void> outcome(error why, byte_span) noexcept {
        [[maybe_unused]] const Reader released = std::move(reader_);
        return why;
    }

private:
    const admin_calls* admin_;
    Reader reader_;
    reader_proxy borrowed_{&reader_, reader_calls_of<Reader>};
};

template <class Policy, class Edit>
class update_policy_call : public basic_call<operation> {
public:
    update_policy_call(const admin_calls* admin, Edit&& edit)
        : basic_call(kind::exclusive_job), admin_(admin), edit_(std::move(edit)) {}
    result<void> outcome(error why, byte_span) {
        if (why) return why;
        auto* const policy =
            static_cast<Policy*>(admin_->find_policy(attempts.node(), &type_name<Policy>));
        if (policy == nullptr) return error{errc::invalid_option, 0, service_errors.policy_type};
        if constexpr (requires { policy->validate(); }) {
            static_assert(std::copyable<Policy>,
                          "raftkit: update_policy() validates a copy of the policy, so a policy "
                          "with validate() must be copyable");
            Policy edited = *policy;
            edit_(edited);
            if (const error invalid = detail::validate_all(edited).why()) return invalid;
            *policy = std::move(edited);
        } else {
            edit_(*policy);
        }
        return {};
    }

private:
    const admin_calls* admin_;
    Edit edit_;
};

// A store cleans up its directory when it opens, so it must not be given one with other files. The
// lock file may remain from an export that failed.
inline error check_export_directory(const std::string& directory) {
    const result<std::vector<std::string>> names = posix_files{}.list(directory);
    if (!names) return names.why().code == errc::not_found ? error{} : names.why();
    for (const std::string& name : *names) {
        if (name != snapshot_disk::store_lock_name)
            return about({errc::invalid_option, 0, service_errors.export_directory}, directory);
    }
    return {};
}

inline result<std::string> write_export(pinned_snapshot& snapshot, const std::string& directory) {
    file_snapshots store(directory);
    if (const error why = store.recover({}).why()) return why;
    result<file_snapshots::writer> writer = store.create(to_import(snapshot.manifest()));
    if (!writer) return writer.why();
    if (const error why = copy_snapshot(snapshot, std::move(*writer)).why()) return why;
    return directory + "/" + std::string(snapshot_disk::published_prefix) +
           snapshot_disk::name_of(snapshot.manifest().meta.id);
}

// `done` is empty in the blocking form of each call, and is the callback otherwise.
template <std::destructible Machine>
struct administration<Machine> {
    static auto open_snapshot(node_ref& node, any_duration timeout, auto&... done) {
        diagnose_witness();
        if constexpr (sizeof...(done) == 0) {
            return run_blocking<open_snapshot_call>(node, timeout, table(node));
        } else {
            detail::run_with_callback<open_snapshot_call>(node, timeout, done..., table(node));
        }
    }
    static result<std::string> export_snapshot(node_ref& node, const std::string& directory,
                                               any_duration timeout) {
        if (const error why = check_export_directory(directory)) return why;
        result<pinned_snapshot> snapshot = open_snapshot(node, timeout);
        if (!snapshot) return snapshot.why();
        result<std::string> written = write_export(*snapshot, directory);
        scrub_if_corrupt(node, written.why());
        return written;
    }
    template <class Reader>
    static auto replace_state(node_ref& node, Reader& reader, duration timeout, auto&... done) {
        diagnose_reader<Reader>();
        return run<replace_state_call<Reader>>(node, reader, timeout, done...);
    }
    template <class Policy, class Edit>
    static auto update_policy(node_ref& node, Edit& edit, duration timeout, auto&... done) {
        return run<update_policy_call<Policy, Edit>>(node, edit, timeout, done...);
    }

    static auto async_open_snapshot(node_ref& node, duration timeout, auto* resume_on) {
        diagnose_witness();
        return detail::make_awaitable<open_snapshot_call>(node, timeout, resume_on, table(node));
    }
    template <class Reader>
    static auto async_replace_state(node_ref& node, Reader& reader, duration timeout,
                                    auto* resume_on) {
        diagnose_reader<Reader>();
        return detail::make_awaitable<replace_state_call<Reader>>(node, timeout, resume_on,
                                                                  table(node), std::move(reader));
    }
    template <class Policy, class Edit>
    static auto async_update_policy(node_ref& node, Edit edit, duration timeout, auto* resume_on) {
        return detail::make_awaitable<update_policy_call<Policy, Edit>>(
            node, timeout, resume_on, table(node), std::move(edit));
    }

    static const admin_calls* table(const node_ref& node) noexcept {
#if !defined(RAFTKIT_COMPILED)
        if (node.admin == nullptr) return &admin_calls_of<default_node<adapted_machine<Machine>>>;
#endif
        return node.admin;
    }

private:
    // The deduced return types make the compiler report these errors before any others.
    static auto diagnose_witness() {
        static_assert(!stateless_machine<Machine>,
                      "raftkit: a witness has no state, so open or export the snapshot of another "
                      "member");
    }
    template <class Reader>
    static auto diagnose_reader() {
        static_assert(snapshot_reader<Reader>,
                      "raftkit: the first argument of replace_state() must be a snapshot reader, "
                      "such as the value in the result of open_backup()");
        static_assert(diagnose_replacement<adapted_machine<Machine>>::checked);
    }
    template <class Call>
    static auto run(node_ref& node, auto& argument, duration timeout, auto&... done) {
        if constexpr (sizeof...(done) == 0) {
            return detail::run_blocking<Call>(node, timeout, table(node), std::move(argument));
        } else {
            detail::run_with_callback<Call>(node, timeout, done..., table(node),
                                            std::move(argument));
        }
    }
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
