#pragma once
// Runs a two-node cluster with a given combination of the features of open(). The six rows are a
// covering array: any two features appear in all four combinations of on and off. No array of ten
// features has fewer rows, and only four of these rows compile a node.

#include <doctest/doctest.h>

#include <atomic>
#include <optional>

#include <raftkit/adapters/tls_stream.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/open_custom.hpp>
#include <raftkit/open_over.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>
#include <raftkit/snapshot/capture/map_merge.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>
#include <raftkit/watch.hpp>

#include <compiled/support/group.hpp>
#include <support/certificates.hpp>
#include <support/stderr_capture.hpp>

namespace combination_tests {

using namespace node_tests;
using testing_support::eventually;

enum feature : unsigned {
    typed_commands = 1U << 0,
    timers = 1U << 1,
    watches = 1U << 2,
    leadership_callbacks = 1U << 3,
    custom_storage = 1U << 4,
    chained_store = 1U << 5,
    non_blocking_calls = 1U << 6,
    deduplication = 1U << 7,
    encryption = 1U << 8,
    precompiled = 1U << 9,
};
inline constexpr unsigned feature_count = 10;

inline constexpr unsigned rows[] = {
    (1U << feature_count) - 1,
    typed_commands | watches | custom_storage | chained_store,
    timers | leadership_callbacks | custom_storage | encryption,
    non_blocking_calls | deduplication | chained_store | encryption,
    typed_commands | timers | deduplication | precompiled,
    watches | leadership_callbacks | non_blocking_calls | precompiled,
};

inline std::atomic<int> deltas_captured, batches_persisted;

// Every state machine here is incremental, so a row without a chained store must log a warning.
struct key_set {
    result<persistent_map_image> capture() const { return keys.capture(); }
    result<persistent_map_image> capture_delta(const persistent_map_image& since) const {
        ++deltas_captured;
        return keys.capture_delta(since);
    }
    result<persistent_map_restore> restore(const snapshot_meta&) {
        return persistent_map_restore(keys);
    }
    // The value of a key is the replicated time of its insertion.
    u64 insert(std::string_view key, const command& entry) {
        std::byte value[sizeof(i64)];
        store_le(value, entry.now.ns);
        keys.insert(key, value);
        return keys.size();
    }

    persistent_map keys;
};

struct text_keys : key_set {
    void apply(const command& entry, reply_sink& replies) {
        const std::string size = std::to_string(insert(as_text(entry.body), entry));
        replies.reply(entry.at.index, as_bytes(size));
    }
};

struct put {
    std::string key;
};
struct typed_keys : key_set {
    using command_set = typed::commands<typed::id<1, put>>;
    std::string apply(const put& typed, const command& entry) {
        return std::to_string(insert(typed.key, entry));
    }
};

// The key "lease" expires 50 ms after its insertion.
template <class Keys>
struct expiring : Keys {
    instant next_due() const {
        const std::optional<byte_span> since = this->keys.find("lease");
        return since ? instant{load_le<i64>(since->data())} + milliseconds(50) : never;
    }
    void on_due(const command&) { this->keys.erase("lease"); }
};

struct counting_log : wal {
    using wal::wal;
    persisted persist(const persist_batch& batch) noexcept {
        ++batches_persisted;
        return wal::persist(batch);
    }
};

template <unsigned Row>
class combination {
public:
    void run() {
        const testing_support::stderr_capture log;
        deltas_captured = batches_persisted = 0;
        if constexpr (has(custom_storage) && !has(chained_store)) check_directory_is_required();
        start(1);
        check_warning(log.text());
        start(2);
        const watch::subscription watching = watch_commands(), leading = watch_leadership();

        replicate_and_save();
        if constexpr (has(timers)) let_lease_expire();
        if constexpr (has(watches)) CHECK(eventually([&] { return watched_ == executed_; }));
        if constexpr (has(leadership_callbacks)) CHECK(eventually([&] { return leads_.load(); }));
        CHECK((deltas_captured > 0) == has(chained_store));
        CHECK((batches_persisted > 0) == has(custom_storage));

        node(2).reset();
        start(2);
        CHECK(key_count() == keys_saved);
        CHECK(node(2)->status().newest_snapshot.at.index);
        node(1)->stop();
        CHECK(!leads_);
    }

private:
    static constexpr bool has(feature wanted) { return (Row & wanted) != 0; }
#if defined(RAFTKIT_COMPILED)
    static_assert(has(precompiled));
#else
    static_assert(!has(precompiled));
#endif
    using keys = std::conditional_t<has(typed_commands), typed_keys, text_keys>;
    using application = std::conditional_t<has(timers), expiring<keys>, keys>;
    using machine = std::conditional_t<has(deduplication), exactly_once<application>, application>;
    static constexpr u64 keys_saved = 60;

    std::optional<replicated<machine>>& node(u64 id) { return nodes_[id - 1]; }

