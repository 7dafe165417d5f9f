// expect: raftkit: the state machine's `snapshot` returns a type Copy other than std::string, so
// expect: the state machine needs `using serializer = typed::binary` or
// expect: `static result<void> write(const Copy&, byte_sink&)`; see
// expect: docs/guides/state-machines.md
#include <raftkit/node/simple_machine.hpp>

struct numbers {
    std::vector<int> all;
    void apply(std::string_view) {}
    std::vector<int> snapshot() const { return all; }
    void restore(std::vector<int>&& copy) { all = std::move(copy); }
    static raftkit::result<std::vector<int>> read(raftkit::byte_source&);
#ifdef FIXED
    static raftkit::result<void> write(const std::vector<int>&, raftkit::byte_sink&);
#endif
};
raftkit::simple_adapter<numbers> made;
