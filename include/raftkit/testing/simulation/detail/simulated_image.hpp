#pragma once
// A store on a simulated disk cannot refer to a file elsewhere. This wrapper makes the store keep
// the bytes of such a section instead, which every image supplies.

#include <span>
#include <string>
#include <utility>

#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/state_machine.hpp>
#include <raftkit/testing/sim/disk.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

template <class Image>
concept may_refer_to_files = sectioned_image<Image> && !raftkit::detail::image_of_files<Image>;

template <class Image>
struct simulated_image {
    Image inner;
    const sim_disk* disk;

    section_meta section() const {
        section_meta meta = inner.section();
        const std::string& path = meta.external_id;
        if (meta.origin == section_origin::referenced && !disk->exists(path) &&
            posix_files{}.status_of(path)) {
            meta.origin = section_origin::owned;
            meta.external_id.clear();
        }
        return meta;
    }
    result<image_step> next(std::span<std::byte> chunk) { return inner.next(chunk); }
    log_id at() const noexcept
        requires positioned_image<Image>
    {
        return inner.at();
    }
};

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
