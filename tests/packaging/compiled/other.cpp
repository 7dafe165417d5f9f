#include <raftkit/watch.hpp>

#include "words.hpp"

std::size_t count_of(raftkit::replicated<words>& node) {
    const auto size =
        node.read([](const words& now) { return now.all.size(); }, raftkit::seconds(20));
    return size ? *size : 0;
}

void add_watch(raftkit::open_options& options) {
    options.watch<words>([](const raftkit::watch::event<words>&) {});
}
std::string describe(raftkit::error why) { return to_string(why); }
void report_stop(raftkit::hosting::host_observer observer) { observer.on(raftkit::stopped{}); }
