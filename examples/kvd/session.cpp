#include "session.hpp"

#include <algorithm>
#include <array>

#include <raftkit/server_tools.hpp>

#include "data_commands.hpp"
#include "local_commands.hpp"

namespace kvd {

namespace {

constexpr std::size_t read_bytes = 64 * 1024;
constexpr std::size_t requests_max = 4096;   // of one connection, under way
constexpr std::size_t out_pause = 4u << 20;  // above it no more input is processed
constexpr std::size_t stranger_requests_max = 64, stranger_out_pause = 64u << 10;

}  // namespace

session::session(server& of, serving::channel link, raftkit::u64 id)
    : who(of.door(), raftkit::server_tools::remote_host(link.socket()), [this] { leave(); }),
      server_(&of),
      group_(&of.group(1)),
      pinned_group_(group_),
      link_(std::move(link)),
      id_(id),
      parser_(of.values().value_bytes_max + (1u << 20)) {
    fd = link_.socket().fd();
    ready = [](raftkit::watcher& self, raftkit::u32 events) noexcept {
        static_cast<session&>(self).on_ready(events);
    };
}

session::~session() {
    for (request* each : requests_) {
        if (each->done || each->confirmed) {
            delete each;
        } else {
            each->owner = nullptr;  // its finish deletes it
        }
    }
}

void session::on_ready(raftkit::u32 events) {
    if (gone_) return;
    if ((events & raftkit::poll_error) != 0 && (events & raftkit::poll_in) == 0) return leave();
    if ((events & raftkit::poll_out) != 0) server_->flush_later(*this);
    if ((events & raftkit::poll_in) != 0 && !gone_) take_input();
}

void session::take_input() {
    if ((interest_ & raftkit::poll_in) == 0) return;
    if (server_->busy()) begin_window_wait();
    if (no_room()) return update_interest(false);
    if (who.is_unauthenticated() && !server_->has_time()) return;  // the poller tells again
    // All share it: thousands of clients with a short request each need no more than that.
    static thread_local std::array<char, read_bytes> piece;
    const raftkit::result<raftkit::u64> got =
        link_.read({reinterpret_cast<std::byte*>(piece.data()), read_bytes});
    if (!got) {
        if (got.why().code == raftkit::errc::busy) return;
        if (got.why().code != raftkit::errc::not_found) return leave();
        end_of_input_ = true;  // it said all it had to say; what it asked is still answered
    } else {
        active = true;
        const auto size = static_cast<std::size_t>(*got);
        if (!who.count_input(size)) return leave();
        http_ ? http_->append({piece.data(), size}) : parser_.add({piece.data(), size});
        end_of_input_ |= link_.at_end_of_stream();
        if (who.is_unauthenticated() || http_) raftkit::server_tools::wipe(piece.data(), size);
    }
    process();
    server_->count_bytes(*this);
    server_->flush_later(*this);
}

void session::begin_window_wait() {
    if (!waits_for_window()) window_wait_began_ = raftkit::monotonic_now();
}

void session::end_window_wait() {
    const raftkit::instant began = std::exchange(window_wait_began_, raftkit::never);
    window_wait_ = window_wait_ + (raftkit::monotonic_now() - began);
}

void session::process() {
    if (processing_ || gone_) return;
    if (waits_for_window() && !server_->busy()) end_window_wait();
    processing_ = true;
    http_deferred_ = false;
    while ((!closing_ || parsed_) && !asked_apart()) {
        if (http_ || (!parsed_ && switch_to_http())) {
            if (full()) break;
            if (!take_http_event()) {
                closing_ |= end_of_input_;
                break;
            }
            // `full()` does not bound the work: HEAD /metrics is costly, but has a short response.
            http_deferred_ = !http_->is_idle() && !server_->has_time();
            if (http_deferred_) break;
            continue;
        }
        if (!parsed_) {
            if (requests_.size() >= requests_max || full() || server_->busy()) break;
            parser_.for_stranger = who.is_unauthenticated();
            if (parser_.for_stranger && requests_.size() >= stranger_requests_max) break;
            const request_parser::step step = parser_.next();
            if (step == request_parser::step::more) {
                // The input that waited was no complete request, so the next one has not waited.
                if (window_wait_.ns != 0 && !serving::has_input(link_.socket())) window_wait_ = {};
                closing_ |= end_of_input_;
                break;
            }
            if (step == request_parser::step::broken) {
                fail("ERR " + parser_.why());
                closing_ = true;
                break;
            }
            if (step == request_parser::step::too_large) {
                fail("ERR the request is too large: values are limited to " +
                     std::to_string(server_->values().value_bytes_max) +
                     " bytes (--value-bytes-max)");
                transaction_failed_ = true;
                window_wait_ = {};
                continue;
            }
            ++server_->commands_seen;
            parsed_ = true;
        }
        const words args = parser_.args();
        if ((server_->is_sharded() ? dispatch_sharded(args) : dispatch(args)) == flow::wait) break;
        parsed_ = false;
        window_wait_ = {};
    }
    processing_ = false;
    finish_head();
    update_interest(flush_queued);
}

session::flow session::dispatch(words args) {
    // A web page can have a browser post to any port; what is in its body must not be a command.
    if (same_text(args[0], "post") || same_text(args[0], "host:")) {
        close_after_replies();
        server_->flush_later(*this);
        return flow::on;
    }
    const command_row* row = find_command(args[0]);
    const bool fits = row != nullptr && arity_fits(*row, args.size());
    if (fits) row = &variant_for(*row, args);
    // Only plain reads and writes are independent of the outcome of a WATCH.
    if (watch_in_progress_ && (!fits || (row->flags & (read_flag | write_flag)) == 0))
        return flow::wait;
    const bool ends_transaction =
        row != nullptr && (row->flags & no_multi_flag) != 0 && fits &&
        (same_text(args[0], "exec") || same_text(args[0], "discard") ||
         same_text(args[0], "multi") || same_text(args[0], "quit") || same_text(args[0], "reset"));
    if (row != nullptr && !fits && same_text(row->name, "exec")) {
        drop_transaction();
        fail("EXECABORT Transaction discarded because of: " + wrong_arity("exec").substr(4));
        return flow::on;
    }
    if (fits && !permits(*row, args)) return flow::on;
    const bool once = fits && args.size() > 2 && row->local == &do_once;
    if (once && (subscribed.empty() || protocol != 2)) return dispatch_once(args);
    if (transaction_ && !ends_transaction) {
        queue_in_transaction(fits ? row : nullptr, args);
        return flow::on;
    }
    if (row == nullptr) {
        fail(unknown_command(args, !who.is_unauthenticated()));
        return flow::on;
    }
    if (!fits) {
        fail(wrong_arity(row->name));
        return flow::on;
    }
    if (!subscribed.empty() && protocol == 2) {
        if (!allowed_to_subscribers(args[0])) {
            fail("ERR Can't execute '" + lower(args[0]) +
                 "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in "
                 "this context");
            return flow::on;
        }
        if (same_text(args[0], "ping")) {  // told from a message by its form
            reply_writer reply = answer();
            reply.array(2);
            reply.bulk("pong");
            reply.bulk(args.size() > 1 ? args[1] : "");
            return flow::on;
        }
    }
    if (row->data != nullptr && (row->flags & stale_flag) != 0) {
        if (row->code == unwatch_code) release_watches();
        reply_writer reply = answer();
        group_->run_read(*row, args, reply);
        return flow::on;
    }
    if (row->data != nullptr) return dispatch_data(*row, args);
    return dispatch_local(*row, args);
}

session::flow session::dispatch_local(const command_row& row, words args) {
    if (row.local == &do_exec && transaction_ && exec_waits()) return flow::wait;
    const bool sharded = server_->is_sharded();
    if (const char* why = sharded ? sharded_refusal(row) : nullptr) {
        fail(why);
        return flow::on;
    }
    if (const std::string why = subcommand_error(row, args, !who.is_unauthenticated());
        !why.empty()) {
        fail(why);
        return flow::on;
    }
    if (const std::string help = help_of(row, args, protocol, sharded); !help.empty()) {
        answer().raw(help);
        return flow::on;
    }
    sharded ? run_sharded(*this, row, args) : row.local(*this, args);
    return flow::on;
}

session::flow session::dispatch_data(const command_row& row, words args) {
    if (server_->is_sharded()) {
        if (row.first_key == 0) return dispatch_keyless(row, args);
        std::string why = route(row, args);
        if (why.empty() && row.code == watch_code) why = pin_group();
        if (!why.empty()) {
            watches_.was_rejected |= row.code == watch_code;
            fail(why);
            return flow::on;
        }
        const bool reads_locally =
            (row.flags & read_flag) != 0 &&
            (readonly || server_->values().follower == follower_reads::stale);
        if (!reads_locally && waits_for_leader(*group_)) return flow::wait;
    }
    if (!group_->serving) {
        fail(loading);
        return flow::on;
    }
    if (needs_agreement(row) && waits_for_agreement()) return flow::wait;
    if (const std::string why = refusal(row, args); !why.empty()) {
        fail(why);
        return flow::on;
    }
    if ((row.flags & write_flag) != 0)
        return start_write(request::what_for::write, nullptr, &row, args);
    if (row.code == watch_code) return start_watch(row, args);
    const bool small = (row.flags & fast_flag) != 0 && args.size() <= 2;
    if ((small && group_->leading && follows_write()) || needs_current_time(row, args))
        return start_write(request::what_for::logged_read, nullptr, &row, args);
    std::vector<queued_command> one;
    one.push_back(queue_of(row, args));
    return start_read(std::move(one), false);
}

// On an idle leader, the replicated clock can be seconds behind, so TTL would report too much time.
// Such a read goes through the log, which brings the clock up to date.
bool session::needs_current_time(const command_row& row, words args) const {
    return (row.flags & clock_flag) != 0 && group_->leading &&
           group_->data().contents().expiries().find(args[1]);
}

// What can be refused before anything is logged, in Redis's words. A follower redirects first: its
// state may be old.
std::string session::refusal(const command_row& row, words args) const {
    if (needs_agreement(row)) {
        if (std::string why = agreement_error(row, args); !why.empty()) return why;
    } else if (std::string why = syntax_error(row, args); !why.empty()) {
        return why;
    }
    return growth_refusal(row, args);
}

std::string session::growth_refusal(const command_row& row, words args, bool anywhere) const {
    if ((row.flags & denyoom_flag) == 0 || (!anywhere && !group_->leading)) return {};
    const raftkit::u64 value_max = server_->values().value_bytes_max;
    raftkit::u64 added = 0, longest = 0;
    for (const std::string_view each : args.subspan(1)) {
        added += each.size();
        longest = std::max<raftkit::u64>(longest, each.size());
    }
    if (row.code == append_code) {
        const auto old = group_->data().contents().find(args[1]);
        const auto growing = server_->growing.find(args[1]);
        longest = std::max<raftkit::u64>(
            longest, (old ? old->size() : 0) + args[2].size() +
                         (growing != server_->growing.end() ? growing->second : 0));
    }
    if (longest > value_max)
        return "ERR string exceeds maximum allowed size (--value-bytes-max " +
               std::to_string(value_max) + ")";
    const raftkit::u64 memory_max = server_->values().max_memory;
    if (memory_max != 0 && server_->stored_bytes() + server_->writes.bytes() + added > memory_max)
        return "OOM command not allowed when used memory > 'maxmemory'.";
    return {};
}

void session::will_append(growth& by, const command_row& row, words args) {
    if (row.code == append_code) by.add(server_->growing, args[1], args[2].size());
}

void session::finished() {
    finish_head();
    // Only a request that waited for this one, or paused input, needs another look.
    if (parsed_ || parser_.buffered() != 0 || (interest_ & raftkit::poll_in) == 0) process();
    server_->flush_later(*this);
}

bool session::full() const {
    return out_.size() - out_at_ > (who.is_unauthenticated() ? stranger_out_pause : out_pause);
}

// Replies leave in the order of their requests.
void session::finish_head() {
    while (!requests_.empty()) {
        request* head = requests_.front();
        if (!head->done) break;
        requests_.pop_front();
        reply_bytes_ -= std::min(reply_bytes_, head->reply.size());
        out_ += head->reply;
        delete head;
    }
    if (out_at_ < out_.size()) server_->flush_later(*this);
}

reply_writer session::answer() {
    request& made = add_request(request::what_for::answered);
    made.done = true;
    server_->flush_later(*this);
    return {made.reply, protocol};
}

void session::unpark() {
    if (!std::exchange(parked_, false)) return;
    held_back_ = false;
    process();
    update_interest(false);  // the turn's flush is over
}

void session::fail(std::string_view text) { answer().error(text); }

void session::reset() {
    drop_transaction();
    protocol = 2;
    readonly = false;
    subscribed = {};
    name.clear();
    who.log_out();
}

// Reads are carried out here, when their replies can leave: they see at least what they were
// confirmed for, and a client that does not read can't pile replies up. What this turn has no time
// for waits for the next one.
void session::flush() {
    bool served = false;
    const auto next_read = [&] {
        return !requests_.empty() && requests_.front()->confirmed && !full() && !held_back_;
    };
    held_back_ = false;
    do {
        for (finish_head(); next_read() && server_->has_time(); finish_head()) {
            held_back_ = !carry_out(*requests_.front());
            served |= !held_back_;
            server_->count_bytes(*this);
        }
        if (!send_out()) return leave();
    } while (out_.empty() && next_read() && server_->has_time());
    if (next_read()) server_->next_turn(*this, served);
    if (out_.empty() && !link_.has_unsent_output() && closing_ && requests_.empty()) return leave();
    process();
    server_->count_bytes(*this);
    if (sent_away_ && idle() && !serving::has_input(link_.socket())) return leave();
    update_interest(false);
}

// As much as the socket takes; false: the connection is broken.
bool session::send_out() {
    while (has_output()) {
        const raftkit::byte_span rest = raftkit::as_bytes(std::string_view(out_).substr(out_at_));
        const raftkit::result<raftkit::u64> sent = link_.write(rest);
        if (!sent) return false;
        if (*sent == 0) break;
        active = true;
        out_at_ += static_cast<std::size_t>(*sent);
    }
    if (out_at_ == out_.size()) {
        out_.clear();
        out_at_ = 0;
        serving::release_if_large(out_);
    } else if (out_at_ > out_pause) {
        out_.erase(0, out_at_);
        out_at_ = 0;
    }
    return true;
}

// What the flush of this turn will send needs no event: most replies leave at once, and to ask for
// an event and take it back would be two system calls a reply.
void session::update_interest(bool flush_follows) {
    if (gone_) return;
    if ((held_back_ || no_room()) && !std::exchange(parked_, true)) server_->park(*this);
    if (server_->busy() && parser_.buffered() != 0) begin_window_wait();
    // While the window is full, a session polls until input arrives, which is when its wait begins.
    const bool paused = server_->busy() ? waits_for_window() : no_room();
    const bool later = parsed_ || closing_ || end_of_input_ || requests_.size() >= requests_max ||
                       full() || paused || asked_apart() || http_deferred_;
    const bool left_for_later = !requests_.empty() && requests_.front()->confirmed && !held_back_;
    const bool waits_to_send = (has_output() || left_for_later || http_deferred_) && !flush_follows;
    const raftkit::u32 wanted =
        (later ? 0 : raftkit::poll_in) | (waits_to_send ? raftkit::poll_out : 0);
    if (wanted == interest_) return;
    interest_ = wanted;
    server_->change(*this, wanted);
}

bool session::idle() const {
    return requests_.empty() && out_.empty() && !parsed_ && !transaction_ &&
           (!http_ || http_->is_idle()) && parser_.held() == 0 && !link_.has_unsent_output() &&
           !asked_apart();
}

std::size_t session::held() const {
    return parser_.memory() + entry_.memory() + out_.capacity() + reply_bytes_ + watches_.bytes +
           link_.buffer_bytes() + (http_ ? http_->memory() : 0);
}

void session::release_buffers() {
    if (!idle()) return;
    parser_.release();
    if (http_) http_->release_buffer();
    entry_.release();
    serving::release(out_);
    serving::release(transaction_commands_);
}

// Client libraries in sentinel mode ask who leads when they connect, and never again. So Redis ends
// the connections of a node that does not lead any more, and so does this one. What was asked is
// answered first.
void session::leader_changed(raftkit::node_id from, raftkit::node_id to) {
    const std::string& cluster = server_->values().cluster_name;
    const address old = address_of(from), now = address_of(to);
    if (!subscribed.empty() && now.known()) {
        const auto apart = [](const address& of) { return of.host + " " + of.port; };
        std::string news;
        reply_writer writer(news, protocol);
        subscribed.publish("+switch-master", cluster + " " + apart(old) + " " + apart(now), writer);
        subscribed.publish(
            "+slave", "slave " + old.text() + " " + apart(old) + " @ " + cluster + " " + apart(now),
            writer);
        if (!news.empty()) answer().raw(news);
        return;
    }
    if (from != server_->values().id || readonly || !subscribed.empty()) return;
    sent_away_ = true;
    if (idle() && !serving::has_input(link_.socket())) leave();
}

// MOVED is for those who follow it. Who goes on asking here does not, and has to look for the
// leader. With --groups, a correct client is redirected each time a group's leader moves.
bool session::ignores_redirects() {
    if (server_->is_sharded()) return false;
    const raftkit::instant now = raftkit::monotonic_now();
    if (now - redirected_at_ > raftkit::minutes(1)) redirected_at_ = now;
    return now - redirected_at_ > raftkit::seconds(5);
}

void session::leave() {
    if (gone_) return;
    gone_ = true;
    release_watches();
    server_->forget(*this);
}

}  // namespace kvd
