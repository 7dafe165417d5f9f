#pragma once
// Keeps a node from starting on the state directory of another cluster or group. The file
// <state>.owner names the group, the history and the data directory that last used the state:
//
//   u32 crc (of all that follows) | u32 version | u64 group | u64 history | u64 incarnation
//
// Invariant: a state always matches the data directory that wrote its record, whatever that
// directory's history id has become since. A crash or a recovery therefore never separates the two.
// A missing or unreadable record is accepted and replaced.

#include <array>
#include <optional>
#include <string>

#include <raftkit/base/checksum.hpp>
#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/core/detail/history.hpp>
#include <raftkit/node/detail/machines/owner_file.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct state_owner {
    using bytes = std::array<std::byte, 32>;
    static constexpr u32 version = 1;

    u64 group = 0, history = 0, incarnation = 0;
    friend bool operator==(const state_owner&, const state_owner&) = default;

    bytes encode() const noexcept {
        bytes made{};
        store_le(&made[4], version);
        store_le(&made[8], group);
        store_le(&made[16], history);
        store_le(&made[24], incarnation);
        store_le(made.data(), crc32c(byte_span(made).subspan(4)));
        return made;
    }
    static std::optional<state_owner> decode(const bytes& from) noexcept {
        const state_owner found{load_le<u64>(&from[8]), load_le<u64>(&from[16]),
                                load_le<u64>(&from[24])};
        return found.encode() == from ? std::optional(found) : std::nullopt;
    }

    /// Returns whether `node`, which knows the directories in `peers`, may use this owner's state.
    bool admits(const state_owner& node, const peer_book& peers) const noexcept {
        if (same_directory(incarnation, node.incarnation)) return true;
        if (group != node.group) return false;
        if (history != 0 && history == node.history) return true;
        return was_recovered_as(incarnation, node.incarnation) ||
               some_of(peers.incarnations, [this](const auto& each) {
                   return same_directory(each.second, incarnation);
               });
    }
};

/// Does nothing unless the state machine is durable and has a state_directory().
class state_owner_record {
public:
    /// Returns `foreign` if the state belongs to another cluster or group than the node's `log`.
    [[gnu::cold]] error check_owner(const auto& machine, const auto& log) {
        if (!detail::capabilities_of(machine).is_durable || log.self.incarnation == 0) return {};
        file_ = detail::owner_file_of(machine);
        if (!file_) return {};
        own_ = {log.self.group, history_in(log.peers.find(history_key)), log.self.incarnation};
        state_owner::bytes bytes{};
        file_->read(*file_, bytes);
        const std::optional<state_owner> stored = state_owner::decode(bytes);
        is_current_ = stored == own_;
        is_foreign_ = stored && !stored->admits(own_, log.peers);
        // The startup decides whether a new log may begin with this state, as it does for a backup.
        if (!is_foreign_ || !log.last.index || !detail::durable_index_of(machine).index) return {};
        return about({errc::foreign, 0, service_errors.foreign_state}, file_->path);
    }

    /// Makes the node the owner. A failure counts only if it leaves the record of another owner, so
    /// that a node also starts on a full disk.
    error take_over() {
        if (!file_ || is_current_) return {};
        const error why = file_->write(*file_, own_.encode(), true);
        return is_foreign_ ? why : error{};
    }

    /// Records a new history id. Both records are valid, so the write may fail or be lost.
    void follow(u64 history) noexcept {
        if (file_ && history != 0 && std::exchange(own_.history, history) != history)
            (void)file_->write(*file_, own_.encode(), false);
    }

private:
    owned<owner_file> file_;
    state_owner own_;
    bool is_current_ = false, is_foreign_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
