// Tests of the users file, of password checks off the event loop, and of the limits on
// unauthenticated connections.
#include <serving/security/client_auth.hpp>

#include <doctest/doctest.h>

#include <cerrno>
#include <deque>

#include <raftkit/io/clock.hpp>
#include <raftkit/io/poller.hpp>

#include <support/manual_clock.hpp>
#include <support/waiting.hpp>

namespace logins_test {

using namespace serving;
using raftkit::seconds;

std::string users_file_line(const std::string& name, const char* password, const char* role_name) {
    return name + ":" + hash_password(secret(password), new_hash_setting(hash_cost::quick)) + ":" +
           role_name + "\n";
}

struct login_fixture : auth_state {
    explicit login_fixture(const std::string& text) {
        REQUIRE(loop.open());
        calls.watch = [this](raftkit::watcher& who, raftkit::u32 events) {
            return bool(loop.add(who, events));
        };
        REQUIRE(passwords.open(calls));
        load_users(text);
    }
    void load_users(const std::string& text) {
        const auto people = std::make_shared<users>();
        REQUIRE(people->parse(text) == "");
        passwords.set_users(people);
    }
    client_auth& connect() {
        return all.emplace_back(*this, host, [] {});
    }
    client_auth& connect(const std::string& name, std::string_view password) {
        client_auth& who = connect();
        who.log_in({name, secret(password)},
                   [this, name](bool right) { said += name + (right ? "+" : "-"); });
        return who;
    }
    void run_loop_once() {
        // A signal can end the wait before any event has arrived.
        const raftkit::instant deadline = raftkit::monotonic_now() + testing_support::hang_timeout;
        for (;;) {
            errno = 0;
            const auto events = loop.wait(raftkit::monotonic_now(), deadline);
            REQUIRE(events);
            if (*events > 0) return;
            REQUIRE(errno == EINTR);
        }
    }
    // Runs until no login is pending, and returns the number of event-loop iterations. Each
    // password hash takes one iteration, and so does each group of clients that are accepted
    // together.
    int finish_password_checks() {
        int turns = 0;
        for (; std::ranges::any_of(all, &client_auth::is_checking_password); ++turns)
            run_loop_once();
        return turns;
    }

