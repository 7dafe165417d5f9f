#pragma once
// An ObjectClient for S3 and what speaks like it (MinIO, Ceph, R2, ...), over libcurl 7.88 or
// later: link `CURL::libcurl`, or -lcurl.
//
//   s3_client client({.endpoint = "https://s3.eu-central-1.amazonaws.com", .bucket = "backups",
//                     .access_key = key, .secret_key = secret, .region = "eu-central-1"});
//   object_snapshots store(client, {.prefix = "orders"});
//
// Credentials of a role end after some hours. For those set `credentials`, a function that gives
// the ones of now: it is called before each request, also by copies of the client on their threads.
//
// A client keeps one connection open between its calls; a copy has its own. Bytes go straight
// between the network and the caller's memory. Requests are signed, but for the bytes themselves,
// which have a checksum: where others can reach the wire, use https.
//
// The client makes up to `attempts` attempts for a request that fails temporarily: after a network
// failure, a timeout, or a response that reports a temporary condition. All of its requests are
// idempotent, so it also retries those that may have been executed.
//
// What answers need not be S3: proxies, gateways and login pages say 200 and 404 as well. So an
// answer counts only with what S3 alone puts into it; any other one is `io`, which may be repeated.

#include <curl/curl.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <raftkit/adapters/detail/s3_checksum.hpp>
#include <raftkit/adapters/detail/s3_failure.hpp>
#include <raftkit/adapters/detail/s3_listing.hpp>
#include <raftkit/adapters/detail/s3_redirect.hpp>
#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/base/instant.hpp>
#include <raftkit/concepts/object_client.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct s3_options {
    struct login {
        std::string access_key, secret_key, session_token = "";
    };
    using login_source = std::function<result<login>()>;

    std::string endpoint;  // scheme, host and port
    std::string bucket;    // empty if the endpoint names it: https://BUCKET.s3.REGION.amazonaws.com
    std::string access_key;
    std::string secret_key;
    std::string region = "us-east-1";
    std::string session_token = "";        // of credentials that end
    duration connect_within = seconds(5);  // else `timed_out`
    duration silent_within = seconds(30);  // a request that moves nothing for so long: the same
    login_source credentials = nullptr;    // instead of the keys and the token above
    u32 attempts = 5;                      // of a request; the first one counts
    duration delay = milliseconds(200);    // before the second one; then twice as long each time
};

class s3_client {
public:
    explicit s3_client(s3_options options)
        : options_(std::move(options)), handle_(curl_easy_init()) {}
    s3_client(const s3_client& other) : s3_client(other.options_) {}
    s3_client(s3_client&&) noexcept = default;
    s3_client& operator=(s3_client other) noexcept {
        std::swap(options_, other.options_);
        std::swap(handle_, other.handle_);
        return *this;
    }

    result<void> put(const std::string& name, byte_span bytes);
    result<u64> get(const std::string& name, u64 offset, mutable_byte_span into);
    result<std::vector<std::string>> list(const std::string& prefix, const std::string& after);
    result<void> erase(const std::string& name);

private:
    struct closes {
        void operator()(CURL* handle) const noexcept { curl_easy_cleanup(handle); }
    };
    struct frees {
        void operator()(curl_slist* list) const noexcept { curl_slist_free_all(list); }
        void operator()(char* text) const noexcept { curl_free(text); }
    };
    // A request and its answer.
    struct exchange {
        byte_span body{};          // of a PUT
        mutable_byte_span into{};  // of a GET: for the bytes of an object, any other answer is text
        u64 offset = 0;            // in that object
        CURL* handle = nullptr;
        std::size_t sent = 0, got = 0;
        std::string text{};
        long status = 0;
        detail::s3_retry repeat = detail::s3_retry::no;
    };
    static constexpr std::size_t text_bytes_max = std::size_t{16} << 20;

    static std::size_t give(char* into, std::size_t, std::size_t room, void* with) noexcept;
    static int rewind(void* with, curl_off_t offset, int) noexcept;
    static std::size_t take(char* bytes, std::size_t, std::size_t size, void* with);

