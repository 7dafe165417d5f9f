// Compiles raftkit_member.hpp against the headers of another version of raftkit. CMake renames the
// namespaces in this translation unit, so that the linker does not merge the two versions.

#include "baseline_member.hpp"

#include "raftkit_member.hpp"

namespace bench::baseline {

// These options give 0.3 its highest throughput, because they let it reuse every segment.
void member(seat& self) {
    kit::member_options options(self);
    options.log.spare_segments = spare_segments;
    const raftkit::trigger::bytes trigger{segments_a_snapshot * self.layout.segment_bytes};
    kit::serve(raftkit::open<kit::counter>(options.open.with(
                   trigger, raftkit::compaction::to_snapshot{}, raftkit::retention::newest{1})),
               self);
}

}  // namespace bench::baseline
