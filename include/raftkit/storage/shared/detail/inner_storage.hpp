#pragma once
// The type-erased storage below a shared log. A *backend* adapts a storage to it. custom_storage is
// the backend for any Storage, and wal_directory.hpp has the backend that can also salvage.

#include <optional>
#include <string>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/concepts/storage.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/port/limitations.hpp>
#include <raftkit/storage/shared/detail/contents.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

// The facts that a backend reports when it opens the log, even if it fails.
struct opening_report {
    identity self;
    std::string directory;  // Empty for a custom storage.
    u64 segment_bytes = 0;  // 0 for a custom storage.
    std::optional<damage> found;
    std::string set_aside_in;
    u64 salvaged_records = 0;
    node_components::limitation_set limitations;
};

struct disk_space {
    u64 free = 0;      // The free bytes of the file system.
    u64 prepared = 0;  // The bytes that the storage has allocated for future records.
};

// A callback that receives records with their sequence numbers.
struct record_sink {
    void* context = nullptr;
    void (*take)(void* context, u64 sequence, byte_span record) = nullptr;
};

class inner_storage {
public:
    template <class Backend>
    explicit inner_storage(Backend backend)
        : backend_(new Backend(std::move(backend))), table_(&table_of<Backend>) {}
    inner_storage(inner_storage&& other) noexcept
        : backend_(std::exchange(other.backend_, nullptr)), table_(other.table_) {}
    ~inner_storage() { table_->destroy(backend_); }

    result<bool> exists() noexcept { return table_->exists(backend_); }
    // Opens the storage, and replays all of its records into `contents`.
    error open(const identity& host, completion_port port, log_contents& contents,
               opening_report& report) noexcept {
        return table_->open(backend_, host, port, contents, report);
    }
    persisted persist(const persist_batch& batch) noexcept {
        return table_->persist(backend_, batch);
    }
    void load(const load_request& request) noexcept { table_->load(backend_, request); }
    // Discards the records up to `base`. If `leaves_file` is set, later records go to a new file.
    void compact(u64 base, bool leaves_file) noexcept {
        table_->compact(backend_, {{{base}, inner_term}, {}}, leaves_file);
    }
    // Starts the queued work, and runs the storage's periodic work. Sets `due` to the time of the
    // next call.
    persisted flush(instant now, instant& due) noexcept {
        return table_->flush(backend_, now, due);
    }
    bool ready_for(u64 bytes) const noexcept { return table_->ready_for(backend_, bytes); }
    // Returns the space for further records, or nothing if it is unknown.
    std::optional<disk_space> space() noexcept { return table_->space(backend_); }
    // Returns the bytes that the storage leaves to snapshots, and asks it to leave `wanted`.
    u64 snapshot_space(u64 wanted) noexcept { return table_->snapshot_space(backend_, wanted); }
    // Turns all but `kept` of the prepared files into free space, in the background.
    void release_spares(u32 kept) noexcept { table_->release_spares(backend_, kept); }
    result<log_scrubbed> scrub_step() noexcept { return table_->scrub_step(backend_); }
    // Reads the intact records from `first` to `last` directly from the files, skipping corrupt
    // frames. Blocks. Fails with `not_found` if the backend cannot do that.
    error rescue(u64 first, u64 last, record_sink sink) noexcept {
        return table_->rescue(backend_, first, last, sink);
    }
    void close() noexcept { table_->close(backend_); }

private:
    struct table {
        void (*destroy)(void*);
        result<bool> (*exists)(void*);
        error (*open)(void*, const identity&, completion_port, log_contents&, opening_report&);
        persisted (*persist)(void*, const persist_batch&);
        void (*load)(void*, const load_request&);
        void (*compact)(void*, const log_base&, bool);
        persisted (*flush)(void*, instant, instant&);
        bool (*ready_for)(void*, u64);
        std::optional<disk_space> (*space)(void*);
        u64 (*snapshot_space)(void*, u64);
        void (*release_spares)(void*, u32);
        result<log_scrubbed> (*scrub_step)(void*);
        error (*rescue)(void*, u64, u64, record_sink);
        void (*close)(void*);
    };

    template <class Storage>
    static persisted flush_storage(Storage& log, instant now, instant& due) noexcept {
        persisted done;
        due = never;
        if constexpr (need::storage_flush<Storage>) done = log.flush();
        if constexpr (need::storage_tick<Storage>) due = log.tick(now);
        if constexpr (need::storage_flush<Storage>) {
            if (due <= now) done = log.flush();  // Only flush() reports a failure of tick().
        }
        return done;
    }

    // Without snapshot_space(), finds the largest size that ready_for() accepts, to within 4 KiB.
    template <class Storage>
    static u64 space_in([[maybe_unused]] Storage& log, [[maybe_unused]] u64 wanted) noexcept {
        u64 space = u64{1} << 60;
        if constexpr (need::storage_snapshot_space<Storage>) {
            space = log.snapshot_space(wanted);
        } else if constexpr (need::storage_ready_for<Storage>) {
            space = 0;
            for (u64 step = u64{1} << 47; step >= 4096; step /= 2)
                space += log.ready_for(space + step) ? step : 0;
        }
        return space;
    }