    // `what`: behind the bucket. An answer that refuses is an error, too.
    error ask(const char* method, const std::string& what, exchange& with);
    error ask_once(const char* method, const std::string& url, exchange& with);
    error transfer(exchange& with);
    static bool is_network_failure(CURLcode code) noexcept;
    error refusal(exchange& answered) const;
    // `why`, with the bucket's address and what was said of it, for people.
    error from_there(error why, std::string said) const;
    // `where` says what is missing.
    static error not_from_s3(const char* where, const exchange& answered) noexcept {
        return {errc::io, 0, where, static_cast<u64>(answered.status)};
    }
    // Of the last answer; empty if it has none of that name.
    static std::string header(const exchange& answered, const char* name);
    static result<u64> part_of(const exchange& answered);
    std::string escaped(const std::string& text) const;

    s3_options options_;
    std::unique_ptr<CURL, closes> handle_;
};

inline result<void> s3_client::put(const std::string& name, byte_span bytes) {
    exchange with{.body = bytes};
    if (const error why = ask("PUT", "/" + name, with)) return why;
    if (!header(with, "ETag").empty()) return {};
    return not_from_s3(detail::s3_errors.no_etag, with);
}

inline result<u64> s3_client::get(const std::string& name, u64 offset, mutable_byte_span into) {
    if (into.empty()) return u64{0};
    exchange with{.into = into, .offset = offset};
    const error why = ask("GET", "/" + name, with);
    const bool beyond = with.text.find("InvalidRange") != std::string::npos ||
                        header(with, "Content-Range").starts_with("bytes */");
    if (with.status == 416 && beyond) return u64{0};  // the object ends before
    if (why) return why;
    if (with.status == 206) return part_of(with);
    // Of an empty object there is no range: some answer with all of it.
    if (with.text.empty() && !header(with, "ETag").empty()) return u64{0};
    return not_from_s3(detail::s3_errors.proxy_get, with);
}

// Fewer bytes than were asked for are the end of the object only if the answer says so.
inline result<u64> s3_client::part_of(const exchange& answered) {
    unsigned long long first = 0, last = 0, whole = 0;
    const std::string says = header(answered, "Content-Range");
    const bool read = std::sscanf(says.c_str(), "bytes %llu-%llu/%llu", &first, &last, &whole) == 3;
    const u64 end = answered.offset + answered.got;
    const bool asked = read && first == answered.offset && last + 1 == end;
    if (asked && (answered.got == answered.into.size() || end == whole)) return u64{answered.got};
    return not_from_s3(detail::s3_errors.wrong_range, answered);
}

inline result<void> s3_client::erase(const std::string& name) {
    exchange with;
    const error why = ask("DELETE", "/" + name, with);
    if (why) return why.code == errc::not_found ? error{} : why;
    if (with.text.empty()) return {};
    return not_from_s3(detail::s3_errors.proxy_erase, with);
}

// Names are asked for as they stand in a URL, because XML can't hold all of them. A page without
// names need not be the last one: S3 promises no number of them, only a token if there are more.
inline result<std::vector<std::string>> s3_client::list(const std::string& prefix,
                                                        const std::string& after) {
    std::string query = "encoding-type=url&list-type=2&prefix=" + escaped(prefix);
    if (!after.empty()) query += "&start-after=" + escaped(after);
    for (std::string token;;) {
        exchange with;
        const std::string goes_on =
            token.empty() ? "" : "continuation-token=" + escaped(token) + "&";
        if (const error why = ask("GET", "?" + goes_on + query, with)) return why;
        std::optional<detail::s3_page> page = detail::parse_s3_page(with.text);
        if (!page) return not_from_s3(detail::s3_errors.partial_listing, with);
        if (page->last || !page->names.empty()) return std::move(page->names);
        if (page->next.empty() || page->next == token)
            return not_from_s3(detail::s3_errors.no_continuation, with);
        token = std::move(page->next);
    }
}

