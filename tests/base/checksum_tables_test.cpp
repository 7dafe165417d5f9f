// Compares the CRC tables with a bit-by-bit computation over appended zeros.
#include <raftkit/base/detail/checksum_tables.hpp>

#include <doctest/doctest.h>

#include <raftkit/base/detail/checksum_shift.hpp>

using namespace raftkit;

namespace {

u32 after_zero_bits(u32 sum, u32 bits) {
    for (; bits > 0; --bits) sum = (sum >> 1) ^ ((sum & 1) != 0 ? 0x82f63b78u : 0u);
    return sum;
}

}  // namespace

TEST_CASE("every entry of the CRC tables matches its definition") {
    for (u32 byte = 0; byte < 256; ++byte) {
        for (u32 zeros = 0; zeros < 8; ++zeros)
            REQUIRE(detail::crc_bytes_table[zeros][byte] == after_zero_bits(byte, 8 + 8 * zeros));
        for (u32 place = 0; place < 4; ++place) {
            REQUIRE(detail::crc_stream_shift[place][byte] ==
                    after_zero_bits(byte << (8 * place), 8 * 1024));
        }
    }
}
