#pragma once
// Tracks which records of a deduplication table have changed since the last commit of a
// transactional state machine. table_records.hpp describes the records.

#include <functional>
#include <map>
#include <string>
#include <vector>

#include <raftkit/session/detail/record.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A run of results belongs to the page of its last request number.
inline constexpr u64 requests_per_page = 8;

inline u64 last_page_of(const session_record& session) noexcept {
    return session.runs().empty() ? 0 : session.runs().back().last / requests_per_page;
}

/// The table calls each function before it makes the change. touch() selects the session to which
/// the other functions refer.
class table_changes {
public:
    struct session_changes {
        u64 stored_last_page = 0;
        std::vector<u64> pages;  // The other changed pages, possibly with repetitions.
        const session_record* record = nullptr;  // Null if the session has expired or is released.
        instant tombstone_expires = never;       // `never` if the session has no tombstone.
    };
    std::map<std::string, session_changes, std::less<>> sessions;

    void touch(const std::string& name, const session_record& session) {
        current_ =
            &sessions.try_emplace(name, session_changes{last_page_of(session), {}}).first->second;
        current_->record = &session;
    }
    void change_runs_up_to(const session_record& session, u64 number) {
        for (const request_run& run : session.runs()) {
            if (run.first > number) return;
            change_page_of(run.last);
        }
    }
    void change_all_runs(const session_record& session) { change_runs_up_to(session, ~u64{0}); }
    /// The run that ends at `last` may absorb the run that ends just before `first`.
    void change_run(u64 first, u64 last) {
        change_page_of(first - 1);
        change_page_of(last);
    }
    void discard_oldest_reply(const session_record& session) {
        for (const request_run& run : session.runs()) {
            if (run.end == request_outcome::replied) return change_run(run.first, run.last);
        }
    }
    void erase(const std::string& name, const session_record& session) {
        touch(name, session);
        change_all_runs(session);
        current_->record = nullptr;
    }
    /// Adds a tombstone, or removes it if `expires` is `never`. It does not select the session.
    void set_tombstone(std::string_view name, instant expires) {
        sessions[std::string(name)].tombstone_expires = expires;
    }

private:
    void change_page_of(u64 number) {
        const u64 page = number / requests_per_page;
        std::vector<u64>& pages = current_->pages;
        if (page != current_->stored_last_page && (pages.empty() || pages.back() != page))
            pages.push_back(page);
    }

    session_changes* current_ = nullptr;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
