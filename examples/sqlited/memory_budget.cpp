#include "memory_budget.hpp"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <utility>

namespace sqlited {

namespace {

constexpr u64 small_block_bytes = 128u << 10;

thread_local memory_budget* active_budget = nullptr;
std::atomic<u64> last_budget_id{0};
sqlite3_pcache_methods2 builtin_page_cache;

}  // namespace

struct counting_allocator {
    struct header {
        u64 bytes;
        u64 budget;  // The id of the budget that counted the block, or 0.
    };

    static header* header_of(void* block) {
        return block != nullptr ? static_cast<header*>(block) - 1 : nullptr;
    }
    static bool is_exempt(const header* block) {
        return block != nullptr && block->budget != active_budget->id_ &&
               !active_budget->limits_.counts_earlier_state;
    }
    // The budget that counted the block may be suspended.
    static void refund(const header& block) {
        for (memory_budget* each = active_budget; each != nullptr; each = each->suspended_) {
            if (each->id_ == block.budget) each->bytes_ -= block.bytes;
        }
    }

    static void* resize(void* block, int size) {
        const header previous = block != nullptr ? *header_of(block) : header{};
        header wanted{static_cast<u64>(size), 0};
        memory_budget* const budget = active_budget;
        const bool counts = budget != nullptr &&
                            (wanted.bytes >= small_block_bytes || !is_exempt(header_of(block)));
        if (counts) {
            const u64 replaced = previous.budget == budget->id_ ? previous.bytes : 0;
            if (budget->bytes_ - replaced + wanted.bytes > budget->limits_.bytes_max) {
                budget->exceeded_ = true;
                return nullptr;
            }
        }
        auto* const moved =
            static_cast<header*>(std::realloc(header_of(block), sizeof(header) + wanted.bytes));
        if (moved == nullptr) return nullptr;
        refund(previous);
        if (counts) {
            wanted.budget = budget->id_;
            budget->bytes_ += wanted.bytes;
            budget->peak_bytes_ = std::max(budget->peak_bytes_, budget->bytes_);
        }
        *moved = wanted;
        return moved + 1;
    }

    static void release(void* block) {
        if (block != nullptr) refund(*header_of(block));
        std::free(header_of(block));
    }

    static sqlite3_pcache_page* fetch_page(sqlite3_pcache* cache, unsigned page, int create) {
        memory_budget* const budget = active_budget;
        // SQLite's built-in cache is itself a block from this allocator.
        if (budget != nullptr && is_exempt(header_of(cache))) active_budget = nullptr;
        sqlite3_pcache_page* const fetched = builtin_page_cache.xFetch(cache, page, create);
        active_budget = budget;
        return fetched;
    }

    static bool wrap_page_cache() {
        if (sqlite3_config(SQLITE_CONFIG_GETPCACHE2, &builtin_page_cache) != SQLITE_OK)
            return false;
        sqlite3_pcache_methods2 methods = builtin_page_cache;
        methods.xFetch = fetch_page;
        return sqlite3_config(SQLITE_CONFIG_PCACHE2, &methods) == SQLITE_OK;
    }

    static bool install() {
        sqlite3_mem_methods methods{};
        methods.xMalloc = [](int size) { return resize(nullptr, size); };
        methods.xFree = release;
        methods.xRealloc = resize;
        methods.xSize = [](void* block) {
            return block != nullptr ? static_cast<int>(header_of(block)->bytes) : 0;
        };
        methods.xRoundup = [](int size) { return (size + 7) & ~7; };
        methods.xInit = [](void*) { return SQLITE_OK; };
        methods.xShutdown = [](void*) {};
        return sqlite3_config(SQLITE_CONFIG_MALLOC, &methods) == SQLITE_OK && wrap_page_cache();
    }
};

// SQLite accepts an allocator only before its first use, so this runs before main().
const bool is_allocator_installed = counting_allocator::install();

memory_budget::memory_budget(options limits) noexcept
    : limits_(limits), suspended_(std::exchange(active_budget, this)), id_(++last_budget_id) {
    RAFTKIT_ASSERT(is_allocator_installed);
}

memory_budget::~memory_budget() { active_budget = suspended_; }

}  // namespace sqlited
