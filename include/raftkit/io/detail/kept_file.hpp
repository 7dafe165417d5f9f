#pragma once
// The contents of a small file that an application reads at startup and reloads later, such as
// certificates, keys or user lists. A pipe (such as /dev/fd/3) is read only once, and later reloads
// keep its contents.

#include <string>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/detail/anchored_path.hpp>
#include <raftkit/io/detail/private_file.hpp>
#include <raftkit/io/detail/secret.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class kept_file {
public:
    // Reads the file, and blocks while doing so. Returns an error message that names `path`, or an
    // empty string on success. A relative path keeps its first meaning after chdir().
    [[nodiscard]] std::string read(const std::string& path, readers who, std::size_t bytes_max) {
        if (read_from_pipe_) return {};
        const std::string resolved = anchored_path<posix_files>(path);
        if (path != given_path_) {
            given_path_ = path;
            resolved_path_ = resolved;
        }
        secret all = secret::with_room(bytes_max + 1);
        const result<private_contents> got =
            read_private_file(resolved == resolved_path_ ? path : resolved_path_, all.room(), who);
        if (!got) return to_string(got.why());
        all.grew(got->bytes);
        if (got->bytes > bytes_max) {
            return path + " is larger than " + std::to_string(bytes_max >> 10) +
                   " KiB. Check that it is the right file";
        }
        text_ = secret(all.reveal());
        read_from_pipe_ = !got->repeatable;
        return {};
    }
    const secret& text() const noexcept { return text_; }

private:
    std::string given_path_, resolved_path_;
    secret text_;
    bool read_from_pipe_ = false;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
