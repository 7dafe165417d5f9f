#pragma once
// Writes one snapshot into a bucket. Frames are gathered in memory until they fill an object; the
// manifest comes last, and only then does the snapshot exist.
//
//   chunks ─▶ builder ─▶ frames ─▶ gathered ─▶ put data/../0, 1, 2 ... ─▶ put manifest ─▶ listed
//                                                      └─ an install: put staged
//
// An install that ends early leaves its objects to a later writer of the same snapshot, also of the
// next process. That one reads them back, once, for the digests.
//
// An error whose outcome nobody knows (`io`, `timed_out` of the manifest) leaves the objects alone:
// the manifest may still arrive. Whatever is there then, the next recover() finds it whole or
// removes it.

#include <raftkit/snapshot/store/frame_builder.hpp>
#include <raftkit/snapshot/store/object/catalog.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Client>
class object_snapshot_writer {
    using catalog = snapshot_objects::object_catalog<Client>;
    using stored_place = snapshot_objects::stored_place;
    static constexpr u32 frame_tail_bytes = snapshot_disk::frame_tail_bytes;

public:
    // Requires: nobody stages its id.
    object_snapshot_writer(std::shared_ptr<catalog> to, detail::frame_builder builder)
        : catalog_(std::move(to)), builder_(std::move(builder)) {
        auto found = catalog_->take_suspended(builder_.manifest(), builder_.described());
        catalog_->reserve(id());
        recorded_ = found.has_value();
        if (found) found_ = found->frames.runs;
        place_ = found ? std::move(*found) : new_place();
    }
    object_snapshot_writer(object_snapshot_writer&&) = default;  // catalog_ is null then
    object_snapshot_writer& operator=(object_snapshot_writer&& other) noexcept {
        std::swap(catalog_, other.catalog_);
        std::swap(builder_, other.builder_);
        std::swap(place_, other.place_);
        std::swap(gathered_, other.gathered_);
        std::swap(found_, other.found_);
        std::swap(recorded_, other.recorded_);
        return *this;
    }
    ~object_snapshot_writer() { end(true); }

    result<void> begin_section(const section_meta& of) {
        return step([&] { return builder_.begin_section(of); });
    }
    result<void> write(const chunk& piece) {
        return step([&] {
            while (!found_.empty()) {  // who does not wait for recheck() waits here
                if (const auto looked = look(); !looked) return result<void>(looked.why());
            }
            const result<void> written = builder_.write(
                piece, [this](u32 section, u64 frame, byte_span bytes, const digest128& digest) {
                    return gather(section, frame, bytes, digest);
                });
            const bool full = gathered_.size() >= catalog_->object_bytes();
            return written && full ? put_staged() : written;
        });
    }
    result<snapshot_manifest> publish() {
        for (result<u64> left = recheck(); !left || *left != 0; left = recheck()) {
            if (!left) return left.why();
        }
        result<snapshot_manifest> whole = builder_.finish(frames_back());
        const result<void> put = whole ? put_gathered() : result<void>(whole.why());
        if (!put) {
            end(true);
            return put.why();
        }
        auto place = std::make_shared<const stored_place>(std::move(place_));
        result<void> known = catalog_->put_manifest(*whole, *place);
        const errc code = known.why().code;
        if (known) known = catalog_->wait_until_listed(place->manifest);
        if (known) {
            catalog_->insert(*whole, std::move(place));
        } else if (code != errc::ok && code != errc::io && code != errc::timed_out) {
            catalog_->trash.push_back(std::move(place));
        }
        if (recorded_) catalog_->left_over.push_back(catalog_->staged_name(id()));
        end(false);
        return known ? std::move(whole) : known.why();
    }
    // resumable_writer
    result<u64> recheck() {
        if (catalog_ == nullptr) return ended();
        result<u64> looked = found_.empty() ? u64{0} : look();
        if (looked && *looked == 0) looked = builder_.catch_up(recheck_bytes, frames_back());
        if (!looked) end(true);
        return looked;
    }
    result<void> suspend() {
        const error save{errc::invalid_option, 0, detail::store_errors.cannot_suspend};
        const result<void> kept =
            step([&] { return builder_.described() ? put_staged() : result<void>(save); });
        if (!kept) return kept;
        catalog_->drop_suspended();
        catalog_->suspended = {builder_.manifest(), std::move(place_)};
        end(false);
        return {};
    }
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept {
        return builder_.holds(section, offset, bytes);
    }
    void took(duration time) noexcept { builder_.took(time); }

private:
    static constexpr u64 recheck_bytes = u64{1} << 20;  // a step

    static error ended() noexcept {
        return {errc::invalid_option, 0, detail::store_errors.object_writer_ended};
    }
    snapshot_id id() const noexcept { return builder_.manifest().meta.id; }
    u64 stride() const noexcept { return u64{builder_.chunk_bytes()} + frame_tail_bytes; }

