// The conformance suite of transports: the kit's own pass it, and each of its checks can fail.

#include <doctest/doctest.h>

#include <map>
#include <memory>
#include <set>
#include <thread>

#include <raftkit/testing/conform/transport.hpp>
#include <raftkit/testing/sim/parcel.hpp>
#include <raftkit/transport/inproc.hpp>
#include <raftkit/transport/tcp_transport.hpp>

#include <support/conform_checks.hpp>
#include <support/example_defects.hpp>
#include <support/reserved_port.hpp>
#include <support/socket_defects.hpp>

using namespace raftkit;
using conform_support::each_check;

namespace {

// Transports by node, in memory that stays where it is.
template <class Transport>
struct wire_places {
    std::map<u64, std::unique_ptr<Transport>> wires;
    template <class... Values>
    Transport& put(node_id self, Values&&... values) {
        auto& place = wires[self.value];
        place = nullptr;
        place = std::make_unique<Transport>(std::forward<Values>(values)...);
        return *place;
    }
    std::string address(node_id) { return {}; }
    void wait() {}
    void clear() { wires.clear(); }
};

struct drained_places : wire_places<inproc_transport> {
    inproc_hub hub{1u << 20};
    poller loop;
    u64 woken = 0;
    drained_places() { REQUIRE(loop.open()); }
    ~drained_places() { clear(); }
    inproc_transport& make(node_id self) {
        inproc_transport& made = put(self, hub);
        REQUIRE(made.attach(loop));
        return made;
    }
    void wait() { woken += *loop.wait({}, {}); }
    u64 wakes(node_id) const { return woken; }
    u64 lane_bytes_max() { return 1u << 20; }
};

enum class note_defect {
    none,
    announces_nothing,
    announces_once,
    forgets_second_life,
    loses_answers,
    loses_large_notes,
    tells_everybody,
    sees_crashes,
    mixes_groups
};
struct noting_transport : inproc_transport {
    noting_transport(inproc_hub& hub, note_defect with) : inproc_transport(hub), how(with) {}
    result<void> open(identity who, completion_port port) {
        if (how == note_defect::mixes_groups) who.group = 1;
        return inproc_transport::open(who, port);
    }
    void announce_program(const core::about& self) noexcept {
        const bool silent = how == note_defect::announces_nothing ||
                            (how == note_defect::announces_once && self.priority != 100) ||
                            (how == note_defect::forgets_second_life && self.process > 3);
        if (!silent) inproc_transport::announce_program(self);
    }
    void send_note(const core::note_envelope& mail) noexcept {
        if (how == note_defect::loses_answers && mail.body.index() == 2) return;
        if (how == note_defect::loses_large_notes && raftkit::detail::is_large_note(mail.body))
            return;
        if (how == note_defect::tells_everybody) inproc_transport::send_note({{3}, 0, mail.body});
        inproc_transport::send_note(mail);
    }
    template <class Sink>
    void drain(Sink& sink) noexcept {
        inproc_transport::drain(sink);
        if constexpr (core::note_sink<Sink>) {
            if (how == note_defect::sees_crashes) sink.process_ended({1}, 1);
            sink.message_arriving({1}, 1);  // The manual tells custom transports to call this.
        }
    }
    note_defect how;
};
struct noting_places : wire_places<noting_transport> {
    explicit noting_places(note_defect with) : how(with) {}
    ~noting_places() { clear(); }
    noting_transport& make(node_id self) { return put(self, hub, how); }
    inproc_hub hub;
    note_defect how;
};

struct posting_places : wire_places<inproc_posting_transport> {
    inproc_hub hub;
    ~posting_places() { clear(); }
    inproc_posting_transport& make(node_id self) { return put(self, hub); }
};

struct tcp_places : wire_places<tcp_transport> {
    poller loop;
    u64 woken = 0;
    tcp_places() { REQUIRE(loop.open()); }
    ~tcp_places() { clear(); }
    tcp_transport& make(node_id self) {
        tcp_options options;
        options.listen = testing_support::reserve_address();
        options.reconnect_min = milliseconds(2);
        options.reconnect_max = milliseconds(10);
        options.command_bytes_max = options.message_bytes_max;
        options.buffer_bytes_max = 4u << 20;
        tcp_transport& made = put(self, options);
        REQUIRE(made.attach(loop));
        return made;
    }
    std::string address(node_id of) { return wires.at(of.value)->listening_at(); }
    void wait() {
        const instant now = monotonic_now();
        const result<u32> ready = loop.wait(now, now + milliseconds(1));
        REQUIRE(ready);
        woken += *ready;
    }
    u64 wakes(node_id) const { return woken; }
    u32 command_bytes_max() const { return 4u << 20; }         // more than its options say
    u64 lane_bytes_max() { return (2u << 20) + (38u << 20); }  // the rest: two sockets' buffers
};

enum class defect {
    none,
    refuses_to_open,
    loses_everything,
    sends_one_way,
    tells_everyone,
    forges_the_sender,
    forges_the_directory,
    tells_of_itself,
    loses_a_field,
    loses_a_status,
    corrupts_batches,
    corrupts_chunks,
    invents_mail,
    borrows,
    reuses_its_memory,
    waits_for_the_slow,
    delays_the_rest,
    hoards,
    merges_lanes,
    hears_after_close,
    speaks_after_close,
    takes_all_down,
    never_comes_back,
    mixes_clusters,
    mixes_groups,
    stays_who_it_was,
    begins_one_lane_again,
    begins_again_deaf,
};

class crooked_wire;

// One process' worth of wires, which copies every message.
struct crooked_hub {
    static constexpr u64 lane_bytes_max = 1u << 20;
    defect how = defect::none;
    std::map<u64, crooked_wire*> seats;
    std::map<u64, bool> gone;
    u64 waiting = 0;  // at all seats
    int waits = 0;
    bool broken = false;
};

class crooked_wire {
    struct waiting_mail {
        std::optional<testing::parcel> copy;
        std::variant<envelope, bulk_envelope> lent;  // what it should have copied
        bool piece = false;
        u64 bytes = 0;
    };

public:
    explicit crooked_wire(crooked_hub& hub) : hub_(&hub) {}
    crooked_wire(crooked_wire&&) = delete;
    ~crooked_wire() { leave(); }

