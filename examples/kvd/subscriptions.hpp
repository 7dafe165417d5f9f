#pragma once
// A connection's subscriptions. kvd publishes only Sentinel's notifications of leader changes, to
// which client libraries in sentinel mode subscribe.

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp.hpp"

namespace kvd {

class subscriptions {
public:
    bool empty() const { return channels_.empty() && patterns_.empty(); }
    std::size_t count() const { return channels_.size() + patterns_.size(); }

    /// Executes (P)SUBSCRIBE or (P)UNSUBSCRIBE, and writes one reply per channel or pattern.
    void execute(std::span<const std::string_view> args, reply_writer& reply);
    /// Writes the message `message` once for each subscription that matches `channel`.
    void publish(std::string_view channel, std::string_view message, reply_writer& reply) const;

private:
    std::vector<std::string> channels_, patterns_;
};

/// Returns whether RESP2 allows the command on a connection that has subscriptions.
bool allowed_to_subscribers(std::string_view command);

}  // namespace kvd
