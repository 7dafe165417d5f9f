#pragma once
// Packs: the files in which a chunk_pool keeps its chunks. One is written from its beginning to its
// end and never changed afterwards:
//
//   chunks      one after the other
//   a table     u64 id[2] | u32 bytes | u32 crc, one a chunk
//   an end      u64 magic | u16 version | u16 zero | u32 chunks | u64 their bytes | u32 zero | u32
//   crc
//
// It is called new-<serial> until all of that is durable, then pack-<serial>: a pack without a
// sound end is damaged, and not merely unfinished.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/snapshot/store/durable_files.hpp>
#include <raftkit/snapshot/store/frames.hpp>
#include <raftkit/snapshot/store/steady_writes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace chunk_pack {

inline constexpr u64 magic = 0x316b6361706b6672;  // "rfkpack1"
inline constexpr u16 version = 1;
inline constexpr u32 entry_bytes = 24, end_bytes = 32;
inline constexpr std::string_view new_prefix = "new-", pack_prefix = "pack-",
                                  trash_prefix = "trash-";

struct entry {
    digest128 id{};
    u32 bytes = 0, crc = 0;
};

inline u32 crc_of(byte_span chunk) noexcept { return mask_crc(crc32c(chunk)); }

inline std::string path_of(const std::string& directory, std::string_view prefix, u64 serial) {
    std::array<char, 24> text;
    const int size =
        std::snprintf(text.data(), text.size(), "%016llx", static_cast<unsigned long long>(serial));
    return directory + "/" + std::string(prefix) +
           std::string(text.data(), static_cast<std::size_t>(size));
}
inline std::optional<u64> serial_in(std::string_view name, std::string_view prefix) noexcept {
    if (!name.starts_with(prefix) || name.size() != prefix.size() + 16) return std::nullopt;
    name.remove_prefix(prefix.size());
    return snapshot_disk::take_number(name, 16);
}

inline std::vector<std::byte> encode_end(const std::vector<entry>& table, u64 bytes) {
    std::vector<std::byte> made(table.size() * entry_bytes + end_bytes);
    byte_writer out(made);
    for (const entry& each : table) {
        out.put_u64(each.id[0]);
        out.put_u64(each.id[1]);
        out.put_u32(each.bytes);
        out.put_u32(each.crc);
    }
    out.put_u64(magic);
    out.put_u16(version);
    out.put_u16(0);
    out.put_u32(static_cast<u32>(table.size()));
    out.put_u64(bytes);
    out.put_u32(0);
    out.put_u32(mask_crc(crc32c(out.written())));
    return made;
}

// `corrupt`, or `incompatible` for what a newer version wrote. Reads the table alone.
template <class Files>
result<std::vector<entry>> load_table(Files& files, typename Files::handle& pack) noexcept {
    const error damaged{errc::corrupt, 0, detail::store_errors.pack_corrupt};
    const result<u64> size = files.size(pack);
    if (!size) return size.why();
    if (*size < end_bytes) return damaged;
    std::array<std::byte, end_bytes> end;
    const result<u64> got = files.read_at(pack, *size - end_bytes, end);
    if (!got) return got.why();
    byte_reader in(end);
    const u64 said = in.take_u64();
    const u16 written = in.take_u16();
    in.take_u16();
    const u64 count = in.take_u32(), bytes = in.take_u64(), tail = count * entry_bytes + end_bytes;
    if (*got != end_bytes || said != magic || tail > *size || bytes != *size - tail) return damaged;

    std::vector<std::byte> all(static_cast<std::size_t>(tail));
    const result<u64> read = files.read_at(pack, bytes, all);
    if (!read) return read.why();
    const byte_span summed = byte_span(all).first(all.size() - 4);
    if (*read != tail || load_le<u32>(all.data() + summed.size()) != mask_crc(crc32c(summed)))
        return damaged;
    if (written != version)
        return error{errc::incompatible, 0, detail::store_errors.pack_version, written};
    std::vector<entry> table(static_cast<std::size_t>(count));
    byte_reader entries(all);
    u64 sum = 0;
    for (entry& each : table) {
        each.id = {entries.take_u64(), entries.take_u64()};
        each.bytes = entries.take_u32();
        each.crc = entries.take_u32();
        sum += each.bytes;
    }
    if (sum != bytes) return damaged;
    return table;
}

// A pack that is being written.
template <class Files>
class builder {
public:
    static result<builder> begin(Files& files, const std::string& directory, u64 serial) noexcept {
        auto file = files.open(path_of(directory, new_prefix, serial),
                               {.write = true, .create = true, .exclusive = true});
        if (!file) return file.why();
        return builder(std::move(*file), serial);
    }

    u64 serial() const noexcept { return serial_; }
    u64 bytes() const noexcept { return bytes_; }
    const std::vector<entry>& table() const noexcept { return table_; }
    typename Files::handle& file() noexcept { return file_; }

    // The offset of the chunk. After an error the next one takes its place, unless older ones are
    // lost, too.
    result<u64> append(Files& files, const entry& of, byte_span chunk) noexcept {
        const std::array<byte_span, 1> pieces{chunk};
        const result<void> written = writes_.write(files, file_, bytes_, pieces);
        if (!written) return written.why();
        table_.push_back(of);
        return std::exchange(bytes_, bytes_ + chunk.size());
    }
    bool is_lost() const noexcept { return bool(writes_.lost()); }
    // Durable, and under its name.
    result<void> finish(Files& files, const std::string& directory) noexcept {
        if (is_lost()) return writes_.lost();
        const std::vector<std::byte> end = encode_end(table_, bytes_);
        const std::array<byte_span, 1> pieces{end};
        result<void> done = files.write_at(file_, bytes_, pieces);
        if (done) done = files.sync_data(file_);
        if (done)
            done = files.rename(path_of(directory, new_prefix, serial_),
                                path_of(directory, pack_prefix, serial_));
        if (done) done = files.sync_directory(directory);
        return done;
    }

private:
    builder(typename Files::handle file, u64 serial) noexcept
        : file_(std::move(file)), serial_(serial) {}

    typename Files::handle file_;
    snapshot_disk::steady_writes writes_;
    u64 serial_;
    u64 bytes_ = 0;
    std::vector<entry> table_;
};

}  // namespace chunk_pack

RAFTKIT_NAMESPACE_END
