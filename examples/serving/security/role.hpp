#pragma once
// The permissions of a user. Each role includes the permissions of the roles before it.

namespace serving {

enum class role : unsigned char { none, read, write, admin };

constexpr const char* name_of(role which) {
    constexpr const char* names[] = {"none", "read", "write", "admin"};
    return names[static_cast<int>(which)];
}

}  // namespace serving
