// expect: raftkit: typed::binary cannot decode a const field
#include <raftkit/typed/binary.hpp>

struct order {
#ifdef FIXED
    int count;
#else
    const int count;
#endif
};

raftkit::result<void> decode_value(raftkit::byte_span bytes, order& value) {
    return raftkit::typed::binary::decode(bytes, value);
}
