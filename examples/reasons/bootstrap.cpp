// Snapshots move a state: a new cluster begins with that of another one.
#include "pages.hpp"

// Names are padded: the newest snapshot's is the last.
std::string newest_in(const std::string& directory) {
    std::string newest;
    for (const auto& each : std::filesystem::directory_iterator(directory)) {
        if (each.path().filename().string().starts_with("snap-"))
            newest = std::max(newest, each.path().string());
    }
    return newest;
}

int main() {
    raftkit::open_options old = options_for("example-bootstrap-old");
    old.node.close_timeout = raftkit::seconds(20);  // it saves when it closes
    {
        running node = std::move(*must(raftkit::open<pages>(old)));
        write_pages(node, 1000);
    }
    const measured before = start<raftkit::default_policies>("original cluster", old);

    raftkit::open_options fresh = options_for("example-bootstrap-new");
    fresh.node.cluster_name = "another";
    fresh.begin_with = newest_in(old.directory + "/snap");  // on every member the same
    const measured after = start<raftkit::default_policies>("new cluster from a snapshot", fresh);
    std::filesystem::remove_all(old.directory);
    std::filesystem::remove_all(fresh.directory);
    return after.state == before.state ? 0 : 1;
}
