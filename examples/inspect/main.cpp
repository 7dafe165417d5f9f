// inspect: looks at what a node keeps, whether it runs or not; takes snapshots out and in; saves a
// cluster that has lost its majority. README.md has an example of each command.
//
// Exit codes: 0 done, 1 something is damaged (the line says what and where), 2 bad arguments, 3
// nothing was done, or not all could be read: the last line says why.

#include <cstdio>
#include <cstring>
#include <filesystem>

#include "commands.hpp"

namespace {

using namespace inspect;

struct command_row {
    const char* name;
    std::size_t words;
    error (*run)(const request&);
    const char* usage;
};

constexpr command_row commands[] = {
    {"show", 1, show,
     "show DIR|FILE [--entries]   identity, log and snapshots; or one file of them"},
    {"list", 1, list, "list DIR                    its snapshots, a line each"},
    {"verify", 1, verify,
     "verify DIR                  whether all of it is whole; also of one snapshot"},
    {"diff", 2, diff,
     "diff SNAPSHOT SNAPSHOT      what the second one has otherwise: keys, or chunks"},
    {"extract", 2, extract, "extract SNAPSHOT INTO       its sections as files of a new directory"},
    {"export", 2, take_out, "export SNAPSHOT FILE        all of it in one file; -: to stdout"},
    {"import", 2, take_in,
     "import FILE STORE           into a directory of snapshots; -: from stdin"},
    {"recover", 2, recover,
     "recover DIR INTO            a new cluster of what one member has, when the others are gone\n"
     "                              for good: [--learner ID=ADDRESS]... and --yes, or it only "
     "looks"},
};

int usage() {
    std::fputs("usage: inspect COMMAND ...; SNAPSHOT: its directory, or a node's: its state now\n",
               stderr);
    std::fputs("  DIR                         what a node's data directory knows, on one screen\n",
               stderr);
    for (const command_row& each : commands) std::fprintf(stderr, "  %s\n", each.usage);
    std::fputs(
        "  --durable-machine           after DIR: the state machine's own files have what is "
        "before the log\n",
        stderr);
    return 2;
}

bool take_word(request& into, int count, char** words, int& at) {
    const char* word = words[at];
    if (std::strcmp(word, "--entries") == 0) {
        into.entries = true;
    } else if (std::strcmp(word, "--yes") == 0) {
        into.yes = true;
    } else if (std::strcmp(word, "--durable-machine") == 0) {
        into.durable_machine = true;
    } else if (std::strcmp(word, "--learner") == 0 && at + 1 < count) {
        into.learners.push_back(words[++at]);
    } else if (word[0] != '-' || word[1] == '\0') {
        into.words.push_back(word);
    } else {
        return false;
    }
    return true;
}

int exit_code_of(error (*command)(const request&), const request& asked) {
    const error why = command(asked);
    std::fflush(stdout);
    if (!why) return has_complained() ? 1 : has_left_out() ? 3 : 0;
    const std::string of = why.code == errc::corrupt ? asked.words[0] + ": " : "";
    if (*why.where != '\0') remark(of + to_string(why));  // else the command has said it
    return why.code == errc::corrupt ? 1 : 3;
}

}  // namespace

int main(int count, char** words) {
    request asked;
    for (int at = 2; at < count; ++at) {
        if (!take_word(asked, count, words, at)) return usage();
    }
    for (const command_row& each : commands) {
        if (count < 2 || std::strcmp(words[1], each.name) != 0) continue;
        return asked.words.size() == each.words ? exit_code_of(each.run, asked) : usage();
    }
    std::error_code ignored;
    if (count != (asked.durable_machine ? 3 : 2) ||
        !std::filesystem::is_directory(words[1], ignored))
        return usage();
    asked.words.push_back(words[1]);
    return exit_code_of(summary, asked);
}