    result<void> attach(poller&) { return {}; }
    result<void> open(const identity& who, completion_port) {
        if (hub_->how == defect::refuses_to_open) return error{errc::io, 0, "no"};
        who_ = who;
        if (hub_->how == defect::never_comes_back && hub_->gone[who.self.value]) return {};
        hub_->seats[who.self.value] = this;
        open_ = true;
        return {};
    }
    void send(const envelope& mail) noexcept { route(mail); }
    void send(const bulk_envelope& mail) noexcept { route(mail); }
    void members(const configuration&) noexcept {}
    void begin_again(u64 incarnation) noexcept {
        if (hub_->how != defect::stays_who_it_was) who_.incarnation = incarnation;
        if (hub_->how == defect::begins_again_deaf) leave();
    }
    template <class Sink>
    void drain(Sink& sink) noexcept {
        if (!open_ && hub_->how != defect::hears_after_close) return;
        if (hub_->how == defect::tells_of_itself) sink(peer_state{who_.self, true});
        std::deque<waiting_mail> turn;
        turn.swap(waiting_);
        for (u64& each : lane_bytes_) each = 0;
        hub_->waiting -= turn.size();
        for (waiting_mail& each : turn) hear(each, sink);
        if (hub_->how == defect::invents_mail && !turn.empty())
            sink(envelope{{who_.self.value % 3 + 1}, 0, vote_reply{{1}, 2, true, true}});
    }
    void close() noexcept {
        if (!open_) return;
        open_ = false;
        hub_->gone[who_.self.value] = true;
        if (hub_->how == defect::takes_all_down) hub_->broken = true;
        if (hub_->how != defect::hears_after_close) leave();
    }

private:
    void leave() noexcept {
        const auto seat = hub_->seats.find(who_.self.value);
        if (seat != hub_->seats.end() && seat->second == this) hub_->seats.erase(seat);
        hub_->waiting -= waiting_.size();
        waiting_.clear();
    }
    template <class Mail>
    void route(const Mail& mail) noexcept {
        const defect how = hub_->how;
        if ((!open_ && how != defect::speaks_after_close) || hub_->broken) return;
        if (how == defect::loses_everything) return;
        if (how == defect::sends_one_way && mail.peer < who_.self) return;
        for (const auto& [id, seat] : hub_->seats) {
            if (node_id{id} != mail.peer && how != defect::tells_everyone) continue;
            if (seat->who_.cluster != who_.cluster && how != defect::mixes_clusters) continue;
            if (seat->who_.group != who_.group && how != defect::mixes_groups) continue;
            seat->take(mail, who_);
        }
    }
    template <class Mail>
    void take(Mail mail, const identity& from) noexcept {
        const defect how = hub_->how;
        mail.peer = how == defect::forges_the_sender ? who_.self : from.self;
        mail.incarnation =
            how == defect::forges_the_directory ? who_.incarnation : from.incarnation;
        if (how == defect::begins_one_lane_again && std::is_same_v<Mail, bulk_envelope>)
            mail.incarnation &= ~core::return_mark;
        waiting_mail made;
        made.bytes = bytes_of(mail.body);
        made.piece = made.bytes != 0 && std::is_same_v<Mail, bulk_envelope>;
        u64& lane = lane_bytes_[made.piece && how != defect::merges_lanes ? 1 : 0];
        const bool full = lane + made.bytes + 100 > crooked_hub::lane_bytes_max;
        if (full && how == defect::waits_for_the_slow && hub_->waits++ < 8)  // enough to be seen
            std::this_thread::sleep_for(std::chrono::milliseconds(110));
        if (full && how != defect::hoards) return;
        if (how == defect::delays_the_rest && hub_->waiting > 10) return;
        lane += made.bytes + 100;
        if (how != defect::borrows) made.copy.emplace(mail);
        made.lent = mail;
        waiting_.push_back(std::move(made));
        ++hub_->waiting;
    }
    static u64 bytes_of(const message& body) {
        const auto* append = std::get_if<append_request>(&body);
        return append != nullptr ? append->entries.bytes : 0;
    }
    static u64 bytes_of(const bulk_message& body) {
        const auto* piece = std::get_if<snapshot_piece>(&body);
        return piece != nullptr ? piece->bytes.size : 0;
    }
    template <class Sink>
    void hear(const waiting_mail& one, Sink& sink) noexcept {
        if (!one.copy) {
            if (const auto* mail = std::get_if<envelope>(&one.lent)) sink(*mail);
            if (const auto* mail = std::get_if<bulk_envelope>(&one.lent)) sink(*mail);
        } else if (const envelope* mail = one.copy->letter()) {
            envelope heard = *mail;
            spoil(heard.body);
            sink(std::as_const(heard));
        } else {
            bulk_envelope heard = *one.copy->bulk();
            spoil(heard.body);
            sink(std::as_const(heard));
        }
    }
    void spoil(message& body) {
        const defect how = hub_->how;
        auto* append = std::get_if<append_request>(&body);
        if (append == nullptr) return;
        if (how == defect::loses_a_field) append->read_round = 0;
        run_view& entries = append->entries;
        if (entries.empty()) return;
        if (how == defect::corrupts_batches && entries.bytes > 4000)
            entries.owner->bytes()[entries.offset + entries.bytes / 2] ^= std::byte{4};
        if (how == defect::reuses_its_memory) {
            entries.owner = reused(entries.span());
            entries.offset = 0;
        }
    }
    void spoil(bulk_message& body) {
        const defect how = hub_->how;
        auto* piece = std::get_if<snapshot_piece>(&body);
        if (piece == nullptr) return;
        if (how == defect::loses_a_status) piece->status = errc::ok;
        if (how == defect::corrupts_chunks && piece->bytes.size > 4000) --piece->bytes.size;
        if (how == defect::reuses_its_memory && piece->bytes.size != 0) {
            piece->bytes.owner = reused(piece->bytes.bytes());
            piece->bytes.data = piece->bytes.owner->bytes();
        }
    }
    // A receive buffer that does not ask who still holds it.
    block* reused(byte_span bytes) {
        if (!receive_.valid()) receive_ = buffer::allocate(1u << 20);
        std::memcpy(receive_.data(), bytes.data(), bytes.size());
        return receive_.owner();
    }

