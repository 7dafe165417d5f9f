#pragma once
// A store of bytes for byte_log::threaded, whose commits wait while a gate is closed.

#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <set>
#include <thread>

#include <raftkit/storage/byte_rows.hpp>

namespace testing_support {

struct gated_table {
    void close_gate() {
        const std::lock_guard hold(guard);
        is_closed = true;
    }
    void open_gate() {
        const std::lock_guard hold(guard);
        is_closed = false;
        opened.notify_all();
    }
    std::unique_lock<std::mutex> enter() {
        std::unique_lock hold(guard);
        callers.insert(std::this_thread::get_id());
        return hold;
    }

    std::atomic<bool> is_blocked = false;
    std::atomic<bool> delays_next_get = false;  // Makes one get() take 60 ms.
    std::atomic<bool> is_full = false;  // Fails the commits, although ready_for() does not know.
    std::atomic<raftkit::u64> rows_max = ~raftkit::u64{0};  // A commit beyond it lacks space.
    // A commit that erases more rows than this lacks space.
    std::atomic<raftkit::u64> erased_max = ~raftkit::u64{0};
    std::atomic<raftkit::u64> commits_without_space = 0;
    std::atomic<raftkit::u64> commits = 0, commits_max = ~raftkit::u64{0};
    std::atomic<raftkit::u64> bytes_moved = 0, free_bytes = raftkit::u64{1} << 40;

    std::mutex guard;  // Protects the members below.
    std::condition_variable opened;
    bool is_closed = false;
    std::map<raftkit::u64, std::string> rows;
    std::set<std::thread::id> callers;
};

// Also checks what byte_log::transaction promises to a store.
struct gated_store {
    raftkit::result<std::string> get(raftkit::u64 key) const {
        if (table->delays_next_get.exchange(false))
            std::this_thread::sleep_for(std::chrono::milliseconds(60));
        const auto hold = table->enter();
        if (!table->rows.contains(key)) return raftkit::error{raftkit::errc::not_found};
        table->bytes_moved += table->rows[key].size();
        return table->rows[key];
    }
    raftkit::result<void> commit(const raftkit::byte_log::transaction& change) const {
        auto hold = table->enter();
        table->is_blocked = table->is_closed;
        table->opened.wait(hold, [this] { return !table->is_closed; });
        table->is_blocked = false;
        if (table->commits >= table->commits_max) return raftkit::error{raftkit::errc::io};
        const raftkit::u64 erased = change.erase_end - change.erase_begin;
        if (table->is_full || erased > table->erased_max ||
            table->rows.size() - erased + change.puts.size() - 1 > table->rows_max) {
            ++table->commits_without_space;
            return raftkit::error{raftkit::errc::no_space};
        }
        bool is_valid = std::ranges::is_sorted(change.puts, {}, &raftkit::byte_log::row::key);
        for (raftkit::u64 key = change.erase_begin; key < change.erase_end; ++key)
            is_valid &= table->rows.erase(key) == 1;
        for (const auto& [key, value] : change.puts) {
            is_valid &= table->rows.insert_or_assign(key, value).second || key == 0;
            table->bytes_moved += value.size();
        }
        CHECK(is_valid);
        ++table->commits;
        return {};
    }
    raftkit::u64 bytes() const {
        const auto hold = table->enter();
        return table->rows.size();
    }
    bool ready_for(raftkit::u64 count) const {
        const auto hold = table->enter();
        return count <= table->free_bytes;
    }

    gated_table* table;
};

}  // namespace testing_support
