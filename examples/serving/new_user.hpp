#pragma once
// --new-user and --new-token: a line for the users file, on stdout.

#include <string>

namespace serving {

// `asked`: NAME:ROLE. A password comes from the terminal or from stdin; a token is drawn, and told
// on stderr. Returns the exit code.
int print_new_user(const char* program, const std::string& asked, bool token);

}  // namespace serving
