#pragma once
// A replacement for connection_set whose bytes move only when a test moves them.

#include <map>
#include <string>
#include <string_view>

#include <raftkit/base/instant.hpp>
#include <raftkit/remote/tls_option.hpp>

namespace remote_support {

struct memory_network {
    struct link {
        raftkit::u64 id() const { return number; }
        std::string_view input() const { return received; }
        void consume(std::size_t count) { received.erase(0, count); }
        std::string& output() { return unsent; }
        std::size_t unsent_bytes() const { return unsent.size(); }
        void pause_reading(bool paused) { is_paused = paused; }
        static bool has_name(const std::string& /*name*/) { return false; }
        bool is_surplus() const { return lacks_descriptors; }
        bool is_resolving() const { return awaits_lookup; }
        void close(raftkit::error why) { cause = cause ? cause : why; }
        void close_after_sending() { close({raftkit::errc::stopped}); }
        bool is_closed() const { return bool(cause); }
        raftkit::error failure() const { return cause; }

        raftkit::u64 number = 0, other_end = 0;
        std::string address{}, received{}, unsent{};
        bool is_paused = false, awaits_lookup = false, lacks_descriptors = false;
        raftkit::error cause{};
        raftkit::instant deadline{}, dialled_at = raftkit::never;
    };

    link& dial(const std::string& address, const raftkit::remote::tls_option& /*tls*/ = {}) {
        ++last_id;
        return links[last_id] = {.number = last_id, .address = address};
    }
    link* find(raftkit::u64 id) {
        const auto found = links.find(id);
        return found != links.end() ? &found->second : nullptr;
    }
    // Reports every link to a dispatcher or a call_router, and then advances it.
    void report_to(auto& owner, raftkit::instant now) {
        for (auto each = links.begin(); each != links.end();) {
            const bool was_closed = each->second.is_closed();
            owner.on_change(each->second, now);
            each = was_closed ? links.erase(each) : std::next(each);
        }
        owner.advance(now);
    }

    std::map<raftkit::u64, link> links;
    raftkit::u64 last_id = 0;
};

}  // namespace remote_support
