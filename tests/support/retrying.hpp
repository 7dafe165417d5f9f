#pragma once
// Repeats a call after the errors that a test names. Any other error fails the test.

#include <doctest/doctest.h>

#include <algorithm>
#include <initializer_list>

#include <raftkit/base/error_text.hpp>

#include <support/waiting.hpp>

namespace testing_support {

using error_codes = std::initializer_list<raftkit::errc>;

/// The errors of a command that an election or a leadership transfer has kept from being executed.
inline constexpr error_codes election_errors = {raftkit::errc::not_leader,
                                                raftkit::errc::leader_changed, raftkit::errc::busy};
/// The temporary errors of a membership change or of raise_level().
inline constexpr error_codes change_errors = {raftkit::errc::not_leader,
                                              raftkit::errc::leader_changed, raftkit::errc::busy,
                                              raftkit::errc::change_in_progress};

/// Returns whether `why` means success. Fails the test if it is an error that is not `allowed`.
inline bool succeeded(raftkit::error why, error_codes allowed) {
    if (why && std::ranges::find(allowed, why.code) == allowed.end())
        FAIL("unexpected error: " << to_string(why));
    return !why;
}

/// Repeats `call`, which returns a `result`, while it fails with an `allowed` error. Returns the
/// first other result, or the last one after `hang_timeout`.
template <class Call>
[[nodiscard]] auto retry_on(error_codes allowed, Call call) {
    auto last = call();
    (void)eventually([&] {
        if (std::ranges::find(allowed, last.why().code) == allowed.end()) return true;
        last = call();
        return false;
    });
    return last;
}

}  // namespace testing_support
