// expect: raftkit: typed::binary needs an enum class, or an enum with a fixed underlying type
#include <raftkit/typed/binary.hpp>

#ifdef FIXED
enum color : int { red, green };
#else
enum color { red, green };
#endif

bool decode_value(raftkit::byte_span bytes, color& value) {
    return raftkit::typed::binary::decode(bytes, value) && raftkit::typed::binary::size(value) != 0;
}
