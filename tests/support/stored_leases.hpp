#pragma once
// A typed, transactional state machine with timers. It writes its database as one string after
// every few batches, and loses the later batches in a restart. Its bugs are selected at run time.

#include <functional>
#include <map>
#include <string>

#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>

namespace stored_tests {

using namespace raftkit;

enum class storage_bug : u8 {
    none,
    keeps_erased,
    records_lag,
    records_not_flushed,
    snapshot_without_records,
    position_of_command,
    reports_unflushed
};

struct grant {
    u32 milliseconds = 0;
};

class stored_leases {
public:
    using command_set = typed::commands<typed::id<1, grant>>;
    static constexpr bool cuts_log_at_durable_index = true;

    struct database {
        u64 index = 0, term = 0, granted = 0, expired = 0;
        u64 file_id = 0;  // Makes the files of two equal databases differ.
        std::map<u64, instant> deadlines;
        std::map<std::string, std::string> records;
    };
    struct options {
        std::string stored{};
        std::function<bool(const std::string&)> write = [](const std::string&) { return true; };
        u32 batches_per_flush = 1;
        storage_bug bug{};
    };

    explicit stored_leases(options given) : disk(std::move(given)) {
        if (!disk.stored.empty()) (void)typed::binary::decode(as_bytes(disk.stored), now);
        flushed_ = position();
    }

    // The change is visible at once, so only the node can hide a batch whose commit fails.
    u64 apply(const grant& lease, const command& entry) {
        now.deadlines[++now.granted] = entry.now + milliseconds(lease.milliseconds);
        set_position(entry.at);
        return now.granted;
    }
    instant next_due() const {
        instant due = never;
        for (const auto& each : now.deadlines) due = earliest(due, each.second);
        return due;
    }
    void on_due(const command& entry) {
        now.expired +=
            std::erase_if(now.deadlines, [&](auto& one) { return one.second <= entry.now; });
    }

    result<void> commit_batch(const transactional::batch& batch) {
        if (disk.bug != storage_bug::position_of_command) set_position(batch.at());
        if (disk.bug == storage_bug::records_lag) previous_records_ = now.records;
        for (const transactional::record each : batch) {
            if (!each.erased()) {
                now.records[std::string(each.key)] = each.value;
            } else if (disk.bug != storage_bug::keeps_erased) {
                now.records.erase(std::string(each.key));
            }
        }
        return ++batches % disk.batches_per_flush == 0 ? flush() : result<void>();
    }
    result<void> load_records(transactional::record_sink& records) const {
        for (const auto& [key, value] : now.records) records.add(key, value);
        return {};
    }
    log_id durable_index() const noexcept {
        return disk.bug == storage_bug::reports_unflushed ? position() : flushed_;
    }
    u64 digest() const noexcept {
        return (now.granted << 32) ^ now.expired ^ static_cast<u64>(next_due().ns);
    }

    struct writer {
        stored_leases* target;
        log_id at;
        std::string bytes{};
        database restored{};

        result<void> write(const chunk& part) {
            bytes += as_text(part.bytes.bytes());
            return part.end ? typed::binary::decode(as_bytes(bytes), restored) : result<void>();
        }
        void commit() noexcept {
            target->now = std::move(restored);
            target->previous_records_ = target->now.records;
            target->set_position(at);
            (void)target->flush();
        }
    };
    result<copy_image<std::string>> capture() const {
        database copy = now;
        if (disk.bug == storage_bug::snapshot_without_records) copy.records.clear();
        return copy_image(encode(copy));
    }
    result<writer> restore(const snapshot_meta& of) { return writer{this, of.id.at}; }

    result<void> flush() {
        database copy = now;
        if (disk.bug == storage_bug::records_lag) copy.records = previous_records_;
        if (disk.bug == storage_bug::records_not_flushed) copy.records.clear();
        disk.stored = encode(copy);
        if (!disk.write(disk.stored)) return error{errc::io, 0, "the leases were not stored"};
        flushed_ = position();
        return {};
    }

    options disk;
    database now;
    u64 batches = 0;

private:
    static std::string encode(const database& from) {
        const detail::encoded_form<database> encoded(std::type_identity<typed::binary>(), from, 0);
        return std::string(as_text(encoded.bytes));
    }
    log_id position() const noexcept { return {{now.index}, {now.term}}; }
    void set_position(log_id at) noexcept {
        now.index = at.index.value;
        now.term = at.term.value;
    }

    log_id flushed_;
    std::map<std::string, std::string> previous_records_;
};

}  // namespace stored_tests
