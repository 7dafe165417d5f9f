#pragma once
// The entry point of inspect, which `raftctl inspect` also calls.

namespace inspect {

/// Runs the command in `words`, which are the arguments of main(), and returns its exit status.
int run_command_line(int count, char** words);

}  // namespace inspect
