// expect: raftkit: typed::binary needs a container's element to be at most 1024 times
#include <raftkit/typed/binary.hpp>

#include <array>
#include <optional>
#include <vector>

#ifdef FIXED
using container = std::vector<std::optional<std::array<char, 1023>>>;
#else
using container = std::vector<std::optional<std::array<char, 1024>>>;
#endif

raftkit::result<void> decode_value(raftkit::byte_span bytes, container& value) {
    return raftkit::typed::binary::decode(bytes, value);
}
