// Prints the messages of errors for error_messages_test.py.
//
// Each input line is CODE, ERRNO, DETAIL, SUBJECT and WHERE, separated by tabs, and produces one
// line with the message.

#include <raftkit/base/error_text.hpp>

#include <deque>
#include <iostream>
#include <string>

namespace {

raftkit::errc code_named(const std::string& name) {
    raftkit::u16 number = 0;
    while (name != name_of(raftkit::errc{number})) ++number;
    return raftkit::errc{number};
}

}  // namespace

int main() {
    // Owns the `where` strings, because the library's table of error subjects (such as file names)
    // keeps pointers to them.
    std::deque<std::string> wheres;
    std::string code, os, detail, subject;
    const auto read_field = [](std::string& into) -> bool {
        return !std::getline(std::cin, into, '\t').fail();
    };
    while (read_field(code) && read_field(os) && read_field(detail) && read_field(subject)) {
        std::getline(std::cin, wheres.emplace_back());
        const raftkit::error why = raftkit::detail::about_numbered(
            {code_named(code), std::stoi(os), wheres.back().c_str(), std::stoull(detail)}, subject);
        std::cout << to_string(why) << '\n';
    }
}
