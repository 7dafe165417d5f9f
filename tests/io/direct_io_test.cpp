#include <raftkit/io/detail/direct_io.hpp>
#include <raftkit/io/detail/file_system_kind.hpp>

#include <doctest/doctest.h>

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <vector>

using namespace raftkit;

TEST_CASE("copy_for_device copies exactly the given bytes at every alignment") {
    raftkit::detail::direct_buffer buffer;
    REQUIRE(buffer.allocate(64u << 10));
    const mutable_byte_span to = buffer.bytes();
    CHECK(reinterpret_cast<std::uintptr_t>(to.data()) % 4096 == 0);
    std::vector<std::byte> from(30'000);
    for (std::size_t at = 0; at < from.size(); ++at) from[at] = std::byte(1 + at % 251);
    for (const std::size_t size : {0U, 1U, 8191U, 8192U, 8193U, 20'007U}) {
        for (std::size_t at = 0; at < 66; ++at) {
            std::fill(to.begin(), to.end(), std::byte{});
            const byte_span piece = byte_span(from).subspan(at / 2, size);
            raftkit::detail::copy_for_device(to.data() + at, piece);
            CHECK(std::equal(piece.begin(), piece.end(), to.data() + at));
            CHECK(static_cast<std::size_t>(std::count(to.begin(), to.end(), std::byte{})) ==
                  to.size() - size);
        }
    }
}

TEST_CASE("a forked child sees a zeroed huge-page buffer instead of sharing its pages") {
    raftkit::detail::direct_buffer buffer;
    if (!buffer.allocate_huge()) {  // a system without huge pages
        CHECK(buffer.bytes().empty());
        return;
    }
    CHECK(reinterpret_cast<std::uintptr_t>(buffer.bytes().data()) % (2U << 20) == 0);
    buffer.bytes().back() = std::byte{7};
    const pid_t child = ::fork();
    if (child == 0) ::_exit(static_cast<int>(buffer.bytes().back()));
    int status = -1;
    REQUIRE(::waitpid(child, &status, 0) == child);
    CHECK(status == 0);
    CHECK(buffer.bytes().back() == std::byte{7});
}

TEST_CASE("direct writes are not used for a virtual file system or a missing path") {
    CHECK_FALSE(raftkit::detail::suits_direct_writes("/proc"));
    CHECK_FALSE(raftkit::detail::suits_direct_writes("/no/such/place"));
}
