#pragma once
// The snapshots of a `database`. Each section is the stream of one persistent_map:
//
//   basic format      [state]
//   extended format   [state][expiries][watches]
//   delta             [changes][expiries][watches]
//
// Versions 0.1 and 0.2 read only the basic format. A delta always follows a snapshot in the
// extended format, so a section's position in a chain identifies its map. In a delta, each of the
// last two sections holds either the changes of its map or the entire map, whichever is smaller.

#include <array>
#include <optional>

#include <raftkit/snapshot/capture/map_image.hpp>

#include "database.hpp"

namespace kvd {

/// A snapshot of a database. Creating it takes constant time, and any thread may read it.
class database_image {
public:
    database_image(const database& data, bool extended);
    /// Creates a delta against `since`, which must be in the extended format.
    database_image(const database& data, const database_image& since);

    bool is_extended() const { return sections_ > 1; }
    raftkit::section_meta section() const;
    raftkit::result<raftkit::image_step> next(std::span<std::byte> chunk);

private:
    using map_images = std::array<raftkit::persistent_map_image, 3>;

    bool is_delta() const;

    map_images full_;
    std::optional<map_images> changes_;
    std::size_t sections_, current_ = 0;
};

/// Builds a database from the chunks of a snapshot or a chain of snapshots.
class database_reader {
public:
    explicit database_reader(raftkit::u64 seed);

    /// Consumes the next chunk. Fails with `corrupt` if the snapshot is malformed.
    raftkit::result<void> write(const raftkit::chunk& part);
    /// Returns the database. The last chunk must have been written successfully.
    database& data() { return data_; }
    bool is_extended() const { return sections_ > 1; }

private:
    raftkit::result<void> feed(raftkit::byte_span bytes);
    raftkit::result<void> finish();

    database data_;
    std::array<raftkit::map_stream_reader, 3> maps_;
    std::size_t sections_ = 0;  // The number of complete sections.
    std::string magic_;         // The first four bytes of the current section.
};

}  // namespace kvd
