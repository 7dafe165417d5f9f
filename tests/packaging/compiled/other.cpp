#include <raftkit/watch.hpp>

#include "words.hpp"

std::size_t count_of(raftkit::replicated<word_list>& node) {
    const auto size =
        node.read([](const word_list& now) { return now.all.size(); }, raftkit::seconds(20));
    return size ? *size : 0;
}

void add_watch(raftkit::open_options& options) {
    options.watch<word_list>([](const raftkit::watch::event<word_list>&) {});
}
std::string describe(raftkit::error why) { return to_string(why); }
void report_stop(raftkit::hosting::host_observer observer) { observer.on(raftkit::stopped{}); }
