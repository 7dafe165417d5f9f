#pragma once
// Checks the files of a database against RocksDB's own checksums, without opening it. RocksDB has
// no such call for a blob file or a MANIFEST, whose layouts are these:
//
//   blob file   header (30 bytes) | record ... | footer (32 bytes)
//     record    u64 key size | u64 value size | u64 | u32 crc of those | u32 crc of the rest |
//               key | value
//     footer    28 bytes | u32 crc of those
//   MANIFEST    blocks of 32 KiB, each with whole records and fewer than 7 bytes of padding
//     record    u32 crc of the type and the data | u16 size | u8 type | data

#include <rocksdb/convenience.h>
#include <rocksdb/env.h>

#include <algorithm>
#include <bit>
#include <memory>
#include <string>
#include <string_view>

#include <raftkit/adapters/detail/rocksdb_database.hpp>
#include <raftkit/base/checksum.hpp>
#include <raftkit/base/detail/fault_class.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline u32 unmask_rocksdb_crc(byte_span bytes, std::size_t at) noexcept {
    return std::rotl(load_le<u32>(&bytes[at]) - 0xa282'ead8U, 15);
}

inline rocksdb_status verify_blob_file(rocksdb::Env& env, const std::string& path) {
    constexpr u64 header_bytes = 30, record_bytes = 32, footer_bytes = 32, step_bytes = 64 << 10;
    std::unique_ptr<rocksdb::SequentialFile> file;
    u64 left = 0;
    rocksdb_status status = env.GetFileSize(path, &left);
    if (status.ok()) status = env.NewSequentialFile(path, &file, {});
    const auto expect_intact = [&](bool holds) {
        if (status.ok() && !holds) status = rocksdb_status::Corruption("invalid blob file", path);
    };
    // After a failure, the result is meaningless but still has `size` bytes.
    std::string buffer(step_bytes, '\0');
    const auto read = [&](u64 size) {
        rocksdb::Slice got;
        if (status.ok()) status = file->Read(size, &got, buffer.data());
        expect_intact(got.size() == size);
        left -= got.size();
        return byte_span(as_bytes(status.ok() ? got.ToStringView() : buffer).first(size));
    };

    // The header has no checksum. It holds a magic number, a version, the column family and flags.
    const byte_span header = read(header_bytes);
    expect_intact(load_le<u32>(header.data()) == 0x24'8f37 && load_le<u64>(&header[4]) == 1);
    while (status.ok() && left > footer_bytes) {
        const byte_span record = read(record_bytes);
        expect_intact(unmask_rocksdb_crc(record, 24) == crc32c(record.first(24)));
        const u32 expected = unmask_rocksdb_crc(record, 28);
        u32 crc = 0;
        for (u64 rest = load_le<u64>(record.data()) + load_le<u64>(&record[8]);
             rest != 0 && status.ok(); rest -= std::min(rest, step_bytes))
            crc = crc32c_extend(crc, read(std::min(rest, step_bytes)));
        expect_intact(crc == expected);
    }
    const byte_span footer = read(footer_bytes);
    expect_intact(unmask_rocksdb_crc(footer, 28) == crc32c(footer.first(28)));
    return status;
}

// RocksDB takes a record with a corrupt size for an unfinished write, and opens an older state.
inline rocksdb_status verify_manifest(rocksdb::Env& env, const std::string& path) {
    constexpr std::size_t block_bytes = 32 << 10, header_bytes = 7;
    std::unique_ptr<rocksdb::SequentialFile> file;
    rocksdb_status status = env.NewSequentialFile(path, &file, {});
    std::string buffer(block_bytes, '\0');
    for (bool is_last = false; status.ok() && !is_last;) {
        rocksdb::Slice block;
        status = file->Read(block_bytes, &block, buffer.data());
        is_last = block.size() < block_bytes;
        byte_span rest = as_bytes(block.ToStringView());
        while (rest.size() >= header_bytes) {
            const std::size_t size = load_le<u16>(&rest[4]);
            if (size > rest.size() - header_bytes ||
                unmask_rocksdb_crc(rest, 0) != crc32c(rest.subspan(header_bytes - 1, size + 1)))
                break;
            rest = rest.subspan(header_bytes + size);
        }
        if (status.ok() && rest.size() >= (is_last ? 1 : header_bytes))
            status = rocksdb_status::Corruption("invalid MANIFEST", path);
    }
    return status;
}

/// Thread-safe.
struct rocksdb_verifier {
    /// Accepts the files without checksums, which include tables that are not block-based.
    result<void> operator()(const std::string& path) const {
        if (path.ends_with(".blob"))
            return rocksdb_error(verify_blob_file(*options.env, path), path);
        if (std::string_view(path).substr(path.rfind('/') + 1).starts_with("MANIFEST-"))
            return rocksdb_error(verify_manifest(*options.env, path), path);
        if (!path.ends_with(".sst") || block_table_options(options) == nullptr) return {};
        return rocksdb_error(rocksdb::VerifySstFileChecksum(options, {}, path), path);
    }
    /// Fails if a shortage or an unknown format prevents opening the snapshot in `directory`. The
    /// node retries after that for as long as necessary, whereas a failure of adopt() stops it.
    result<void> check_directory(const std::string& directory) const {
        const error why = rocksdb_database(directory).open(options_for_snapshot(options));
        return is_shortage(why) || fault_of(why) == fault_class::newer_format ? why : error{};
    }
    rocksdb::Options options;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