    raftkit::poller loop;
    loop_handle calls;
    std::deque<client_auth> all;
    std::string said, host = "10.0.0.1";
};

TEST_CASE("an invalid users file is rejected with the line number but without the line's text") {
    const std::string good = users_file_line("app", "pw", "write");
    const std::pair<std::string, const char*> rows[] = {
        {"app:hunter2:write", "line 1: HASH is not a complete"},
        {"# ours\n\nhunter2", "line 3: expected NAME:HASH:ROLE"},
        {"app:hunter2", "append :read, :write or :admin"},
        {good.substr(0, 30) + ":read", "HASH is not a complete"},
        {"app:$1$salt$" + std::string(22, 'a') + ":read", "HASH is not a complete"},
        {users_file_line("app", "pw", "hunter2"), "expected a role"},
        {users_file_line("a b", "pw", "read"), "a user name must consist of 1 to 64"},
        {good + good, "line 2: the user app appears twice"},
        {std::string("a\0p\0", 4), "UTF-16"},
        {"# nobody\n", "the file contains no users"}};
    for (const auto& [text, said] : rows) {
        const std::string why = users().parse(text);
        CHECK_MESSAGE(why.find(said) != why.npos, why);
        CHECK(why.find("hunter2") == why.npos);
    }
}

TEST_CASE("the digest of a users file depends on its users and roles, not on its formatting") {
    const std::string one = users_file_line("a", "1", "read"),
                      two = users_file_line("b", "2", "write");
    const auto digest = [](const std::string& text) {
        users people;
        REQUIRE(people.parse(text) == "");
        return people.digest();
    };
    CHECK(digest(one + two) ==
          digest("\xef\xbb\xbf" + two.substr(0, two.size() - 1) + " # b\r\n\r\n" + one));
    CHECK(digest(one + two) != digest(one + two.substr(0, two.size() - 6) + "admin"));
}

TEST_CASE("the Authorization header accepts Basic and Bearer in any letter case") {
    const auto read = [](const char* header) {
        const auto found = parse_authorization(header);
        return found ? found->name + "|" + std::string(found->password.reveal()) : "none";
    };
    CHECK(read(" basic  YTpiOmM= ") == "a|b:c");
    CHECK(read("Basic YTpiOmM") == "a|b:c");
    CHECK(read("BEARER a.b.0f") == "a.b|0f");
    for (const char* wrong :
         {"", "Basic", "Basic YQ==", "Basic Y*pi", "Bearer abc", "Basically YTpi"})
        CHECK(read(wrong) == "none");
}

TEST_CASE("only the user's exact password is accepted, even after a successful login") {
    login_fixture here(users_file_line("app", "right", "write") +
                       users_file_line("ops", "other", "admin"));
    for (int round = 0; round < 2; ++round) {
        here.said.clear();
        CHECK(here.connect("app", "right").current_role() == role::none);
        here.finish_password_checks();
        CHECK(here.all.back().current_role() == role::write);
        for (const std::string& wrong :
             {std::string("righ"), std::string("right\0x", 7), std::string(), std::string("other"),
              std::string(600, 'x')})
            here.connect("app", wrong);
        here.connect("ops", "right");
        here.connect("nobody", "right");
        here.connect("nobody", "other");
        here.finish_password_checks();
        CHECK(here.said == "app+app-app-app-app-app-ops-nobody-nobody-");
    }
    CHECK(here.passwords.failures == 16);
}

TEST_CASE("a remembered password is checked first, and many equal logins need few hashes") {
    // The clock is stopped to fix the order of the password checks. In real time, a slow hash would
    // run first whenever the quick hashes of cached passwords had taken more than 20 ms.
    const testing_support::manual_clock stopped;
    login_fixture here(users_file_line("app", "right", "write"));
    here.connect("app", "right");
    CHECK(here.finish_password_checks() == 2);
    here.connect("nobody", "x");
    CHECK(here.finish_password_checks() == 2);  // an unknown user costs as much as a wrong password
    here.said.clear();
    here.connect("app", "wrong");
    for (int each = 0; each < 4; ++each) here.connect("app", "right");
    CHECK(here.finish_password_checks() == 3);
    CHECK(here.said == "app+app+app+app+app-");
    for (int each = 0; each < 100; ++each) here.connect("app", "right");
    // One hash serves all 100 logins. Each event-loop iteration accepts four of them, including the
    // iteration that completes the hash.
    CHECK(here.finish_password_checks() == 100 / 4);
}

TEST_CASE("many waiting logins are admitted in small groups, using the current users file") {
    login_fixture here(users_file_line("app", "right", "write"));
    for (int each = 0; each < 100; ++each) here.connect("app", "right");
    while (here.said.empty()) here.run_loop_once();
    CHECK(std::ranges::count(here.said, '+') == 4);
    here.run_loop_once();
    CHECK(std::ranges::count(here.said, '+') == 8);
    here.load_users(users_file_line("app", "changed", "write"));
    here.finish_password_checks();
    CHECK(std::ranges::count(here.said, '+') == 8);
    CHECK(std::ranges::count(here.said, '-') == 92);
}

TEST_CASE("a host that guesses passwords waits behind other hosts but is not locked out") {
    login_fixture here(users_file_line("app", "right", "write") +
                       users_file_line("ops", "other", "admin"));
    for (std::size_t each = 1; each < unauthenticated_slots::count_max; ++each)
        here.connect("app", "wrong");
    const client_auth& is_listed = here.connect("ops", "other");
    while (here.passwords.failures < failed_logins::failures_max) here.run_loop_once();
    here.host = "10.0.0.2";
    const client_auth& first = here.connect("app", "right");
    while (first.is_checking_password()) here.run_loop_once();
    CHECK(first.current_role() == role::write);
    CHECK(is_listed.is_checking_password());
    here.finish_password_checks();
    CHECK(is_listed.current_role() == role::admin);
}

TEST_CASE("a deprioritized login can be evicted to admit a new connection") {
    login_fixture here(users_file_line("app", "right", "write"));
    for (raftkit::u32 each = 0; each < failed_logins::failures_max; ++each)
        here.connect("app", "wrong");
    here.finish_password_checks();
    for (client_auth& each : here.all) each.on_disconnect();
    const client_auth& guess = here.connect("app", "wrong");
    for (std::size_t each = 1; each < unauthenticated_slots::count_max; ++each) here.connect();
    CHECK_FALSE(here.slots.can_admit(raftkit::instant{}));
    here.run_loop_once();
    CHECK(guess.is_checking_password());
    CHECK(here.slots.can_admit(raftkit::instant{}));
}

TEST_CASE("a correct password is remembered even if its client is evicted during the hash") {
    login_fixture here(users_file_line("app", "right", "write"));
    client_auth& evicted = here.connect("app", "right");
    // This iteration completes the cache lookup (a quick hash) and starts the full password hash.
    here.run_loop_once();
    evicted.on_disconnect();
    here.run_loop_once();
    const client_auth& again = here.connect("app", "right");
    CHECK(here.finish_password_checks() == 1);
    CHECK(again.current_role() == role::write);
    CHECK(here.passwords.failures == 0);
}

TEST_CASE("a host counts as guessing from its eighth wrong password until it is quiet for 60 s") {
    failed_logins known;
    const raftkit::instant begin = raftkit::instant{} + seconds(100);
    for (raftkit::u32 each = 0; each < failed_logins::failures_max; ++each) {
        CHECK_FALSE(known.is_guessing("a", begin));
        known.record_failure("a", begin);
    }
    CHECK(known.is_guessing("a", begin + seconds(59)));
    CHECK_FALSE(known.is_guessing("b", begin));
    CHECK_FALSE(known.is_guessing("a", begin + seconds(60)));
    known.record_failure("a", begin + seconds(60));
    CHECK_FALSE(known.is_guessing("a", begin + seconds(60)));
}

TEST_CASE("a stream of failing logins does not starve a first login, and the failures count") {
    login_fixture here(users_file_line("app", "right", "write"));
    const client_auth& first = here.connect("app", "right");
    for (int turns = 0; first.is_checking_password(); ++turns) {
        REQUIRE(turns < 2000);
        for (int each = 0; each < 2; ++each) here.connect("x", "y");
        here.run_loop_once();
    }
    CHECK(first.current_role() == role::write);
    for (client_auth& each : here.all) each.on_disconnect();
    here.connect("app", "right");
    CHECK(here.passwords.failures > 0);
}

TEST_CASE("a changed password is rejected at once, and its connections lose their user") {
    const std::string stays = users_file_line("ops", "same", "admin");
    login_fixture here(users_file_line("app", "old", "write") + stays);
    const client_auth &app = here.connect("app", "old"), &ops = here.connect("ops", "same");
    here.finish_password_checks();
    here.connect("app", "old");  // this login is pending during the change
    here.load_users(users_file_line("app", "new", "write") + stays);
    here.finish_password_checks();
    CHECK(here.said == "app+ops+app-");
    CHECK_FALSE(app.is_user_still_valid());
    CHECK(ops.is_user_still_valid());
}

TEST_CASE("each HTTP request gets the role of its own Authorization header") {
    login_fixture here(users_file_line("ci", "0f", "read"));
    client_auth& who = here.connect();
    CHECK_FALSE(who.log_in_with_header("Bearer ci.0f", [] {}));
    here.finish_password_checks();
    CHECK((who.log_in_with_header("", [] {}) && who.current_role() == role::none));
    CHECK_FALSE(who.log_in_with_header("Bearer ci.0e", [] {}));
    here.finish_password_checks();
    CHECK(who.current_role() == role::none);
    CHECK((who.log_in_with_header("Bearer ci.0f", [] {}) && who.current_role() == role::read));
}

TEST_CASE("an unauthenticated connection is evicted after its grace period, or closed after 10 s") {
    unauthenticated_slots among;
    const raftkit::instant begin = raftkit::instant{} + seconds(100);
    std::vector<unauthenticated_slots::slot> places(unauthenticated_slots::count_max);
    std::vector<std::size_t> ended;
    for (std::size_t at = 0; at < places.size(); ++at)
        places[at].acquire(among, begin, [&, at] { ended.push_back(at); });
    CHECK_FALSE(among.can_admit(begin + raftkit::milliseconds(999)));
    places[0].checking_password = places[7].failed = true;
    among.evict_if_full(begin);
    among.evict_if_full(begin +
                        seconds(1));  // A connection slot is free, so no connection is closed.
    places[7].acquire(among, begin + seconds(1), [] {});
    among.evict_if_full(begin + seconds(1));
    CHECK(ended == std::vector<std::size_t>{7, 1});
    among.evict_expired(begin + seconds(10));
    CHECK(ended.size() == unauthenticated_slots::count_max);
    CHECK(places[7].is_held());
}

}  // namespace logins_test
