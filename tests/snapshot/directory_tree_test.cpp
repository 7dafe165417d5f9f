// Directory snapshots of random trees of files, their limits, and a failure of every disk call.

#include "directory_support.hpp"

#include <doctest/doctest.h>

#include <map>
#include <set>

namespace directory_tree_test {

using namespace directory_support;
using testing::disk_call;
using testing::sim_disk;
using testing::sim_files;

// The contents of files by their relative paths. The path of a directory ends with a slash.
using tree = std::map<std::string, std::string>;

tree read_tree(sim_disk& disk, const std::string& root) {
    tree found;
    std::vector<std::string> prefixes{""};
    for (std::size_t next = 0; next < prefixes.size(); ++next) {
        const std::string prefix = prefixes[next];
        const auto names = disk.files().list(root + "/" + prefix);
        if (!names) continue;
        for (const std::string& name : *names) {
            const std::string path = root + "/" + prefix + name;
            if (disk.files().status_of(path).value().is_directory) {
                found[prefixes.emplace_back(prefix + name + "/")];
            } else {
                found[prefix + name] = as_text(disk.content(path));
            }
        }
    }
    return found;
}

// Keeps an arbitrary tree in the directory "tree".
struct tree_state {
    void put(const std::string& path, const std::string& bytes) {
        (void)disk->files().remove("tree/" + path);
        if (!path.ends_with('/')) disk->plant("tree/" + path, as_bytes(bytes));
        contents[path] = bytes;
        position.index = position.index.next();
    }
    log_id durable_index() const noexcept { return position; }
    sim_files state_files() const { return disk->files(); }
    const std::string& state_directory() const { return directory; }
    static bool is_immutable(std::string_view path) { return path.ends_with(".sst"); }

    result<void> checkpoint(const std::string& into) {
        sim_files files = disk->files();
        for (const auto& [path, bytes] : contents) {
            const std::string target = into + "/" + path;
            const result<void> done =
                path.ends_with('/')  ? files.make_directory(target.substr(0, target.size() - 1))
                : is_immutable(path) ? files.hard_link("tree/" + path, target)
                                     : snapshot_disk::write_file(files, target, as_bytes(bytes),
                                                                 {.write = true, .create = true});
            if (!done) return done;
        }
        return {};
    }
    result<void> adopt(checkpoints::basic_incoming<sim_files>& snapshot) {
        position = snapshot.position();
        calls_before_adoption = disk->trace().size();
        return snapshot.move_into_place();
    }

    sim_disk* disk;
    std::string directory = "tree";
    tree contents{};
    log_id position{{}, {1}};
    std::size_t calls_before_adoption = 0;
};

// Only the store of `node` is used.
struct member {
    result<snapshot_manifest> save() { return directory_support::save(state, node->store); }
    error install(member& leader, const snapshot_meta& meta, bool is_fresh = true) {
        const error why = node->receive(*leader.node, meta.id).why();
        return why ? why : restore(state, node->store, meta, is_fresh);
    }
    void restart() {
        node.reset();
        disk.clear_faults();
        disk.power_cut();
        node.emplace(disk);
        REQUIRE(node->report.value().quarantined == 0);
    }
    // Checks that the snapshot holds `expected`, by restoring it on another disk.
    void check_stored(const snapshot_meta& meta, const tree& expected) {
        sim_disk other(3);
        tree_state copy{&other};
        REQUIRE_FALSE(restore(copy, node->store, meta));
        REQUIRE((read_tree(other, "tree") == expected));
    }

