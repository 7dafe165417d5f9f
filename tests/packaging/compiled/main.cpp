// A replicated list of words. The program's argument is the data directory.
#include <raftkit/open.hpp>

#include <cstdio>

#include "words.hpp"

struct stop_observer {
    void on(const raftkit::stopped&) noexcept { notified = true; }
    bool notified = false;
};

int main(int, char** arguments) {
    stop_observer observer;
    report_stop(raftkit::hosting::host_observer(observer));
    if (!observer.notified) return std::fputs("the event was lost", stderr), 1;

    raftkit::open_options options;
    options.node.who.self = {1};
    options.directory = arguments[1];
    options.addresses = {{{1}, "127.0.0.1:0"}};
    options.log = false;  // the test compares the program's entire output
    add_watch(options);
    auto node = raftkit::open<word_list>(options);
    if (!node) return std::fputs(node.why().where, stderr), 1;
    const std::string in_use = describe(raftkit::open<word_list>(options).why());
    if (in_use.find("/data") == std::string::npos) return std::fputs(in_use.c_str(), stderr), 1;
    const auto reply = node->call("word", raftkit::seconds(20));
    if (!reply || count_of(*node) != reply->size()) return 1;
    std::puts(reply->c_str());
}
