// The entry points of libFuzzer. One program contains all targets, and the environment variable
// RAFTKIT_FUZZ_TARGET selects one.
#include "targets.hpp"

#include <cstddef>
#include <cstdint>

namespace {

const fuzz::target& find_selected_target() {
    const char* name = std::getenv("RAFTKIT_FUZZ_TARGET");
    for (const fuzz::target* each : fuzz::targets) {
        if (name != nullptr && std::strcmp(name, each->name) == 0) return *each;
    }
    std::fputs("fuzz: set RAFTKIT_FUZZ_TARGET to one of:", stderr);
    for (const fuzz::target* each : fuzz::targets) std::fprintf(stderr, " %s", each->name);
    std::fputs("\n", stderr);
    std::_Exit(2);
}

const fuzz::target& selected_target() {
    static const fuzz::target& selected = find_selected_target();
    return selected;
}

}  // namespace

// NOLINTBEGIN(readability-identifier-naming): libFuzzer defines these names.
extern "C" std::size_t LLVMFuzzerMutate(std::uint8_t* data, std::size_t size, std::size_t max);

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    selected_target().run({reinterpret_cast<const std::byte*>(data), size});
    return 0;
}

// Mutates an input and then corrects its checksums. One mutation in eight keeps the wrong
// checksums, so that the code that rejects them is fuzzed too.
extern "C" std::size_t LLVMFuzzerCustomMutator(std::uint8_t* data, std::size_t size,
                                               std::size_t max, unsigned seed) {
    const std::size_t made = LLVMFuzzerMutate(data, size, max);
    if (selected_target().reseal != nullptr && seed % 8 != 0) {
        selected_target().reseal({reinterpret_cast<std::byte*>(data), made});
    }
    return made;
}
// NOLINTEND(readability-identifier-naming)