    void start(u64 id) {
        open_options options = group_.options(id);
        options.log = true;
        options.node.snapshot_fallback = false;  // Otherwise the second snapshot is not a delta.
        result<replicated<machine>> opened = open_with_store(options);
        REQUIRE_MESSAGE(opened, to_string(opened.why()));
        node(id).emplace(std::move(*opened));
    }
    // The three rows with a chained store select it in three different ways.
    auto open_with_store(open_options& options) {
        if constexpr (!has(chained_store)) {
            return open_with_storage(options);
        } else if constexpr (has(precompiled)) {
            return open_with_storage(options, incremental_snapshots{});
        } else if constexpr (has(encryption)) {
            return open_with_storage(options, incremental_snapshots<merge_maps>{});
        } else {
            const file_snapshots files(std::exchange(options.directory, {}) + "-snapshots");
            return open_with_storage(options, chained<file_snapshots>(files));
        }
    }
    auto open_with_storage(const open_options& options, auto... store) {
        if constexpr (has(custom_storage)) {
            wal_options log = *options.storage;
            log.directory = folder_.path("log" + std::to_string(options.node.who.self.value));
            return open_chosen(options.with(counting_log(log), trigger::manual{}, store...));
        } else {
            return open_chosen(options.with(store..., trigger::manual{}));
        }
    }
    auto open_chosen(auto chosen) {
        if constexpr (has(encryption)) {
            using namespace tls_support;
            const u64 id = chosen.options.node.who.self.value;
            const tls::credentials own = keys_of(folder_.put(
                "node" + std::to_string(id), issue({name_of_node(id)}, &ca_), ca_.pem()));
            return tcp_streams::open<machine>(std::move(chosen),
                                              tls::peers(own, "node-{id}.orders"));
        } else {
            return raftkit::open<machine>(std::move(chosen));
        }
    }

    void check_directory_is_required() {
        open_options options = group_.options(1);
        options.directory.clear();
        CHECK(open_with_store(options).why().code == errc::invalid_option);
    }
    static void check_warning(const std::string& log) {
        const std::size_t first = log.find("incremental_snapshots{}");
        CHECK((first == std::string::npos) == has(chained_store));
        CHECK(log.rfind("incremental_snapshots{}") == first);
    }
    watch::subscription watch_commands() {
        if (!has(watches)) return {};
        return node(2)->watch([this](const watch::event<application>& event) {
            watched_ += event.why == watch::cause::command ? 1 : 0;
        });
    }
    watch::subscription watch_leadership() {
        if (!has(leadership_callbacks)) return {};
        return node(1)->on_leadership([this](watch::leadership now) { leads_ = now.gained; });
    }

    // With deduplication, commands go to the follower, which forwards them.
    result<std::string> execute(const std::string& key) {
        replicated<machine>& target = *node(has(deduplication) ? 2 : 1);
        const std::conditional_t<has(typed_commands), put, std::string> request{key};
        ++executed_;
        if constexpr (has(non_blocking_calls)) {
            if (executed_ % 2 == 0)
                return by_coroutine(target.async_execute(request, hang_timeout));
            return by_callback<std::string>(
                [&](auto done) { target.execute(request, hang_timeout, done); });
        } else {
            return target.execute(request, hang_timeout);
        }
    }
    u64 key_count() {
        const auto count = [](const application& state) { return state.keys.size(); };
        if constexpr (has(non_blocking_calls)) {
            return by_coroutine(node(2)->async_read(count, hang_timeout)).value();
        } else {
            return node(2)->read(count, hang_timeout).value();
        }
    }

    // Saves one large snapshot on the follower, and then two that add little to it.
    void replicate_and_save() {
        for (u64 size = 1; size <= keys_saved; ++size) {
            const result<std::string> reply = execute("key " + std::to_string(size));
            REQUIRE_MESSAGE(reply, to_string(reply.why()));
            CHECK(*reply == std::to_string(size));
            if (size + 2 < keys_saved) continue;
            CHECK(key_count() == size);
            CHECK(node(2)->snapshot(hang_timeout));
        }
    }
    void let_lease_expire() {
        CHECK(execute("lease").value() == std::to_string(keys_saved + 1));
        CHECK(eventually([&] { return key_count() == keys_saved; }));
    }

    tls_support::folder folder_;
    tls_support::certificate ca_ = tls_support::authority("ours");
    group group_{2};
    int executed_ = 0;
    std::atomic<int> watched_{0};
    std::atomic<bool> leads_{false};
    std::optional<replicated<machine>> nodes_[2];
};

/// Runs the row at position `Index`, which must be of the translation unit's mode.
template <std::size_t Index>
void run_row() {
    CAPTURE(Index);
    combination<rows[Index]>().run();
}

/// Runs all rows of the given mode.
template <bool Precompiled, std::size_t Index = 0>
void run_rows() {
    if constexpr (Index < std::size(rows)) {
        if constexpr (((rows[Index] & precompiled) != 0) == Precompiled) run_row<Index>();
        run_rows<Precompiled, Index + 1>();
    }
}

}  // namespace combination_tests
