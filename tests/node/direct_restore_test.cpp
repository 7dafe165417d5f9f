// A restore in which the store reads into memory that the restore writer supplies.
#include <doctest/doctest.h>

#include <raftkit/node/detail/compiled/store_proxy.hpp>
#include <raftkit/node/exactly_once.hpp>
#include <raftkit/snapshot/jobs/restore_job.hpp>
#include <raftkit/snapshot/store/chained.hpp>
#include <raftkit/snapshot/store/decorator.hpp>
#include <raftkit/snapshot/store/retrying.hpp>
#include <raftkit/snapshot/store/tiered.hpp>
#include <raftkit/testing/sim/disk.hpp>
#include <raftkit/timers.hpp>

#include "support/snapshot_jobs.hpp"

using namespace raftkit;

namespace {

using snapshot_jobs::text_of;
using texts = std::vector<std::string>;
using sim_store = basic_file_snapshots<testing::sim_files>;

constexpr u32 frame_bytes = 64;

// Runs a restore job, and commits it if it succeeds.
template <class Store, class Writer>
error run_restore(Store& store, snapshot_id id, Writer writer, u32 chunk_bytes = frame_bytes) {
    snapshot_options options;
    options.snapshot_chunk_bytes = chunk_bytes;
    restore_job job(store, id, std::move(writer), options, {});
    while (!job.done) {
        if (job.filled()) job.writer().commit();
        job.step();
    }
    return job.status;
}

// A file store with one snapshot.
struct stored_snapshot {
    testing::sim_disk disk{1};
    sim_store store{"snap", disk.files()};
    snapshot_meta meta;

    explicit stored_snapshot(const texts& sections) {
        REQUIRE(store.recover({7, 1, {1}, 1}));
        meta =
            snapshot_jobs::store_text(store, snapshot_jobs::id_of(9), sections, frame_bytes).meta;
    }
    template <class Machine>
    error restore(Machine& machine, u32 chunk_bytes = frame_bytes) {
        return run_restore(store, meta.id, std::move(*machine.restore(meta)), chunk_bytes);
    }
};

// Counts the bytes that its restore writer has to copy, and checks that nothing is written past a
// destination.
struct counting_machine {
    static constexpr std::size_t guard_bytes = 32;

    struct writer {
        counting_machine* owner;
        texts sections;
        std::string scratch;

        mutable_byte_span chunk_destination(u32 section, u64 offset, u32 bytes) {
            CHECK(offset == (section < sections.size() ? sections[section].size() : 0));
            CHECK(section + 1 - sections.size() <= 1);
            scratch.assign(bytes + guard_bytes, '#');
            const mutable_byte_span all = std::as_writable_bytes(std::span(scratch));
            return owner->offers_too_little ? all.first(bytes - 1) : all;
        }
        result<void> write(const chunk& part) {
            const std::string_view text = as_text(part.bytes.bytes());
            if (text.data() == scratch.data()) {
                CHECK(scratch.substr(text.size()) == std::string(guard_bytes, '#'));
            } else {
                owner->copied += text.size();
            }
            owner->received += text.size();
            sections.resize(part.section + 1);
            sections[part.section] += text;
            return {};
        }
        void commit() noexcept { owner->state.swap(sections); }
    };

    void apply(const command&, reply_sink&) {}
    result<snapshot_jobs::text_image> capture() { return snapshot_jobs::text_image{state}; }
    result<writer> restore(const snapshot_meta&) { return writer{this, {}, {}}; }

    texts state{"old"};
    std::size_t copied = 0, received = 0;
    bool offers_too_little = false;
};

struct timed_machine : counting_machine {
    instant next_due() const { return never; }
    void on_due(const command&) {}
};

struct string_machine {
    void apply(std::string_view) {}
    std::string snapshot() const { return state; }
    void restore(std::string&& restored) { state = std::move(restored); }

