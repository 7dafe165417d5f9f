// The client of S3 against a server that somebody else wrote (s3rver, in tests/e2e/clients). Where
// it is not installed, the test says so and counts as not run.
#include <doctest/doctest.h>

#include <raftkit/adapters/s3_client.hpp>
#include <raftkit/base/error_text.hpp>
#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/testing/conform/object_client.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string>

#include <support/conform_checks.hpp>

using namespace raftkit;
using conform_support::each_check;

namespace {

const std::string root = RAFTKIT_SOURCE_DIRECTORY "/tests/";
const std::string s3rver = root + "e2e/clients/node_modules/s3rver/bin/s3rver.js";

bool installed() {
    const bool there =
        std::filesystem::exists(s3rver) && std::system("node --version >/dev/null") == 0;
    if (!there) {
        std::puts(
            "raftkit: not run: s3rver is not installed "
            "(npm ci --ignore-scripts in tests/e2e/clients)");
    }
    return there;
}

// A program that says on which port it listens, for as long as this lives.
class server {
public:
    explicit server(const std::string& command) {
        ::setenv("no_proxy", "127.0.0.1", 1);
        says_ = ::popen(("echo $$; exec " + command + " 2>&1").c_str(), "r");
        REQUIRE(says_ != nullptr);
        char line[256] = "";
        REQUIRE(std::fgets(line, sizeof line, says_) != nullptr);
        process_ = std::atoi(line);
        const std::string before = "listening on 127.0.0.1:";
        while (port_ == 0 && std::fgets(line, sizeof line, says_) != nullptr) {
            const std::string text = line;
            const std::size_t at = text.find(before);
            if (at != std::string::npos) port_ = std::atoi(text.c_str() + at + before.size());
        }
        REQUIRE_MESSAGE(port_ != 0, "it did not start: ", std::string(line));
    }
    server(server&&) = delete;
    ~server() { stop(); }
    void stop() {
        if (says_ == nullptr) return;
        ::kill(process_, SIGKILL);
        ::pclose(std::exchange(says_, nullptr));
    }
    s3_options options() const {
        return {.endpoint = "http://127.0.0.1:" + std::to_string(port_),
                .bucket = "snapshots",
                .access_key = "S3RVER",
                .secret_key = "S3RVER",
                .delay = milliseconds(1)};
    }
    // For answers of which each is told for one request.
    s3_options once() const {
        s3_options options = this->options();
        options.attempts = 1;
        return options;
    }

private:
    std::FILE* says_ = nullptr;
    int process_ = 0, port_ = 0;
};

struct folder {
    std::string name = (std::filesystem::temp_directory_path() / "raftkit-s3-XXXXXX").string();
    folder() { REQUIRE(::mkdtemp(name.data()) != nullptr); }
    folder(folder&&) = delete;
    ~folder() { std::filesystem::remove_all(name); }
    std::string serve() const {
        return "node -r " + root + "adapters/s3rver_stores_first.js " + s3rver + " --silent -d " +
               name + " -a 127.0.0.1 -p 0 --configure-bucket snapshots";
    }
};

struct s3_places {
    s3_client client;
    int count = 0;
    object_snapshots<s3_client> fresh() {
        ++count;
        return again();
    }
    object_snapshots<s3_client> again() {
        return object_snapshots(
            client, {.prefix = "conform/" + std::to_string(count), .object_bytes = 1000});
    }
};

// For tests/adapters/answers.py; no answer may have a '.
std::string with_answers(const std::vector<std::string>& answers) {
    std::string command = "python3 " + root + "adapters/answers.py";
    for (const std::string& each : answers) command += " '" + each + "'";
    return command;
}
std::string page(const std::string& inside, const std::string& wanted = "GET") {
    return R"([")" + wanted +
           R"(", 200, {}, "<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"s3\">)" + inside +
           R"(</ListBucketResult>\n"])";
}
std::string refusal(int status, const std::string& code, const std::string& headers = "") {
    return R"(["", )" + std::to_string(status) + ", {" + headers + R"(}, "<Error><Code>)" + code +
           R"(</Code><Token-0>of-one-hour</Token-0></Error>"])";
}
std::string answer(const std::string& text) { return R"(["GET", 200, {}, ")" + text + R"("])"; }

}  // namespace

TEST_CASE("s3_client conforms, and so does a store through it") {
    if (!installed()) return;
    const folder where;
    server one(where.serve());
    conform::check_object_client(s3_client(one.options()), "here/", each_check);
    conform::check_snapshot_store(s3_places{s3_client(one.options())}, each_check);
}

