// Uses the standard components in precompiled mode. The argument is a directory for their files;
// its previous contents are deleted.

#include "uses.hpp"

#include <cstdio>
#include <filesystem>

int main(int, char** arguments) {
    const std::string folder = arguments[1];
    std::filesystem::remove_all(folder);
    std::filesystem::create_directories(folder);
    bool all = true;
    const auto check = [&](const char* what, bool works) {
        std::printf("%s: %s\n", what, works ? "works" : "FAILED");
        all = all && works;
    };
    check("wal", uses_wal(folder));
    check("tcp_transport", uses_tcp_transport());
    check("file_snapshots", uses_file_snapshots(folder));
    check("metadata_snapshots", uses_metadata_snapshots(folder));
    check("a log with a runner of its own", uses_typed_wal(folder));
    check("a transport with a sink of one's own", drains_tcp_transport());
    return all ? 0 : 1;
}