    std::string state = "old";
};

struct list_machine {
    void apply(std::string_view) {}
    texts snapshot() const { return state; }
    void restore(texts&& restored) { state = std::move(restored); }
    static result<void> write(const texts&, byte_sink&) { return {}; }
    static result<texts> read(byte_source& from) {
        return texts{std::string(as_text(from.read(from.left())))};
    }

    texts state;
};

// A store that opens its snapshots with a `Reader`, which derives from that of `Inner`.
template <class Reader, class Inner = sim_store>
struct store_with {
    using reader = Reader;
    result<Reader> open(snapshot_id id) { return Reader{std::move(*inner->open(id))}; }

    Inner* inner;
};

template <class Base>
struct inverting_reader : Base {
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
        result<chunk> part = Base::read(section, offset, bytes_max);
        for (std::byte& each : std::span(part->bytes.data(), part->bytes.size())) each = ~each;
        return part;
    }
};

// Announces `Bytes` for a snapshot of one section.
template <u64 Bytes>
struct overstating_reader : sim_store::reader {
    const snapshot_manifest& manifest() const noexcept { return overstated; }

    snapshot_manifest overstated = [this] {
        snapshot_manifest changed = sim_store::reader::manifest();
        changed.meta.bytes = changed.sections[0].bytes = Bytes;
        return changed;
    }();
};

struct keeping_writer : counting_machine::writer {
    result<void> write(const chunk& part) {
        CHECK(part.bytes.valid());
        return counting_machine::writer::write(part);
    }
};

struct counting_reads {
    template <class Call>
    auto operator()(store_call what, u64 bytes, Call&& call) const {
        if (what == store_call::read) *total += bytes;
        return call();
    }

    u64* total;
};

}  // namespace

TEST_CASE("the file store reads sections of any size into the restore writer's memory") {
    for (const u32 size : {0u, 1u, 43u, 44u, 63u, 64u, 65u, 84u, 127u, 128u, 129u, 1000u}) {
        const texts sections{text_of(size), "", text_of(size, 'k'), text_of(size / 2)};
        stored_snapshot snapshot(sections);
        for (const u32 chunk_bytes : {7u, 64u, 83u, 84u, 128u, 4096u}) {
            CAPTURE(size);
            CAPTURE(chunk_bytes);
            counting_machine machine;
            REQUIRE_FALSE(snapshot.restore(machine, chunk_bytes));
            CHECK(machine.state == sections);
            CHECK(machine.copied == 0);
        }
    }
}

TEST_CASE("a chain of snapshots and a tiered store also read into the restore writer's memory") {
    stored_snapshot base({text_of(200)}), delta({text_of(70, 'k'), text_of(90)});
    const auto read_section = [](auto& reader, u32 section, std::size_t size) {
        std::string text(size, '#');
        const result<bool> filled =
            detail::read_into(reader, section, 0, std::as_writable_bytes(std::span(text)));
        return filled && *filled ? text : "not read";
    };
    std::vector<sim_store::reader> links;
    for (stored_snapshot* each : {&base, &delta}) links.push_back(*each->store.open(each->meta.id));
    const auto home = std::make_shared<decorated_store<sim_store, broken_links>>(
        sim_store("unused", base.disk.files()));
    chained<sim_store>::reader chain(home, {}, std::move(links));
    CHECK(read_section(chain, 0, 200) == text_of(200));
    CHECK(read_section(chain, 2, 90) == text_of(90));
    CHECK(read_section(chain, 3, 1) == "not read");

    tiered<sim_store, sim_store>::reader far({}, *delta.store.open(delta.meta.id));
    CHECK(read_section(far, 0, 70) == text_of(70, 'k'));
}

TEST_CASE("a destination that is too small for the chunk is not used") {
    stored_snapshot snapshot({text_of(200)});
    counting_machine machine;
    machine.offers_too_little = true;
    REQUIRE_FALSE(snapshot.restore(machine));
    CHECK(machine.state == texts{text_of(200)});
    CHECK(machine.copied == 200);
}