    sim_disk disk{1};
    std::optional<replica> node{std::in_place, disk};
    tree_state state{&disk};
};

void change_at_random(tree_state& state, prng& random) {
    const std::string long_name(200, 'n');
    const std::string directories[] = {"", "a/", "a/b/", "a/b/" + long_name + "/", "x.sst/"};
    const std::string names[] = {"1.sst", "2.sst", long_name + ".sst", "log", "..a b\n\xff", "m"};
    const std::string directory = directories[random.below(std::size(directories))];
    for (std::size_t at = 0; at < directory.size(); ++at) {
        if (directory[at] == '/') state.contents[directory.substr(0, at + 1)];
    }
    const std::string path = directory + names[random.below(std::size(names))];
    // The sizes lie around the boundaries of chunks, and some files have equal contents.
    const u64 size = std::max<u64>(random.below(3) * chunk_size + random.below(3), 1) - 1;
    std::string bytes(size, static_cast<char>(random.below(2)));
    if (size != 0 && random.below(2) == 0) bytes[random.below(size)] = 'x';
    state.put(path, bytes);
    if (random.below(3) != 0) return;
    REQUIRE(state.disk->files().remove("tree/" + path));
    state.contents.erase(path);
}

TEST_CASE("every save, transfer and restore of a random tree gives the same tree") {
    for (u64 seed = 1; seed <= 6; ++seed) {
        CAPTURE(seed);
        prng random(seed);
        member leader, follower;
        std::vector<std::pair<snapshot_meta, tree>> kept;
        for (int round = 0; round < 6; ++round) {
            for (u64 left = random.between(1, 8); left != 0; --left)
                change_at_random(leader.state, random);
            const tree& expected = leader.state.contents;
            const snapshot_meta meta = leader.save().value().meta;
            kept.emplace_back(meta, expected);
            if (random.below(3) == 0)
                REQUIRE(follower.node->receive(*leader.node, meta.id, 1 + random.below(9000)));
            if (!follower.node->store.open(meta.id))
                REQUIRE(follower.node->receive(*leader.node, meta.id));
            REQUIRE_FALSE(restore(follower.state, follower.node->store, meta, round % 2 == 0));
            for (member* each : {&leader, &follower})
                REQUIRE((read_tree(each->disk, "tree.work") == tree{{"0.lock", ""}}));
            follower.restart();
            REQUIRE((read_tree(follower.disk, "tree") == expected));
            for (const auto& [path, bytes] : expected) {
                if (path.ends_with('/') || bytes.empty()) continue;
                const u64 links = follower.disk.files().link_count("tree/" + path).value();
                REQUIRE((links > 1) == tree_state::is_immutable(path));
            }
            if (kept.size() < 3) continue;
            for (member* each : {&leader, &follower})
                REQUIRE(each->node->store.remove(kept.front().first.id));
            kept.erase(kept.begin());
            leader.restart();
        }
        for (const auto& [meta, expected] : kept) {
            for (member* each : {&leader, &follower}) each->check_stored(meta, expected);
        }
    }
}

TEST_CASE("an empty directory, and an index of several chunks, replace the previous state") {
    member leader, follower;
    follower.state.put("old", "gone");
    leader.state.position.index = {1};
    SUBCASE("no entry") {}
    SUBCASE("only a directory") { leader.state.put("a/", ""); }
    SUBCASE("many long names") {
        for (int each = 0; each < 45; ++each)
            leader.state.put(std::to_string(each) + std::string(200, 'n'), std::to_string(each));
    }
    REQUIRE_FALSE(follower.install(leader, leader.save().value().meta));
    CHECK(follower.disk.exists("tree"));
    CHECK((read_tree(follower.disk, "tree") == leader.state.contents));
}

struct small_trees {
    small_trees() {
        leader.state.put("a/", "");
        leader.state.put("a/1.sst", "first");
        first = leader.save().value().meta;
        leader.state.put("a/2.sst", "second");
        leader.state.put("log", "mutable");
    }
    member leader, follower;
    snapshot_meta first;
};

TEST_CASE_FIXTURE(small_trees,
                  "a restore syncs its files before adopt(), and both ends of a rename") {
    const snapshot_meta meta = leader.save().value().meta;
    follower.disk.keep_trace(true);
    REQUIRE_FALSE(restore(follower.state, leader.node->store, meta));
    std::set<std::string> before, after;
    for (std::size_t at = 0; const testing::disk_trace_line& each : follower.disk.trace()) {
        if (each.call == disk_call::sync || each.call == disk_call::sync_directory)
            (at < follower.state.calls_before_adoption ? before : after).insert(each.path);
        ++at;
    }
    for (const std::string path : {"", "/a", "/a/1.sst", "/a/2.sst", "/log"})
        CHECK_MESSAGE(before.contains("tree.work/0/new" + path), path);
    CHECK((after == std::set<std::string>{"tree.work/0/new", "tree.work/0", "."}));
}

// Calls `attempt(trees, with_failure)` once for each disk call of the kinds `calls`. The function
// `with_failure(disk, action)` makes that one call fail during `action`, and returns its error.
void fail_each_call(std::initializer_list<disk_call> calls, const auto& attempt) {
    for (const disk_call call : calls) {
        for (u64 nth = 1;; ++nth) {
            bool was_reached = false;
            INFO(std::string(name_of(call)), " number ", nth);
            small_trees trees;
            attempt(trees, [&](sim_disk& disk, const auto& action) {
                const u64 before = disk.count(call);
                disk.fail(call, nth, EIO);
                const error why = action();
                disk.clear_faults();
                was_reached = disk.count(call) - before >= nth;
                REQUIRE((was_reached || !why));
                REQUIRE((!why || why.code == errc::io));
                if (was_reached && (call == disk_call::write || call == disk_call::sync ||
                                    call == disk_call::sync_directory))
                    REQUIRE(why);
                return why;
            });
            if (!was_reached) break;
        }
    }
}

TEST_CASE("a restore during which a disk call fails reports that, or gives the right tree") {
    using enum disk_call;
    fail_each_call({open, write, sync, size, rename, list, make_directory, sync_directory, lock},
                   [](small_trees& trees, const auto& with_failure) {
                       auto& [leader, follower, first] = trees;
                       tree_state& state = follower.state;
                       auto& store = leader.node->store;
                       state.put("old", "replaced");
                       const snapshot_meta meta = leader.save().value().meta;
                       if (with_failure(follower.disk, [&] { return restore(state, store, meta); }))
                           REQUIRE_FALSE(restore(state, store, meta));
                       follower.restart();
                       REQUIRE((read_tree(follower.disk, "tree") == leader.state.contents));
                   });
}

TEST_CASE("a save during which a disk call fails reports that, or stores the right tree") {
    using enum disk_call;
    fail_each_call({open, read, size, rename, list, make_directory}, [](small_trees& trees,
                                                                        const auto& with_failure) {
        member& leader = trees.leader;
        if (with_failure(leader.disk, [&] { return leader.save().why(); })) {
            leader.state.put("log", "changed");
            REQUIRE(leader.save());
        }
        leader.restart();
        leader.check_stored(leader.node->store.list()->front().meta, leader.state.contents);
        REQUIRE_FALSE(leader.node->verify(trees.first.id));
    });
}

TEST_CASE("an install whose link or rename fails reports that, or gives the right tree") {
    fail_each_call({disk_call::rename}, [](small_trees& trees, const auto& with_failure) {
        member &leader = trees.leader, &follower = trees.follower;
        REQUIRE_FALSE(follower.install(leader, trees.first));
        const snapshot_meta meta = leader.save().value().meta;
        if (with_failure(follower.disk, [&] { return follower.install(leader, meta); })) return;
        follower.restart();
        REQUIRE((read_tree(follower.disk, "tree") == leader.state.contents));
        REQUIRE_FALSE(follower.node->verify(trees.first.id));
        REQUIRE_FALSE(follower.node->verify(meta.id));
    });
}

TEST_CASE("a file that changes its size while it is read fails the save") {
    for (const std::size_t size : {5U, 15U, 21U}) {
        sim_disk disk(1);
        tree_state state{&disk};
        state.put("log", std::string(20, 'a'));
        auto image = checkpoints::capture(state).value();
        std::array<std::byte, 100> bytes{};
        REQUIRE(image.next(bytes).value().end_of_section);
        CHECK(image.section().name == "raftkit:mut:log");
        sim_files files = disk.files();
        auto file = files.open("tree.work/0/new/log", {.write = true}).value();
        REQUIRE(files.truncate(file, size));
        const auto read_half = [&] { return image.next(std::span(bytes).first(10)).why(); };
        if (size >= 10) REQUIRE_FALSE(read_half());
        CHECK(detail::is_caused_by(read_half(), detail::checkpoint_errors.file_changed));
    }
}

TEST_CASE_FIXTURE(small_trees, "an unreadable immutable file is corrupt if others are readable") {
    leader.disk.fail_by_chance(disk_call::read, 1'000'000, EIO, ".sst");
    CHECK(leader.save().why().code == errc::io);
    leader.disk.clear_faults();
    sim_files files = leader.disk.files();
    auto file = files.open("tree/a/2.sst", {.write = true}).value();
    REQUIRE(files.sync_data(file));
    REQUIRE(leader.disk.break_sector("tree/a/2.sst", 0));
    CHECK(detail::is_corrupt_state_file(leader.save().why()));
}

TEST_CASE_FIXTURE(small_trees, "an immutable file that has shrunk is corrupt") {
    sim_files files = leader.disk.files();
    auto file = files.open("tree/a/1.sst", {.write = true}).value();
    REQUIRE(files.truncate(file, 2));
    CHECK(detail::is_corrupt_state_file(leader.save().why()));
}

TEST_CASE_FIXTURE(small_trees,
                  "a shortage of descriptors does not let a corrupt file get a new checksum") {
    REQUIRE(leader.disk.flip_bits("tree/a/1.sst", 0));
    REQUIRE(leader.node->store.quarantine(first.id));
    for (const disk_call call : {disk_call::open, disk_call::list, disk_call::size}) {
        for (u64 nth = 1; nth <= 20; ++nth) {
            leader.disk.fail(call, nth, EMFILE);
            REQUIRE_FALSE(leader.save());
            leader.disk.clear_faults();
        }
    }
}

TEST_CASE("a quarantined snapshot does not block saves, whichever of its files is broken") {
    for (std::size_t broken = 0;; ++broken) {
        small_trees trees;
        sim_disk& disk = trees.leader.disk;
        REQUIRE(trees.leader.node->store.quarantine(trees.first.id));
        std::vector<std::string> paths = disk.paths();
        std::erase_if(paths,
                      [](const std::string& each) { return each.find("snap-") == each.npos; });
        REQUIRE(paths.size() >= 4);
        if (broken / 2 == paths.size()) break;
        REQUIRE(disk.files().remove(paths[broken / 2]));
        if (broken % 2 == 1) disk.plant(paths[broken / 2], as_bytes(std::string(200, 'x')));
        trees.leader.check_stored(trees.leader.save().value().meta, trees.leader.state.contents);
    }
}

struct failing_state : tree_state {
    struct job {
        static result<void> write(const std::string&) { return error{errc::busy}; }
    };
    static result<job> begin_checkpoint() { return job{}; }
};

TEST_CASE("a checkpoint that fails on the work thread fails its image") {
    for (const bool has_directory : {false, true}) {
        sim_disk disk(1);
        if (!has_directory) disk.fail(disk_call::lock, 1, EIO);
        failing_state state{{&disk}};
        auto image = checkpoints::capture(state).value();
        std::array<std::byte, 100> bytes{};
        CHECK(image.next(bytes).why().code == (has_directory ? errc::busy : errc::io));
    }
}

TEST_CASE_FIXTURE(small_trees, "checksums for another chunk size are neither linked nor adopted") {
    REQUIRE_FALSE(follower.install(leader, first));
    leader.state.put("3.sst", std::string(3 * chunk_size, 'a'));
    const snapshot_meta small = leader.save().value().meta;
    snapshot_manifest wanted;
    wanted.meta.id = {{small.id.at.index.next(), {1}}, 1};
    wanted.chunk_bytes = 2 * chunk_size;
    save_job job(leader.node->store, checkpoints::capture(leader.state).value(), wanted,
                 small_chunks(), {});
    while (!job.done) job.step();
    REQUIRE_FALSE(job.status);
    leader.check_stored(job.published()->meta, leader.state.contents);

    snapshot_manifest offered = without_references(*job.published());
    offered.meta.origin = snapshot_origin::installed;
    REQUIRE_FALSE(follower.install(leader, small));
    auto writer = follower.node->store.create(offered).value();
    CHECK_FALSE(writer.link_section(1, small.id, 1).value());
}

TEST_CASE_FIXTURE(small_trees, "an install links only an equal, immutable file that it lacks") {
    leader.state.put("a/3.sst", "third");
    leader.state.put("a/copy", "first");
    const snapshot_manifest base = leader.save().value();
    REQUIRE_FALSE(follower.install(leader, base.meta));
    leader.state.put("log", "changed");
    snapshot_manifest offered = without_references(leader.save().value());
    offered.meta.origin = snapshot_origin::installed;
    auto writer = follower.node->store.create(offered).value();
    enum : u32 { one = 2, two, three, copy };  // The index and the log come first.
    const auto links = [&](u32 section, u32 base_section) {
        return writer.link_section(section, base.meta.id, base_section).value();
    };
    CHECK_FALSE(writer.link_section(one, first.id, 1).value());
    CHECK_FALSE((links(one, three) || links(one, two) || links(one, copy) || links(copy, one)));
    CHECK((links(one, one) && writer.holds(one, 0, 5)));
    REQUIRE(writer.write({two, 0, buffer::copy_of(as_bytes("second")), true, false}));
    CHECK_FALSE(links(two, two));
}

TEST_CASE_FIXTURE(small_trees, "a link that fails and cannot be removed ends the writer") {
    REQUIRE_FALSE(follower.install(leader, first));
    for (const u64 links : {0U, 1U}) {  // The first file is known, and the second is new.
        leader.disk.fail(disk_call::rename, 1 + 2 * links, EIO, 1, "/shared/");
        leader.disk.fail(disk_call::remove, 1, EIO, 1, "/shared/");
        CHECK(leader.save().why().code == errc::io);
        leader.disk.clear_faults();
    }
    snapshot_manifest offered = without_references(leader.save().value());
    offered.meta.origin = snapshot_origin::installed;
    for (const u64 nth_removal : {1U, 3U}) {  // Two removals precede the link.
        auto writer = follower.node->store.create(offered).value();
        follower.disk.fail(disk_call::rename, 1, EIO, 1, "/shared/");
        follower.disk.fail(disk_call::remove, nth_removal, EIO, 1, "/shared/");
        CHECK(writer.link_section(2, first.id, 1).why().code == errc::io);
        follower.disk.clear_faults();
        CHECK_FALSE(writer.link_section(2, first.id, 1).has_value());
    }
}

TEST_CASE("a restore links a stored file only if both sides declare it immutable") {
    sim_disk disk(1);
    disk.plant("stored", {});
    tree_state state{&disk};
    checkpoints::writer<tree_state> writer(state, {});
    const std::string index = detail::encode_directory_index(
        {{}, {{"a.sst", false}, {"b", true}, {"c.sst", true}, {"d.sst", true}}});
    CHECK_FALSE(writer.link_stored_file("stored"));
    CHECK(writer.write({1, 0, {}, true, false}).why().code == errc::corrupt);
    REQUIRE(writer.write({0, 0, buffer::copy_of(as_bytes(index)), true, false}));
    for (u32 section = 1; section <= 4; ++section) {
        CHECK(writer.link_stored_file(section == 4 ? "missing" : "stored") == (section == 3));
        REQUIRE(
            writer.write({section, 0, buffer::copy_of(as_bytes("x")), section < 4, section == 4}));
    }
    CHECK_FALSE(writer.link_stored_file("stored"));
    CHECK(writer.write({5, 0, {}, false, false}).why().code == errc::corrupt);
    writer.commit();
    CHECK((read_tree(disk, "tree") ==
           tree{{"a.sst", "x"}, {"b", "x"}, {"c.sst", ""}, {"d.sst", "x"}}));
}

TEST_CASE(
    "a restore rejects a repeated path, and a snapshot that does not end with its last file") {
    sim_disk disk(1);
    tree_state state{&disk};
    checkpoints::writer<tree_state> repeated(state, {}), endless(state, {});
    const std::string index = detail::encode_directory_index({{}, {{"a"}, {"a"}}});
    REQUIRE(repeated.write({0, 0, buffer::copy_of(as_bytes(index)), true, false}));
    REQUIRE(repeated.write({1, 0, {}, true, false}));
    CHECK_FALSE(repeated.write({2, 0, {}, true, true}));
    const chunk only{0, 0, buffer::copy_of(as_bytes(detail::directory_index_magic)), true, false};
    CHECK(endless.write(only).why().code == errc::corrupt);
}

// Lists `count` entries with the same name and status in every directory.
struct uniform_files {
    result<std::vector<std::string>> list(const std::string&) const {
        return std::vector<std::string>(count, name);
    }
    result<detail::file_status> status_of(const std::string&) const { return status; }

