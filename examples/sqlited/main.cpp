// sqlited: a replicated SQLite database behind HTTP and JSON. An example of the kit.

#if defined(__linux__)
#include <malloc.h>
#endif
#include <pthread.h>
#include <sys/mman.h>

#include <cstdio>
#include <vector>

#include <serving/main.hpp>

#include "options.hpp"
#include "server.hpp"

namespace {

// After glibc has freed one large buffer, it raises both thresholds by default. Each reader thread
// then keeps up to 64 MiB from its largest result, and malloc_trim() cannot release that memory.
void return_large_buffers_to_system() {
#if defined(__GLIBC__)
    ::mallopt(M_MMAP_THRESHOLD, 1 << 20);
    ::mallopt(M_TRIM_THRESHOLD, 1 << 20);
#endif
}

// Returns whether the host's limits allow many more stacks of this size than sqlited has threads.
[[maybe_unused]] bool can_afford_stacks(std::size_t bytes) {
    constexpr std::size_t count = 128;
    std::vector<void*> stacks;
    while (stacks.size() < count) {
        void* const next =
            ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANON, -1, 0);
        if (next == MAP_FAILED) break;
        stacks.push_back(next);
    }
    for (void* const each : stacks) ::munmap(each, bytes);
    return stacks.size() == count;
}

// SQLite recurses without a limit on a chain of views or common table expressions. So does a
// full-text search in an entry of 0.3, which needs about 320 MiB for the longest possible text. The
// unused part of a stack takes only address space.
void use_large_stacks() {
#if defined(__GLIBC__)
    pthread_attr_t defaults;
    if (::pthread_getattr_default_np(&defaults) != 0) return;
    std::size_t current = 0, bytes = 512u << 20;
    ::pthread_attr_getstacksize(&defaults, &current);
    while (bytes > current && !can_afford_stacks(bytes)) bytes /= 2;
    if (bytes > current && ::pthread_attr_setstacksize(&defaults, bytes) == 0)
        ::pthread_setattr_default_np(&defaults);
    ::pthread_attr_destroy(&defaults);
#endif
}

}  // namespace

int main(int count, char** words) {
    if (sqlite3_libversion_number() < 3'037'000) {  // That version added PRAGMA table_list.
        std::fprintf(stderr, "sqlited: SQLite %s is too old: install version 3.37 or later\n",
                     sqlite3_libversion());
        return 1;
    }
    use_large_stacks();
    return_large_buffers_to_system();
    // 'localtime' must be the same time on every node.
    ::setenv("TZ", "UTC0", 1);
    const sqlited::parsed asked = sqlited::parse_options(count, words);
    // SQLite keeps what it needs for a large statement in files. A node whose /tmp is read-only, as
    // in many containers, would stop at such an entry, and again at each start.
    if (std::getenv("TMPDIR") == nullptr)
        ::setenv("SQLITE_TMPDIR", (asked.values.data + "/sqlite").c_str(), 0);
    return serving::main_of<sqlited::server>(sqlited::program, asked, asked.values);
}
