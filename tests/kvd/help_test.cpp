// Tests of the server's replies to unknown commands. A reply must never suggest a command that the
// server lacks.

#include <kvd/commands.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <cctype>
#include <string>
#include <vector>

using namespace kvd;

namespace {

std::string error_reply_for(const std::vector<std::string_view>& args) {
    const command_row* row = find_command(args[0]);
    return row == nullptr ? unknown_command(args) : subcommand_error(*row, args);
}

// Returns the upper-case words of `text`, which are taken to be command names.
std::vector<std::string> command_names_in(std::string_view text) {
    std::vector<std::string> found;
    std::string word;
    for (const char c : std::string(text) + " ") {
        if (std::isupper(static_cast<unsigned char>(c)) != 0) {
            word += c;
            continue;
        }
        if (word.size() > 2 && word != "IFEQ") found.push_back(word);  // IFEQ is an option of SET.
        word.clear();
    }
    return found;
}

}  // namespace

TEST_CASE("a misspelled command gets a suggestion") {
    CHECK(error_reply_for({"gte", "a"}) ==
          "ERR unknown command 'gte', with args beginning with: 'a' (did you mean GET?)");
    CHECK(error_reply_for({"EXIST", "a"}).ends_with("(did you mean EXISTS?)"));
    CHECK(error_reply_for({"snapshto"}).ends_with("(did you mean SNAPSHOT?)"));
    CHECK(error_reply_for({"FOO", "a"}) ==
          "ERR unknown command 'FOO', with args beginning with: 'a' ");
    CHECK(error_reply_for({""}) == "ERR unknown command '', with args beginning with: ");
    CHECK(error_reply_for({std::string(1000, 'x')}).size() < 200);
}

TEST_CASE("an unsupported Redis command gets a hint that names only supported commands") {
    CHECK(error_reply_for({"KEYS", "*"}) ==
          "ERR unknown command 'KEYS', with args beginning with: '*' (use SCAN)");
    CHECK(error_reply_for({"hget", "a", "b"})
              .ends_with("(kvd supports only string values: use SET and GET)"));
    for (const char* each :
         {"getex", "hset",     "sort",      "getrange",    "keys",   "flushdb", "msetnx",
          "touch", "getset",   "getdel",    "incrbyfloat", "rename", "eval",    "bgsave",
          "wait",  "failover", "replicaof", "publish",     "memory", "time"}) {
        CAPTURE(each);
        CHECK(find_command(each) == nullptr);
        const std::string said = unknown_command(std::vector<std::string_view>{each});
        CHECK(said.ends_with(")"));
        CHECK(said.find("did you mean") == said.npos);
        for (const std::string& name : command_names_in(said.substr(said.find('(')))) {
            CAPTURE(name);
            const command_row* raft = find_command("raft");
            const bool there = find_command(name) != nullptr ||
                               subcommand_error(*raft, std::vector<std::string_view>{"raft", name})
                                       .find("unknown") == std::string::npos;
            CHECK(there);
        }
    }
}

TEST_CASE("every command with subcommands supports HELP and suggests a close subcommand") {
    for (const char* each : {"client", "command", "config", "cluster", "sentinel", "raft"}) {
        CAPTURE(each);
        const command_row& row = *find_command(each);
        const std::vector<std::string_view> asked{each, "Help"};
        CHECK(subcommand_error(row, asked).empty());
        const std::string text = help_of(row, asked, 2);
        CHECK(text.find(" <subcommand> [<arg> [value] [opt] ...]. Subcommands are:\r\n+") !=
              text.npos);
        CHECK(text.ends_with("\r\n+HELP\r\n+    Print this help.\r\n"));
        const auto lines = std::count(text.begin(), text.end(), '\n') - 1;
        CHECK(text.starts_with("*" + std::to_string(lines) + "\r\n"));
    }
    CHECK(help_of(*find_command("info"), std::vector<std::string_view>{"info", "help"}, 2).empty());
    CHECK(error_reply_for({"config", "help", "x"}) ==
          "ERR wrong number of arguments for 'config|help' command");
    CHECK(error_reply_for({"cluster", "nodez"}) ==
          "ERR unknown subcommand 'nodez'. Did you mean NODES? Try CLUSTER HELP.");
    CHECK(error_reply_for({"CLIENT", "FOO"}) == "ERR unknown subcommand 'FOO'. Try CLIENT HELP.");
}
