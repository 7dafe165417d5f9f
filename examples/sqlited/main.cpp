// sqlited: a replicated SQLite database behind HTTP and JSON. An example of the kit.

#if defined(__linux__)
#include <malloc.h>
#endif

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

}  // namespace

int main(int count, char** words) {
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