TEST_CASE("a server that refuses, lacks the bucket or is gone says which") {
    if (!installed()) return;
    const folder where;
    server one(where.serve());
    const std::array<std::byte, 3> some{};
    s3_options wrong = one.options();
    wrong.access_key = "another";
    CHECK(s3_client(wrong).put("a", some).why().code == errc::unauthentic);
    wrong = one.options();
    wrong.bucket = "nowhere";
    CHECK(s3_client(wrong).put("a", some).why().code == errc::invalid_option);
    CHECK(s3_client(wrong).list("a", "").why().code == errc::invalid_option);
    s3_client client(one.options());
    CHECK(client.put("a", some));
    one.stop();
    CHECK(client.put("a", some).why().code == errc::io);
    wrong.endpoint = "nothing://x";
    CHECK(s3_client(wrong).put("a", some).why().code == errc::invalid_option);
}

TEST_CASE("every kind of request is signed as a server computes it, and with another key refused") {
    server judge("python3 " + root + "adapters/sigv4.py");
    const std::pair<const char*, const char*> rows[] = {
        {"right", "snapshots"}, {"wrong", "snapshots"}, {"right", "moved"}};
    for (const auto& [secret, bucket] : rows) {
        CAPTURE(secret);
        CAPTURE(bucket);
        const errc wanted = secret == std::string("right") ? errc::ok : errc::unauthentic;
        s3_options options = judge.options();
        options.bucket = bucket;
        options.secret_key = secret;
        options.session_token = "of/one+hour=";
        s3_client client(options);
        std::array<std::byte, 3> some{};
        CHECK(client.put("a/b_c-d.e", some).why().code == wanted);
        CHECK(client.get("a/b", 5, some).why().code == wanted);
        CHECK(client.list("a/b c", "a/b&d").why().code == wanted);
        CHECK(client.list("a/", "").why().code == wanted);
        CHECK(client.erase("a/b").why().code == wanted);
    }
}

TEST_CASE("a listing ends with a whole last page, and with nothing else") {
    const std::string last = "<IsTruncated>false</IsTruncated>",
                      more = "<IsTruncated>true</IsTruncated>",
                      token = "<NextContinuationToken>a/b+&amp;=</NextContinuationToken>";
    struct row {
        const char* what;
        std::vector<std::string> answers, names;
        errc why = errc::ok;
    };
    const row rows[] = {
        {"nothing", {page(last)}, {}},
        {"names", {page(more + "<Key>a</Key><Key>b%2Fc+%C3%A4</Key>")}, {"a", "b/c ä"}},
        {"a page without names, and one behind it",
         {page(more + token), page(last + "<Key>z</Key>", "continuation-token=a%2Fb%2B%26%3D&")},
         {"z"}},
        {"more, but no way to it", {page(more)}, {}, errc::io},
        {"the same page for ever", {page(more + token), page(more + token)}, {}, errc::io},
        {"neither last nor not", {page("")}, {}, errc::io},
        {"a name that is none", {page(last + "<Key>a</Key><Key></Key>")}, {}, errc::io},
        {"nothing at all", {answer("")}, {}, errc::io},
        {"a proxy", {answer("<html>Please log in</html>")}, {}, errc::io},
        {"a proxy that quotes", {answer("<html>" + last + "</html>")}, {}, errc::io},
        {"half a page", {answer("<ListBucketResult>" + last + "<Key>a</Key>")}, {}, errc::io},
        {"too late for another status",
         {answer("<Error><Code>SlowDown</Code></Error>")},
         {},
         errc::io},
    };
    std::vector<std::string> answers;
    for (const row& each : rows)
        answers.insert(answers.end(), each.answers.begin(), each.answers.end());
    server told(with_answers(answers));
    s3_client client(told.once());
    for (const row& each : rows) {
        CAPTURE(each.what);
        const auto found = client.list("", "");
        CHECK(found.why().code == each.why);
        if (found) CHECK(*found == each.names);
    }
}

