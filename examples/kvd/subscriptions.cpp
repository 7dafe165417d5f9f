#include "subscriptions.hpp"

#include <algorithm>

#include "commands.hpp"

namespace kvd {

namespace {

constexpr std::size_t subscriptions_max = 1000;  // per connection

}  // namespace

void subscriptions::execute(std::span<const std::string_view> args, reply_writer& reply) {
    const std::string name = lower(args[0]);
    const bool subscribes = name == "subscribe" || name == "psubscribe";
    std::vector<std::string>& current = name[0] == 'p' ? patterns_ : channels_;
    const auto answer = [&](const std::string* channel) {
        reply.push(3);
        reply.bulk(name);
        channel != nullptr ? reply.bulk(*channel) : reply.null();
        reply.integer(static_cast<std::int64_t>(count()));
    };
    std::vector<std::string> targets(args.begin() + 1, args.end());
    if (targets.empty()) targets = current;  // a bare UNSUBSCRIBE removes every subscription
    if (targets.empty()) answer(nullptr);
    for (const std::string& each : targets) {
        if (subscribes && count() >= subscriptions_max) {
            reply.error("ERR a connection can have at most " + std::to_string(subscriptions_max) +
                        " subscriptions");
            continue;
        }
        std::erase(current, each);
        if (subscribes) current.push_back(each);
        answer(&each);
    }
}

void subscriptions::publish(std::string_view channel, std::string_view message,
                            reply_writer& reply) const {
    if (std::find(channels_.begin(), channels_.end(), channel) != channels_.end()) {
        reply.push(3);
        reply.bulk("message");
        reply.bulk(channel);
        reply.bulk(message);
    }
    for (const std::string& each : patterns_) {
        if (!glob_matches(each, channel)) continue;
        reply.push(4);
        reply.bulk("pmessage");
        reply.bulk(each);
        reply.bulk(channel);
        reply.bulk(message);
    }
}

bool allowed_to_subscribers(std::string_view command) {
    const auto is = [&](const char* name) { return same_text(command, name); };
    return is("subscribe") || is("psubscribe") || is("unsubscribe") || is("punsubscribe") ||
           is("ping") || is("quit") || is("reset");
}

}  // namespace kvd
