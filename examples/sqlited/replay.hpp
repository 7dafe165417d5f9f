#pragma once
// The same statements must do the same on every node, today and when the log is read again. So an
// entry carries what SQLite would ask its surroundings for, the leader's time and a seed, and what
// else differs between nodes is refused.

#include <atomic>
#include <set>
#include <string>

#include <raftkit/base/instant.hpp>

#include "connection.hpp"
#include "memory_budget.hpp"
#include "sql_policy.hpp"

namespace sqlited {

struct surroundings {
    raftkit::i64 unix_ms = 0;   // what 'now' and CURRENT_TIMESTAMP are
    u64 seed = 0;               // of random() and randomblob()
    u64 steps_max = 0;          // of SQLite's machine; more is an error, also the same everywhere
    bool rules_of_0_4 = false;  ///< Whether the entry has version 2; see entry.hpp.
};

// No value that a statement makes may be longer. Each entry of the log is shorter by far.
inline constexpr int value_bytes_max = 16 << 20;

/// The number of steps of an entry's limit that each new page of the database stands for.
inline constexpr u64 steps_per_page = 400;
/// The error of an entry that was interrupted because this node is shutting down.
inline constexpr raftkit::error node_stops{raftkit::errc::stopped, 0,
                                           "sqlite: broken off, as the node stops"};

/// The rules that decide which SQL an entry may use. Each entry kind has fixed rules.
enum class sql_rules { of_0_2, of_0_3, of_dump };

/// Returns whether SQLite's result `code` is a failure of this node, and not of the statement.
bool is_local_failure(int code);

// Makes random() the entry's, and watches what statements ask for. Once a connection.
raftkit::result<void> prepare_replay(const connection& writer);
// The same for a connection of readers: they may look at everything, but change nothing and open no
// other file.
void allow_reading_only(const connection& reader);

// While it lives, what this thread runs on prepared connections is broken off when `until` comes:
// this node stops.
class breakable {
public:
    explicit breakable(const std::atomic<raftkit::instant>& until);
    ~breakable();
    breakable(breakable&&) = delete;

    static bool broken_off();
};

// While it lives, statements of this thread run in the entry's surroundings.
class replay {
public:
    replay(const connection& writer, const surroundings& of, sql_rules rules = sql_rules::of_0_2,
           u64 memory_max = request_memory_max);
    ~replay();
    replay(replay&&) = delete;

    /// Lifts the entry's rules and limits while it lives, so that sqlited can run its own SQL.
    class pause {
    public:
        pause();
        ~pause();
        pause(pause&&) = delete;

    private:
        void* paused_;
        memory_budget unlimited_{{}};
    };

    /// Forgets the findings about the previous statement, and seeds random() for the statement
    /// with this index, so that a repeated statement generates the same values.
    static void start_statement(std::size_t index);
    /// Returns the effect of the current statement that the caller has to perform.
    static const control_statement& control();
    /// Returns whether `refusal` must fail the whole entry, and not only the current statement.
    static bool must_abort();
    /// Returns whether the rules of 0.3 allow the operation that the rules of 0.2 have rejected.
    static bool is_allowed_by_0_3();
    /// Returns whether this thread is executing an entry to which the limits of 0.4 do not apply.
    static bool predates_0_4();
    /// Returns whether this thread is executing an entry to which the limits of 0.4 apply.
    static bool has_rules_of_0_4();
    /// Returns the budget that counts the entry's allocations.
    static const memory_budget& memory();
    /// Returns the tables whose column `rank` the compiled statements read, even through a view.
    static const std::set<std::string>& tables_with_rank_read();

    // Why a statement was not allowed, in words; empty if it was, or failed by itself.
    static const std::string& refusal();
    // Whether the schema or SQLite's statistics may be others now.
    static bool changed_schema();

    // For functions: a call that handles so many bytes. False: the entry has no right to more.
    static bool charge(u64 bytes);
};

}  // namespace sqlited
