#pragma once
// By how much APPENDs that are under way will lengthen values. Nobody sees their results before
// they are applied, and the next one may be asked for before that.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kvd {

using growing_values = std::map<std::string, std::uint64_t, std::less<>>;  // bytes, by key

// The share of one request: counted until it is applied or refused.
class growth {
public:
    growth() = default;
    growth(growth&& other) noexcept { *this = std::move(other); }
    growth& operator=(growth&& other) noexcept {
        std::swap(in_, other.in_);
        std::swap(mine_, other.mine_);
        return *this;
    }
    ~growth() { end(); }

    void add(growing_values& in, std::string_view key, std::uint64_t bytes) {
        if (bytes == 0) return;  // end() erases a key when its count reaches 0.
        in_ = &in;
        mine_.emplace_back(key, bytes);
        in[mine_.back().first] += bytes;
    }
    void end() noexcept {
        for (const auto& [key, bytes] : mine_) {
            const auto at = in_->find(key);
            if ((at->second -= bytes) == 0) in_->erase(at);
        }
        mine_.clear();
    }

private:
    growing_values* in_ = nullptr;
    std::vector<std::pair<std::string, std::uint64_t>> mine_;
};

}  // namespace kvd
