#include "snapshot_format.hpp"

namespace kvd {

database_image::database_image(const database& data, bool extended)
    : full_{data.values().capture(), data.expiries().records().capture(),
            data.watches().records().capture()},
      sections_(extended ? full_.size() : 1) {}

database_image::database_image(const database& data, const database_image& since)
    : database_image(data, true) {
    changes_ = map_images{data.values().capture_delta(since.full_[0]),
                          data.expiries().records().capture_delta(since.full_[1]),
                          data.watches().records().capture_delta(since.full_[2])};
}

// The first section decides whether the store treats a snapshot as a delta. If the values are saved
// in full, the other maps must therefore be saved in full too.
bool database_image::is_delta() const {
    return changes_ && (*changes_)[0].section().origin == raftkit::section_origin::delta;
}

raftkit::section_meta database_image::section() const {
    raftkit::section_meta meta = (is_delta() ? *changes_ : full_)[current_].section();
    if (current_ != 0) meta.name = current_ == 1 ? "expiries" : "watches";
    return meta;
}

raftkit::result<raftkit::image_step> database_image::next(std::span<std::byte> chunk) {
    auto step = (is_delta() ? *changes_ : full_)[current_].next(chunk);
    if (step && step->end && current_ + 1 < sections_) {
        step->end = false;
        ++current_;
    }
    return step;
}

database_reader::database_reader(raftkit::u64 seed)
    : data_(seed),
      maps_{raftkit::map_stream_reader(seed), raftkit::map_stream_reader(seed),
            raftkit::map_stream_reader(seed)} {}

raftkit::result<void> database_reader::write(const raftkit::chunk& part) {
    if (auto fed = feed(part.bytes.bytes()); !fed) return fed;
    if (!part.end_of_section && !part.end) return {};
    if (magic_.size() < sizeof raftkit::map_stream_magic)
        return raftkit::error{raftkit::errc::corrupt, 0, "kvd: a snapshot section is truncated"};
    if (auto complete = maps_[sections_ % maps_.size()].finish(); !complete) return complete;
    ++sections_;
    magic_.clear();
    return part.end ? finish() : raftkit::result<void>{};
}

// A section that holds an entire map replaces the contents that earlier sections gave that map.
raftkit::result<void> database_reader::feed(raftkit::byte_span bytes) {
    raftkit::map_stream_reader& reader = maps_[sections_ % maps_.size()];
    if (const std::size_t missing = sizeof raftkit::map_stream_magic - magic_.size()) {
        magic_ += raftkit::as_text(bytes).substr(0, missing);
        if (bytes.size() < missing) return {};
        bytes = bytes.subspan(missing);
        const raftkit::byte_span magic = raftkit::as_bytes(magic_);
        if (raftkit::load_le<raftkit::u32>(magic.data()) == raftkit::map_stream_magic)
            reader = raftkit::map_stream_reader(data_.values().seed());
        if (auto fed = reader.feed(magic); !fed) return fed;
    }
    return reader.feed(bytes);
}

raftkit::result<void> database_reader::finish() {
    auto expiries = deadline_map<expiry>::from_records(std::move(maps_[1].map()));
    auto watches = deadline_map<watch_registration>::from_records(std::move(maps_[2].map()));
    if (!expiries || !watches || (is_extended() && sections_ % maps_.size() != 0)) {
        return raftkit::error{raftkit::errc::corrupt, 0,
                              "kvd: the snapshot's expiry times or watches are malformed"};
    }
    data_ = database(std::move(maps_[0].map()), std::move(*expiries), std::move(*watches));
    return {};
}

}  // namespace kvd
