#pragma once
// A durable state machine with directory snapshots. Each command becomes one immutable file.
//
//   <directory>/tables/<n>.sst   the body of command n
//   <directory>/head             the log position and the number of tables

#include <raftkit/checkpoints.hpp>

#include <span>
#include <string>
#include <string_view>

namespace testing_support {

template <class Files>
class table_files {
    using outcome = raftkit::result<void>;

public:
    struct head {
        raftkit::log_id at;
        raftkit::u64 tables = 0;
    };

    explicit table_files(std::string directory, Files files = {})
        : files_(files), directory_(std::move(directory)), head_(read_head(directory_)) {}

    outcome apply(const raftkit::command& command, raftkit::reply_sink&) {
        return add(command.at, raftkit::as_text(command.body));
    }
    outcome add(raftkit::log_id at, std::string_view table) {
        outcome done = raftkit::snapshot_disk::make_durable_directory(files_, directory_);
        if (done)
            done = raftkit::snapshot_disk::make_durable_directory(files_, directory_ + "/tables");
        if (done) done = replace(directory_ + table_name(head_.tables), raftkit::as_bytes(table));
        head_ = {at, head_.tables + 1};
        return done ? write_head(directory_, head_) : done;
    }
    raftkit::log_id durable_index() const noexcept { return head_.at; }
    std::string contents() const {
        std::string all;
        for (raftkit::u64 each = 0; each < head_.tables; ++each)
            all += read(directory_ + table_name(each));
        return all;
    }

    Files state_files() const { return files_; }
    const std::string& state_directory() const { return directory_; }
    static bool is_immutable(std::string_view path) { return path.ends_with(".sst"); }
    outcome checkpoint(const std::string& into) {
        if (checkpoint_failure) return checkpoint_failure;
        outcome done = files_.make_directory(into + "/tables");
        for (raftkit::u64 each = 0; done && each < head_.tables; ++each)
            done = files_.hard_link(directory_ + table_name(each), into + table_name(each));
        return done ? write_head(into, head_) : done;
    }
    outcome adopt(raftkit::checkpoints::basic_incoming<Files>& snapshot) {
        if (adopt_failure) return adopt_failure;
        head_ = {snapshot.position(), read_head(snapshot.directory()).tables};
        const outcome done = write_head(snapshot.directory(), head_);
        return done ? snapshot.move_into_place() : done;
    }

    raftkit::error checkpoint_failure, adopt_failure;

private:
    static std::string table_name(raftkit::u64 number) {
        return "/tables/" + std::to_string(number) + ".sst";
    }
    std::string read(const std::string& path) const {
        auto file = files_.open(path, {});
        std::string bytes(file ? files_.size(*file).value_or(0U) : 0, '\0');
        return file && files_.read_at(*file, 0, std::as_writable_bytes(std::span(bytes))) ? bytes
                                                                                          : "";
    }
    outcome replace(const std::string& path, raftkit::byte_span bytes) {
        namespace disk = raftkit::snapshot_disk;
        outcome done = disk::remove_if_present(files_, path + ".tmp");
        if (done)
            done = disk::write_file(files_, path + ".tmp", bytes, {.write = true, .create = true});
        if (done) done = files_.rename(path + ".tmp", path);
        return done ? files_.sync_directory(disk::directory_above(path)) : done;
    }
    head read_head(const std::string& directory) const {
        head stored;
        read(directory + "/head").copy(reinterpret_cast<char*>(&stored), sizeof stored);
        return stored;
    }
    outcome write_head(const std::string& directory, const head& value) {
        return replace(directory + "/head", std::as_bytes(std::span(&value, 1)));
    }

    mutable Files files_;
    std::string directory_;
    head head_;
};

}  // namespace testing_support
