#pragma once
// A durable state machine that keeps its registers in one file on a simulated disk, and lets the
// node compact the log up to durable_index(). It syncs after every `sync_every` changes. A restore
// counts as one change.

#include <doctest/doctest.h>

#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/testing/machine/register_map.hpp>
#include <raftkit/testing/sim/disk.hpp>

namespace durable_tests {

using namespace raftkit;

// Maps each log index to a running hash of the commands up to that index, as computed by the first
// state machine that applied it. Every other state machine must reach the same value, also after a
// restart.
using history = std::map<u64, u64>;

class file_backed_registers {
public:
    static constexpr bool cuts_log_at_durable_index = true;
    using bytes = std::vector<std::byte>;

    file_backed_registers(testing::sim_disk& disk, u64 sync_every, history& all)
        : files_(disk.files()), sync_every_(sync_every), history_(&all) {
        if (!disk.exists("machine/state")) return;
        state = *testing::decode_registers(disk.content("machine/state"));
        // The previous process may have crashed after it wrote the file but before it synced the
        // directory.
        (void)files_.sync_directory("machine");
        synced_ = state.at;
    }

    log_id durable_index() const noexcept { return synced_; }
    void apply(const command& next, reply_sink&) {
        testing::apply_register(state, next.at, next.body);
        if (history_->emplace(next.at.index.value, state.chain).first->second != state.chain)
            FAIL_CHECK("another state at index " << next.at.index.value);
        changed();
    }
    result<copy_image<bytes>> capture() const { return copy_image(encode_registers(state)); }

    struct writer {
        file_backed_registers* into;
        log_id at;
        bytes read{};

        result<void> write(const chunk& part) {
            read.insert(read.end(), part.bytes.bytes().begin(), part.bytes.bytes().end());
            return {};
        }
        void commit() noexcept {
            into->state = *testing::decode_registers(read);
            into->state.at = at;
            into->changed();
        }
    };
    result<writer> restore(const snapshot_meta& of) { return writer{this, of.id.at}; }

    testing::register_state state;

private:
    void changed() {
        if (++changes_ % sync_every_ == 0 && store()) synced_ = state.at;
    }
    bool store() {
        const bytes all = encode_registers(state);
        const byte_span piece(all);
        auto file = files_.open("machine/next", {.write = true, .create = true});
        return file && files_.truncate(*file, 0) && files_.write_at(*file, 0, {&piece, 1}) &&
               files_.sync_data(*file) && files_.rename("machine/next", "machine/state") &&
               files_.sync_directory("machine");
    }

    testing::sim_files files_;
    u64 sync_every_, changes_ = 0;
    history* history_;
    log_id synced_;
};

}  // namespace durable_tests
