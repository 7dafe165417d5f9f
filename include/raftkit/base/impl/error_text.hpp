#pragma once
// Finds the definition of an error and builds its message. The section "Error messages" of
// base/README.md has the rules for messages.

#include <algorithm>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/base/detail/errors/adapters.hpp>
#include <raftkit/base/detail/errors/admin.hpp>
#include <raftkit/base/detail/errors/checkpoint.hpp>
#include <raftkit/base/detail/errors/core.hpp>
#include <raftkit/base/detail/errors/hosts.hpp>
#include <raftkit/base/detail/errors/io.hpp>
#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/detail/errors/remote.hpp>
#include <raftkit/base/detail/errors/router.hpp>
#include <raftkit/base/detail/errors/serialization.hpp>
#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/base/detail/errors/shared_log.hpp>
#include <raftkit/base/detail/errors/snapshot.hpp>
#include <raftkit/base/detail/errors/storage.hpp>
#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/base/detail/errors/transport.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/error_text.hpp>
#include <raftkit/base/impl/code_phrases.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Looks up the message and the cause that are defined for an error's `where` string. `message.text`
// is null if no message is defined, and `cause` is null if no cause is defined.
class error_lookup {
public:
    [[gnu::cold]] explicit error_lookup(const error& why) noexcept {
        search_all(why, admin_errors, checkpoint_errors, core_errors, host_errors, io_errors,
                   key_file_errors, membership_errors, node_errors, option_errors, remote_errors,
                   request_errors, rocksdb_errors, router_errors, s3_errors, serialization_errors,
                   service_errors, shared_log_errors, snapshot_errors, storage_errors, store_errors,
                   tls_errors, transport_errors);
    }

    phrase message;
    const char* cause = nullptr;
    // The suffix that was appended to `where` at run time, if any, such as " (index 7)".
    std::string_view details;

private:
    template <class... Group>
    void search_all(const error& why, const Group&... groups) noexcept {
        (search(why, reinterpret_cast<const char*>(&groups), sizeof groups), ...);
    }
    // Compares strings instead of addresses, because a `where` may have been copied.
    void search(const error& why, const char* group, std::size_t bytes) noexcept {
        const std::string_view where(why.where);
        error_group::cause each;
        for (std::size_t at = 0; at < bytes; at += sizeof each) {
            std::memcpy(&each, group + at, sizeof each);
            if (!where.starts_with(each.where)) continue;
            const std::string_view rest = where.substr(std::strlen(each.where));
            if (!rest.empty() && !rest.starts_with(" (")) continue;
            if (!each.complete) {
                cause = each.text;
                details = rest;
            } else if (each.only_if == nullptr || each.only_if(why)) {
                message = {each.text, each.remedy};
            }
        }
    }
};

// The prefixes of the `where` strings of the library's components. If a `where` has no definition
// and begins with such a prefix, a message shows only the text after its colon. Other `where`
// strings without a definition are shown unchanged.
inline constexpr std::string_view component_prefixes[] = {
    "archive",  "bootstrap_from", "capture",         "chained",         "change_members",
    "chunk_p",  "code",           "configuration: ", "coordinator",     "copy_",
    "core",     "dedup",          "discard_",        "drive/",          "image.",
    "manifest", "memory_",        "merge",           "no_snapshots",    "node",
    "object",   "once: ",         "open: ",          "persistent_map",  "policy/",
    "propose",  "read",           "receiver",        "reconfigure",     "recover_offline",
    "replace",  "restore_",       "s3_client: ",     "save_job",        "scrub",
    "snapshot", "transfer",       "transport",       "verify_snapshot", "wal"};

RAFTKIT_INLINE bool begins_with_component(std::string_view where) noexcept {
    return some_of(component_prefixes,
                   [&](std::string_view prefix) { return where.starts_with(prefix); });
}
RAFTKIT_INLINE std::string_view without_component(std::string_view where) noexcept {
    const std::size_t colon = where.find(": ");
    return colon == where.npos ? std::string_view() : where.substr(colon + 2);
}

// The `where` of a node's first start is assembled at run time and contains node ids, so it has no
// definition. Its message is the `where` with each of these fragments replaced.
inline constexpr error_group::cause first_start_fragments[] = {
    {"waits for the instruction to found a cluster",
     "this node is waiting for the instruction to bootstrap a cluster"},
    {"If it exists and this node has lost its data, do not: start the other members, and add this "
     "node again",
     "If the cluster already exists and this node has lost its data, do not bootstrap. Instead, "
     "start the other members and add this node again"},
    {"waits for node", "waiting for node"},
    {": every member must be started once",
     ". A new cluster forms only after every member has started"},
};

