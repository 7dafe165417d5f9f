#pragma once
// A small file that a program reads at its start and again when it may have changed: certificates,
// keys, users. One that is a pipe (/dev/fd/3) says what it has once, and that stays.

#include <string>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/detail/private_file.hpp>
#include <raftkit/io/detail/secret.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class kept_file {
public:
    // Blocks. Why not, in words that name `path`; empty: it was read.
    [[nodiscard]] std::string read(const std::string& path, readers who, std::size_t bytes_max) {
        if (once_) return {};
        secret all = secret::with_room(bytes_max + 1);
        const result<private_contents> got = read_private_file(path, all.room(), who);
        if (!got) return to_string(got.why());
        all.grew(got->bytes);
        if (got->bytes > bytes_max) {
            return path + " is larger than " + std::to_string(bytes_max >> 10) +
                   " KiB. Check that it is the right file";
        }
        text_ = secret(all.reveal());
        once_ = !got->repeatable;
        return {};
    }
    const secret& text() const noexcept { return text_; }

private:
    secret text_;
    bool once_ = false;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
