// With --groups, these commands cover several Raft groups. As on a master of Redis Cluster, SCAN,
// DBSIZE and FLUSHALL cover the slots that this node leads. SNAPSHOT covers all groups.

#include <algorithm>
#include <charconv>
#include <deque>
#include <memory>

#include <raftkit/base/error_text.hpp>

#include "data_commands.hpp"
#include "session.hpp"

namespace kvd {

namespace {

// One client request that runs an operation in each of several groups. It deletes itself when the
// last operation has completed.
class fan_out {
public:
    enum class kind : raftkit::u8 { count_keys, flush, snapshot };

    // Requires: `groups` is not empty. `entry` is the log entry of a flush.
    static void start(kind what, request& client_request, std::span<raft_group* const> groups,
                      raftkit::byte_span entry = {}) {
        auto* self = new fan_out(what, client_request, groups.size());
        for (raft_group* group : groups) {
            part& op = self->parts_.emplace_back();
            op.whole = self;
            op.group = group;
            op.finish = &complete_part;
            if (what == kind::snapshot) {
                group->snapshot(op);
                continue;
            }
            op.deadline = client_request.host->deadline();
            what == kind::flush ? group->propose(entry, op) : group->read(op);
        }
    }

private:
    struct part : raftkit::snapshot_ticket {
        fan_out* whole = nullptr;
        raft_group* group = nullptr;
        raftkit::error failure;
    };

    fan_out(kind what, request& client_request, std::size_t parts)
        : kind_(what), request_(&client_request), pending_(parts) {}

    static void complete_part(raftkit::operation& self, raftkit::error why,
                              raftkit::byte_span) noexcept {
        auto& op = static_cast<part&>(self);
        // A group that has nothing to save reports its previous snapshot.
        if (!op.nothing_new && why.code != raftkit::errc::no_snapshot) op.failure = why;
        op.whole->keys_ += op.group->data().values().size();
        if (--op.whole->pending_ != 0) return;
        const std::unique_ptr<fan_out> whole(op.whole);
        std::string text;
        reply_writer reply(text, whole->request_->protocol);
        whole->write_reply(reply);
        whole->request_->finish(*whole->request_, {}, raftkit::as_bytes(text));
    }

    void write_reply(reply_writer& reply) const {
        const auto failed =
            std::ranges::find_if(parts_, [](const part& each) { return bool(each.failure); });
        if (failed != parts_.end()) return reply.error(error_text(*failed));
        if (kind_ == kind::flush) return reply.status("OK");
        if (kind_ == kind::count_keys) return reply.integer(static_cast<std::int64_t>(keys_));
        reply.array(parts_.size());
        for (const part& each : parts_)
            reply.integer(static_cast<std::int64_t>(each.id.at.index.value));
    }

    std::string error_text(const part& failed) const {
        const std::string cause =
            "group " + std::to_string(failed.group->number) + ": " + to_string(failed.failure);
        if (kind_ == kind::count_keys) return "TRYAGAIN DBSIZE failed in " + cause;
        if (kind_ == kind::snapshot) return "ERR the snapshot failed in " + cause;
        const auto is_busy = [](const part& each) {
            return each.failure.code == raftkit::errc::busy;
        };
        if (std::ranges::all_of(parts_, is_busy))
            return "TRYAGAIN FLUSHALL was not executed. It failed in " + cause;
        return "UNKNOWN outcome: FLUSHALL may have emptied only some groups, so send it to every "
               "node again. It failed in " +
               cause;
    }

    kind kind_;
    request* request_;
    std::deque<part> parts_;
    std::size_t pending_;
    raftkit::u64 keys_ = 0;
};

}  // namespace

session::flow session::dispatch_keyless(const command_row& row, words args) {
    if (const std::string why = syntax_error(row, args); !why.empty()) {
        fail(why);
        return flow::on;
    }
    if (newest_under_way() != nullptr) return flow::wait;
    // A group without a leader is covered by no node, so a client that asks every node would miss
    // its keys without noticing.
    std::vector<raft_group*> led;
    for (raft_group* each : server_->groups()) {
        if (each->leading) led.push_back(each);
        if (waits_for_leader(*each)) return flow::wait;
        if (each->leader || each->removed) continue;
        fail(moved(*each, {}, 0));
        return flow::on;
    }
    if (row.data == &do_scan) return start_scan(row, args, led);
    const bool flushes = (row.flags & write_flag) != 0;
    if (led.empty()) {
        flushes ? answer().status("OK") : answer().integer(0);
    } else if (flushes) {
        entry_.begin(protocol, false);
        entry_.add(row, args);
        fan_out::start(fan_out::kind::flush, add_request(request::what_for::every_group), led,
                       entry_.bytes());
    } else {
        fan_out::start(fan_out::kind::count_keys, add_request(request::what_for::every_group), led);
    }
    return flow::on;
}

// Each call reads from one group. A scan that has entered a group finishes it even if this node
// has lost the group's leadership meanwhile.
session::flow session::start_scan(const command_row& row, words args,
                                  std::span<raft_group* const> led) {
    raftkit::u64 encoded = 0;
    (void)std::from_chars(args[1].data(), args[1].data() + args[1].size(), encoded);
    scan_cursor cursor = scan_cursor::decode(encoded);
    const auto first_led_from = [&](raftkit::u64 number) {
        const auto found = std::ranges::lower_bound(led, number, {}, &raft_group::number);
        return found != led.end() ? (*found)->number : 0;
    };
    if (cursor.position == 0) cursor.group = first_led_from(cursor.group);
    if (cursor.group == 0 || cursor.group > server_->values().groups) {
        reply_writer reply = answer();
        reply.array(2);
        reply.bulk("0");
        reply.array(0);
        return flow::on;
    }
    select_group(cursor.group);
    request& scan = add_request(request::what_for::read);
    scan.commands.push_back(queue_of(row, args));
    scan.commands[0].args[1] = std::to_string(cursor.position);
    scan.scan_continues_in = first_led_from(cursor.group + 1);
    scan.deadline = server_->deadline();
    scan.waits_for_leader = true;
    group_->read_anywhere(scan);
    return flow::on;
}

// The reply begins with "*2\r\n$<length>\r\n<position>\r\n". Replaces the position in the group by
// a cursor over all groups.
void session::rewrite_scan_cursor(request& scan) {
    std::string& text = scan.reply;
    if (!text.starts_with('*')) return;
    const std::size_t header_end = text.find('\n') + 1;
    const std::size_t digits = text.find('\n', header_end) + 1, end = text.find('\n', digits) + 1;
    scan_cursor next{.group = scan.group->number};
    (void)std::from_chars(&text[digits], &text[end], next.position);
    if (next.position == 0) next.group = *scan.scan_continues_in;
    std::string cursor;
    reply_writer(cursor, scan.protocol).bulk(std::to_string(next.group == 0 ? 0 : next.encode()));
    text.replace(header_end, end - header_end, cursor);
}

void session::begin_snapshots() {
    fan_out::start(fan_out::kind::snapshot, add_request(request::what_for::snapshot),
                   server_->groups());
}

}  // namespace kvd
