#pragma once
// Stores raftkit's records in RocksDB. With many sessions, each command changes a different record,
// and one insertion per record would double the cost of a command. The changes of a batch are
// therefore stored as one journal entry. When the journal is full, a batch writes the latest value
// of each changed record and erases the journal.
//
//   'j' u64 number   a journal entry: the changes of one batch (rocksdb_journal.hpp)
//   'r' key          the value of a record, unless the journal has a later change

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/adapters/detail/rocksdb_database.hpp>
#include <raftkit/adapters/detail/rocksdb_journal.hpp>
#include <raftkit/adapters/rocksdb_transaction.hpp>
#include <raftkit/port/transactional.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Keeps a copy of the stored journal. Use it only on the apply thread.
class rocksdb_records {
public:
    // These limit the memory of the journal, and the duration of the batch that erases it.
    static constexpr u64 journal_bytes_max = 3 << 20, journal_entries_max = 1024;

    explicit rocksdb_records(const rocksdb_database& database) : database_(database) {}

    /// Reads the journal of a database that has just been opened.
    error open() {
        journal_.clear();
        entries_ = 0;
        return for_each_row(journal_prefix, [this](std::string_view, std::string_view entry) {
            journal_.append(entry);
            ++entries_;
        });
    }

    /// Adds the records of `batch` to `writes`, which the caller must commit before the next call.
    error write(const transactional::batch& batch, rocksdb::WriteBatch& writes) {
        if (batch.begin() == batch.end()) return {};
        const std::size_t start = journal_.size();
        for (const transactional::record record : batch)
            append_to_journal(journal_, record.key, record.value);
        if (journal_.size() > journal_bytes_max || entries_ >= journal_entries_max)
            return fold_journal(writes);
        const std::string_view entry = std::string_view(journal_).substr(start);
        return database_.error_of(writes.Put(rocks::key(journal_prefix, entries_++), entry));
    }

    error load(transactional::record_sink& records) const {
        const std::optional<journal_changes> changes = decode_journal(journal_);
        if (!changes) return database_.foreign();
        for (const auto& [key, value] : *changes)
            if (!value.empty()) records.add(key, value);
        return for_each_row(record_prefix, [&](std::string_view key, std::string_view value) {
            if (!changes->contains(key)) records.add(key, value);
        });
    }

private:
    static constexpr std::string_view journal_prefix = "j", record_prefix = "r";

    error fold_journal(rocksdb::WriteBatch& writes) {
        const std::optional<journal_changes> changes = decode_journal(journal_);
        if (!changes) return database_.foreign();
        std::vector<std::pair<std::string_view, std::string_view>> sorted(changes->begin(),
                                                                          changes->end());
        std::sort(sorted.begin(), sorted.end());
        for (const auto& [name, value] : sorted) {
            const std::string key = std::string(record_prefix).append(name);
            const auto status = value.empty() ? writes.Delete(key) : writes.Put(key, value);
            if (!status.ok()) return database_.error_of(status);
        }
        while (entries_ > 0) {
            const auto status = writes.Delete(rocks::key(journal_prefix, --entries_));
            if (!status.ok()) return database_.error_of(status);
        }
        journal_.clear();
        return {};
    }

    error for_each_row(std::string_view prefix, const auto& visit) const {
        const std::unique_ptr<rocksdb::Iterator> row(
            database_.engine().NewIterator(rocksdb_database::scan_options()));
        for (row->Seek(prefix); row->Valid() && row->key().starts_with(prefix); row->Next())
            visit(row->key().ToStringView().substr(prefix.size()), row->value().ToStringView());
        return database_.error_of(row->status());
    }

    const rocksdb_database& database_;
    std::string journal_;  // The concatenation of the stored entries.
    u64 entries_ = 0;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
