#pragma once
// What a user may do. Each role has all that the one before it has.

namespace serving {

enum class role : unsigned char { none, read, write, admin };

constexpr const char* name_of(role which) {
    constexpr const char* names[] = {"none", "read", "write", "admin"};
    return names[static_cast<int>(which)];
}

}  // namespace serving
