#include <raftkit/base/error_text.hpp>

#include <errno.h>

#include <string>

#include <doctest/doctest.h>

#include <raftkit/core/options.hpp>

using namespace raftkit;

namespace {

bool has(const std::string& text, std::string_view part) { return text.find(part) != text.npos; }

}  // namespace

// An application that predates the library's to_string(error) may define its own.
namespace own {
struct plain {
    static std::string of(const error& why);
};
std::string to_string(const error&) { return "mine"; }
std::string plain::of(const error& why) { return to_string(why); }
}  // namespace own

namespace own_template {
template <class T>
std::string to_string(const T&) {
    return "mine for all";
}
std::string of(const error& why) { return to_string(why); }
}  // namespace own_template

TEST_CASE("to_string: an application's own overload is preferred, even if it is a template") {
    const error why{errc::busy};
    CHECK(own::plain::of(why) == "mine");
    CHECK(own_template::of(why) == "mine for all");
    using std::to_string;
    CHECK(to_string(why) == "the node is busy, and nothing was executed. Try again in a moment");
    CHECK(to_string(7) == "7");
}

TEST_CASE("to_string: every code has a distinct message that contains no identifier") {
    std::string all = "\n";
    for (int number = 0; number <= static_cast<int>(errc::unauthentic); ++number) {
        const std::string text = to_string(error{static_cast<errc>(number)});
        CAPTURE(text);
        CHECK(text.size() > 7);
        CHECK_FALSE(has(text, "_"));
        CHECK_FALSE(has(all, "\n" + text + "\n"));
        all += text + "\n";
    }
    CHECK(to_string(error{static_cast<errc>(999)}) == "an unknown error");
}

TEST_CASE("to_string: a message names the file, the cause and the remedy") {
    const error why = detail::about({errc::io, EACCES, "io/files.open"}, "/srv/node-1/wal-1.log");
    CHECK(to_string(why) ==
          "can't open /srv/node-1/wal-1.log: Permission denied. Grant access to the user that "
          "runs this process");
    CHECK(to_string(error{errc::not_leader, 0, "core.propose", 3}) ==
          "this node is not the leader. Send the request to the leader, node 3");
    CHECK(to_string(error{errc::invalid_option, 0, "entries.count: at least 1"}) ==
          "invalid option or argument: entries.count must be at least 1");
    const error torn = detail::about_numbered({errc::corrupt, 0, "wal: a torn frame", 512}, "w-1");
    CHECK(to_string(torn).starts_with("corruption detected in w-1: a torn frame. "));
    CHECK(to_string(error{errc::corrupt, 0, "my file: bad header"}) ==
          to_string(error{errc::corrupt, 0, "wal: my file: bad header"}));
}

TEST_CASE("to_string: an error about an option shows the offending values") {
    core::options options;
    options.election_timeout_min = seconds(3);
    options.election_timeout_max = milliseconds(1500);
    const error why = options.validate().why();
    CHECK(std::string_view(why.where) ==
          "election_timeout_max: above election_timeout_min, at most 10 min");
    const std::string text =
        "invalid option or argument: election_timeout_max (1500 ms) must be above "
        "election_timeout_min (3 s) and at most 10 minutes";
    CHECK(to_string(why) == text);

    // A later failure of the same check does not change the message of the earlier one.
    options.election_timeout_max = duration{-7};
    CHECK(has(to_string(options.validate().why()), "election_timeout_max (-7 ns) must"));
    CHECK(to_string(why) == text);

    const auto& errors = detail::option_errors;
    CHECK(has(to_string(errors.file_mode.with({0666, detail::option_value::octal})), " (0666) "));
    CHECK(has(to_string(errors.object_prefix.with(std::string("a@#%"))), " (\"a@#%\") "));
    CHECK(has(to_string(errors.object_prefix.with(std::string(600, 'a'))), "a...\") "));
    CHECK(to_string(errors.bootstrap_level.with(2)).ends_with("feature level 1, not 2"));
}

TEST_CASE("to_string: a definition applies to its whole `where`, which may end with details") {
    const std::string where = detail::core_errors.log_term_newer.where;
    const auto text_of = [](const std::string& of) {
        return to_string(error{errc::corrupt, 0, of.c_str()});
    };
    CHECK(has(text_of(where), "a newer term than the snapshot at the snapshot's index. "));
    CHECK(
        has(text_of(where + " (index 7)"), "than the snapshot at the snapshot's index (index 7)"));
    CHECK_FALSE(has(text_of(where + "es"), "than the snapshot"));
}

TEST_CASE("an error finds its own subject or none, but never that of another error") {
    const error open{errc::not_found, ENOENT, "io/files.open"};
    const error first = detail::about(open, "first"), second = detail::about(open, "second");
    CHECK(detail::number_in(first) == 0);
    CHECK(detail::subject_of(first) == "first");
    CHECK(detail::subject_of(second) == "second");
    CHECK(detail::subject_of(open) == "");
    CHECK(to_string(open) == "can't open a file: No such file or directory. Check the path");
    // Recording the same failure for the same file name again reuses the entry in the table of
    // error subjects.
    CHECK(detail::about(open, "first").detail == first.detail);

    // An error whose `detail` is a file offset keeps that offset. If two files fail at the same
    // offset, the library cannot tell which file the error is about.
    const error read{errc::io, EIO, "io/files.read_at", 4096};
    CHECK(detail::about_numbered(read, "left").detail == 4096);
    CHECK(detail::subject_of(read) == "left");
    CHECK(has(to_string(read), "can't read left at offset 4096: "));
    (void)detail::about_numbered(read, "right");
    CHECK(detail::subject_of(read) == "");
    CHECK(has(to_string(read), "can't read a file at offset 4096: "));
    const error header{errc::io, EIO, "io/files.read_at", 512};
    for (const char* path : {"/srv/wal-10.log", "/srv/wal-11.log", "/srv/wal-2.log"})
        (void)detail::about_numbered(header, path);
    CHECK(detail::subject_of(header) == "");
    CHECK(has(to_string(header), "can't read /srv/wal-* at offset 512: "));

    const std::string longer = std::string(500, 'a') + "/end";
    CHECK(detail::subject_of(detail::about(open, longer)) ==
          longer.substr(longer.size() - detail::subject_bytes_max));

    // The table of error subjects (such as file names) is bounded. Newer subjects replace the
    // oldest, so the error `first` no longer has one.
    for (std::size_t k = 0; k < detail::subjects_kept; ++k)
        (void)detail::about(open, std::to_string(k));
    CHECK(detail::subject_of(first) == "");
}
