// Whatever is saved can be restored: each kind of state machine passes through each store into a
// new cluster. The table uses only the precompiled node, because a custom store compiles another.

#include <doctest/doctest.h>

#include <filesystem>
#include <string>

#include <raftkit/admin.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/node/recover_offline.hpp>
#include <raftkit/node/restore_to.hpp>
#include <raftkit/open_custom.hpp>
#include <raftkit/policy/codec/zero_runs.hpp>
#include <raftkit/snapshot/capture/map_merge.hpp>
#include <raftkit/snapshot/capture/merge_log.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/snapshot/store/deduplicating.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/snapshot/store/none.hpp>
#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/snapshot/store/retrying.hpp>
#include <raftkit/snapshot/store/tiered.hpp>
#include <raftkit/snapshot/store/verifying.hpp>
#include <raftkit/testing/sim/bucket.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>

#include <compiled/support/group.hpp>
#include <compiled/support/notes.hpp>

using namespace node_tests;
using namespace note_machines;

namespace {

namespace fs = std::filesystem;
using compressed_store = coded<file_snapshots, codec::zero_runs>;

// This note spans several chunks, and is larger than all deltas that follow it.
const std::string long_note = "first" + std::string(10'000, '\0') + "last";

struct site {
    site() {
        options.node.snapshot_chunk_bytes = 4096;
        options.node.snapshot_fallback = false;  // Otherwise the second snapshot is not a delta.
    }
    const open_options& begin_with(const std::string& snapshot) {
        options.begin_with = snapshot;
        return options;
    }

    group members{1};
    open_options options = members.options(1);
    std::string store = options.directory + "/snap";
};

std::string newest_in(const std::string& store) {
    return published_in(posix_files{}, store).value().at(0);
}
result<file_snapshots::reader> open_stored(const std::string& path) {
    return open_published(posix_files{}, path);
}

template <class Machine>
void add(replicated<Machine>& node, const std::string& text) {
    const std::conditional_t<detail::typed_command_of<Machine, note>, note, std::string_view>
        request{text};
    REQUIRE(node.execute(request, hang_timeout));
}
template <class Machine>
snapshot_id add_and_save(replicated<Machine>& node, const std::string& text) {
    add(node, text);
    // The clock has a section only after it has started.
    if constexpr (detail::has_timers<detail::application_machine<Machine>>) {
        const auto has_rung = [](const detail::application_machine<Machine>& state) {
            return state.rang;
        };
        REQUIRE(
            testing_support::eventually([&] { return node.read(has_rung, hang_timeout).value(); }));
    }
    return node.snapshot(hang_timeout).value();
}
template <class Machine>
std::string text_of(result<replicated<Machine>> node) {
    REQUIRE_MESSAGE(node, to_string(node.why()));
    const auto text = [](const detail::application_machine<Machine>& state) {
        return state.text();
    };
    return node->read(text, hang_timeout).value();
}

// Runs a cluster, and returns the directory of its snapshot.
template <class Machine>
std::string save_note(const site& source) {
    replicated<Machine> node = open<Machine>(source.options).value();
    (void)add_and_save(node, long_note);
    node.stop();
    return newest_in(source.store);
}
template <class Machine>
std::string start_from(const std::string& snapshot) {
    site target;
    return text_of(open<Machine>(target.begin_with(snapshot)));
}

struct machine_row {
    std::string name;
    std::string (*save)(const site&);
    std::string (*start)(const std::string&);
};
template <class Machine>
machine_row row(const char* name) {
    return {name, &save_note<Machine>, &start_from<Machine>};
}

// Takes one snapshot through stores.
struct exporter {
    // Saves the snapshot in `store`, verifies it, and returns the directory of an export. If the
    // store has directories in `published`, the export reads those as `begin_with` does.
    template <class Store>
    std::string through(Store store, const std::string& published = {}) {
        file_snapshots::reader original = open_stored(snapshot).value();
        snapshot_manifest as_save = original.manifest();
        as_save.sections.clear();
        REQUIRE(store.recover({1, 1, {1}, 1}));
        REQUIRE(copy_snapshot(original, store.create(as_save).value()));
        auto saved = store.open(as_save.meta.id).value();
        REQUIRE(verify_snapshot(saved));
        if (published.empty()) return export_from(std::move(saved));
        const detail::backup_source<file_snapshots::reader> backup{newest_in(path(published)),
                                                                   &open_stored};
        return export_from(backup.open_backup_for(store).value());
    }
    std::string export_from(auto reader) {
        const std::string target = path("export-" + std::to_string(++exports));
        file_snapshots store(target);
        REQUIRE(store.recover({}));
        REQUIRE(copy_snapshot(reader, store.create(to_import(reader.manifest())).value()));
        return newest_in(target);
    }
    std::string path(const std::string& name) const { return root.path + "/" + name; }
    file_snapshots files(const std::string& name) const { return file_snapshots(path(name)); }

    std::string snapshot;
    directory root{};
    int exports = 0;
};

using wrapped_map = exactly_once<with_alarm<newer_map_notes>>;

auto open_stacked(const site& at) {
    using chain = chained<compressed_store, merge_maps>;
    return open<wrapped_map>(
        at.options.with(retrying<chain>(chain(compressed_store(file_snapshots(at.store))))));
}
auto open_compressed(const site& at) {
    const std::string newest = newest_in(at.store);
    return compressed_store(file_snapshots(at.store))
        .decode_backup(open_stored(newest), newest)
        .value();
}

result<offline_findings> recover_into(const site& target, const site& source) {
    offline_recovery request;
    request.directory = source.options.directory;
    request.into = target.options.directory;
    request.log = *source.options.storage;
    request.dry_run = false;
    return recover_offline(posix_files{}, request);
}

}  // namespace

TEST_CASE("each kind of state machine passes through each store into a new cluster") {
    const machine_row machines[] = {
        row<simple_notes>("simple"),
        row<newer_notes>("versioned"),
        row<typed_notes>("typed"),
        row<copied_notes>("copy_image"),
        row<forked_notes>("fork_image"),
        row<in_place_notes>("in place"),
        row<durable_notes>("durable"),
        row<map_notes>("persistent_map"),
        row<with_alarm<simple_notes>>("timers"),
        row<exactly_once<typed_notes>>("exactly_once"),
        row<wrapped_map>("exactly_once and timers"),
    };
    for (const machine_row& machine : machines) {
        CAPTURE(machine.name);
        const site source;
        exporter out{machine.save(source)};
        testing::sim_bucket bucket;
        const std::pair<std::string, std::string> exports[] = {
            {"file", out.through(out.files("file"), "file")},
            {"memory", out.through(memory_snapshots())},
            {"object", out.through(object_snapshots(testing::sim_objects(bucket)))},
            {"coded", out.through(compressed_store(out.files("coded")), "coded")},
            {"chained", out.through(chained<file_snapshots>(out.files("chained")), "chained")},
            {"deduplicating",
             out.through(deduplicating_snapshots(out.path("pooled")), "pooled/recipes")},
            {"tiered", out.through(tiered(compressed_store(out.files("local")), memory_snapshots(),
                                          {.local_free_min = 0}),
                                   "local")},
        };
        for (const auto& exported : exports) {
            CAPTURE(exported.first);
            CHECK(machine.start(exported.second) == long_note);
        }
    }
}

TEST_CASE("a new cluster begins with a compressed chain, before and after its merge") {
    site source, target, after_merge;
    source.options.node.snapshot_chain_max = 3;
    replicated<wrapped_map> node = open_stacked(source).value();
    (void)add_and_save(node, long_note);
    (void)add_and_save(node, "a");

    const directory incomplete;
    fs::copy(newest_in(source.store), incomplete.path + "/delta");
    (void)target.begin_with(incomplete.path + "/delta");
    CHECK(to_string(open_stacked(target).why())
              .starts_with("the snapshot is incremental and needs snap-"));
    CHECK(open<wrapped_map>(target.begin_with(newest_in(source.store))).why().code ==
          errc::incompatible);
    CHECK(text_of(open_stacked(target)) == long_note + "a");

    const snapshot_id chain = add_and_save(node, "b");
    REQUIRE(
        testing_support::eventually([&] { return older(chain, node.status().newest_snapshot); }));
    CHECK(node.status().newest_snapshot.at == chain.at);
    (void)after_merge.begin_with(newest_in(source.store));
    CHECK(text_of(open_stacked(after_merge)) == long_note + "ab");

    const auto wrappers = [](const wrapped_map& state) {
        return std::pair(state.requests().encode(), state.timer_state().now);
    };
    merge_log<wrapped_map> merged;
    REQUIRE(merged.restore(open_compressed(source)));
    CHECK((wrappers(merged.machine()) == node.read(wrappers, hang_timeout).value()));
}

TEST_CASE("an incremental snapshot replaces a state once its store is opened through chained") {
    const site source, target;
    replicated<wrapped_map> node = open_stacked(source).value();
    (void)add_and_save(node, long_note);
    const snapshot_id delta = add_and_save(node, "a");
    node.stop();
    replicated<wrapped_map> other = open_stacked(target).value();
    (void)add_and_save(other, "replaced");

    const std::string copy = source.store + "-copy";
    fs::copy(source.store, copy, fs::copy_options::recursive);
    compressed_store store{file_snapshots(copy)};
    const error unopened = store.recover({}).why();
    REQUIRE_MESSAGE(!unopened, to_string(unopened));
    const error why = other.replace_state(store.open(delta).value(), hang_timeout).why();
    CHECK(to_string(why).find("Open the store through chained<>") != std::string::npos);
    chained<compressed_store> chain(std::move(store));
    REQUIRE(other.replace_state(chain.open(delta).value(), hang_timeout));
    CHECK(text_of<wrapped_map>(std::move(other)) == long_note + "a");
}

TEST_CASE("a new schema starts a new chain") {
    const site source;
    (void)save_note<exactly_once<with_alarm<map_notes>>>(source);
    replicated<wrapped_map> node = open_stacked(source).value();
    (void)add_and_save(node, "a");
    CHECK_FALSE(is_delta(open_compressed(source).manifest()));
    (void)add_and_save(node, "b");
    CHECK(is_delta(open_compressed(source).manifest()));
}

TEST_CASE("a deduplicating node begins with a plain snapshot, and another with its backup") {
    site plain, first, second;
    const auto start = [](site& at, const std::string& backup) {
        return open<simple_notes>(at.begin_with(backup).with(deduplicating_snapshots(at.store)));
    };
    CHECK(text_of(start(first, save_note<simple_notes>(plain))) == long_note);
    CHECK(text_of(start(second, newest_in(first.store + "/recipes"))) == long_note);
}

TEST_CASE("a rejected begin_with leaves nothing behind") {
    site wrong, right, target;
    std::string rejected;
    SUBCASE("another schema") { rejected = save_note<newer_notes>(wrong); }
    SUBCASE("bytes that do not decode") { rejected = save_note<map_notes>(wrong); }
    SUBCASE("a deduplication table") { rejected = save_note<exactly_once<typed_notes>>(wrong); }
    CHECK_FALSE(open<typed_notes>(target.begin_with(rejected)));
    CHECK_FALSE(fs::exists(target.options.directory));
    CHECK(text_of(open<typed_notes>(target.begin_with(save_note<typed_notes>(right)))) ==
          long_note);
}

TEST_CASE("a deduplication table is recognized after an import has replaced the configuration") {
    site source, target;
    const std::string backup = save_note<wrapped_map>(source);
    const auto node = open<wrapped_map>(target.begin_with(backup)).value();
    const auto check = &check_readable<timers::adapter<with_alarm<newer_map_notes>>>;
    snapshot_manifest original = open_stored(backup).value().manifest();
    CHECK(check(original).code == errc::incompatible);
    CHECK(check(open_stored(newest_in(target.store)).value().manifest()).code ==
          errc::incompatible);

    original.meta.members.traits = 0;  // The section "once" is then the application's own.
    CHECK_FALSE(check(original));
}

TEST_CASE("restore_to and merge_log reject a schema that the state machine does not read") {
    const site source;
    file_snapshots::reader saved = open_stored(save_note<newer_notes>(source)).value();
    file_snapshots archive(source.store);
    REQUIRE(archive.recover({}));
    simple_adapter<simple_notes> state;
    const restore_target target{.index = saved.manifest().meta.id.at.index};
    const error why = restore_to(state, archive, target).why();
    CHECK(why.code == errc::incompatible);
    CHECK(to_string(why).find("Use an application version that reads") != std::string::npos);
    simple_adapter<newer_notes> newer;
    REQUIRE(restore_to(newer, archive, target));
    CHECK(newer.machine().text() == long_note);
    CHECK(merge_log<simple_adapter<simple_notes>>().restore(saved).why().code ==
          errc::incompatible);
}

TEST_CASE(
    "a node without snapshots archives its log, and a lagging image is not restored from it") {
    const site source;
    memory_snapshots archive, restored;
    auto node = open<simple_notes>(
                    source.options.with(no_snapshots{}, log_archive<memory_snapshots>{archive}))
                    .value();
    for (const char* letter : {"a", "b", "c"}) add(node, letter);
    node.stop();

    checkpointed_notes lagging, complete;
    const error why =
        restore_as_snapshot(lagging, archive, {.index = node.status().applied}, restored).why();
    CHECK(lagging.text() == "abc");
    REQUIRE(why.code == errc::not_applied);
    CHECK(restore_as_snapshot(complete, archive, {.index = {why.detail}}, restored)
              .value()
              .meta.bytes == 2);
}

TEST_CASE("offline recovery keeps a compressed chain") {
    const site source, target;
    replicated<wrapped_map> node = open_stacked(source).value();
    (void)add_and_save(node, long_note);
    (void)add_and_save(node, "a");
    node.stop();
    REQUIRE(is_delta(open_compressed(source).manifest()));
    CHECK(recover_into(target, source).value().snapshot.at.index);
    CHECK(text_of(open_stacked(target)) == long_note + "a");
}

TEST_CASE("offline recovery keeps a deduplicating store, or fails if its chunks are lost") {
    site plain, source, target, failed;
    const auto start = [](const site& at) {
        return open<simple_notes>(at.options.with(deduplicating_snapshots(at.store)));
    };
    (void)source.begin_with(save_note<simple_notes>(plain));  // The log lacks the note.
    REQUIRE(text_of(start(source)) == long_note);
    REQUIRE(recover_into(target, source));
    CHECK(text_of(start(target)) == long_note);

    fs::remove_all(source.store + "/pool");
    CHECK(recover_into(failed, source).why().code == errc::corrupt);
    CHECK_FALSE(fs::exists(failed.options.directory));
}
