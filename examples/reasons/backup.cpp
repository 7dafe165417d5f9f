// Snapshots are backups: one is copied to another place, and has the whole state when all else is
// lost.
#include "pages.hpp"

#include <raftkit/snapshot/copy.hpp>

raftkit::file_snapshots store_in(const std::string& directory) {
    raftkit::file_snapshots store(directory);
    (void)must(store.recover({.self = {1}}));
    return store;
}

// What the newest snapshot of a store holds.
pages state_of(raftkit::file_snapshots& store) {
    auto stored = must(store.open(must(store.list())->front().meta.id));
    raftkit::simple_adapter<pages> machine;
    auto into = must(machine.restore(stored->manifest().meta_for_restore()));
    for (raftkit::read_place at; !at.ended;)
        (void)must(into->write(*must(raftkit::next_chunk(*stored, at, 256 * 1024))));
    into->commit();
    return machine.machine();
}

int main() {
    raftkit::open_options options = options_for("example-backup");
    options.node.close_timeout = raftkit::seconds(20);  // it saves when it closes
    {
        running node = std::move(*must(raftkit::open<pages>(options)));
        write_pages(node, 1000);
    }
    const measured before = start<raftkit::default_policies>("original node", options);

    std::filesystem::remove_all("example-backup-copy");
    raftkit::file_snapshots copies = store_in("example-backup-copy");
    {
        raftkit::file_snapshots store = store_in(options.directory + "/snap");
        auto newest = must(store.open(must(store.list())->front().meta.id));
        auto into = must(copies.create(raftkit::to_import(newest->manifest())));
        (void)must(raftkit::copy_snapshot(*newest, std::move(*into)));
    }
    std::filesystem::remove_all(options.directory);  // the disk is lost

    const raftkit::u64 after = hash_of(state_of(copies));
    std::printf("%-28s log     0 MiB                      state %016llx\n",
                "restored from the backup", static_cast<unsigned long long>(after));
    std::filesystem::remove_all("example-backup-copy");
    return after == before.state ? 0 : 1;
}
