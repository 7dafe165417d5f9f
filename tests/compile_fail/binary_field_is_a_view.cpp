// expect: raftkit: typed::binary cannot serialize this type; use numbers, enums, strings,
#include <raftkit/typed/binary.hpp>

struct rename_user {
#ifdef FIXED
    std::string name;
#else
    std::string_view name;
#endif
};

bool decode_value(raftkit::byte_span bytes, rename_user& value) {
    return raftkit::typed::binary::decode(bytes, value) && raftkit::typed::binary::size(value) != 0;
}
