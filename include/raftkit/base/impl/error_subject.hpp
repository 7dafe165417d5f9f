#pragma once
// The process-wide table that holds the subjects of recent errors (their file names, addresses or
// option values), and the strings that intern_text() has copied.

#include <atomic>
#include <cstring>

#include <raftkit/base/detail/error_subject.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class error_subjects {
public:
    error remember(error why, std::string_view subject, bool numbered) noexcept {
        if (subject.size() > subject_bytes_max)
            subject.remove_prefix(subject.size() - subject_bytes_max);
        if (subject.empty() || !try_lock()) return why;
        entry* found = nullptr;
        for (entry& each : entries_) {
            const bool same_number =
                numbered ? each.why.detail == why.detail : is_subject(each.why.detail);
            if (same_number && same_call(each.why, why) && each.name() == subject) found = &each;
        }
        // Take a new entry only for a new failure. A repeated failure reuses its entry.
        if (found == nullptr) {
            found = &entries_[next_++ % subjects_kept];
            if (!numbered) why.detail = subject_mark + ++last_id_;
            found->why = why;
            found->size = subject.size();
            std::memcpy(found->text, subject.data(), subject.size());
        }
        why.detail = found->why.detail;
        unlock();
        return why;
    }

    std::string find(const error& why, bool allows_pattern) {
        if (!try_lock()) return {};
        entry found;
        bool has_match = false, is_ambiguous = false;
        for (const entry& each : entries_) {
            // Unrelated errors can have the same number, such as a file offset, in `detail`. Unless
            // `detail` is the id of a subject, `where` and errno must therefore match too.
            const bool same = each.size != 0 && each.why.detail == why.detail &&
                              (is_subject(why.detail) || same_call(each.why, why));
            if (!same) continue;
            if (!has_match) found = each;
            has_match = true;
            is_ambiguous |= found.name() != each.name();
            while (!each.name().starts_with(found.name())) --found.size;
        }
        unlock();
        if (!is_ambiguous) return std::string(found.name());
        const bool has_directory = found.name().find('/', 1) != std::string_view::npos;
        return allows_pattern && has_directory ? std::string(found.name()) + '*' : std::string();
    }

    // Returns a permanent copy of `text`, or "" if the table is full or locked. A copy is never
    // overwritten, because an error may still point to it.
    const char* intern(std::string_view text) noexcept {
        if (!try_lock()) return "";
        const char* found = "";
        for (interned_text& each : interned_) {
            if (each.text[0] == '\0') text.copy(each.text, sizeof each.text - 1);
            if (std::string_view(each.text) != text.substr(0, sizeof each.text - 1)) continue;
            found = each.text;
            break;
        }
        unlock();
        return found;
    }

private:
    struct interned_text {
        char text[400] = {};
    };
    struct entry {
        error why;
        std::size_t size = 0;
        char text[subject_bytes_max] = {};

        std::string_view name() const noexcept { return {text, size}; }
    };

    static bool same_call(const error& a, const error& b) noexcept {
        return a.where == b.where && a.os == b.os;
    }
    // Returns whether the lock was acquired. It gives up after a brief spin, because the lock is
    // never released in a child process that was forked while another thread held it.
    bool try_lock() noexcept {
        for (int attempt = 0; attempt < 10'000; ++attempt) {
            if (!locked_.test_and_set(std::memory_order_acquire)) return true;
        }
        return false;
    }
    void unlock() noexcept { locked_.clear(std::memory_order_release); }

    std::atomic_flag locked_ = ATOMIC_FLAG_INIT;
    u32 last_id_ = 0;
    std::size_t next_ = 0;
    entry entries_[subjects_kept];
    interned_text interned_[subjects_kept];
};

// The table is exported, so that an error keeps its subject when it leaves a shared library with
// hidden visibility. Different versions of raftkit in one process have separate tables.
template <int Version>
[[gnu::visibility("default")]] inline constinit error_subjects subjects_of_version;

RAFTKIT_INLINE error_subjects& subjects() noexcept { return subjects_of_version<RAFTKIT_VERSION>; }

RAFTKIT_INLINE error about(error why, std::string_view subject) noexcept {
    return subjects().remember(why, subject, false);
}
RAFTKIT_INLINE error about_numbered(error why, std::string_view subject) noexcept {
    return subjects().remember(why, subject, true);
}
RAFTKIT_INLINE std::string subject_of(const error& why) { return subjects().find(why, false); }
RAFTKIT_INLINE std::string subject_or_pattern_of(const error& why) {
    return subjects().find(why, true);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
