#pragma once
// An admin request on its way from the server's thread to the event loop and back. A request can
// outlive its connection and its server, so it shares ownership of everything that it uses.

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/admin.hpp>
#include <raftkit/base/error_text.hpp>
#include <raftkit/remote/admin_protocol.hpp>
#include <raftkit/remote/detail/connection_set.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

using admin_record = remote::admin_protocol::record;

inline std::string admin_success(std::string_view body) {
    return admin_record("ok").set("bytes", body.size()).encode().append(body);
}
inline std::string admin_failure(errc code, std::string_view text) {
    // Escaping can triple the length.
    text = text.substr(0, remote::admin_protocol::line_bytes_max / 4);
    return admin_record("error").set("code", static_cast<u64>(code)).set("text", text).encode();
}

// The snapshot that one connection has opened. `mutex` protects all members.
struct snapshot_pin {
    void release() {
        const std::lock_guard hold(mutex);
        reader.reset();
        is_released = true;
    }

    std::mutex mutex;
    std::optional<pinned_snapshot> reader;
    node_ref* node = nullptr;  // Valid while `reader` is set.
    bool is_released = false;
    std::optional<std::string> export_reply;  // Empty while inspect's snapshot is being saved.
};

// The state that a server shares with its requests. `mutex` protects all members.
struct admin_exchange {
    std::mutex mutex;
    const connection_set* server = nullptr;  // Null once the server has stopped.
    std::vector<std::pair<u64, std::string>> replies;
    std::map<const node_ref*, std::vector<std::weak_ptr<snapshot_pin>>> pins;
};

// Exactly one of the member functions must be called, once, on any thread.
struct admin_request {
    void send(std::string reply) const {
        const std::lock_guard hold(exchange->mutex);
        exchange->replies.emplace_back(client, std::move(reply));
        if (exchange->server != nullptr) exchange->server->wake();
    }
    void succeed(std::string_view body) const { send(admin_success(body)); }
    void fail(errc code, const std::string& text) const {
        // inspect accepts lines of up to 512 bytes.
        send(fields.name == "snapshot" ? "refused " + text.substr(0, 500) + '\n'
                                       : admin_failure(code, text));
    }
    void fail(error why) const { fail(why.code, text_of_error(why)); }

    admin_record fields;
    duration timeout{};
    u64 client = 0;
    std::shared_ptr<admin_exchange> exchange{};
    std::shared_ptr<snapshot_pin> pin{};
    const admin_calls* calls = nullptr;  // The table of the addressed node.
};

// Returns a new operation that calls `done(operation, error)` and then deletes itself.
template <class Operation = operation, class Done>
Operation& one_shot(instant deadline, Done done) {
    struct with_callback : Operation {
        explicit with_callback(Done&& moved) : callback(std::move(moved)) {}
        Done callback;
    };
    auto* const created = new with_callback(std::move(done));
    created->deadline = deadline;
    created->finish = [](operation& self, error why, byte_span) noexcept {
        const std::unique_ptr<with_callback> owner(static_cast<with_callback*>(&self));
        owner->callback(*owner, why);
    };
    return *created;
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