    template <class Backend>
    static constexpr table table_of{
        [](void* self) { delete static_cast<Backend*>(self); },
        [](void* self) { return static_cast<Backend*>(self)->exists(); },
        [](void* self, const identity& host, completion_port port, log_contents& contents,
           opening_report& report) {
            return static_cast<Backend*>(self)->open(host, port, contents, report);
        },
        [](void* self, const persist_batch& batch) {
            return static_cast<Backend*>(self)->log.persist(batch);
        },
        [](void* self, const load_request& request) {
            static_cast<Backend*>(self)->log.load(request);
        },
        [](void* self, const log_base& base, [[maybe_unused]] bool leaves_file) {
            auto& log = static_cast<Backend*>(self)->log;
            if constexpr (need::storage_shed_superseded<decltype(Backend::log)>) {
                if (leaves_file) (void)log.shed_superseded();
            }
            log.compact(base);
        },
        [](void* self, instant now, instant& due) {
            return flush_storage(static_cast<Backend*>(self)->log, now, due);
        },
        []([[maybe_unused]] void* self, [[maybe_unused]] u64 bytes) {
            if constexpr (need::storage_ready_for<decltype(Backend::log)>)
                return bool(static_cast<Backend*>(self)->log.ready_for(bytes));
            return true;
        },
        [](void* self) { return static_cast<Backend*>(self)->space(); },
        [](void* self, u64 wanted) { return space_in(static_cast<Backend*>(self)->log, wanted); },
        [](void* self, u32 kept) { static_cast<Backend*>(self)->release_spares(kept); },
        [](void* self) { return static_cast<Backend*>(self)->scrub_step(); },
        [](void* self, u64 first, u64 last, record_sink sink) {
            return static_cast<Backend*>(self)->rescue(first, last, sink);
        },
        [](void* self) { static_cast<Backend*>(self)->close(); }};

    void* backend_;
    const table* table_;
};

template <class Storage>
class custom_storage {
public:
    explicit custom_storage(Storage inner) : log(std::move(inner)) {}

    result<bool> exists() noexcept {
        if constexpr (need::storage_stored_identity<Storage>) {
            const result<identity> stored = log.stored_identity();
            if (stored.why().code == errc::not_found) return false;
            if (!stored) return stored.why();
        }
        return true;
    }
    error open(const identity& host, completion_port port, log_contents& contents,
               opening_report& report) noexcept {
        using enum node_components::limitation;
        report.limitations.add_if(true, no_host_log_salvage);
        report.limitations.add_if(!need::storage_ready_for<Storage>, no_log_space_check);
        result<recovered_log> found = log.open(host, port);
        if (!found) return found.why();
        report.self = found->self;
        report.found = found->found;
        if (found->found) {
            return detail::about({errc::corrupt, 0, detail::shared_log_errors.storage_corrupt},
                                 found->found->file);
        }
        contents.extents.start_after(found->base.at.index.value);
        std::vector<event> others;
        error why;
        while (!why && contents.extents.last() < found->last.index.value) {
            const index_t next{contents.extents.last() + 1};
            why = replay(read({{next.value}, next, found->last.index, 1U << 20}, port, others),
                         contents);
        }
        for (event& each : others) port.post(std::move(each));
        return why;
    }
    static std::optional<disk_space> space() noexcept { return std::nullopt; }
    static void release_spares(u32) noexcept {}
    static result<log_scrubbed> scrub_step() noexcept { return log_scrubbed{0, true}; }
    static error rescue(u64, u64, record_sink) noexcept { return {errc::not_found}; }
    void close() noexcept { log.close(); }

    Storage log;

private:
    // Waits for the result of one load. The event loop does not run yet, so this function drains
    // the host's mailbox, and keeps all other events in `others`.
    loaded read(const load_request& request, completion_port port, std::vector<event>& others) {
        log.load(request);
        for (;;) {
            if constexpr (need::storage_flush<Storage>) (void)log.flush();
            std::vector<event> arrived;
            std::optional<loaded> answer;
            port.box->drain(arrived);
            for (event& each : arrived) {
                if (auto* entries = std::get_if<loaded>(&each)) {
                    answer = std::move(*entries);
                } else {
                    others.push_back(std::move(each));
                }
            }
            if (answer) return std::move(*answer);
            if constexpr (need::storage_tick<Storage>) (void)log.tick(monotonic_now());
            sleep_until(monotonic_now() + microseconds(50));
        }
    }
    static error replay(const loaded& answer, log_contents& contents) {
        if (answer.status) return answer.status;
        for (const run& records : answer.entries) {
            for (const entry_view entry : records.view()) {
                if (const error why = contents.replay(entry.at.index.value, entry.body)) return why;
            }
        }
        return {};
    }
};

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