    stored_place new_place() { return catalog_->place_for(id(), {catalog_->draws.next(), 0, {}}); }

    template <class Step>
    result<void> step(Step&& take) {
        if (catalog_ == nullptr) return ended();
        const result<void> taken = take();
        if (!taken) end(true);
        return taken;
    }
    result<void> gather(u32 section, u64 frame, byte_span bytes, const digest128& digest) {
        const auto tail = snapshot_disk::frame_tail(id(), section, frame, bytes, digest);
        place_.frames.add(section, frame, gathered_.size(), stride());
        gathered_.insert(gathered_.end(), bytes.begin(), bytes.end());
        gathered_.insert(gathered_.end(), tail.begin(), tail.end());
        return {};
    }
    result<void> put_gathered() {
        if (gathered_.empty()) return {};
        // What came out of order is digested while it is in memory, as far as there is no gap.
        const result<u64> digested = builder_.catch_up(~u64{0}, frames_back());
        if (!digested) return digested.why();
        const result<void> put =
            catalog_->client.put(place_.object(place_.frames.objects++), gathered_);
        gathered_.clear();
        catalog_->sweep(2);  // so that no more is left over than is written
        return put;
    }
    // An install that dies now has lost what is not in an object yet.
    result<void> put_staged() {
        const bool more = !gathered_.empty();
        const bool install = builder_.manifest().meta.origin == snapshot_origin::installed;
        const result<void> put = put_gathered();
        if (!put || !more || !install || !builder_.described()) return put;
        recorded_ = true;
        return catalog_->put_staged(builder_.manifest(), place_);
    }
    // The next frames that an earlier writer left. One request for some of them; how many bytes.
    result<u64> look() {
        snapshot_objects::frame_run& run = found_.front();
        const u64 end = builder_.manifest().sections[run.section].bytes;
        const u64 frames = std::min(run.frames, std::max<u64>(1, recheck_bytes / stride()));
        const u64 from = run.first * builder_.chunk_bytes();
        std::vector<std::byte> stored(std::size_t(
            std::min(end - from, frames * builder_.chunk_bytes()) + frames * frame_tail_bytes));
        const result<u64> got = catalog_->client.get(place_.object(run.object), run.offset, stored);
        if (!got && got.why().code != errc::not_found) return got;
        bool sound = got && *got == stored.size();
        for (byte_span rest = stored; sound && !rest.empty(); ++run.first, --run.frames) {
            const byte_span one = rest.first(std::min<std::size_t>(rest.size(), stride()));
            sound = snapshot_disk::is_frame(id(), run.section, run.first, one);
            if (sound)
                builder_.adopt(run.section, run.first, one.first(one.size() - frame_tail_bytes));
            rest = rest.subspan(one.size());
        }
        run.offset += stored.size();
        if (!sound) begin_anew();
        if (sound && run.frames == 0) found_.erase(found_.begin());
        return u64{stored.size()};
    }
    // What is damaged is worth its space alone.
    void begin_anew() {
        catalog_->trash.push_back(std::make_shared<const stored_place>(std::move(place_)));
        place_ = new_place();
        found_.clear();
        builder_ = std::move(*detail::frame_builder::of(builder_.manifest()));
    }
    // How the builder gets frames back.
    auto frames_back() noexcept {
        return [this, whole = std::vector<std::byte>()](
                   u32 section, u64 frame, mutable_byte_span into) mutable -> result<void> {
            const snapshot_objects::frame_run& run = place_.frames.run_of(section, frame);
            const u64 at = run.offset + (frame - run.first) * stride();
            if (run.object == place_.frames.objects) {
                std::memcpy(into.data(), gathered_.data() + at, into.size());
                return {};
            }
            whole.resize(into.size() + frame_tail_bytes);
            const result<u64> got = catalog_->client.get(place_.object(run.object), at, whole);
            if (!got) return got.why();
            if (*got != whole.size() || !snapshot_disk::is_frame(id(), section, frame, whole))
                return error{errc::corrupt, 0, detail::store_errors.object_chunk_corrupt, frame};
            std::memcpy(into.data(), whole.data(), into.size());
            return {};
        };
    }
    void end(bool discards) noexcept {
        if (catalog_ == nullptr) return;
        if (discards && recorded_) catalog_->left_over.push_back(catalog_->staged_name(id()));
        if (discards && place_.frames.objects != 0)
            catalog_->trash.push_back(std::make_shared<const stored_place>(std::move(place_)));
        catalog_->release(id());
        gathered_ = {};
        catalog_.reset();
    }

    std::shared_ptr<catalog> catalog_;  // null after publish and after an error
    detail::frame_builder builder_;
    stored_place place_;
    std::vector<std::byte> gathered_;                 // of the next object
    std::vector<snapshot_objects::frame_run> found_;  // by an earlier writer, not looked at yet
    bool recorded_ = false;                           // staged/<id> may be there
};

RAFTKIT_NAMESPACE_END
