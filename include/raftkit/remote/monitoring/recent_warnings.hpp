#pragma once
// Keeps the most recent warnings of the node's log for the status page. Not thread-safe.

#include <deque>
#include <string>
#include <string_view>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::monitoring {

class recent_warnings {
public:
    static constexpr std::size_t count_max = 20;

    /// The callback for `presets::log_lines::keep`. `self` points to a `recent_warnings`.
    static void append(void* self, std::string_view line) noexcept {
        std::deque<std::string>& all = static_cast<recent_warnings*>(self)->all_;
        if (all.size() == count_max) all.pop_front();
        all.emplace_back(line);
    }
    const std::deque<std::string>& all() const { return all_; }  // the oldest first

private:
    std::deque<std::string> all_;
};

}  // namespace remote::monitoring
RAFTKIT_NAMESPACE_END