    crooked_hub* hub_;
    identity who_;
    bool open_ = false;
    std::deque<waiting_mail> waiting_;
    std::array<u64, 2> lane_bytes_{};
    buffer receive_;
};
static_assert(pollable_transport<crooked_wire>);

struct crooked_places : wire_places<crooked_wire> {
    explicit crooked_places(defect how) { hub.how = how; }
    ~crooked_places() { clear(); }
    crooked_hub hub;
    crooked_wire& make(node_id self) { return put(self, hub); }
    void clear() {
        wires.clear();
        const defect how = hub.how;
        hub = {};
        hub.how = how;
    }
    u64 lane_bytes_max() { return crooked_hub::lane_bytes_max; }
};

constexpr conform_support::defect_case<defect> crooked_cases[] = {
    {defect::refuses_to_open, "does not open", "open() succeeds"},
    {defect::loses_everything, "loses everything", "a first message arrives"},
    {defect::sends_one_way, "sends to higher ids alone",
     "a message that is sent repeatedly arrives, between any two nodes"},
    {defect::tells_everyone, "delivers to the wrong peer",
     "a message arrives only at its destination"},
    {defect::forges_the_sender, "names the receiver", "a received message carries its sender's id"},
    {defect::forges_the_directory, "names another directory",
     "a received message carries its sender's incarnation"},
    {defect::tells_of_itself, "tells a node of itself",
     "peer_state events name only the node's peers"},
    {defect::loses_a_field, "loses a field", "every kind of message arrives unchanged"},
    {defect::loses_a_status, "loses a status", "every kind of bulk message arrives unchanged"},
    {defect::corrupts_batches, "flips a bit of a batch",
     "small and large batches of entries arrive unchanged"},
    {defect::corrupts_chunks, "cuts a chunk", "small and large snapshot chunks arrive unchanged"},
    {defect::invents_mail, "invents messages", "nothing arrives that was not sent"},
    {defect::borrows, "keeps a borrowed buffer",
     "a message's memory is not read after send() returns"},
    {defect::reuses_its_memory, "reuses memory that is held",
     "a receiver can keep a reference to a message's bytes"},
    {defect::waits_for_the_slow, "waits for a slow peer", "send() never waits for a peer"},
    {defect::delays_the_rest, "makes all wait for one",
     "a stalled peer does not delay other peers"},
    {defect::hoards, "has a queue without a bound", "the queue for a stalled peer is bounded"},
    {defect::merges_lanes, "merges its lanes", "a full bulk lane does not block control messages"},
    {defect::hears_after_close, "delivers after close()", "nothing is received after close()"},
    {defect::speaks_after_close, "sends after close()", "nothing is sent after close()"},
    {defect::takes_all_down, "takes all with it",
     "closing one transport does not affect the others"},
    {defect::never_comes_back, "forgets who was away",
     "a restarted peer can send and receive again"},
    {defect::mixes_clusters, "mixes clusters", "messages from another cluster are dropped"},
    {defect::mixes_groups, "mixes groups", "messages from another group are dropped"},
    {defect::stays_who_it_was, "ignores begin_again()",
     "after begin_again(), messages carry the new incarnation"},
    {defect::begins_one_lane_again, "keeps the old incarnation for chunks",
     "after begin_again(), messages carry the new incarnation"},
    {defect::begins_again_deaf, "stops listening",
     "after begin_again(), a node still receives messages"},
};

}  // namespace

