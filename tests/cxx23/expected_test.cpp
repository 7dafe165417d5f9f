// Compiled as C++23.

#include <raftkit/base/result.hpp>

#include <cstdio>
#include <memory>

#include <doctest/doctest.h>

using namespace raftkit;

TEST_CASE("a result converts to std::expected") {
#if defined(__cpp_lib_expected)
    const result<bool> no(false);
    const std::expected<bool, error> copied = no;
    CHECK(copied.value() == false);
    const std::expected<std::unique_ptr<int>, error> moved =
        result<std::unique_ptr<int>>(std::make_unique<int>(4));
    CHECK(**moved == 4);
    const std::expected<int, error> failed = result<int>(error{errc::busy});
    CHECK(failed.error().code == errc::busy);
    const std::expected<void, error> done = result<void>(),
                                     stopped = result<void>(error{errc::stopped});
    CHECK(done.has_value());
    CHECK(stopped.error().code == errc::stopped);
#else
    std::puts("raftkit: not run: this standard library has no std::expected");
#endif
}