TEST_CASE("only what S3 says of an object is believed") {
    struct row {
        const char* what;
        const char* answer;
        errc put, get, erase;
    };
    constexpr errc ok = errc::ok, io = errc::io, not_found = errc::not_found;
    const row rows[] = {
        // get() asks for 4 bytes, from 10 on
        {"a proxy", R"(["", 200, {}, "<html>Please log in</html>"])", io, io, io},
        {"a silent proxy", R"(["", 200, {}, ""])", io, io, ok},
        {"a proxy that knows nobody", R"(["", 404, {}, "default backend - 404"])", io, io, io},
        {"nobody of that name", R"(["", 404, {}, "<Error><Code>NoSuchKey</Code></Error>"])",
         not_found, not_found, ok},
        {"an error behind a 200",
         R"(["", 200, {"ETag": "1"}, "<Error><Code>InternalError</Code>"])", io, io, io},
        {"all that there is",
         R"(["", 206, {"ETag": "1", "Content-Range": "bytes 10-13/99"}, "abcd"])", ok, ok, io},
        {"the end", R"(["", 206, {"ETag": "1", "Content-Range": "bytes 10-11/12"}, "ab"])", ok, ok,
         io},
        {"less than there is", R"(["", 206, {"Content-Range": "bytes 10-11/99"}, "ab"])", io, io,
         io},
        {"other bytes", R"(["", 206, {"Content-Range": "bytes 0-3/99"}, "abcd"])", io, io, io},
        {"bytes of anything", R"(["", 206, {}, "abcd"])", io, io, io},
        {"behind the end", R"(["", 416, {}, "<Error><Code>InvalidRange</Code></Error>"])", io, ok,
         io},
        {"behind the end, in short", R"(["", 416, {"Content-Range": "bytes */9"}, ""])", io, ok,
         io},
        {"a refusal without a reason", R"(["", 416, {}, ""])", io, io, io},
    };
    std::vector<std::string> answers;
    for (const row& each : rows) answers.insert(answers.end(), 3, each.answer);
    server told(with_answers(answers));
    s3_client client(told.once());
    for (const row& each : rows) {
        CAPTURE(each.what);
        std::array<std::byte, 4> some{};
        CHECK(client.put("a", some).why().code == each.put);
        CHECK(client.get("a", 10, some).why().code == each.get);
        CHECK(client.erase("a").why().code == each.erase);
    }
}

