#include "command_line.hpp"

int main(int count, char** words) { return inspect::run_command_line(count, words); }
