#pragma once
// The snapshot store of precompiled mode. It behaves as file_snapshots, or for a witness as
// metadata_snapshots<file_snapshots>. The choice is made at run time, so that impl.cpp needs only
// one type of node.

#include <utility>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/snapshot/opened_snapshot.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/store/metadata.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class precompiled_snapshots : public type_erased_proxy {
    using witness_store = metadata_snapshots<file_snapshots>;

public:
    using reader = file_snapshots::reader;

    class writer {
    public:
        explicit writer(file_snapshots::writer full) noexcept : full_(std::move(full)) {}
        explicit writer(witness_store::writer witness) noexcept : witness_(std::move(witness)) {}

        result<void> begin_section(const section_meta& section) {
            return full_ ? full_->begin_section(section) : witness_->begin_section(section);
        }
        result<void> write(const chunk& part) {
            return full_ ? full_->write(part) : witness_->write(part);
        }
        result<snapshot_manifest> publish() {
            return full_ ? full_->publish() : witness_->publish();
        }
        void took(duration time) noexcept { full_ ? full_->took(time) : witness_->took(time); }
        bool holds(u32 section, u64 offset, u64 bytes) const noexcept {
            return witness_ || full_->holds(section, offset, bytes);
        }
        result<u64> recheck() { return full_ ? full_->recheck() : result<u64>(0); }
        result<void> suspend() {
            if (full_) return full_->suspend();
            return error{errc::not_found, 0, snapshot_errors.witness_staging};
        }
        using file_sharing_type = writer;
        result<bool> link_file(const std::string& path) {
            return full_ ? full_->link_file(path) : result<bool>(false);
        }
        result<bool> link_section(u32 number, snapshot_id base, u32 base_section) {
            return full_ ? full_->link_section(number, base, base_section) : result<bool>(false);
        }

    private:
        std::optional<file_snapshots::writer> full_;
        std::optional<witness_store::writer> witness_;
    };

    precompiled_snapshots(file_snapshots files, bool metadata_only)
        : files_(files), witness_(std::move(files)), metadata_only_(metadata_only) {}

    bool keeps_metadata_only() const noexcept { return metadata_only_; }
    file_snapshots& files() noexcept { return files_; }

    result<writer> create(const snapshot_manifest& manifest) {
        if (!metadata_only_) return wrap(files_.create(manifest));
        return wrap(witness_.create(manifest));
    }
    // The following functions are the same for a witness and a full member, so they all use
    // `files_`.
    result<store_report> recover(const identity& who) { return files_.recover(who); }
    result<reader> open(snapshot_id id) { return files_.open(id); }
    result<std::vector<snapshot_manifest>> list() { return files_.list(); }
    result<void> remove(snapshot_id id) { return files_.remove(id); }
    result<void> settle(snapshot_id id) { return files_.settle(id); }
    result<void> quarantine(snapshot_id id) { return files_.quarantine(id); }
    result<reader> leftover(const snapshot_manifest& wanted) { return files_.leftover(wanted); }
    result<void> forget_staged() { return files_.forget_staged(); }
    result<u64> free_bytes() { return files_.free_bytes(); }
    u64 stored_bytes(const snapshot_manifest& manifest) const noexcept {
        return files_.stored_bytes(manifest);
    }
    std::string file_of(snapshot_id id, u32 section) const { return files_.file_of(id, section); }

private:
    template <class Writer>
    static result<writer> wrap(result<Writer> inner) {
        if (!inner) return inner.why();
        return writer(std::move(*inner));
    }

    file_snapshots files_;  // Copies of a file_snapshots object refer to the same store.
    witness_store witness_;
    bool metadata_only_;
};

// The application's requests name file_snapshots as their store, as in
// opened_snapshot<file_snapshots>. This specialization makes a precompiled node expect that type.
template <>
struct asked_of<precompiled_snapshots> {
    using store = file_snapshots;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
