// Fuzzes the blocks that byte_stream::adapter() reads from a custom network. The transport gets
// exactly the contents of the blocks, however the reads split them.
//
//   u8: bytes per read, or 0 for a full buffer | u8: KiB of padding after the stream | the stream
#include "fuzz.hpp"

#include <raftkit/transport/detail/byte_stream/channel.hpp>

using namespace raftkit;

namespace {

constexpr std::size_t block_bytes_max = 64U << 10;

struct replayed_network {
    struct connection {
        result<u64> read(mutable_byte_span into) {
            FUZZ_PROPERTY(!into.empty());
            const bool is_split = step != 0 && rest.size() > padding;
            const std::size_t count = std::min({rest.size(), into.size(), is_split ? step : ~0UL});
            std::copy_n(rest.begin(), count, into.begin());
            rest = rest.subspan(count);
            return u64{count};
        }
        static result<void> write(byte_span) { return {}; }
        static void close() noexcept {}

        byte_span rest;
        std::size_t step, padding;
    };
    static result<connection> dial(const std::string&) { return error{errc::io}; }
};

fuzz::bytes contents_of(byte_span stream) {
    fuzz::bytes contents;
    while (stream.size() >= 4 && load_le<u32>(stream.data()) <= block_bytes_max) {
        const std::size_t size = std::min<u64>(load_le<u32>(stream.data()), stream.size() - 4);
        fuzz::append(contents, stream.subspan(4, size));
        stream = stream.subspan(4 + size);
    }
    return contents;
}

void run_blocks(byte_span input) {
    if (input.size() < 2) return;
    const std::size_t step = load_le<u8>(input.data());
    const std::size_t padding = std::size_t{load_le<u8>(input.data() + 1)} << 10;
    fuzz::bytes stream(input.begin() + 2, input.end());
    stream.resize(stream.size() + padding, std::byte{'p'});

    replayed_network network;
    detail::stream_channel<replayed_network> channel(
        network, seconds(60), {}, replayed_network::connection{stream, step, padding});
    const result<tcp_socket> socket = channel.start();
    FUZZ_PROPERTY(socket);
    fuzz::bytes received, part(4096);
    for (;;) {
        FUZZ_PROPERTY(detail::wait_for_input(*socket, seconds(60)));
        const result<u64> got = receive_some(*socket, part);
        if (!got && got.why().code != errc::busy) break;
        if (got) fuzz::append(received, byte_span(part).first(*got));
    }
    FUZZ_PROPERTY(received == contents_of(stream));
}

std::vector<fuzz::seed> blocks_seeds() {
    using namespace std::string_view_literals;
    return {{"split_headers", fuzz::bytes_of("\3\0\5\0\0\0first\0\0\0\0\6\0\0\0second"sv)},
            {"end", fuzz::bytes_of("\0\0\4\0\0\0last\xff\xff\xff\xffignored"sv)},
            {"largest", fuzz::bytes_of("\0\x41\0\0\1\0"sv)}};
}

}  // namespace

extern "C" const fuzz::target blocks_target;
const fuzz::target blocks_target{"blocks", run_blocks, nullptr, blocks_seeds};