inline std::string s3_client::escaped(const std::string& text) const {
    const std::unique_ptr<char, frees> made(
        curl_easy_escape(handle_.get(), text.data(), static_cast<int>(text.size())));
    return made == nullptr ? "" : made.get();
}

inline error s3_client::ask(const char* method, const std::string& what, exchange& with) {
    if (handle_ == nullptr) return {errc::no_space, 0, "s3_client: no memory for libcurl"};
    const std::string home =
        options_.endpoint + (options_.bucket.empty() ? "" : "/" + options_.bucket) + what;
    const exchange asked = with;
    std::string url = home;
    duration pause = options_.delay;
    for (u32 made = 1;; ++made) {
        const error why = ask_once(method, url, with);
        const bool again =
            with.repeat == detail::s3_retry::later ||
            (with.repeat == detail::s3_retry::with_credentials && options_.credentials != nullptr);
        if (!why || !again || made >= options_.attempts) return why;
        url = home;  // a redirection is for one request
        if (with.status == 307) {
            const std::optional<std::string> there =
                detail::s3_redirect_target(home, header(with, "Location"));
            if (!there)
                return from_there({errc::io, 0, detail::s3_errors.redirected}, "HTTP status 307");
            url = *there;
        } else {
            std::this_thread::sleep_for(std::chrono::nanoseconds(pause.ns));
            pause = pause + pause;
        }
        with = asked;
    }
}

inline error s3_client::ask_once(const char* method, const std::string& url, exchange& with) {
    s3_options::login now{options_.access_key, options_.secret_key, options_.session_token};
    if (options_.credentials != nullptr) {
        result<s3_options::login> given = options_.credentials();
        if (!given) return given.why();
        now = std::move(*given);
    }
    // One from a file may end with its line, and would end the header.
    if ((now.access_key + now.secret_key + now.session_token).find_first_of("\r\n") !=
        std::string::npos)
        return {errc::invalid_option, 0, detail::s3_errors.credentials_line_break};
    CURL* const curl = with.handle = handle_.get();
    const std::string login = now.access_key + ":" + now.secret_key,
                      signature = "aws:amz:" + options_.region + ":s3";
    const std::string range =
        std::to_string(with.offset) + "-" + std::to_string(with.offset + with.into.size() - 1);
    std::unique_ptr<curl_slist, frees> headers;
    const auto add_header = [&](const std::string& line) {
        headers.reset(curl_slist_append(headers.release(), line.c_str()));
    };
    add_header("x-amz-content-sha256: UNSIGNED-PAYLOAD");
    if (!now.session_token.empty()) add_header("x-amz-security-token: " + now.session_token);
    if (*method == 'P') add_header("content-md5: " + detail::content_md5(with.body));
    curl_easy_reset(curl);  // keeps the connection
    curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, method);
    curl_easy_setopt(curl, CURLOPT_AWS_SIGV4, signature.c_str());
    curl_easy_setopt(curl, CURLOPT_USERPWD, login.c_str());
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers.get());
    if (!with.into.empty()) curl_easy_setopt(curl, CURLOPT_RANGE, range.c_str());
    if (*method == 'P') {
        curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
        curl_easy_setopt(curl, CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(with.body.size()));
        curl_easy_setopt(curl, CURLOPT_READFUNCTION, &s3_client::give);
        curl_easy_setopt(curl, CURLOPT_READDATA, &with);
        curl_easy_setopt(curl, CURLOPT_SEEKFUNCTION, &s3_client::rewind);
        curl_easy_setopt(curl, CURLOPT_SEEKDATA, &with);
    }
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, &s3_client::take);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &with);
    return transfer(with);
}

