// exit_in_writer node|group [apply]: calls exit() while it writes a snapshot, or on an apply
// thread. Fails if the event loop still runs callbacks after exit() has stopped the static handles.

#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include <raftkit/groups.hpp>

using namespace raftkit;

namespace {

constexpr duration hang_timeout = seconds(30);

struct exiting {
    void apply(std::string_view command) {
        if (command == "exit") std::exit(0);
    }
    int snapshot() const { return 0; }
    void restore(int&&) {}
    static result<void> write(const int&, byte_sink&) { std::exit(0); }
    static result<int> read(byte_source&) { return 0; }
};

[[noreturn]] void fail(const char* why) {
    std::fprintf(stderr, "%s\n", why);
    ::_exit(1);
}

std::string directory = std::filesystem::temp_directory_path() / "raftkit-exit-XXXXXX";
std::atomic<bool> has_called_back{false};

// exit() destroys the following objects in reverse order.
struct expects_silence {
    ~expects_silence() {
        sleep_until(monotonic_now() + milliseconds(500));
        std::error_code ignored;
        std::filesystem::remove_all(directory, ignored);
        if (has_called_back) fail("a callback ran after stop()");
    }
} after_handles;
std::optional<group_host> host;
std::optional<replicated<exiting>> handle;
struct stops_handle {
    ~stops_handle() {
        handle->stop();
        handle->members(hang_timeout, [](const result<configuration>&) { has_called_back = true; });
        if (handle->execute("late", hang_timeout)) fail("a command ran after stop()");
    }
} before_handles;

}  // namespace

int main(int count, char** arguments) {
    if (count < 2) fail("usage: exit_in_writer node|group [apply]");
    const bool exits_in_apply = count > 2;
    if (::mkdtemp(directory.data()) == nullptr) fail("cannot create the data directory");
    wal_options disk;
    disk.segment_bytes = 1U << 20;
    disk.sync = wal_sync::none_unsafe;  // exit() waits only a few seconds for a blocked loop.
    const auto configure = [&](auto options) {
        options.storage = &disk;
        options.node.apply_off_loop = exits_in_apply;
        options.node.snapshot_free_min = 0;
        options.node.election_timeout_min = seconds(10);
        options.node.election_timeout_max = seconds(15);
        options.addresses = {{{1}, "127.0.0.1:0"}};
        return options.self(1).data_in(directory);
    };
    if (std::string_view(arguments[1]) == "group") {
        host.emplace(open_host(configure(host_options())).value());
        handle.emplace(host->open<exiting>(group_options(1).members({1})).value());
    } else {
        handle.emplace(open<exiting>(configure(open_options())).value());
    }
    handle->execute("word", hang_timeout).value();
    if (exits_in_apply) {
        handle->execute("exit", hang_timeout, [](const result<void>&) {});
    } else {
        handle->snapshot(hang_timeout, [](const result<snapshot_id>&) {});
    }
    sleep_until(monotonic_now() + hang_timeout);
    fail("exit() was not called, or did not complete");
}