    std::size_t count;
    std::string name;
    detail::file_status status{true, false, {}, 0};
};

TEST_CASE("a save and a restore have the same limits on paths and entries") {
    const auto index_of = [](uniform_files files) {
        return detail::index_directory(files, "", [](const std::string&) { return false; });
    };
    const auto decode = [](const detail::directory_index& index) {
        return detail::decode_directory_index(detail::encode_directory_index(index)).why().code;
    };
    CHECK(decode(index_of({1, std::string(1024, 'a')}).value()) == errc::ok);
    CHECK(index_of({1, std::string(1025, 'a')}).why().code == errc::invalid_option);
    CHECK(index_of({1, "socket", {}}).why().code == errc::invalid_option);
    CHECK(index_of({65'536, "a"}).why().code == errc::too_large);
    detail::directory_index full;
    full.files.resize(65'535, {"a"});
    CHECK(full.is_full());
    full.directories.emplace_back("b");
    CHECK(decode(full) == errc::corrupt);
}

TEST_CASE("a state directory may end with a slash, but must be a directory that can be renamed") {
    sim_disk disk(1);
    disk.plant("file", {});
    disk.plant("a/tree/file", {});
    for (const char* path : {"", "/", ".", "a/..", "a/.", "file"}) {
        detail::work_directory work(disk.files(), path);
        CHECK_MESSAGE(
            detail::is_caused_by(work.create().why(), detail::checkpoint_errors.not_replaceable),
            path);
    }
    detail::work_directory work(disk.files(), "a/tree//");
    REQUIRE(work.create());
    CHECK(work.path() == "a/tree.work/0/new");
}

TEST_CASE("a work directory deletes only leftovers whose renames are durable, and reuses none") {
    sim_disk disk(1);
    for (const char* path : {"tree/file", "tree.work/0/new/left", "tree.work/notes/kept"})
        disk.plant(path, {});
    std::optional<detail::work_directory<sim_files>> work(std::in_place, disk.files(), "tree");
    disk.fail(disk_call::sync_directory, 1, EIO);
    REQUIRE(work->create());
    CHECK(work->path() == "tree.work/1/new");
    CHECK(disk.exists("tree.work/0/new/left"));

    disk.fail(disk_call::sync_directory, 2, EIO);
    CHECK_FALSE(work->replace_state_directory());
    work.emplace(disk.files(), "tree");
    CHECK(disk.exists("tree.work/1/old/file"));
    work->remove_leftovers();
    CHECK((!disk.exists("tree.work/0") && !disk.exists("tree.work/1")));
    CHECK(disk.exists("tree.work/notes/kept"));

    // A rename that reports an error may still have moved the state directory.
    REQUIRE(work->create());
    disk.fail(disk_call::rename, 1, EIO);
    disk.fail(disk_call::list, 1, EIO);
    CHECK_FALSE(work->replace_state_directory());
    work.reset();
    CHECK(disk.exists("tree.work/0/new"));
}

}  // namespace directory_tree_test
