// Fuzzes authentication. Each input is parsed as a users file, as an Authorization header and as
// requests from an unauthenticated client.
#include "fuzz.hpp"

#include <kvd/resp.hpp>
#include <serving/security/users.hpp>

namespace {

void as_users_file(std::string_view text) {
    serving::users plain, edited;
    const std::string why = plain.parse(text);
    FUZZ_PROPERTY(why.size() < 300 && why.find("$y$j") == why.npos);
    if (!why.empty()) return;
    FUZZ_PROPERTY(edited.parse("\xef\xbb\xbf# ours\r\n" + std::string(text) + " \r\n").empty());
    FUZZ_PROPERTY(plain.size() != 0 && plain.digest() == edited.digest());
    const serving::user& some = plain.decoy_user_for(text);
    FUZZ_PROPERTY(plain.find(some.name) == &some && some.granted_role != serving::role::none);
}

void as_header(std::string_view text) {
    if (const auto found = serving::parse_authorization(text))
        FUZZ_PROPERTY(found->name.size() + found->password.reveal().size() < text.size());
}

void as_unauthenticated_client(std::string_view text) {
    kvd::request_parser stranger(5u << 20), known(5u << 20);
    stranger.for_stranger = true;
    stranger.add(text);
    known.add(text);
    for (;;) {
        const auto step = stranger.next();
        if (stranger.why().find("unauthenticated") != std::string::npos) return;
        FUZZ_PROPERTY(step == known.next());
        if (step != kvd::request_parser::step::request) break;
        FUZZ_PROPERTY(stranger.args() == known.args());
    }
    // Memory use depends on the bytes received, not on the sizes that the client claims.
    FUZZ_PROPERTY(stranger.memory() <= 4096 + 40 * text.size());
}

void run_logins(fuzz::byte_span input) {
    const fuzz::exact_copy held(input);
    as_users_file(held.text());
    as_header(held.text());
    as_unauthenticated_client(held.text());
}

std::vector<fuzz::seed> logins_seeds() {
    const std::string hash(43, 'h');
    return {
        {"users", fuzz::bytes_of("app:$y$j9T$salt$" + hash + ":write\nci:$5$rounds=1000$s$" + hash +
                                 ":read")},
        {"basic", fuzz::bytes_of("Basic YXBwOnNlY3JldA==")},
        {"bearer", fuzz::bytes_of("Bearer ci.0123abcd")},
        {"auth", fuzz::bytes_of("*3\r\n$4\r\nAUTH\r\n$3\r\napp\r\n$2\r\npw\r\n*1\r\n$16385\r\n")}};
}

}  // namespace

extern "C" const fuzz::target logins_target;
const fuzz::target logins_target{"logins", run_logins, nullptr, logins_seeds};