TEST_CASE("a corrupt frame that was read into a destination never reaches the restore writer") {
    stored_snapshot snapshot({text_of(150)});
    const std::string path = snapshot.store.file_of(snapshot.meta.id, 0);
    constexpr u64 stored_frame_bytes = frame_bytes + snapshot_disk::frame_tail_bytes;
    for (u64 offset = 0; offset < snapshot_disk::stored_bytes(150, frame_bytes); ++offset) {
        CAPTURE(offset);
        REQUIRE(snapshot.disk.flip_bits(path, offset, 1));
        counting_machine machine;
        CHECK(snapshot.restore(machine).code == errc::corrupt);
        CHECK(machine.received == offset / stored_frame_bytes * frame_bytes);
        CHECK(machine.state == texts{"old"});
        REQUIRE(snapshot.disk.flip_bits(path, offset, 1));
    }
}

TEST_CASE("a destination bypasses no decorator and no derived class") {
    stored_snapshot snapshot({std::string(200, 'a')});
    const snapshot_meta& meta = snapshot.meta;
    counting_machine machine;

    store_with<inverting_reader<sim_store::reader>> inverting{&snapshot.store};
    REQUIRE_FALSE(run_restore(inverting, meta.id, *machine.restore(meta)));
    CHECK(machine.state == texts{std::string(200, ~'a')});

    store_decorator<sim_store> plain(snapshot.store);
    store_with<inverting_reader<reader_decorator<sim_store>>, decltype(plain)> derived{&plain};
    REQUIRE_FALSE(run_restore(derived, meta.id, *machine.restore(meta)));
    CHECK(machine.state == texts{std::string(200, ~'a')});

    u64 counted = 0;
    store_decorator<sim_store, counting_reads> decorated(snapshot.store, &counted);
    REQUIRE_FALSE(run_restore(decorated, meta.id, *machine.restore(meta)));
    CHECK(counted == 200);

    CHECK_FALSE(run_restore(snapshot.store, meta.id, keeping_writer{*machine.restore(meta)}));
}

TEST_CASE("the proxies of precompiled mode pass destinations on") {
    stored_snapshot snapshot({text_of(200)});
    const auto copied_from = [&](auto store) {
        counting_machine machine;
        detail::store_proxy proxy(detail::erase_store(std::move(store)));
        REQUIRE_FALSE(run_restore(proxy, snapshot.meta.id,
                                  detail::make_writer_proxy(*machine.restore(snapshot.meta))));
        CHECK(machine.state == texts{text_of(200)});
        return machine.copied;
    };
    CHECK(copied_from(snapshot.store) == 0);
    CHECK(copied_from(store_decorator<sim_store>(snapshot.store)) == 0);
    CHECK(copied_from(retrying<sim_store>(snapshot.store)) == 0);
    u64 counted = 0;
    CHECK(copied_from(store_decorator<sim_store, counting_reads>(snapshot.store, &counted)) == 200);
}

TEST_CASE("a derived reader that decodes its bytes is not mistaken for a corrupt one") {
    struct inverting_store : sim_store {
        using reader = inverting_reader<sim_store::reader>;
        void leftover(const snapshot_manifest&) = delete;
        result<reader> open(snapshot_id id) { return reader{std::move(*sim_store::open(id))}; }
    };
    stored_snapshot snapshot({std::string(200, 'a')});
    const store_decorator<inverting_store> wrapped(inverting_store{snapshot.store});
    detail::store_proxy proxy(detail::erase_store(wrapped));
    u32 section = 0;
    CHECK_FALSE(read_through(proxy, snapshot.meta.id, frame_bytes, section));
}

