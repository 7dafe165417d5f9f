#pragma once
// The defaults and the validation of wal_options.

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/storage/wal/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

// This uses a loop, because g++ 12 warns about an initializer list of durations when it is inlined.
RAFTKIT_INLINE std::vector<duration> default_prepare_delays() {
    std::vector<duration> delays;
    for (const i64 ms : {100, 1'000, 3'000, 5'000, 10'000, 20'000})
        delays.push_back(milliseconds(ms));
    return delays;
}

RAFTKIT_INLINE result<void> wal_options::validate() const noexcept {
    const auto invalid = [](const char* row) { return error{errc::invalid_option, 0, row}; };
    if (directory.empty()) return invalid(detail::option_errors.directory);
    if (segment_bytes < 16u << 10 || segment_bytes > u64{1} << 40) {
        return detail::option_errors.segment_bytes.with(segment_bytes);
    }
    if (segment_bytes % 4096 != 0)
        return detail::option_errors.segment_alignment.with(segment_bytes);
    if (spare_segments < 1 || spare_segments > 8)
        return detail::option_errors.spare_segments.with(spare_segments);
    if (sync_inline_max.ns < 0) return detail::option_errors.sync_inline_max.with(sync_inline_max);
    if (prepare_delays.empty()) return invalid(detail::option_errors.no_prepare_delays);
    for (const duration each : prepare_delays) {
        if (each < milliseconds(1)) return detail::option_errors.prepare_delay.with(each);
    }
    if ((file_mode & ~u32{0777}) != 0 || (file_mode & 0600) != 0600 || (file_mode & 0002) != 0) {
        return detail::option_errors.file_mode.with({file_mode, detail::option_value::octal});
    }
    return {};
}

RAFTKIT_NAMESPACE_END
