#pragma once
// Copies a file through the `files` interface. std::filesystem::copy_file() of libstdc++ 12 is no
// substitute: it reports a full disk as EIO, and returns success for a truncated copy if space is
// freed at the same time.

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include <raftkit/io/files.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct copy_mode {
    u64 bytes_max = ~u64{0};  ///< The rest of a longer file is not copied.
    bool syncs = true;
};

/// Copies `from` to the new file `to`. Blocks. A failure may leave a part of the copy behind.
template <class Files>
error copy_file_contents(Files& files, const std::string& from, const std::string& to,
                         copy_mode how = {}) {
    auto source = files.open(from, {});
    if (!source) return source.why();
    auto target = files.open(to, {.write = true, .create = true, .exclusive = true});
    if (!target) return target.why();
    std::vector<std::byte> block(64U << 10);
    for (u64 offset = 0;; offset += block.size()) {
        const result<u64> read = files.read_at(*source, offset, block);
        if (!read) return read.why();
        const byte_span bytes(block.data(),
                              static_cast<std::size_t>(std::min(*read, how.bytes_max - offset)));
        if (const error why = files.write_at(*target, offset, {&bytes, 1}).why()) return why;
        if (bytes.size() < block.size()) break;
    }
    return how.syncs ? files.sync_data(*target).why() : error{};
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
