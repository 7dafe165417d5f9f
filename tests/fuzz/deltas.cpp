// Fuzzes the reader of typed deltas.
#include "fuzz.hpp"

#include <typed/sample_deltas.hpp>

using namespace raftkit;

namespace {

void run_deltas(byte_span input) {
    const fuzz::exact_copy held(input);
    sample::cow_catalog cow;
    sample::standard_catalog standard;
    const error why = sample::read_chain(held.bytes(), cow);
    const error standard_why = sample::read_chain(held.bytes(), standard);
    FUZZ_PROPERTY(why.code == standard_why.code && why.detail == standard_why.detail);
    if (why) {
        FUZZ_PROPERTY(why.code == errc::incompatible && why.detail <= input.size());
    } else {
        FUZZ_PROPERTY(sample::encoded(cow) == sample::encoded(standard));
    }
}

std::vector<fuzz::seed> deltas_seeds() {
    sample::cow_catalog first, second;
    return {{"short", sample::random_chain(first, 1, 2)},
            {"long", sample::random_chain(second, 2, 5)}};
}

}  // namespace

extern "C" const fuzz::target deltas_target;
const fuzz::target deltas_target{"deltas", run_deltas, nullptr, deltas_seeds};
