// expect: raftkit: typed::binary needs a struct with at most 32 fields, and without base classes
#include <raftkit/typed/binary.hpp>

struct header {
    int sender;
};
#ifdef FIXED
struct greeting {
    header from;
#else
struct greeting : header {
#endif
    int count;
};

bool decode_value(raftkit::byte_span bytes, greeting& value) {
    return raftkit::typed::binary::decode(bytes, value) && raftkit::typed::binary::size(value) != 0;
}
