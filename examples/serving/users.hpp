#pragma once
// Who may log in: a file with a line NAME:HASH:ROLE a user. Hashes are those of crypt(5), so that
// mkpasswd and htpasswd -B make them, too. No message repeats a line: it may have a password in it.

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <raftkit/server_tools.hpp>

#include "role.hpp"

namespace serving {

using raftkit::server_tools::secret;

struct user {
    std::string name, hash;
    role may = role::none;
    bool operator==(const user&) const = default;
};

class users {
public:
    static constexpr std::size_t file_bytes_max = 4u << 20, password_bytes_max = 511;

    // Why not, or nothing.
    [[nodiscard]] std::string read(std::string_view text);

    const user* find(std::string_view name) const;
    // Whose hash is computed for a name that nobody has: always the same one's. Requires: read.
    const user& stand_in_for(std::string_view name) const;
    std::size_t size() const { return all_.size(); }
    raftkit::u32 digest() const { return digest_; }  // the same on nodes with the same users

private:
    std::map<std::string, user, std::less<>> all_;
    raftkit::u32 digest_ = 0;
};

// NAME:ROLE without a hash. Why not, or nothing.
std::string read_name_and_role(std::string_view name, std::string_view role_name, user& into);

// Slow on purpose. `setting`: a hash, or what new_setting() made. Empty: no hash can be made of it.
std::string hash_of(const secret& password, const std::string& setting);
enum class hash_cost { slow, quick };  // quick: for what nobody can guess, or is never stored
std::string new_setting(hash_cost cost);

struct login {
    std::string name;
    secret password;
};
// Of the header Authorization: Basic (RFC 7617), or Bearer NAME.SECRET.
std::optional<login> login_in(std::string_view header);

}  // namespace serving