TEST_CASE("the in-process hub conforms, drained by a loop") {
    conform::check_transport(drained_places{}, each_check);
}
TEST_CASE("the in-process hub conforms, posting to a mailbox") {
    conform::check_transport(posting_places{}, each_check);
}
TEST_CASE("the TCP transport conforms") { conform::check_transport(tcp_places{}, each_check); }

TEST_CASE("what is wrong about a transport is caught by name") {
    conform_support::names caught_elsewhere =
        conform_support::catchers_of(conform_support::post_cases);
    caught_elsewhere.merge(conform_support::catchers_of(conform_support::socket_cases));
    conform_support::check_each_is_caught(
        crooked_cases,
        [](defect how, auto& report) { conform::check_transport(crooked_places{how}, report); },
        caught_elsewhere);
}

TEST_CASE("what is wrong about a transport's notes is caught by name") {
    constexpr const char* arrives =
        "an extension message arrives unchanged, only at its destination, with its sender's "
        "identity";
    constexpr conform_support::defect_case<note_defect> cases[] = {
        {note_defect::announces_nothing, "announces nothing",
         "announce_program() reaches every peer"},
        {note_defect::announces_once, "announces once",
         "a later announce_program() also reaches the peers"},
        {note_defect::forgets_second_life, "forgets a second life",
         "a restarted peer and the other nodes exchange their announcements"},
        {note_defect::loses_answers, "loses answers", arrives},
        {note_defect::loses_large_notes, "loses large notes",
         "a forwarded command or reply may exceed 64 KiB"},
        {note_defect::tells_everybody, "tells everybody", arrives},
        {note_defect::mixes_groups, "mixes groups",
         "extension messages from another cluster or group are dropped"},
        {note_defect::sees_crashes, "sees crashes",
         "process_ended() is not called for a running process"}};
    conform_support::check_each_is_caught(cases, [](note_defect how, auto& report) {
        noting_places places(how);
        conform::detail::transport_notes(places, report).run();
    });
}

TEST_CASE("the transport conformance suite sends a message of every type") {
    std::set<std::size_t> control, bulk;
    for (const auto& sample : conform::every_kind_of_mail(10)) {
        if (sample.bulk()) {
            bulk.insert(std::get<bulk_message>(sample.body).index());
        } else {
            control.insert(std::get<message>(sample.body).index());
        }
    }
    CHECK(control.size() == std::variant_size_v<message>);
    CHECK(bulk.size() == std::variant_size_v<bulk_message>);
}
