#pragma once
// Saves and restores a state machine without a node.

#include <string>
#include <vector>

#include <raftkit/typed_commands.hpp>

namespace sample {

/// A typed state machine without commands.
template <class State>
struct holder {
    using command_set = raftkit::typed::commands<>;
    State snapshot() const { return state; }
    void restore(State&& saved) { std::swap(state, saved); }
    State state{};
};

template <class Image>
raftkit::result<std::vector<std::byte>> read_all(Image& image) {
    std::vector<std::byte> all, chunk(50'001);
    for (;;) {
        const auto step = image.next(chunk);
        if (!step) return step.why();
        all.insert(all.end(), chunk.begin(), chunk.begin() + step->bytes);
        if (step->end) return all;
    }
}

template <class State>
raftkit::result<std::vector<std::byte>> saved(const State& state) {
    auto image = raftkit::typed::adapter<holder<State>>(holder<State>{state}).capture();
    return read_all(*image);
}

/// Restores `machine` from chunks of `chunk_bytes`. Only the last chunk may fail.
template <class Machine>
raftkit::error restore(Machine& machine, raftkit::byte_span bytes,
                       std::size_t chunk_bytes = 70'001) {
    raftkit::snapshot_meta meta;
    meta.bytes = bytes.size();
    auto writer = machine.restore(meta);
    for (std::size_t at = 0; at < bytes.size(); at += chunk_bytes) {
        const auto part = bytes.subspan(at, std::min(chunk_bytes, bytes.size() - at));
        const auto written = writer->write({0, at, raftkit::buffer::copy_of(part), false, false});
        RAFTKIT_ASSERT(written.has_value());
    }
    const raftkit::error why = writer->write({0, bytes.size(), {}, true, true}).why();
    if (!why) writer->commit();
    return why;
}

}  // namespace sample
