// Snapshots let the log forget: the same work is done twice, once without and once with them.
#include "pages.hpp"

struct never_saves : raftkit::default_policies {
    raftkit::trigger::bytes trigger{raftkit::trigger::by_hand};
};
struct saves : raftkit::default_policies {
    raftkit::trigger::bytes trigger{32u << 20};
    raftkit::compaction::to_snapshot compaction{};
    raftkit::retention::newest retention{1};
};

template <class Rules>
measured work(const char* what) {
    raftkit::open_options options = options_for("example-compact");
    options.node.close_timeout = {};  // no last snapshot
    {
        running node = std::move(*must(raftkit::open<pages, Rules>(options)));
        write_pages(node, 4000);
    }
    const measured seen = start<Rules>(what, options);
    std::filesystem::remove_all(options.directory);
    return seen;
}

int main() {
    const measured whole = work<never_saves>("without snapshots");
    const measured short_one = work<saves>("snapshot every 32 MiB");
    return short_one.state == whole.state && short_one.log_bytes < whole.log_bytes ? 0 : 1;
}
