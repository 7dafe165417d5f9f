#pragma once
// The objects through which RocksDB's background threads call the adapter. Thread-safe.

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <cerrno>
#include <cstdarg>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <mutex>
#include <string>
#include <utility>

#include <raftkit/base/error.hpp>

// RocksDB's default build has no RTTI. It then lacks these symbols, and never asks for the dynamic
// type of a derived class, so the references to them may stay unresolved.
#if defined(__ELF__)
__asm__(".weak _ZTIN7rocksdb13EventListenerE, _ZTIN7rocksdb12CustomizableE, _ZTIN7rocksdb6LoggerE");
#endif

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// X11 defines the name of this class as a macro.
using rocksdb_status = decltype(std::declval<rocksdb::DB&>().Resume());

/// Returns the errno of a failed call if it is one that the adapter handles, or else 0. RocksDB
/// keeps only the text of most values.
inline int errno_of_rocksdb(const rocksdb_status& status) {
    if (status.IsNoSpace()) return ENOSPC;
    // DB::Open() wraps some I/O errors in InvalidArgument.
    const bool has_errno = status.IsIOError() || status.IsInvalidArgument();
    const std::string text = has_errno ? status.ToString() : "";
    for (const int number : {ENOSPC, EDQUOT, EMFILE, ENFILE, EIO}) {
        if (text.ends_with(std::strerror(number))) return number;
    }
    return 0;
}
/// Returns whether RocksDB has failed on a format that it does not know. It reports most of these
/// cases as corruption, so only the text distinguishes them.
inline bool is_unknown_rocksdb_format(const rocksdb_status& status) {
    if (!status.IsCorruption()) return false;
    const std::string text = status.ToString();
    // The last part is the magic number of plain tables, for a reader of block-based ones.
    for (const char* part :
         {"unsupported format_version", "Unknown Footer version", "VersionEdit: unknown tag",
          "custom field not supported", "found 9386102602707473764"}) {
        if (text.find(part) != std::string::npos) return true;
    }
    return false;
}
/// Returns whether a result of errno_of_rocksdb() means a lack of space or descriptors.
constexpr bool is_shortage_errno(int number) noexcept { return number != 0 && number != EIO; }

/// Makes a shortage stop the database until DB::Resume() is called. By default, a lack of
/// descriptors is final, and a lack of space lasts until a whole memtable would fit uncompressed.
///
/// RocksDB forgets a scheduled flush that finds the database stopped, and Resume() then waits
/// forever. Only the single flush thread may therefore stop it. A compaction is repeated anyway.
struct rocksdb_shortage_listener : rocksdb::EventListener {
    void OnBackgroundError(rocksdb::BackgroundErrorReason task, rocksdb_status* failure) override {
        if (is_shortage_errno(errno_of_rocksdb(*failure))) {
            *failure = task == rocksdb::BackgroundErrorReason::kCompaction && !is_resuming
                           ? rocksdb_status()
                           : rocksdb_status(*failure, rocksdb_status::Severity::kHardError);
        }
        // An unreadable input would fail the compaction again after every restart, so it counts as
        // corruption. Only the text distinguishes a failed read from a failed write.
        if (task == rocksdb::BackgroundErrorReason::kCompaction &&
            errno_of_rocksdb(*failure) == EIO &&
            failure->ToString().find("While pread") != std::string::npos) {
            *failure = rocksdb_status(rocksdb_status::Corruption(failure->ToString()),
                                      rocksdb_status::Severity::kUnrecoverableError);
        }
        if (!failure->ok()) is_stopped = true;
    }
    void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb_status failure,
                              bool* is_automatic) override {
        if (is_shortage_errno(errno_of_rocksdb(failure))) *is_automatic = false;
    }
    void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo& job) override {
        compaction_bytes = job.status.IsNoSpace() ? job.stats.total_input_bytes : 0;
        if (job.status.ok()) ++compactions;
    }

    std::atomic<bool> is_stopped{false};  ///< An error has stopped writes and background work.
    /// Resume() is waiting for the background work, which a repeated compaction would never end.
    std::atomic<bool> is_resuming{false};
    std::atomic<u64> compaction_bytes{0};  ///< The size of the last compaction, if it did not fit.
    std::atomic<u64> compactions{0};       ///< The number that have succeeded.
};

/// Writes the file LOG for a RocksDB before 8.2. Its own logger fails an assertion after a failed
/// write, and Debian's build has assertions. A full file is renamed to LOG.old.
class rocksdb_log_file : public rocksdb::Logger {
public:
    rocksdb_log_file(std::string path, const rocksdb::Options& options)
        : Logger(options.info_log_level),
          path_(std::move(path)),
          bytes_max_(options.max_log_file_size != 0 ? options.max_log_file_size : 16 << 20) {
        rotate();
    }
    ~rocksdb_log_file() override {
        if (file_ != nullptr) (void)std::fclose(file_);
    }

    using Logger::Logv;
    [[gnu::format(printf, 2, 0)]] void Logv(const char* format, va_list arguments) override {
        const std::lock_guard lock(mutex_);
        // The last rotation may have lacked space or a descriptor.
        if (file_ == nullptr || std::cmp_greater_equal(std::ftell(file_), bytes_max_)) rotate();
        if (file_ == nullptr) return;
        (void)std::fprintf(file_, "%lld ", static_cast<long long>(std::time(nullptr)));
        (void)std::vfprintf(file_, format, arguments);
        (void)std::fputc('\n', file_);
        (void)std::fflush(file_);
    }

private:
    void rotate() {
        if (file_ != nullptr) (void)std::fclose(file_);
        (void)std::rename(path_.c_str(), (path_ + ".old").c_str());
        file_ = std::fopen(path_.c_str(), "we");
    }

    std::string path_;
    u64 bytes_max_;
    std::mutex mutex_;
    std::FILE* file_ = nullptr;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
