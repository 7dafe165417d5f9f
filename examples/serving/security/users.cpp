#include "users.hpp"

#include <crypt.h>
#include <strings.h>

#include <array>
#include <iterator>
#include <memory>

#include <raftkit/base/checksum.hpp>
#include <raftkit/server_tools.hpp>

namespace serving {

namespace {

using raftkit::server_tools::trimmed;

constexpr std::string_view hash_alphabet =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789./$=";

// Returns whether `text` is a complete crypt(5) hash. A truncated hash would match no password. A
// shell truncates a hash inside double quotes, where it expands $y$j9T$ as variables.
bool is_hash(const std::string& text) {
    constexpr std::pair<std::string_view, std::size_t> kinds[] = {
        {"$y$", 43},  {"$gy$", 43}, {"$7$", 43}, {"$2a$", 53},
        {"$2b$", 53}, {"$2y$", 53}, {"$5$", 43}, {"$6$", 86}};
    if (text.size() >= CRYPT_OUTPUT_SIZE || text.find_first_not_of(hash_alphabet) != text.npos)
        return false;
    for (const auto& [prefix, checksum_length] : kinds) {
        if (text.starts_with(prefix) && text.size() - text.rfind('$') - 1 == checksum_length)
            return text.rfind('$') > prefix.size() &&
                   crypt_checksalt(text.c_str()) != CRYPT_SALT_INVALID;
    }
    return false;
}

std::string parse_user_line(std::string_view line, user& into) {
    const std::size_t first = line.find(':'), last = line.rfind(':');
    if (first == line.npos) return "expected NAME:HASH:ROLE, as printed by --new-user NAME:ROLE";
    if (first == last) {
        return "a part of NAME:HASH:ROLE is missing. If the line comes from htpasswd, append "
               ":read, :write or :admin";
    }
    std::string why = parse_name_and_role(line.substr(0, first), line.substr(last + 1), into);
    if (!why.empty()) return why;
    into.hash = trimmed(line.substr(first + 1, last - first - 1));
    if (is_hash(into.hash)) return {};
    return "HASH is not a complete yescrypt, bcrypt or SHA-crypt hash (a shell expands $ inside "
           "double quotes): generate the line with --new-user NAME:ROLE";
}

raftkit::u64 digest_of(std::string_view text) {
    raftkit::digest128_builder digest;
    digest.update(raftkit::as_bytes(text));
    return digest.finish()[0];
}

std::optional<secret> from_base64(std::string_view text) {
    constexpr std::string_view alphabet =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    secret out = secret::with_room(text.size());
    unsigned bits = 0, count = 0;
    for (const char each : text.substr(0, text.find_last_not_of('=') + 1)) {
        const std::size_t value = alphabet.find(each);
        if (value == alphabet.npos) return std::nullopt;
        bits = (bits << 6 | static_cast<unsigned>(value)) & 0xffff;
        count += 6;
        if (count < 8) continue;
        count -= 8;
        const char byte = static_cast<char>(bits >> count & 0xff);
        out.add({&byte, 1});
    }
    return out;
}

}  // namespace

std::string parse_name_and_role(std::string_view name, std::string_view role_name, user& into) {
    into.name = trimmed(name);
    constexpr std::string_view alphabet =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-_@";
    if (into.name.empty() || into.name.size() > 64 ||
        into.name.find_first_not_of(alphabet) != name.npos)
        return "a user name must consist of 1 to 64 of these characters: A-Z a-z 0-9 . - _ @";
    for (const role each : {role::read, role::write, role::admin}) {
        into.granted_role = each;
        if (::strcasecmp(std::string(trimmed(role_name)).c_str(), name_of(each)) == 0) return {};
    }
    return "expected a role after the last colon: read, write or admin";
}

std::string users::parse(std::string_view text) {
    if (text.find('\0') != text.npos) return "the file is UTF-16 or is not text: save it as UTF-8";
    for (int number = 1; !text.empty(); ++number) {
        const std::string_view line = raftkit::server_tools::take_entry(text);
        if (line.empty()) continue;
        user next;
        std::string why = parse_user_line(line, next);
        if (why.empty() && !by_name_.emplace(next.name, next).second)
            why = "the user " + next.name + " appears twice: remove one of the lines";
        if (!why.empty()) return "line " + std::to_string(number) + ": " + why;
    }
    std::string canonical;
    for (const auto& [name, each] : by_name_)
        canonical += name + ":" + each.hash + ":" + name_of(each.granted_role) + "\n";
    digest_ = static_cast<raftkit::u32>(digest_of(canonical));
    return by_name_.empty()
               ? "the file contains no users: add a line printed by --new-user NAME:ROLE"
               : "";
}

const user* users::find(std::string_view name) const {
    const auto found = by_name_.find(name);
    return found != by_name_.end() ? &found->second : nullptr;
}

// The users' hashes differ in cost. The password for an unknown name is hashed with the settings of
// a real user, so that the response time does not reveal which names exist.
const user& users::decoy_user_for(std::string_view name) const {
    const raftkit::u64 pick = digest_of(by_name_.begin()->second.hash + std::string(name));
    return std::next(by_name_.begin(), static_cast<std::ptrdiff_t>(pick % by_name_.size()))->second;
}

std::string hash_password(const secret& password, const std::string& setting) {
    const std::string_view text = password.reveal();
    // Reject a password with a zero byte. crypt would ignore the rest, and so accept every password
    // with the same prefix.
    if (text.size() > users::password_bytes_max || text.find('\0') != text.npos) return {};
    const auto work = std::make_unique<crypt_data>();
    const char* const out = crypt_rn(text.data(), setting.c_str(), work.get(), sizeof *work);
    std::string hash = out != nullptr ? out : "";
    raftkit::server_tools::wipe(work.get(), sizeof *work);
    return hash;
}

std::string new_hash_setting(hash_cost cost) {
    std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> buffer{};
    const bool slow = cost == hash_cost::slow;
    const char* const out = crypt_gensalt_rn(slow ? "$y$" : "$5$", slow ? 0 : 1000, nullptr, 0,
                                             buffer.data(), buffer.size());
    return out != nullptr ? out : "";
}

std::optional<login> parse_authorization(std::string_view header) {
    header = trimmed(header);
    const std::string scheme(header.substr(0, std::min<std::size_t>(header.find(' '), 8)));
    const std::string_view rest = trimmed(header.substr(scheme.size()));
    if (::strcasecmp(scheme.c_str(), "bearer") == 0) {
        const std::size_t dot = rest.rfind('.');
        if (dot == rest.npos) return std::nullopt;
        return login{std::string(rest.substr(0, dot)), secret(rest.substr(dot + 1))};
    }
    if (::strcasecmp(scheme.c_str(), "basic") != 0) return std::nullopt;
    const std::optional<secret> both = from_base64(rest);
    const std::size_t colon = both ? both->reveal().find(':') : rest.npos;
    if (colon == rest.npos) return std::nullopt;
    return login{std::string(both->reveal().substr(0, colon)),
                 secret(both->reveal().substr(colon + 1))};
}

}  // namespace serving
