// Fuzzes the decoder of typed::binary.
#include "fuzz.hpp"

#include <raftkit/typed/binary.hpp>

#include <typed/sample_values.hpp>

using namespace raftkit;

namespace {

template <class T>
void decode_as(byte_span input) {
    T value{};
    const result<void> decoded = typed::binary::decode(input, value);
    if (decoded) {
        FUZZ_PROPERTY(fuzz::same(sample::encoded(value), input));
        FUZZ_PROPERTY(typed::binary::check(value));
    } else {
        FUZZ_PROPERTY(decoded.error().code == errc::incompatible);
        FUZZ_PROPERTY(decoded.error().detail <= input.size());
    }
}

void run_binary(byte_span input) {
    const fuzz::exact_copy held(input);
    decode_as<sample::everything>(held.bytes());
    decode_as<sample::tree>(held.bytes());
}

std::vector<fuzz::seed> binary_seeds() {
    return {{"defaults", sample::encoded(sample::everything{})},
            {"generated", sample::encoded(sample::generator(1).next())},
            {"tree", sample::encoded(sample::generator(2).next().root)}};
}

}  // namespace

extern "C" const fuzz::target binary_target;
const fuzz::target binary_target{"binary", run_binary, nullptr, binary_seeds};
