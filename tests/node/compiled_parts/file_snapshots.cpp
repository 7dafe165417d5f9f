// Uses the file snapshot store from a translation unit that sees only its declarations.

#include "uses.hpp"

#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/store/metadata.hpp>

#include <array>

using namespace raftkit;

static_assert(snapshot_store<file_snapshots> && reusing_store<file_snapshots> &&
              resumable_writer<file_snapshots::writer>);
static_assert(snapshot_store<metadata_snapshots<file_snapshots>>);

namespace {

template <class Store>
bool saves(Store& store, snapshot_id id) {
    if (!store.recover(identity{})) return false;
    snapshot_manifest asked;
    asked.meta.id = id;
    asked.chunk_bytes = 4096;
    auto writer = store.create(asked);
    section_meta section;
    section.name = "state";
    if (!writer || !writer->begin_section(section)) return false;
    const std::array<std::byte, 4> state{};
    if (!writer->write({0, 0, buffer::copy_of(state), true, true})) return false;
    return writer->publish() && store.settle(id) && store.list()->size() == 1;
}

}  // namespace

bool uses_file_snapshots(const std::string& directory) {
    const snapshot_id id{{index_t{5}, term_t{2}}, 9};
    file_snapshots store(directory + "/snap");
    if (!saves(store, id)) return false;
    file_snapshots same = store;
    auto reader = same.open(id);
    if (!reader || reader->manifest().sections.size() != 1) return false;
    const result<chunk> read = reader->read(0, 0, 100);
    if (!read || read->bytes.size() != 4 || !reader->read_from_disk()) return false;
    return store.free_bytes() && store.stored_bytes(reader->manifest()) > 4 &&
           !store.file_of(id, 0).empty() && store.quarantine(id) && !store.remove(id);
}

bool uses_metadata_snapshots(const std::string& directory) {
    metadata_snapshots store(file_snapshots(directory + "/witness"));
    return saves(store, {{index_t{5}, term_t{2}}, 9});
}
