// A preloaded library that kills the process just before a chosen change to the file system.
//
// Counting starts at the first change whose "CALL PATH" matches the glob KILL_FROM. The process
// receives SIGKILL before change number KILL_AT, and first prints "killed before CALL PATH".

#include <dlfcn.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string>

namespace {

std::atomic<long> changes{0};

template <class Result = int, class... Arguments>
Result count_and_call(const char* call, const char* path, Arguments... arguments) {
    const char* const from = std::getenv("KILL_FROM");
    const char* const at = std::getenv("KILL_AT");
    const std::string change = std::string(call) + ' ' + path;
    const bool counts =
        from != nullptr && at != nullptr && (changes > 0 || fnmatch(from, change.c_str(), 0) == 0);
    if (counts && ++changes == std::atol(at)) {
        dprintf(STDOUT_FILENO, "killed before %s\n", change.c_str());
        std::raise(SIGKILL);
    }
    return reinterpret_cast<Result (*)(Arguments...)>(dlsym(RTLD_NEXT, call))(arguments...);
}

std::string path_of(int fd) {
    char path[4096] = {};
    const std::string name = "/proc/self/fd/" + std::to_string(fd);
    return readlink(name.c_str(), path, sizeof path - 1) < 0 ? "" : path;
}

}  // namespace

extern "C" {
int mkdir(const char* path, mode_t mode) noexcept {
    return count_and_call("mkdir", path, path, mode);
}
int link(const char* from, const char* to) noexcept { return count_and_call("link", to, from, to); }
int linkat(int from_directory, const char* from, int to_directory, const char* to,
           int flags) noexcept {
    return count_and_call("linkat", to, from_directory, from, to_directory, to, flags);
}
int rename(const char* from, const char* to) noexcept {
    return count_and_call("rename", to, from, to);
}
int unlink(const char* path) noexcept { return count_and_call("unlink", path, path); }
ssize_t pwritev(int fd, const iovec* vectors, int count, off_t offset) {
    return count_and_call<ssize_t>("pwritev", path_of(fd).c_str(), fd, vectors, count, offset);
}
}