TEST_CASE("what S3 says will pass is asked again, and nothing else") {
    struct row {
        std::string answer;
        errc put;
        const char* says = "";
    };
    const std::string fine = R"(["PUT", 200, {"ETag": "1"}, ""])";
    const row rows[] = {
        {refusal(503, "SlowDown"), errc::ok},
        {refusal(500, "InternalError"), errc::ok},
        {refusal(409, "OperationAborted"), errc::ok},
        {refusal(409, "ConditionalRequestConflict"), errc::ok},
        {refusal(400, "BadDigest"), errc::ok},
        {refusal(307, "TemporaryRedirect",
                 R"("Location": "http://127.0.0.1:PORT/snapshots/a?rk=1")"),
         errc::ok},
        // The same server by a name that its address does not stand for.
        {refusal(307, "TemporaryRedirect", R"("Location": "http://localhost:PORT/snapshots/a")"),
         errc::io, "outside its domain"},
        {refusal(403, "RequestTimeTooSkewed"), errc::io, "clocks"},
        {refusal(403, "AccessDenied"), errc::unauthentic, "AccessDenied"},
        {refusal(400, "ExpiredToken"), errc::unauthentic,
         "/snapshots: ExpiredToken, HTTP status 400)"},
        {refusal(400, "InvalidRequest"), errc::invalid_option, ": InvalidRequest, HTTP status 400"},
        {refusal(400, "InvalidArgument"), errc::invalid_option,
         ": InvalidArgument, HTTP status 400"},
    };
    for (const row& each : rows) {
        CAPTURE(each.answer);
        server told(with_answers({each.answer, fine}));
        s3_options options = told.options();
        options.session_token = "of-one-hour";
        const error why = s3_client(options).put("a", {}).why();
        const std::string text = to_string(why);
        CAPTURE(text);
        CHECK(why.code == each.put);
        CHECK(text.find(each.says) != text.npos);
        CHECK(text.find("of-one-hour") == text.npos);
    }
    server busy(with_answers({refusal(503, "SlowDown"), refusal(503, "SlowDown"), fine}));
    s3_options twice = busy.options();
    twice.attempts = 2;
    const error why = s3_client(twice).put("a", {}).why();
    CHECK(why.code == errc::io);
    CHECK(to_string(why).find("SlowDown") != std::string::npos);
}

TEST_CASE("every kind of request is retried after a network failure or a gateway's error") {
    const std::string failures[] = {
        R"(["", "reset", {}, ""])",
        R"(["", "close", {}, ""])",
        R"(["", 206, {"Content-Length": "4", "Connection": "close"}, "xy"])",
        R"(["", 502, {}, "<html>Bad Gateway</html>"])",
    };
    // libcurl itself resends a request that fails on a reused connection, so no client is reused.
    for (const std::string& failure : failures) {
        CAPTURE(failure);
        server told(with_answers({failure, R"(["PUT", 200, {"ETag": "1"}, ""])", failure,
                                  R"(["GET", 206, {"Content-Range": "bytes 0-3/4"}, "abcd"])",
                                  failure, page("<IsTruncated>false</IsTruncated><Key>a</Key>"),
                                  failure, R"(["DELETE", 204, {}, ""])", failure}));
        std::array<std::byte, 4> bytes{};
        CHECK(s3_client(told.options()).put("a", bytes));
        CHECK(s3_client(told.options()).get("a", 0, bytes));
        CHECK(as_text(bytes) == "abcd");
        const auto names = s3_client(told.options()).list("", "");
        CHECK((names && *names == std::vector<std::string>{"a"}));
        CHECK(s3_client(told.options()).erase("a"));
        CHECK(s3_client(told.options()).erase("a").why().code == errc::io);
    }
}

TEST_CASE("a request is retried after a timeout") {
    server told(with_answers({R"(["", "hang", {}, ""])", R"(["DELETE", 204, {}, ""])"}));
    s3_options options = told.options();
    options.silent_within = seconds(1);
    CHECK(s3_client(options).erase("a"));
}

TEST_CASE("a refused connection is retried until `attempts`, and an invalid endpoint is not") {
    server gone(with_answers({answer("")}));
    s3_options options = gone.options();
    gone.stop();
    u32 attempts = 0;
    options.credentials = [&] {
        ++attempts;
        return s3_options::login{"a", "b"};
    };
    CHECK(s3_client(options).erase("a").why().code == errc::io);
    CHECK(std::exchange(attempts, 0) == options.attempts);
    options.endpoint = "nothing://x";
    CHECK(s3_client(options).erase("a").why().code == errc::invalid_option);
    CHECK(attempts == 1);
}

TEST_CASE("credentials are asked for before each request, and again when they have ended") {
    server judge("python3 " + root + "adapters/sigv4.py");
    s3_options options = judge.options();
    int asked = 0;
    result<s3_options::login> now = s3_options::login{"a", "right", "of/one+hour="};
    options.credentials = [&] {
        ++asked;
        return now;
    };
    s3_client client(options);
    CHECK(s3_client(client).put("a", {}));  // a copy asks, too
    CHECK(client.erase("a"));
    CHECK(asked == 2);
    now = s3_options::login{"a", "wrong", ""};
    CHECK(client.put("a", {}).why().code == errc::unauthentic);
    CHECK(asked == 3);
    now = s3_options::login{"a", "right", "from a file\n"};
    CHECK(client.put("a", {}).why().code == errc::invalid_option);
    now = error{errc::timed_out, 0, "mine"};
    CHECK(client.put("a", {}).why().where == std::string("mine"));

    server told(with_answers({refusal(400, "ExpiredToken"), R"(["PUT", 200, {"ETag": "1"}, ""])"}));
    options.endpoint = told.options().endpoint;
    asked = 0;
    now = s3_options::login{"a", "b", "c"};
    CHECK(s3_client(options).put("a", {}));
    CHECK(asked == 2);
}

TEST_CASE("a request is sent on inside of the domain alone") {
    const std::string home = "https://s3.eu-west-1.amazonaws.com/b/a";
    const auto to = [&](const std::string& there) {
        return detail::s3_redirect_target(home, there).value_or("");
    };
    const std::string there = "https://b.s3-gztb4pa9sq.amazonaws.com/a";
    CHECK(to(there) == there);
    CHECK(to(there + "?prefix=a%2Fb&list-type=2&rk=1") == there + "?list-type=2&prefix=a%2Fb&rk=1");
    for (const char* other :
         {"", "/b/a", "http://b.s3.amazonaws.com/a", "https://amazonaws.com.example/a",
          "https://notamazonaws.com/a", "https://b.s3.amazonaws.com@example.com/a",
          "https://a:b@b.s3.amazonaws.com/a"}) {
        CAPTURE(other);
        CHECK(to(other).empty());
    }
    CHECK_FALSE(detail::s3_redirect_target("https://store.example/b", "https://other.example/b"));
    CHECK(detail::s3_redirect_target("https://store.example/b", "https://b.store.example/"));
}

TEST_CASE("who can't be reached is named, without a password") {
    server gone(with_answers({answer("")}));
    s3_options options = gone.options();
    const std::string address = options.endpoint;
    options.endpoint.insert(std::string("http://").size(), "me:secret@");
    gone.stop();
    const error why = s3_client(options).put("a", {}).why();
    CHECK(why.code == errc::io);
    const std::string text = to_string(why);
    CAPTURE(text);
    CHECK(text.starts_with("the object store is unreachable (" + address + "/snapshots: "));
    CHECK(text.ends_with("Connection refused. Check the endpoint and the network"));
}
