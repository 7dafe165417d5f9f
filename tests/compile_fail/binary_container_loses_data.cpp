// warning: raftkit: typed::binary does not store the capacity of a circular buffer
// warning: raftkit: typed::binary stores only the elements of a class that derives
#include <raftkit/typed/binary.hpp>

template <class T, class Allocator = std::allocator<T>>
struct history : std::vector<T, Allocator> {
#ifndef FIXED
    void set_capacity(std::size_t);
    std::size_t limit = 0;
#endif
};
auto bytes = raftkit::typed::binary::size(std::vector<history<int>>());
