#pragma once
// Implements --new-user and --new-token, which print a line for the users file.

#include <string>

namespace serving {

/// Prints the line for `name_and_role` (NAME:ROLE) on stdout, and returns the exit code. A password
/// is read from the terminal or from stdin. A token is generated and printed on stderr.
int print_new_user(const char* program, const std::string& name_and_role, bool token);

}  // namespace serving
