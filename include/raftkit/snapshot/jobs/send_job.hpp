#pragma once
// A transfer's work at the leader: it opens a stored snapshot, then reads one chunk a step, as
// often as it is asked. The open reader pins the snapshot in its store. A cancelled job has one
// step left: the one that lets go of it.

#include <optional>
#include <string>
#include <utility>

#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/jobs/work_job.hpp>
#include <raftkit/snapshot/read_through.hpp>
#include <raftkit/snapshot/transfer_chunks.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
class send_job : public work_job {
public:
    send_job(Store& store, completion_port to) noexcept
        : work_job(&run_job_step<send_job>, to, bulk_use::send), store_(&store) {}

    snapshot_id id;         // set before the first step
    transfer_chunk wanted;  // set before each later one
    u64 digests = 0;        // not its bytes, but the digests of so many chunks from there on
    buffer read;            // the result of such a step; empty if status is an error
    std::string file;       // where damage was found, if the store can tell
    bool opened() const noexcept { return opened_; }

    void step() noexcept {
        RAFTKIT_ASSERT(!done);
        if (!cancelled()) status = !reader_ ? open() : digests != 0 ? read_digests() : read_chunk();
        if (!cancelled() && !status) return;
        if constexpr (locating_store<Store>) {
            if (status.code == errc::corrupt) file = store_->file_of(id, wanted.section);
        }
        reader_.reset();
        done = true;
    }

private:
    error open() noexcept {
        result<typename Store::reader> made = store_->open(id);
        if (!made) return made.why();
        reader_.emplace(std::move(*made));
        opened_ = true;
        return {};
    }
    // What the store cannot tell is no error: the peer fetches all then.
    error read_digests() noexcept {
        read.reset();
        if constexpr (digesting_reader<typename Store::reader>) {
            std::vector<digest128> found(static_cast<std::size_t>(digests));
            const u64 first = wanted.offset / reader_->manifest().chunk_bytes;
            if (!reader_->digests(wanted.section, first, found)) return {};
            buffer made = buffer::allocate(static_cast<u32>(digests * 16));
            if (!made.valid()) return {};
            for (std::size_t each = 0; each < found.size(); ++each)
                store_digest(made.data() + each * 16, found[each]);
            read = std::move(made);
        }
        return {};
    }
    error read_chunk() noexcept {
        result<buffer> piece = read_whole(*reader_, wanted.section, wanted.offset, wanted.bytes);
        if (!piece) return piece.why();
        read = std::move(*piece);
        return {};
    }

    Store* store_;
    detail::lean_optional<typename Store::reader> reader_;
    bool opened_ = false;
};

RAFTKIT_NAMESPACE_END
