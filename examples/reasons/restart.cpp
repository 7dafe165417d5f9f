// Snapshots make a start quick: it loads the state instead of doing all work again.
#include "pages.hpp"

struct saves_when_it_closes : raftkit::default_policies {
    raftkit::trigger::on_close trigger{};
    raftkit::compaction::to_snapshot compaction{};
};

int main() {
    raftkit::open_options options = options_for("example-restart");
    options.node.close_timeout = {};  // and so it does not, yet
    {
        running node = std::move(*must(raftkit::open<pages, saves_when_it_closes>(options)));
        write_pages(node, 4000);
    }
    options.node.close_timeout = raftkit::seconds(20);
    const measured before = start<saves_when_it_closes>("replaying the whole log", options);
    const measured after = start<saves_when_it_closes>("loading a snapshot", options);
    std::filesystem::remove_all(options.directory);
    return after.state == before.state ? 0 : 1;
}
