#pragma once
// A state that no member of a simulated cluster ever had, as a snapshot that can be read.

#include <vector>

#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/testing/sim/observed.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

class foreign_state {
public:
    static constexpr log_id position{{1}, {1}};

    foreign_state() = default;
    // `weight`: that of the images of the machines that will read it.
    foreign_state(u64 made_of, u32 weight) {
        prng dice(made_of);
        register_state state;
        state.chain = dice.next();
        for (u64 left = dice.below(1000); left > 0; --left)
            state.values[static_cast<u32>(dice.below(5000))] = dice.next();
        name_ = state.chain;
        bytes_ = sim_machine::weighted(encode_registers(state), weight);
        section_meta whole;
        whole.name = "state";
        whole.bytes = bytes_.size();
        digest128_builder digest;
        digest.update(bytes_);
        whole.digest = digest.finish();
        manifest_.chunk_bytes = 4096;
        manifest_.sections.push_back(std::move(whole));
        manifest_.meta.id = {position, made_of};
        manifest_.meta.bytes = bytes_.size();
        manifest_.meta.sections = 1;
        manifest_.meta.digest = raftkit::digest_of(manifest_.sections);
    }

    u64 name() const noexcept { return name_; }
    const snapshot_manifest& manifest() const noexcept { return manifest_; }
    result<chunk> read(u32 section, u64 offset, u32 bytes) const noexcept {
        const byte_span all(bytes_);
        if (section != 0 || offset > all.size())
            return error{errc::invalid_option, 0, "foreign_state.read"};
        const byte_span rest = all.subspan(static_cast<std::size_t>(offset));
        const byte_span part = rest.first(std::min<std::size_t>(bytes, rest.size()));
        const bool ends = part.size() == rest.size();
        return chunk{section, offset, buffer::copy_of(part), ends, ends};
    }

private:
    u64 name_ = 0;
    snapshot_manifest manifest_;
    std::vector<std::byte> bytes_;
};
static_assert(snapshot_reader<foreign_state>);

}  // namespace testing

RAFTKIT_NAMESPACE_END