RAFTKIT_INLINE std::string reword_first_start(std::string_view where) {
    std::string text(where);
    for (const auto& each : first_start_fragments) {
        if (const std::size_t at = text.find(each.where); at != text.npos)
            text.replace(at, std::strlen(each.where), each.text);
    }
    return text;
}

// Builds the message of one error.
class error_text {
public:
    explicit error_text(const error& why) : why_(why) {
        // A raw carriage return would hide itself and the start of the message on a terminal.
        for (const char each : subject_or_pattern_of(why)) {
            if (each == '\r') subject_ += '\\';
            subject_ += each == '\r' ? 'r' : each;
        }
    }

    [[gnu::cold]] std::string write() {
        const std::string_view where(why_.where);
        if (where.starts_with("first start: ")) return reword_first_start(where);
        const error_lookup found(why_);
        phrase wording = found.message;
        const bool lacks_resource = why_.code == errc::busy || why_.code == errc::no_space;
        if (wording.text == nullptr && lacks_resource && where.find(" memory") != where.npos)
            wording = {"out of memory", "Give the process more memory, or reduce its memory use"};
        const bool complete = wording.text != nullptr;
        if (!complete) wording = phrase_of(why_.code, number_in(why_) != 0);
        expand(wording.text);
        if (!complete) add_cause(found, where);
        // EAGAIN means that a lock is held, which the message says more clearly than strerror().
        if (why_.os != 0 && why_.os != EAGAIN) text_.append(": ").append(std::strerror(why_.os));
        const char* remedy = wording.remedy;
        if (*remedy == '\0') remedy = remedy_of(why_.os, where.starts_with("io/socket"));
        if (*remedy != '\0') text_ += ". ";
        expand(remedy);
        return std::move(text_);
    }

private:
    void add_cause(const error_lookup& found, std::string_view where) {
        if (found.cause != nullptr) {
            if (*found.cause == '\0') return;
            text_ += ": ";
            expand(found.cause);
            text_ += found.details;
            return;
        }
        // The `where` of an invalid option is shown in full, because it begins with the option's
        // name.
        if (why_.code != errc::invalid_option && begins_with_component(where))
            where = shows_cause(why_.code) ? without_component(where) : "";
        if (!where.empty()) text_.append(": ").append(where);
    }

    // Appends `pattern` with the placeholders of errors/definition.hpp replaced.
    [[gnu::cold]] void expand(std::string_view pattern) {
        for (std::size_t at = 0; at < pattern.size(); ++at) {
            const std::size_t end = pattern[at] == '[' ? pattern.find(']', at) : pattern.npos;
            if (end != pattern.npos) {
                const std::string_view choices = pattern.substr(at + 1, end - at - 1);
                const std::size_t bar = std::min(choices.find('|'), choices.size());
                expand(subject_.empty() ? choices.substr(std::min(bar + 1, choices.size()))
                                        : choices.substr(0, bar));
                at = end;
            } else if (pattern[at] == '#') {
                text_ += std::to_string(number_in(why_));
            } else if (pattern[at] == '@') {
                text_ += subject_;
            } else if (pattern[at] != '%') {
                text_ += pattern[at];
            } else if (!subject_.empty()) {
                const std::size_t size = std::min(subject_.find(value_separator), subject_.size());
                text_.append(" (").append(subject_, 0, size).append(")");
                subject_.erase(0, size + 1);
            }
        }
    }

    const error& why_;
    std::string subject_, text_;
};

RAFTKIT_INLINE std::string text_of_error(const error& why) { return error_text(why).write(); }

RAFTKIT_INLINE const char* intern_text(std::string_view text) noexcept {
    return subjects().intern(text);
}

RAFTKIT_INLINE std::string corruption_text(const char* where) {
    const error_lookup found({errc::corrupt, 0, where});
    if (found.cause != nullptr && *found.cause != '\0')
        return std::string(found.cause).append(found.details);
    std::string_view text(where);
    if (text.empty()) return "the component that read the data gave no reason";
    const bool sentence = text.find(": ") == text.npos && text.find(' ') != text.npos;
    if (!sentence && begins_with_component(text)) text = without_component(text);
    return std::string(text.empty() ? "the contents do not match their checksum" : text);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
