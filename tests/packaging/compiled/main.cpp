// A replicated list of words. The program's argument is the data directory.
#include <raftkit/open.hpp>

#include <cstdio>

#include "words.hpp"

int main(int, char** arguments) {
    raftkit::open_options options;
    options.node.who.self = {1};
    options.directory = arguments[1];
    options.addresses = {{{1}, "127.0.0.1:0"}};
    options.log = false;  // the test compares the program's entire output
    auto node = raftkit::open<words>(std::move(options));
    if (!node) return std::fputs(node.why().where, stderr), 1;
    const auto reply = node->call("word", raftkit::seconds(20));
    if (!reply || count_of(*node) != reply->size()) return 1;
    std::puts(reply->c_str());
}
