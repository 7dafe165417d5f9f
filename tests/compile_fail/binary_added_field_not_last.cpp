// expect: raftkit: typed::added fields must come last in their struct
#include <raftkit/typed/binary.hpp>

struct order {
    raftkit::typed::added<1, int> priority;
#ifdef FIXED
    raftkit::typed::added<2, int> count;
#else
    int count;
#endif
};

bool decode_value(raftkit::byte_span bytes, order& value) {
    return raftkit::typed::binary::decode(bytes, value) && raftkit::typed::binary::size(value) != 0;
}
