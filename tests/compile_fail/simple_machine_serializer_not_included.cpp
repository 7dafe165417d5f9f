// expect: raftkit: a state machine with a `serializer` needs #include <raftkit/typed_commands.hpp>
#include <raftkit/node/simple_machine.hpp>
#include <raftkit/typed/binary.hpp>
#ifdef FIXED
#include <raftkit/typed_commands.hpp>
#endif

struct number {
    using serializer = raftkit::typed::binary;
    void apply(std::string_view) {}
    int snapshot() const { return 0; }
    void restore(int) {}
};
raftkit::simple_adapter<number> made;
