#pragma once
// One client's HTTP connection. It handles one request at a time. A handler may take the body while
// it arrives, and may send the response in parts.
//
//   head ─▶ login, on another thread ─┬─ body ─▶ handler ─▶ response
//                                     └─ rejection at once; the body is discarded

#include <exception>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include <raftkit/io/clock.hpp>
#include <raftkit/io/poller.hpp>
#include <raftkit/remote/http/reader.hpp>
#include <serving/http/beast_parser.hpp>
#include <serving/security/channel.hpp>
#include <serving/security/client_auth.hpp>

#include "server.hpp"

namespace sqlited {

namespace http = raftkit::remote::http;

/// A request as its handler sees it. HEAD appears as GET, and the session omits the body.
struct request {
    std::string method, target;        // GET, /db/query?level=none
    std::string body;                  // what has come of it; whoever takes some of it empties it
    bool whole = false;                // all of it has come
    bool forwarded = false;            // another node has passed it on
    raftkit::u64 load = 0, taken = 0;  // for one that is taken in pieces: which, and how much of it
    /// Whether the handler has found only queries in a request whose path also accepts writes.
    bool read_only = false;

    std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }
    // Decoded; empty if it is not there.
    std::string parameter(std::string_view name) const;
};

class session : public raftkit::watcher {
public:
    session(server& of, serving::channel link, raftkit::u64 number);
    session(session&&) = delete;
    ~session();
    static constexpr const char* when_full =
        "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"
        "Content-Length: 42\r\nConnection: close\r\n\r\n"
        "{\"error\":\"max number of clients reached\"}\n";
    static constexpr const char* when_plain =
        "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\n"
        "Content-Length: 80\r\nConnection: close\r\n\r\n"
        "{\"error\":\"this is the --tls-port, but the request is plain HTTP: use https://\"}\n";

    // For the server.
    void flush();
    void unpark();
    bool gone() const { return gone_; }
    bool flush_queued = false;
    void end() { leave(); }
    /// Returns whether the client is waiting for the server. A client that does not read a streamed
    /// response is not, so it can time out or be evicted.
    bool waits() const { return answering_ && !when_sent_; }
    void release_buffers();
    std::size_t held() const {
        return input_.memory() + out_.capacity() + asked_.body.capacity() + link_.buffer_bytes();
    }
    bool has_output() const { return !out_.empty() || link_.has_unsent_output(); }
    bool active = true;
    raftkit::u64 counted = 0;
    raftkit::instant idle_since = raftkit::monotonic_now();
    serving::client_auth who;
    serving::channel& link() { return link_; }

    // For requests, on the loop. What ends later asks its handle whether the session still lives.
    using handle = std::shared_ptr<session*>;
    handle still_there() const { return handle_; }
    /// Runs one step of a request's handler. An exception fails the request with status 500 and
    /// closes the connection, instead of terminating the node.
    template <class Step>
    void run_guarded(const Step& step) {
        const std::size_t output_before = out_.size();
        try {
            step();
        } catch (const std::exception& failure) {
            fail_request(failure, output_before);
        }
    }
    /// Returns a callback for the event loop that runs `step(session, arguments...)` guarded, or
    /// does nothing if the client has disconnected by then.
    template <class Step>
    auto continuation(Step step) {
        return [handle = handle_, step = std::move(step)](auto&&... arguments) {
            if (session* const self = *handle)
                self->run_guarded([&] { step(*self, arguments...); });
        };
    }
    server& host() { return *server_; }
    // Where this client reaches a member; empty: not known.
    std::string address_of(raftkit::node_id member) const {
        return server_->client_address(member, link_);
    }
    /// Returns the head of the current request, which is valid until the request is answered.
    const http::message_head& head() const { return input_.head(); }
    const serving::secret& authorization() const { return head().authorization; }
    void answer(int status, std::string_view body, const char* type = "application/json",
                const std::string& more_headers = "");
    // The next part of the body was taken: send more, or end.
    void take_more();
    // An answer in parts: `next` is called when this one has left; the last one has none.
    void begin_answer(raftkit::u64 bytes, const char* type);
    void send_part(std::string_view bytes, std::function<void()> next);
    void close_after_answer() { closing_ = true; }
    void break_off() { leave(); }

private:
    void on_ready(raftkit::u32 events);
    void take_input();
    void process();
    bool must_flush_first();
    bool take_event();
    void begin_request();
    void admit(http::rejection rejected);
    void take_body(std::string_view data);
    void run_handler();
    void reject(const http::rejection& why);
    bool append_head(int status, raftkit::u64 bytes, const char* type, std::string_view headers);
    void end_of_answer();
    void fail_request(const std::exception& failure, std::size_t output_before);
    void update_interest();
    void leave();

    server* server_;
    serving::channel link_;
    handle handle_;
    http::reader<serving::beast_parser> input_;
    request asked_;
    enum class reading { head, body, dropped_body, body_of_answered };
    reading reading_ = reading::head;
    std::string out_;
    bool streams_body_ = false;  // Whether send_part() sends its bytes. It does not for HEAD.
    bool paused_ = false;        // The next request waits until earlier output has been sent.
    std::function<void()> when_sent_;
    raftkit::u32 interest_ = raftkit::poll_in;
    bool answering_ = false;  // a request is under way: no more input is looked at
    bool closing_ = false, gone_ = false, processing_ = false, parked_ = false;
};

}  // namespace sqlited
