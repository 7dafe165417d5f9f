#pragma once
// The users file, which has one NAME:HASH:ROLE line per user. The hashes have the format of
// crypt(5), so mkpasswd and `htpasswd -B` can generate them too. Error messages never quote a line,
// because it might contain a password.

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
    role granted_role = role::none;
    bool operator==(const user&) const = default;
};

class users {
public:
    static constexpr std::size_t file_bytes_max = 4u << 20, password_bytes_max = 511;

    /// Parses the text of a users file. Returns an error message or "".
    [[nodiscard]] std::string parse(std::string_view text);

    const user* find(std::string_view name) const;
    /// Returns the user whose hash settings are used for the unknown name `name`. The same name
    /// always gives the same user. Requires a successful parse().
    const user& decoy_user_for(std::string_view name) const;
    std::size_t size() const { return by_name_.size(); }
    /// Returns a checksum that is equal on nodes with the same users.
    raftkit::u32 digest() const { return digest_; }

private:
    std::map<std::string, user, std::less<>> by_name_;
    raftkit::u32 digest_ = 0;
};

/// Validates a name and a role, and stores them in `into`. Returns an error message or "".
std::string parse_name_and_role(std::string_view name, std::string_view role_name, user& into);

/// Hashes a password, which is slow by design. `setting` is an existing hash or a result of
/// new_hash_setting(). Returns "" if the password cannot be hashed.
std::string hash_password(const secret& password, const std::string& setting);
/// How expensive a password hash is to compute. Use `quick` only for a secret that cannot be
/// guessed, or for a hash that is never written to a file.
enum class hash_cost { slow, quick };
std::string new_hash_setting(hash_cost cost);

struct login {
    std::string name;
    secret password;
};
/// Parses the value of an Authorization header: Basic (RFC 7617), or Bearer NAME.SECRET.
std::optional<login> parse_authorization(std::string_view header);

}  // namespace serving