inline error s3_client::transfer(exchange& with) {
    CURL* const curl = with.handle;
    const long silence = static_cast<long>(options_.silent_within.ns / 1'000'000'000);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS,
                     static_cast<long>(options_.connect_within.ns / 1'000'000));
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, std::max(1L, silence));
    const CURLcode done = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &with.status);
    if (is_network_failure(done)) with.repeat = detail::s3_retry::later;
    switch (done) {
        case CURLE_OK: return refusal(with);
        case CURLE_OPERATION_TIMEDOUT:
            return from_there({errc::timed_out, 0, detail::s3_errors.timed_out},
                              curl_easy_strerror(done));
        case CURLE_URL_MALFORMAT:
        case CURLE_UNSUPPORTED_PROTOCOL:
            return {errc::invalid_option, 0, detail::s3_errors.bad_endpoint};
        case CURLE_PEER_FAILED_VERIFICATION:
            return from_there({errc::unauthentic, 0, detail::s3_errors.untrusted},
                              curl_easy_strerror(done));
        default: {
            long os = 0;
            curl_easy_getinfo(curl, CURLINFO_OS_ERRNO, &os);
            return from_there({errc::io, static_cast<int>(os), detail::s3_errors.unreachable},
                              curl_easy_strerror(done));
        }
    }
}

inline bool s3_client::is_network_failure(CURLcode code) noexcept {
    switch (code) {
        case CURLE_COULDNT_RESOLVE_PROXY:
        case CURLE_COULDNT_RESOLVE_HOST:
        case CURLE_COULDNT_CONNECT:
        case CURLE_SSL_CONNECT_ERROR:  // includes a reset during the handshake
        case CURLE_OPERATION_TIMEDOUT:
        case CURLE_SEND_ERROR:
        case CURLE_RECV_ERROR:
        case CURLE_GOT_NOTHING:
        case CURLE_PARTIAL_FILE:
        case CURLE_HTTP2:
        case CURLE_HTTP2_STREAM: return true;
        default: return false;
    }
}

inline std::string s3_client::header(const exchange& answered, const char* name) {
    curl_header* found = nullptr;
    const bool there =
        curl_easy_header(answered.handle, name, 0, CURLH_HEADER, -1, &found) == CURLHE_OK;
    return there ? found->value : "";
}

inline error s3_client::refusal(exchange& answered) const {
    const detail::s3_failure said = detail::classify_s3_response(answered.status, answered.text);
    answered.repeat = said.repeat;
    // That an object is missing is ordinary, and its name is the caller's.
    if (!said.why || said.why.code == errc::not_found) return said.why;
    const std::string status = "HTTP status " + std::to_string(answered.status);
    return from_there(said.why,
                      said.code.empty() ? status : std::string(said.code) + ", " + status);
}

inline error s3_client::from_there(error why, std::string said) const {
    std::string address = options_.endpoint;
    const std::size_t scheme = address.find("://"), host = scheme == address.npos ? 0 : scheme + 3;
    const std::size_t login = address.rfind('@');  // a password must be in no text
    if (login != address.npos && login >= host) address.erase(host, login + 1 - host);
    if (!options_.bucket.empty()) address += "/" + options_.bucket;
    return detail::about(why, address + ": " + said);
}

inline std::size_t s3_client::give(char* into, std::size_t, std::size_t room, void* with) noexcept {
    exchange& of = *static_cast<exchange*>(with);
    const std::size_t size = std::min(room, of.body.size() - of.sent);
    if (size != 0) std::memcpy(into, of.body.data() + of.sent, size);
    of.sent += size;
    return size;
}
inline int s3_client::rewind(void* with, curl_off_t offset, int) noexcept {
    static_cast<exchange*>(with)->sent = static_cast<std::size_t>(offset);
    return CURL_SEEKFUNC_OK;
}
// Who takes less than all ends the transfer.
inline std::size_t s3_client::take(char* bytes, std::size_t, std::size_t size, void* with) {
    exchange& of = *static_cast<exchange*>(with);
    curl_easy_getinfo(of.handle, CURLINFO_RESPONSE_CODE, &of.status);
    if (!of.into.empty() && of.status == 206) {
        if (size > of.into.size() - of.got) return 0;
        std::memcpy(of.into.data() + of.got, bytes, size);
        of.got += size;
        return size;
    }
    if (of.text.size() + size > text_bytes_max) return 0;
    of.text.append(bytes, size);
    return size;
}
static_assert(object_client<s3_client>);

RAFTKIT_NAMESPACE_END
