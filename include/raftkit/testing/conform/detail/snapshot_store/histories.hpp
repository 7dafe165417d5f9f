#pragma once
// A check for conform/snapshot_store.hpp that makes random calls with random manifests, and
// compares the whole store with a model. The seeds are fixed, so a failure is reproducible.

#include <list>

#include <raftkit/testing/conform/detail/random_values.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class snapshot_store_histories {
public:
    snapshot_store_histories(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        decodes_ = rejects_unknown_codec();
        for (u64 seed = 0; seed < 3 && problem_ == nullptr; ++seed) {
            random_ = random_values(seed);
            if (!store_.emplace(places_.fresh()).recover(store_owner)) note("recover() failed");
            for (int step = 0; seed != 0 && step < 45 && problem_ == nullptr; ++step)
                take_random_step();
            if (seed == 0) {
                write_snapshot(random_snapshot(snapshot_origin::captured, true));
                write_snapshot(random_snapshot(snapshot_origin::installed, true));
                for (auto& [writer, made] : writers_) publish(writer, made);
            }
            restart();
            writers_.clear();
            store_.reset();
            stored_.clear();
        }
        report_("random saves, installs, removals and restarts preserve every field",
                problem_ == nullptr, problem_ != nullptr ? problem_ : "");
    }

private:
    using store = decltype(std::declval<Places&>().fresh());
    struct snapshot {
        snapshot_manifest manifest;
        contents bytes;
    };

    void note(const char* problem) {
        if (problem_ == nullptr) problem_ = problem;
    }
    // A store that decodes chunks interprets the field `codec`, whereas other stores only keep it.
    bool rejects_unknown_codec() {
        store made = places_.fresh();
        snapshot_manifest given = captured_manifest(5, 2, 9, 64);
        given.codec = 200;
        if (!made.recover(store_owner)) return false;
        const error why = save(made, given, contents(1), 64).why();
        return (why ? why : made.open(given.meta.id).why()).code == errc::incompatible;
    }
    void take_random_step() {
        const u64 choice = random_.below(8);
        if (choice == 0) return restart();
        if (choice < 3 && !stored_.empty()) {
            change(stored_.begin() + static_cast<std::ptrdiff_t>(random_.below(stored_.size())));
        } else if (writers_.empty() || (writers_.size() < 2 && random_.one_in(3))) {
            return write_snapshot(random_snapshot(random_.make<snapshot_origin>(), false));
        } else {
            if (random_.one_in(2)) writers_.reverse();
            publish(writers_.back().first, writers_.back().second);
            writers_.pop_back();
        }
        compare(false);
    }

    // Consecutive ids often differ in only one field, and only in its upper bits.
    snapshot_id next_id() {
        if (!id_.at.index || random_.one_in(3)) random_.set(id_);
        const std::array<u64*, 3> fields{&id_.at.index.value, &id_.at.term.value, &id_.nonce};
        *fields[random_.below(3)] += u64{1} << 40;
        id_.at = {{id_.at.index.value | 1}, {id_.at.term.value | 1}};
        return id_;
    }
    snapshot random_snapshot(snapshot_origin origin, bool large) {
        snapshot made{random_.make<snapshot_manifest>(), {}};
        snapshot_manifest& manifest = made.manifest;
        manifest.chunk_bytes = static_cast<u32>(large ? 70'000 : random_.between(50, 300));
        // More than ten sections reveal a store that sorts their numbers as text.
        const u64 sections = large ? 1 : random_.one_in(4) ? 12 : random_.between(1, 3);
        while (made.bytes.size() < sections) {
            auto& bytes = made.bytes.emplace_back(
                large ? manifest.chunk_bytes + 1 : random_.size_up_to(2 * manifest.chunk_bytes));
            fill(bytes, random_.next());
            if (!large && random_.one_in(4)) std::ranges::fill(bytes, std::byte{0});
            section_meta& section = manifest.sections.emplace_back(random_.make<section_meta>());
            if (large) section.user_meta.resize(section_user_meta_bytes_max, std::byte{1});
            section.bytes = bytes.size();
            section.digest = digest_of(byte_span(bytes));
            section.external_id.clear();  // Only a section that refers to a file has one.
            if (chaining_store<store>) section.origin = section_origin::owned;
        }
        if (chaining_store<store>) manifest.made_from = {};
        if (decodes_) manifest.codec = 0;
        snapshot_meta& meta = manifest.meta;
        meta.id = next_id();
        meta.members.index = {random_.between(0, meta.id.at.index.value)};
        meta.origin = origin;
        meta.installing = origin == snapshot_origin::installed;
        meta.format = snapshot_format;
        meta.through_log = false;  // This field and the next one are never stored.
        meta.schema.reset();
        meta.sections = static_cast<u32>(manifest.sections.size());
        meta.bytes = bytes_of(manifest.sections);
        meta.digest = digest_of(manifest.sections);
        return made;
    }
    // The writer stays open while the history continues.
    void write_snapshot(snapshot made) {
        snapshot_manifest given = made.manifest;
        const bool is_save = given.meta.origin == snapshot_origin::captured;
        if (is_save) {
            given.sections.clear();
            given.meta.bytes = given.meta.sections = 0;
            given.meta.digest = {};
            given.took = made.manifest.took = {};
        }
        result<typename store::writer> writer = store_->create(given);
        if (!writer) return note("create() failed");
        for (u32 number = 0; number < made.bytes.size(); ++number) {
            section_meta section = made.manifest.sections[number];
            const u64 end = std::exchange(section.bytes, 0);
            section.digest = {};
            if (is_save && !writer->begin_section(section)) note("begin_section() failed");
            for (u64 offset = 0; offset < end || (is_save && end == 0 && offset == 0);) {
                const u64 size = random_.between(1, given.chunk_bytes);
                chunk piece = piece_of(made.bytes, number, offset, std::min(size, end - offset));
                piece.end_of_section = (offset += size) >= end;
                piece.end = piece.end_of_section && number + 1 == made.bytes.size();
                if (!writer->write(piece)) note("write() failed");
            }
        }
        writers_.emplace_back(std::move(*writer), std::move(made));
    }
    void publish(typename store::writer& writer, const snapshot& made) {
        const result<snapshot_manifest> published = writer.publish();
        if (!published) return note("publish() failed");
        if (*published != made.manifest) note("publish() returned a different manifest");
        const auto is_older = [&](const snapshot& each) {
            return older(each.manifest.meta.id, made.manifest.meta.id);
        };
        stored_.insert(std::ranges::find_if(stored_, is_older), made);
    }
    void change(typename std::vector<snapshot>::iterator chosen) {
        snapshot_meta& meta = chosen->manifest.meta;
        if (meta.installing && !random_.one_in(4)) {
            meta.installing = false;
            return note(store_->settle(meta.id) ? nullptr : "settle() failed");
        }
        const snapshot_id id = meta.id;
        stored_.erase(chosen);
        if constexpr (quarantining_store<store>) {
            if (random_.one_in(2))
                return note(store_->quarantine(id) ? nullptr : "quarantine() failed");
        }
        if (!store_->remove(id)) note("remove() failed");
        if (store_->remove(id).why().code != errc::not_found)
            note("a second remove() did not fail with not_found");
    }
    void restart() {
        if constexpr (requires { places_.again(); }) {
            writers_.clear();
            store_.reset();
            const result<store_report> seen = store_.emplace(places_.again()).recover(store_owner);
            if (!seen || !seen->found.empty())
                return note("recover() failed or reported corruption after a restart");
        }
        compare(true);
    }
    // Compares the listing, and either all snapshots or a random third of them.
    void compare(bool reads_all) {
        const result<std::vector<snapshot_manifest>> listed = store_->list();
        if (!listed || !std::ranges::equal(*listed, stored_, {}, {}, &snapshot::manifest))
            return note("list() returned different manifests, or a different order");
        std::list<std::pair<typename store::reader, const snapshot&>> readers;
        for (const snapshot& each : stored_) {
            if (!reads_all && !random_.one_in(3)) continue;
            result<typename store::reader> reader = store_->open(each.manifest.meta.id);
            if (!reader) return note("open() of a listed snapshot failed");
            readers.emplace_back(std::move(*reader), each);
        }
        for (auto& [reader, expected] : readers) {
            if (reader.manifest() != expected.manifest)
                return note("a reader has a different manifest");
            const u32 chunk_size = expected.manifest.chunk_bytes;
            const result<contents> read =
                read_all(reader, static_cast<u32>(random_.between(chunk_size / 2, 3 * chunk_size)));
            if (!read || *read != expected.bytes)
                note("reading failed or returned different bytes");
        }
    }

    Places& places_;
    Report& report_;
    random_values random_{0};
    bool decodes_ = false;
    snapshot_id id_;
    std::optional<store> store_;
    std::list<std::pair<typename store::writer, snapshot>> writers_;
    std::vector<snapshot> stored_;   // newest first
    const char* problem_ = nullptr;  // the first one that the check has seen
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
