#pragma once
// Reads a server's flags from its command line and its environment, and formats its --help.

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <span>
#include <string>
#include <vector>

#include <raftkit/io/process.hpp>
#include <raftkit/remote/server/flag_values.hpp>
#include <raftkit/remote/server/help_text.hpp>
#include <raftkit/remote/server/node_flags.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace server_main {

/// The flags under one heading of --help.
struct option_group {
    std::string heading;
    std::span<const option_row> rows;
};

struct given_flag {
    std::string name, value;
    std::string source;  ///< "--name" or "RAFTKIT_NAME", for messages.
};

/// The arguments up to --help, --version or the first mistake.
struct command_line {
    bool has(const std::string& name) const {
        return std::ranges::find(flags, name, &given_flag::name) != flags.end();
    }

    std::vector<given_flag> flags;
    bool wants_help = false, wants_version = false;
    std::string mistake;
};

inline std::string unknown_word(const char* what, const std::string& word) {
    const std::string looks = describe_lookalike(word);
    return what + escape_for_message(word) + "'" +
           (looks.empty() ? "; see --help" : " contains " + looks);
}

/// Splits `words` into flags of the form `--name value` or `--name=value`, with names from `known`.
inline command_line read_command_line(const std::vector<std::string>& words,
                                      const std::vector<std::string>& known) {
    command_line line;
    for (std::size_t at = 0; at < words.size() && line.mistake.empty(); ++at) {
        const std::string& word = words[at];
        line.wants_help = word == "--help" || word == "-h";
        line.wants_version = word == "--version";
        if (line.wants_help || line.wants_version) break;
        const std::string flag = word.substr(0, word.find('='));
        if (!word.starts_with("--")) {
            line.mistake = unknown_word("unexpected argument '", word);
        } else if (std::ranges::find(known, flag.substr(2)) == known.end()) {
            line.mistake = unknown_word("unknown option '", flag);
        } else if (flag == word && at + 1 == words.size()) {
            line.mistake = flag + " needs a value; see --help";
        } else if (line.has(flag.substr(2))) {
            line.mistake = flag + " appears twice; give it once";
        } else {
            line.flags.push_back(
                {flag.substr(2), flag == word ? words[++at] : word.substr(flag.size() + 1), flag});
        }
    }
    return line;
}

/// Returns the environment variable of the flag `name`.
inline std::string variable_of(const std::string& name) {
    std::string variable = "RAFTKIT_";
    for (const char each : name)
        variable += each == '-' ? '_' : static_cast<char>(std::toupper(each));
    return variable;
}

/// Returns the environment variables that begin with RAFTKIT_, but belong to no `known` flag.
inline std::vector<std::string> unknown_variables(const std::vector<std::string>& known) {
    std::vector<std::string> unknown;
    for (const std::string& variable : environment_names()) {
        if (variable.starts_with("RAFTKIT_") &&
            std::ranges::find(known, variable, variable_of) == known.end())
            unknown.push_back(variable);
    }
    return unknown;
}

/// Adds each `known` flag that `line` lacks, if its variable RAFTKIT_NAME is set and not empty.
inline void add_environment(command_line& line, const std::vector<std::string>& known) {
    for (const std::string& name : known) {
        const std::string variable = variable_of(name);
        const char* const value = std::getenv(variable.c_str());
        if (value != nullptr && *value != '\0' && !line.has(name))
            line.flags.push_back({name, value, variable});
    }
}

inline std::vector<std::string> names_in(const std::vector<option_group>& groups) {
    std::vector<std::string> names;
    for (const option_group& group : groups) {
        for (const option_row& each : group.rows) names.emplace_back(each.name);
    }
    return names;
}

/// Returns the flag `name`, or null.
inline const option_row* find_row(const std::vector<option_group>& groups,
                                  const std::string& name) {
    for (const option_group& group : groups) {
        for (const option_row& each : group.rows) {
            if (name == each.name) return &each;
        }
    }
    return nullptr;
}

/// Stores the value of a flag, wherever it was given. Returns "", or else why it is invalid.
inline std::string take_flag(const option_row& row, node_flags& into, const std::string& value) {
    const bool control = std::any_of(value.begin(), value.end(), [](char each) {
        return (static_cast<u8>(each) < ' ' && each != '\t') || each == '\x7f';
    });
    if (control && !is_directory(value) && row.name != std::string_view("requirepass")) {
        const std::string what = describe_lookalike(value);
        return "the value '" + escape_for_message(value) + "' contains " +
               (what.empty() ? "a control character: remove it" : what);
    }
    return row.take(into, value);
}

inline std::string flags_help(const std::vector<option_group>& groups) {
    std::string text;
    for (const option_group& group : groups) {
        if (!group.rows.empty()) text += "\n" + group.heading + ":\n";
        for (const option_row& each : group.rows)
            text += help_entry("--" + std::string(each.name) + " " + each.value, each.help);
    }
    return text;
}

/// Returns the end of --help, which follows the server's own actions.
inline std::string closing_help() {
    std::string text = help_entry("--version", "print the version");
    text += help_entry("--help", "print this help");
    text += "\nEnvironment:\n";
    text += help_entry("RAFTKIT_NAME",
                       "the value of the option --name, unless the command line gives it. For "
                       "example, RAFTKIT_CLUSTER_NAME sets --cluster-name");
    text += "\nExit codes:\n";
    text += help_entry("0", "the server was asked to stop");
    text += help_entry(
        "1", "the server failed at run time, or its start met an I/O error or a shortage");
    text += help_entry("2", "an option is invalid");
    text += help_entry("3",
                       "the data directory is unusable: corrupt, in use, or owned by another node "
                       "or cluster; or the "
                       "backup of --begin-with is unusable");
    return text;
}

}  // namespace server_main
RAFTKIT_NAMESPACE_END
