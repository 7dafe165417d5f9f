#include "server.hpp"

#include <netdb.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <thread>

#include <raftkit/remote/http/browser_rules.hpp>

#include <serving/host.hpp>
#include <serving/member_changes.hpp>

#include "forwarder.hpp"
#include "session.hpp"
#include "uploads.hpp"

namespace sqlited {

using raftkit::errc;
using raftkit::error;

namespace {

constexpr raftkit::u64 command_bytes_max = 4u << 20;
constexpr raftkit::duration stop_patience = raftkit::seconds(2);  // with a statement that runs

// A statement may take its time: the applier has a thread of its own, so that a long one costs
// nobody the leadership.
struct policies : serving::policies {
    raftkit::thread_executor apply_on{};
};
using serving_host = serving::host<serving::node_of<database, policies>, server, session>;

// As `hostname -f` says it.
std::string full_name_of_this_machine() {
    char name[256] = {};
    if (::gethostname(name, sizeof name - 1) != 0) return {};
    addrinfo wanted{}, *found = nullptr;
    wanted.ai_flags = AI_CANONNAME;
    if (::getaddrinfo(name, nullptr, &wanted, &found) != 0) return http::normalize_host_name(name);
    const std::string full = found->ai_canonname != nullptr ? found->ai_canonname : name;
    ::freeaddrinfo(found);
    return http::normalize_host_name(full);
}

// Returns whether `executor` could start its thread. It reports a failure before run() returns.
bool start_thread(raftkit::thread_executor& executor) {
    static thread_local bool has_failed;
    has_failed = false;
    executor.run(*new raftkit::operation(
        [](raftkit::operation& self, error why, raftkit::byte_span) noexcept {
            has_failed = bool(why);
            delete &self;
        }));
    return !has_failed;
}

// A difference does not show which of the two databases is wrong.
std::string divergence_text(raftkit::node_id self, const comparison& found) {
    return "the database of node " + std::to_string(self.value) + " differs from that of node " +
           std::to_string(found.leader.value) + " at log index " + std::to_string(found.at.value) +
           ". Either one may be wrong, so keep both: save GET /db/backup of every member, and "
           "follow \"Comparing replicas\" in the manual (servers/sqlited.md)";
}

}  // namespace

struct server::host : serving_host {
    host(server& of, const options& values, database data)
        : serving_host(of, "sqlited", values, command_bytes_max, std::move(data), {}) {}
    raftkit::thread_executor readers[reader_count + 1], clock;  // the last one is for quick looks
    std::optional<forwarder> to_leader;
};

server::server(const options& values)
    : options_(values),
      results_(compute_host_checksums()),
      comparer_(
          [this](const comparison& now) { on_loop([this, now] { record_comparison(now); }); }) {}
server::~server() { comparer_.stop(); }

int server::open() {
    std::error_code ignored;
    std::filesystem::create_directories(options_.data, ignored);
    auto data = database::open(options_.data + "/sqlite");
    if (!data) return serving::say_not_opened("sqlited", options_, data.why());
    data->compare_with(comparer_);
    data->warn_with([this](const std::string& text) { on_loop([this, text] { warn(text); }); });
    host_ = std::make_unique<host>(*this, options_, std::move(*data));
    // A limit on threads must fail the start, and not the requests of a node that looks ready.
    bool has_threads = comparer_.has_thread() && start_thread(host_->clock);
    for (auto& each : host_->readers) has_threads = has_threads && start_thread(each);
    // Where no name server answers this takes long, and nobody waits for it.
    std::packaged_task<std::string()> look_up(full_name_of_this_machine);
    own_name_ = look_up.get_future();
    try {
        std::thread(std::move(look_up)).detach();
    } catch (const std::system_error&) {
        has_threads = false;
    }
    if (!has_threads)
        return serving::say_not_started("sqlited",
                                        "the system has no thread to spare. Raise the limit on "
                                        "processes (ulimit -u, TasksMax or pids.max)");
    return host_->open();
}

int server::run() {
    const int code = host_->run();
    // A node that stopped by itself: nobody waits any more for what its threads do.
    data().break_off_at(raftkit::monotonic_now());
    comparer_.stop();
    for (const auto& [work, then] : std::exchange(reads_, {}))
        on_loop([done = then] { done(nullptr); });
    is_reading_.fill(true);
    for (auto& each : host_->readers)
        each = raftkit::thread_executor();  // waits for the last query
    host_->clock = raftkit::thread_executor();
    host_->loop.refuse_late();
    return code;
}

// Also called by signal handlers.
void server::ask_to_stop() noexcept {
    data().break_off_at(raftkit::monotonic_now() + stop_patience);
    host_->ask_to_stop();
}

void server::after_iteration(const raftkit::node_status& now) {
    // The node calls check_storage() only after a request, so an idle node needs one.
    const bool is_corrupt = *data().now()->corrupt_flag();
    if (!std::exchange(was_corrupt_, is_corrupt) && is_corrupt && !stopping())
        confirm_leader([](error, const std::string&) {});
    if (!leading() || !host_->serving || stopping()) return;
    if (cleaned_term_ == now.term.value && undiscarded_.empty()) return;
    if (raftkit::monotonic_now() < retry_cleanup_at_) return;
    for (const raftkit::u64 upload : std::exchange(undiscarded_, {})) discard_upload(*this, upload);
    if (cleaned_term_ == now.term.value) return;
    cleaned_term_ = now.term.value;
    discard_abandoned_uploads(*this, [this] {
        cleaned_term_ = 0;
        retry_cleanup_at_ = raftkit::monotonic_now() + raftkit::seconds(1);
    });
}

void server::discard_later(raftkit::u64 upload) {
    undiscarded_.push_back(upload);
    retry_cleanup_at_ = raftkit::monotonic_now() + raftkit::seconds(1);
}

// ---- between threads ----

struct server::back_on_loop : raftkit::operation {
    explicit back_on_loop(std::function<void()> there) : then(std::move(there)) {
        finish = [](raftkit::operation& self, error, raftkit::byte_span) noexcept {
            const std::unique_ptr<back_on_loop> mine(static_cast<back_on_loop*>(&self));
            mine->then();
        };
    }
    std::function<void()> then;
};

void server::on_loop(std::function<void()> what) {
    host_->node.run(*new back_on_loop(std::move(what)));
}

// Ends on the applier's thread. A long statement of somebody else may hold it up there.
struct server::proposed : raftkit::proposal {
    proposed(server& of, raftkit::u64 size, answered done)
        : host(&of), bytes(size), then(std::move(done)) {
        finish = [](raftkit::operation& self, error why, raftkit::byte_span reply) noexcept {
            proposed& mine = static_cast<proposed&>(self);
            mine.host->on_loop([&mine, why, text = std::string(raftkit::as_text(reply))] {
                const std::unique_ptr<proposed> ended(&mine);
                ended->host->writes_.remove(ended->bytes);
                if (!ended->then) return;  // it was late
                ended->host->waiting_.erase(ended->place);
                ended->then(why, text);
            });
        };
    }
    server* host;
    raftkit::u64 bytes;
    answered then;
    error late;
    std::string held_entry;
    std::multimap<raftkit::instant, proposed*>::iterator place;
};

void server::propose(const std::string& entry, raftkit::duration patience, answered then) {
    auto* asked = new proposed(*this, entry.size(), std::move(then));
    writes_.add(entry.size());
    asked->late = {errc::outcome_unknown, 0, "", static_cast<u64>(errc::timed_out)};
    wait_for(*asked, patience);
    if (!leading() || has_agreed_on(database::commands))
        return host_->node.propose(raftkit::as_bytes(entry), *asked);
    // A leader that is about to raise the feature level holds this kind of proposal until it has.
    asked->held_entry = entry;
    asked->command = raftkit::as_bytes(asked->held_entry);
    asked->waits_for_leader = true;
    host_->node.propose(*asked);
}

bool server::has_agreed_on(u32 command_version) {
    if (agreed_commands_ < command_version) agreed_commands_ = status().commands;
    return agreed_commands_ >= command_version;
}

void server::confirm_leader(answered then) {
    auto* asked = new proposed(*this, 0, std::move(then));
    asked->late = {errc::timed_out, 0, ""};
    wait_for(*asked, options_.request);
    asked->waits_for_leader = leading() && !has_agreed_on(database::commands);  // See propose().
    host_->node.read(*asked);
}

// Answered through a `proposed`, so that a long statement does not hold up the answer for ever.
template <class Operation>
struct server::ordered : Operation {
    ordered(server& of, answered then) : asked(new proposed(of, 0, std::move(then))) {
        asked->late = {errc::outcome_unknown, 0, "", static_cast<u64>(errc::timed_out)};
        of.wait_for(*asked, of.options_.request);
        this->deadline = asked->deadline;
        this->finish = [](raftkit::operation& self, error why, raftkit::byte_span) noexcept {
            const std::unique_ptr<ordered> mine(static_cast<ordered*>(&self));
            mine->asked->finish(*mine->asked, why, {});
        };
    }
    proposed* asked;
};

void server::change_members(raftkit::configuration next, bool force, answered then) {
    auto* order = new ordered<raftkit::membership_change>(*this, std::move(then));
    order->next = std::move(next);
    order->force = force;
    host_->node.change_members(*order);
}

void server::replace_member(raftkit::node_id gone, raftkit::node_id fresh, std::string address,
                            answered then) {
    auto* order = new ordered<raftkit::member_care::replacement>(*this, std::move(then));
    order->gone = gone;
    order->fresh = fresh;
    order->address = std::move(address);
    host_->node.replace_member(*order);
}

std::string server::found_cluster() { return host_->found_cluster(); }

void server::raise_level(answered then) {
    host_->node.raise_level(*new ordered<raftkit::operation>(*this, std::move(then)));
}

void server::transfer(raftkit::node_id to, answered then) {
    auto* order = new ordered<raftkit::leadership_transfer>(*this, std::move(then));
    order->to = to;
    raftkit::server_tools::transfer_and_confirm(host_->node, *order);
}

// ---- comparing replicas ----

void server::compare(compared then) {
    if (pending_comparison_) return then({errc::busy, 0, "a comparison is running"}, {});
    const u64 id = pending_comparison_id_ = raftkit::os_random();
    pending_comparison_ = std::move(then);
    propose(mark_entry(id), options_.request, [this, id](error why, const std::string&) {
        if (why && pending_comparison_ && pending_comparison_id_ == id)
            std::exchange(pending_comparison_, nullptr)(why, {});
    });
}

void server::record_comparison(const comparison& now) {
    comparison_ = now;
    if (stopping()) return;
    if (now.differs()) {
        std::get<raftkit::prometheus>(host_->node.policies().observer.observers)
            .on(raftkit::divergence_found{now.at, *now.digest, *now.leader_digest, now.leader});
        ++divergences_;
        warn(divergence_text(options_.id, now));
    }
    if (!pending_comparison_ || pending_comparison_id_ != now.id || !now.scan_finished()) return;
    const compared then = std::exchange(pending_comparison_, nullptr);
    if (now.failure) return then(now.failure, now);
    propose(claim_entry(now.at, *now.digest, options_.id), options_.request,
            [then, now](error why, const std::string&) { then(why, now); });
}

// ---- what is late ----

// The node itself knows more about what is late, so it has the first word.
void server::wait_for(proposed& asked, raftkit::duration patience) {
    asked.deadline = raftkit::monotonic_now() + patience;
    asked.place = waiting_.emplace(asked.deadline + raftkit::milliseconds(100), &asked);
    set_alarm();
}

// On a thread of its own: the node's ends its requests where entries are applied, which may be held
// up. It looks up now and then, so that no stop waits for it.
struct server::alarm : raftkit::operation {
    alarm(server& of, raftkit::instant then) : host(&of), when(then) {
        finish = [](raftkit::operation& self, error, raftkit::byte_span) noexcept {
            const std::unique_ptr<alarm> mine(static_cast<alarm*>(&self));
            server& there = *mine->host;
            raftkit::instant now = raftkit::monotonic_now();
            for (; now < mine->when && !there.stopping(); now = raftkit::monotonic_now())
                raftkit::sleep_until(std::min(mine->when, now + raftkit::milliseconds(50)));
            there.on_loop([&there] { there.ring(); });
        };
    }
    server* host;
    raftkit::instant when;
};

void server::set_alarm() {
    if (waiting_.empty() || stopping() || std::exchange(alarm_set_, true)) return;
    // Who comes meanwhile may be less patient than a load, but has at least this.
    const raftkit::instant next = raftkit::monotonic_now() + options_.request;
    host_->clock.run(*new alarm(*this, std::min(waiting_.begin()->first, next)));
}

void server::ring() {
    alarm_set_ = false;
    const raftkit::instant now = raftkit::monotonic_now();
    while (!waiting_.empty() && waiting_.begin()->first <= now) {
        proposed& asked = *waiting_.begin()->second;
        waiting_.erase(waiting_.begin());
        std::exchange(asked.then, nullptr)(asked.late, {});
    }
    set_alarm();
}

struct server::asked_snapshot : opened {
    asked_snapshot(server& of, std::function<void(error, opened&)> done)
        : host(&of), then(std::move(done)) {
        finish = [](raftkit::operation& self, error why, raftkit::byte_span) noexcept {
            asked_snapshot& mine = static_cast<asked_snapshot&>(self);
            mine.host->on_loop([&mine, why] {
                const std::unique_ptr<asked_snapshot> ended(&mine);
                ended->then(why, *ended);
            });
        };
    }
    server* host;
    std::function<void(error, opened&)> then;
};

void server::snapshot(raftkit::u64 trailing, std::function<void(error, opened&)> then) {
    auto* asked = new asked_snapshot(*this, std::move(then));
    asked->trailing = trailing;
    host_->node.snapshot_now(static_cast<opened&>(*asked));
}

void server::read_apart(std::function<void()> work, after_work then) {
    reads_.emplace_back(std::move(work), std::move(then));
    start_reads();
}
// A job is never queued at a busy reader, whose query may be slow.
void server::start_reads() {
    while (!reads_.empty()) {
        const auto reader =
            static_cast<std::size_t>(std::ranges::find(is_reading_, false) - is_reading_.begin());
        if (reader == reader_count) return;
        auto [work, then] = std::move(reads_.front());
        reads_.pop_front();
        is_reading_.at(reader) = true;
        run_on(reader, std::move(work),
               [this, reader, done = std::move(then)](const std::exception_ptr& failure) {
                   is_reading_.at(reader) = false;
                   start_reads();
                   done(failure);
               });
    }
}
void server::look_apart(std::function<void()> work, after_work then) {
    run_on(reader_count, std::move(work), std::move(then));
}

// The prediction rests on earlier queries, so it may admit too many. A query that has waited for
// three quarters of its time is therefore rejected as well, instead of being interrupted later.
void server::run_query(raftkit::instant deadline, std::function<void()> work, after_work then) {
    const raftkit::instant now = raftkit::monotonic_now();
    if (!queries_.admit(now, deadline)) {
        ++rejected_queries_;
        return then(nullptr);
    }
    const bool must_wait = std::ranges::min(is_reading_);
    const raftkit::instant start_by = must_wait ? deadline - (deadline - now) / 4 : raftkit::never;
    const auto started = std::make_shared<bool>(false);
    read_apart(
        [started, start_by, work = std::move(work)] {
            *started = raftkit::monotonic_now() < start_by;
            if (*started) work();
        },
        [this, started, deadline, then = std::move(then)](const std::exception_ptr& failure) {
            const raftkit::instant ended = raftkit::monotonic_now();
            queries_.on_completed(*started && ended < deadline, ended);
            if (!*started) ++rejected_queries_;
            then(failure);
        });
}

void server::run_on(std::size_t reader, std::function<void()> work, after_work then) {
    struct job : raftkit::operation {
        server* host;
        std::function<void()> work;
        after_work then;
    };
    auto* asked = new job;
    asked->host = this;
    asked->work = std::move(work);
    asked->then = std::move(then);
    asked->finish = [](raftkit::operation& self, error why, raftkit::byte_span) noexcept {
        const std::unique_ptr<job> mine(static_cast<job*>(&self));
        std::exception_ptr failure;
        try {
            if (!why) mine->work();
        } catch (const std::exception&) {
            failure = std::current_exception();
        }
        mine->host->on_loop([done = std::move(mine->then), failure] { done(failure); });
    };
    host_->readers[reader].run(*asked);
}

// ---- for requests and sessions ----

const database& server::data() const { return host_->node.machine(); }
raftkit::node_status server::status() const { return host_->status(); }
monitoring::readiness_report server::readiness() const { return host_->readiness(); }
std::string server::metrics() const { return host_->metrics(); }
monitoring::overview server::overview(const serving::channel& asks) const {
    monitoring::overview page = host_->overview_for(asks);
    page.status.divergences = divergences_;
    return page;
}
const raftkit::configuration* server::members() const { return host_->node.members(); }
std::string server::client_address(raftkit::node_id of, const serving::channel& asks) const {
    return host_->client_address(of, asks);
}
std::string server::peer_address(raftkit::node_id of) const { return host_->peer_address(of); }
std::string server::change_client_peers(const client_lists& next) {
    serving::options changed = options_;
    if (!next.plain.empty() || next.tls.empty()) {
        if (std::string why = serving::change_client_peers(changed, next.plain); !why.empty())
            return why;
    }
    if (!next.tls.empty()) {
        if (std::string why = serving::change_tls_client_peers(changed, next.tls); !why.empty())
            return "tls-client-peers: " + why;
    }
    options_.client_peers = std::move(changed.client_peers);
    options_.protection.client_peers = std::move(changed.protection.client_peers);
    host_->announce_client_addresses();
    return {};
}
std::vector<std::pair<std::string, std::string>> server::protection() const {
    return host_->guard.status_fields(host_->node.transport());
}
void server::reload(std::function<void(const std::string&)> then) {
    host_->guard.reload(std::move(then));
}
forwarder& server::to_leader() {
    if (host_->to_leader) return *host_->to_leader;
    return host_->to_leader.emplace(
        leader_link::context{&host_->calls(), &host_->guard.tls, host_->clients_max()});
}
void server::warn(const std::string& text) { host_->calls().warn(text); }
std::string server::way_back_of(raftkit::node_id lost) const {
    const std::string id = std::to_string(lost.value);
    return "to bring node " + id +
           " back, restart it with its original --data directory. Only if that directory is lost, "
           "send the leader POST /nodes/remove?id=" +
           id + ". Once the removal has succeeded, start node " + id +
           " with a new --data directory and --join " + serving::cluster_id_text(status().cluster) +
           ", then send " + options_.add_and_promote(id, peer_address(lost)) +
           ". If there is no leader, keep every data directory and start the missing members";
}
std::string server::removal_text() const {
    const std::string id = std::to_string(options_.id.value);
    return "node " + id + " was removed from the cluster, whose members are " +
           serving::member_ids(*members()) +
           ". Stop the node, or add it again by sending the leader " +
           options_.add_and_promote(id, peer_address(options_.id));
}
bool server::awaits_first_copy() const {
    return host_->started_empty && !host_->caught_up_after_start;
}
bool server::removed() const { return host_->removed; }
bool server::is_silent(raftkit::node_id member) const {
    return host_->view().is_unresponsive(member, status());
}
const std::vector<std::string>& server::names() {
    if (own_name_.valid() &&
        own_name_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
        options_.allowed_hosts.push_back(own_name_.get());
    }
    return options_.allowed_hosts;
}
bool server::stopping() const { return data().broken_off_at() != raftkit::never; }
bool server::leading() const { return host_->leading; }

serving::auth_state& server::door() { return host_->guard.auth; }
bool server::busy() const { return writes_.is_full() || host_->memory().over_limit(); }
bool server::has_time() { return host_->has_time(); }
void server::park(session& who) { host_->park(who); }
void server::count_bytes(session& who) { host_->count_bytes(who); }
void server::change(session& who, raftkit::u32 events) { (void)host_->loop.change(who, events); }
void server::flush_later(session& who) { host_->flush_later(who); }
void server::forget(session& who) { host_->forget(who); }

}  // namespace sqlited
