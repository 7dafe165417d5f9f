#pragma once
// Whom a first start waits for, in words.

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/first_start.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

[[gnu::cold]] RAFTKIT_INLINE std::string first_start_text(const node_status& now) {
    if (now.waits_for_count == 0) return {};
    std::string text =
        now.waits_for_count == 1 ? "first start: waits for node " : "first start: waits for nodes ";
    for (u32 k = 0; k < now.waits_for_count; ++k)
        text.append(k == 0 ? "" : ", ").append(std::to_string(now.waits_for[k].value));
    text += ": every member must be started once";
    if (!now.differs) return text;
    text.append(". Node ").append(std::to_string(now.differs.value));
    text += " was started with other members";
    if (now.members_there != 0 && now.members_there != now.members_here) {
        text.append(" (").append(std::to_string(now.members_there)).append(" instead of ");
        text.append(std::to_string(now.members_here)).append(")");
    }
    return text + ": give all nodes the same list, and an empty directory to who had a wrong one";
}

RAFTKIT_INLINE error explain_first_start(error why, const node_status& now) noexcept {
    const bool nobody_leads = why.code == errc::not_leader && why.detail == 0;
    if (nobody_leads && now.waits_for_count != 0) why.where = kept_text(first_start_text(now));
    return why;
}

RAFTKIT_INLINE bool first_start_log::begin(const node_status& now, const std::string& directory) {
    if (to == nullptr) return false;
    if (!now.last && !now.term) to->line("first start: %s is new", directory.c_str());
    quiet_until_ = monotonic_now() + seconds(1);
    return now.waits_for_count != 0;
}

RAFTKIT_INLINE bool first_start_log::look(const node_status& now) {
    std::string text = first_start_text(now);
    const bool waits = !text.empty();
    if (text == told_ || (told_.empty() && monotonic_now() < quiet_until_)) return waits;
    to->line("%s", waits ? text.c_str() : "all members have joined");
    told_ = std::move(text);
    return waits;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
