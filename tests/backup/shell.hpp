#pragma once
// Runs the example programs from a shell, as their users do.

#include <doctest/doctest.h>

#include <cstdio>
#include <filesystem>
#include <string>

#include <unistd.h>

namespace backup_tests {

namespace fs = std::filesystem;

// Runs shell commands in a temporary directory.
struct shell {
    shell() : place(fs::temp_directory_path() / ("raftkit-backup-" + std::to_string(getpid()))) {
        fs::remove_all(place);
        fs::create_directory(place);
    }
    shell(shell&&) = delete;
    ~shell() { fs::remove_all(place); }

    // Returns standard output and standard error together, and stores the exit code in `status`.
    std::string run(const std::string& command) {
        const std::string line = "cd '" + place.string() +
                                 "' && PATH='" RAFTKIT_BINARY_DIRECTORY "/bin':$PATH && { " +
                                 command + "; } 2>&1";
        std::FILE* const output = ::popen(line.c_str(), "r");
        REQUIRE(output != nullptr);
        std::string text;
        for (int next = std::fgetc(output); next != EOF; next = std::fgetc(output))
            text += static_cast<char>(next);
        status = ::pclose(output) >> 8;
        return text;
    }

    fs::path place;
    int status = 0;
};

/// Returns shell commands that start `backup serve bucket one OPTIONS` in the background. The node
/// reads commands from descriptor 3 and writes its errors to the file `log`. `await CONDITION`
/// polls a condition; `stop` waits for the node to exit, prints `log` and returns its status.
inline std::string serving_with(const std::string& options) {
    return "mkfifo in; :>log; backup serve bucket one " + options +
           " <in 2>log & node=$!; exec 3>in\n"
           "await() { for _ in $(seq 1200); do eval \"$1\" && return; sleep 0.05; done; echo no: "
           "$1; }\n"
           "stop() { exec 3>&-; wait $node; status=$?; cat log; return $status; }\n";
}

inline bool has(const std::string& text, const std::string& part) {
    return text.find(part) != std::string::npos;
}

}  // namespace backup_tests