TEST_CASE("a reader that wraps a file store's reader may decode its bytes") {
    struct wrapping_store : sim_store {
        struct reader {
            const snapshot_manifest& manifest() const noexcept { return copy; }
            result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
                return inner.read(section, offset, bytes_max);
            }
            inverting_reader<sim_store::reader> inner;
            snapshot_manifest copy = inner.manifest();
        };
        void leftover(const snapshot_manifest&) = delete;
        result<reader> open(snapshot_id id) { return reader{{std::move(*sim_store::open(id))}}; }
    };
    stored_snapshot snapshot({std::string(200, 'a')});
    wrapping_store wrapped{snapshot.store};
    u32 section = 0;
    CHECK_FALSE(read_through(wrapped, snapshot.meta.id, frame_bytes, section));
    detail::store_proxy proxy(detail::erase_store(wrapped));
    CHECK_FALSE(read_through(proxy, snapshot.meta.id, frame_bytes, section));
}

TEST_CASE("exactly_once and timers pass destinations on after their own sections") {
    const std::string table(
        as_text(any_member::once::table(any_member::once::bounds{}).freeze().encode()));
    const std::string clock(as_text(detail::clock_section::frozen{instant{5}}.encode()));
    for (const u32 chunk_bytes : {7u, frame_bytes}) {
        stored_snapshot snapshot({table, clock, text_of(1000), text_of(500)});
        any_member::exactly_once<timed_machine> wrapped;
        REQUIRE_FALSE(snapshot.restore(wrapped, chunk_bytes));
        CHECK(wrapped.machine().state == texts{text_of(1000), text_of(500)});
        // The start of each section is copied, because it may be that of a wrapper's section.
        CHECK(wrapped.machine().copied <= 2 * frame_bytes);
    }
}

TEST_CASE("a simple state machine restores all sections, with or without destinations") {
    for (const u32 size : {0u, 1u, 63u, 64u, 65u, 10'000u}) {
        CAPTURE(size);
        stored_snapshot snapshot({text_of(size), text_of(size, 'k')});
        const std::string joined = text_of(size) + text_of(size, 'k');
        simple_adapter<string_machine> direct, copying;
        REQUIRE_FALSE(snapshot.restore(direct));
        CHECK(direct.machine().state == joined);

        u64 counted = 0;
        store_decorator<sim_store, counting_reads> decorated(snapshot.store, &counted);
        REQUIRE_FALSE(run_restore(decorated, snapshot.meta.id, *copying.restore(snapshot.meta)));
        CHECK(copying.machine().state == joined);

        simple_adapter<list_machine> list;
        REQUIRE_FALSE(snapshot.restore(list));
        CHECK(list.machine().state == texts{joined});
    }
}

TEST_CASE("a string state is the memory into which its snapshot was read") {
    const std::string text = text_of(1000);
    stored_snapshot snapshot({text});
    auto reader = snapshot.store.open(snapshot.meta.id);
    simple_adapter<string_machine> adapter;
    auto writer = adapter.restore(snapshot.meta);
    writer->on_manifest(reader->manifest());
    const void* const first = writer->chunk_destination(0, 0, frame_bytes).data();
    REQUIRE_FALSE(run_restore(snapshot.store, snapshot.meta.id, std::move(*writer)));
    CHECK(adapter.machine().state == text);
    CHECK(static_cast<const void*>(adapter.machine().state.data()) == first);
}

TEST_CASE("a manifest that overstates its size causes no large allocation") {
    stored_snapshot snapshot({text_of(10'000)});
    simple_adapter<string_machine> adapter;
    store_with<overstating_reader<u64{1} << 60>> store{&snapshot.store};
    CHECK(run_restore(store, snapshot.meta.id, *adapter.restore(snapshot.meta)).code ==
          errc::corrupt);
    CHECK(adapter.machine().state == "old");

    snapshot_manifest manifest;
    manifest.meta.bytes = u64{1} << 30;
    auto writer = adapter.restore(snapshot.meta);
    writer->on_manifest(manifest);
    REQUIRE(writer->write({0, 0, buffer::copy_of(as_bytes(text_of(100))), true, true}));
    writer->commit();
    CHECK(adapter.machine().state.capacity() <= 100 * 100);
}
