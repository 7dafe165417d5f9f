#pragma once
// Checks a table file or a blob file against RocksDB's own checksums, without an open database.
// RocksDB has no such call for a blob file, whose layout is this:
//
//   file     header (30 bytes) | record ... | footer (32 bytes)
//   record   u64 key size | u64 value size | u64 | u32 crc of those | u32 crc of the rest | key |
//            value
//   footer   28 bytes | u32 crc of those

#include <rocksdb/convenience.h>
#include <rocksdb/env.h>

#include <algorithm>
#include <bit>
#include <memory>
#include <string>

#include <raftkit/adapters/detail/rocksdb_database.hpp>
#include <raftkit/base/checksum.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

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
    const auto stored_crc = [](byte_span bytes, std::size_t at) {
        return std::rotl(load_le<u32>(&bytes[at]) - 0xa282'ead8U, 15);  // RocksDB masks each CRC.
    };

    // The header has no checksum. It holds a magic number, a version, the column family and flags.
    const byte_span header = read(header_bytes);
    expect_intact(load_le<u32>(header.data()) == 0x24'8f37 && load_le<u64>(&header[4]) == 1);
    while (status.ok() && left > footer_bytes) {
        const byte_span record = read(record_bytes);
        expect_intact(stored_crc(record, 24) == crc32c(record.first(24)));
        const u32 expected = stored_crc(record, 28);
        u32 crc = 0;
        for (u64 rest = load_le<u64>(record.data()) + load_le<u64>(&record[8]);
             rest != 0 && status.ok(); rest -= std::min(rest, step_bytes))
            crc = crc32c_extend(crc, read(std::min(rest, step_bytes)));
        expect_intact(crc == expected);
    }
    const byte_span footer = read(footer_bytes);
    expect_intact(stored_crc(footer, 28) == crc32c(footer.first(28)));
    return status;
}

/// Accepts any other kind of file, because opening a database checks those. Thread-safe.
struct rocksdb_verifier {
    result<void> operator()(const std::string& path) const {
        if (path.ends_with(".blob"))
            return rocksdb_error(verify_blob_file(*options.env, path), path);
        // Only block-based tables have checksums.
        const auto* const format =
            options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
        if (!path.ends_with(".sst") || format == nullptr) return {};
        return rocksdb_error(rocksdb::VerifySstFileChecksum(options, {}, path), path);
    }
    rocksdb::Options options;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
