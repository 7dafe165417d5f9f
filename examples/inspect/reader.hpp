#pragma once
// A type-erased snapshot reader for inspect's commands. The snapshot may be in a directory or a
// bucket, and may be encrypted.

#include <algorithm>
#include <memory>
#include <span>
#include <utility>

#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/read_through.hpp>

#include "words.hpp"

namespace inspect {

class snapshot_reader_t {
public:
    template <class Reader>
    static result<snapshot_reader_t> wrap(result<Reader> opened) {
        if (!opened) return opened.why();
        snapshot_reader_t out;
        out.inner_ = std::make_unique<reader_adapter<Reader>>(std::move(*opened));
        return out;
    }

    const snapshot_manifest& manifest() const noexcept { return inner_->manifest(); }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
        return inner_->read(section, offset, bytes_max);
    }
    result<void> digests(u32 section, u64 first, std::span<digest128> into) {
        return inner_->digests(section, first, into);
    }
    result<void> read_from_disk() noexcept { return inner_->read_from_disk(); }

private:
    struct reader_interface {
        virtual ~reader_interface() = default;
        virtual const snapshot_manifest& manifest() const noexcept = 0;
        virtual result<chunk> read(u32 section, u64 offset, u32 bytes_max) = 0;
        virtual result<void> digests(u32 section, u64 first, std::span<digest128> into) = 0;
        virtual result<void> read_from_disk() noexcept = 0;
    };
    template <class Reader>
    struct reader_adapter final : reader_interface {
        explicit reader_adapter(Reader opened) : reader(std::move(opened)) {}
        const snapshot_manifest& manifest() const noexcept override { return reader.manifest(); }
        result<chunk> read(u32 section, u64 offset, u32 bytes_max) override {
            result<chunk> got = reader.read(section, offset, bytes_max);
            // The key has already decrypted the manifest, so it is the right key. A chunk that
            // fails authentication must therefore be corrupt.
            if (got.why().code != errc::unauthentic) return got;
            return error{errc::corrupt, 0, "snapshot: a chunk was changed after it was sealed"};
        }
        result<void> digests(u32 section, u64 first, std::span<digest128> into) override {
            if constexpr (digesting_reader<Reader>) {
                return reader.digests(section, first, into);
            } else {
                const snapshot_manifest& stored_manifest = manifest();
                for (digest128& each : into) {
                    const u64 offset = first++ * stored_manifest.chunk_bytes;
                    const u64 left = stored_manifest.sections[section].bytes - offset;
                    const u32 size =
                        static_cast<u32>(std::min<u64>(left, stored_manifest.chunk_bytes));
                    const result<buffer> bytes = raftkit::read_whole(reader, section, offset, size);
                    if (!bytes) return bytes.why();
                    each = digest_of(bytes->bytes());
                }
                return {};
            }
        }
        result<void> read_from_disk() noexcept override { return reader.read_from_disk(); }

        Reader reader;
    };

    snapshot_reader_t() = default;

    std::unique_ptr<reader_interface> inner_;
};

}  // namespace inspect
