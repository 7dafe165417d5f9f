// Checks the format of typed deltas, and the images that write them.
#include <raftkit/typed/cow.hpp>
#include <raftkit/typed_commands.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <typed/sample_deltas.hpp>

using namespace raftkit;
using namespace std::string_literals;

namespace {

using byte_vector = std::vector<std::byte>;
using texts = typed::cow_map<u64, std::string>;

struct nothing {};
// The state lives outside, so that a test can change it without commands.
template <class State>
struct holder {
    using command_set = typed::commands<typed::id<1, nothing>>;
    void apply(const nothing&) {}
    State snapshot() const { return *state; }
    void restore(State&& saved) {
        *state = std::move(saved);
        if (after_restore != nullptr) after_restore(*state);
    }
    State* state;
    void (*after_restore)(State&) = nullptr;
};
template <class State>
using adapted = typed::adapter<holder<State>>;
static_assert(incremental_machine<adapted<texts>>);
static_assert(!incremental_machine<adapted<std::map<u64, std::string>>>);

struct next_schema : holder<u64> {
    static constexpr u32 schema = 1;
    static bool reads(u32 written) noexcept { return written <= schema; }
    using snapshot_schemas = typed::schemas<typed::state_in<0, std::map<u64, std::string>>>;
    using holder::restore;
    void restore(std::map<u64, std::string>&& old) { *state = old.size(); }
};

texts many_texts(u64 count, std::size_t length) {
    texts made;
    for (u64 key = 0; key < count; ++key) made.try_emplace(key, length, 'v');
    return made;
}

error append_image(byte_vector& chain, auto image) {
    for (byte_vector part(50'000);;) {
        const result<image_step> step = image->next(part);
        if (!step) return step.why();
        chain.insert(chain.end(), part.begin(), part.begin() + step->bytes);
        if (step->end) return {};
    }
}
bool is_delta_image(const auto& image) { return image->section().origin == section_origin::delta; }

// Returns the image that a node captures directly after the restore.
auto restore_chain(auto& machine, byte_span chain) {
    snapshot_meta meta;
    meta.schema = 0U;
    auto writer = machine.restore(meta).value();
    while (!chain.empty()) {
        const byte_span part = chain.first(std::min<std::size_t>(chain.size(), 70'001));
        chain = chain.subspan(part.size());
        REQUIRE(writer.write({0, 0, buffer::copy_of(part), chain.empty(), chain.empty()}));
    }
    writer.commit();
    (void)machine.capture();  // A wrapper may capture first.
    return machine.capture().value();
}

template <class T>
std::string delta_rejection(T base, const std::string& patch) {
    const std::string chain =
        std::string(as_text(sample::encoded(base))) + "\x89raftkit delta\1" + patch;
    const error why = sample::read_chain(as_bytes(chain), base);
    return why ? std::string(why.where).substr("typed/binary: "s.size()) : "accepted";
}

struct branching {
    typed::cow_map<u8, branching> children;
};
branching nested_branches(int depth) {
    branching made;
    for (int level = 0; level < depth; ++level) made = branching{{{u8{0}, made}}};
    return made;
}

}  // namespace

TEST_CASE("the bytes of a delta never change") {
    using inner = typed::cow_set<u8>;
    const std::pair<u8, std::optional<typed::cow_map<u8, inner>>> base{
        5, typed::cow_map<u8, inner>{{1, {}}, {2, {7}}, {3, {}}}};
    auto current = base;
    current.second->erase(1);
    current.second->update(2, [](inner& set) { set.insert(6); });
    current.second->try_emplace(4);
    byte_vector delta;
    sample::append_delta(delta, base, current);
    CHECK(std::string(as_text(delta)) ==
          "\x89raftkit delta\1\1\2\0\5\2\3\1\1\3\2\3\2\6\0\2\2\4\0\0\3"s);
}

TEST_CASE("a chain of random deltas restores copy-on-write and standard containers") {
    const texts large = many_texts(1500, 1);
    for (u64 seed = 0; seed < 60; ++seed) {
        CAPTURE(seed);
        sample::cow_catalog state, cow;
        sample::standard_catalog standard;
        if (seed % 3 == 0) state.shards[0] = large;
        const byte_vector chain = sample::random_chain(state, seed, 8);
        REQUIRE_FALSE(sample::read_chain(chain, cow));
        REQUIRE_FALSE(sample::read_chain(chain, standard));
        REQUIRE(sample::encoded(cow) == sample::encoded(state));
        REQUIRE(sample::encoded(standard) == sample::encoded(state));
    }
}

TEST_CASE("a delta after 1% of the keys changed is at most 3% of a full snapshot") {
    for (const std::size_t length : {1U, 100U}) {
        const typed::cow_map<int, texts> base{{0, many_texts(20'000, length)}};
        auto current = base;
        prng random(1);
        current.update(0, [&](texts& all) {
            for (int k = 0; k < 200; ++k)
                all.insert_or_assign(random.below(all.size()), std::string(length, 'w'));
        });
        byte_vector delta;
        sample::append_delta(delta, base, current);
        CHECK(delta.size() * 100 <= typed::binary::size(current) * 3);
    }
}

TEST_CASE("a delta that does not match its base is rejected") {
    const typed::cow_set<u8> set{1};
    CHECK(delta_rejection(set, "\3\1\1\0\0"s) == "accepted");
    CHECK(delta_rejection(set, "\3\1\1\0\0more"s) == "trailing bytes");
    CHECK(delta_rejection(set, "\3\1\1\0"s) == "truncated");
    for (const std::string& patch :
         {"\3\1\2\0\1"s, "\3\0\2"s, "\3\3\1"s, "\3\4\1"s, "\1\0"s, "\4"s})
        CHECK(delta_rejection(set, patch) == "invalid delta");
    CHECK(delta_rejection(std::optional<u8>(), "\2\0\1"s) == "invalid delta");
    CHECK(delta_rejection(std::pair<u8, u8>(), "\1\1\0\1"s) == "missing field");
    CHECK(delta_rejection(std::pair<u8, u8>(), "\1\3"s) == "unknown field");
}

TEST_CASE("the writer and the reader of a delta agree on the limit of nested patches") {
    const branching base = nested_branches(40), current = nested_branches(41);
    byte_vector chain = sample::encoded(base);
    sample::append_delta(chain, base, current);
    branching restored;
    REQUIRE_FALSE(sample::read_chain(chain, restored));
    CHECK(sample::encoded(restored) == sample::encoded(current));

    std::string too_deep;
    for (int level = 0; level < 33; ++level) too_deep += "\1\1\3\3\0"s;
    CHECK(delta_rejection(base, too_deep) == "invalid delta");
}

TEST_CASE("a state that is too deep for a full snapshot is not saved as a delta either") {
    branching state = nested_branches(127);
    adapted<branching> machine({&state});
    const auto base = machine.capture().value();
    byte_vector bytes;
    state = nested_branches(127);
    CHECK_FALSE(append_image(bytes, machine.capture_delta(base)));
    state = nested_branches(128);
    CHECK(append_image(bytes, machine.capture_delta(base)).code == errc::too_large);
}

TEST_CASE("a large delta follows an abandoned one, and restores under a later schema") {
    texts state = many_texts(400, 10'000), restored;
    adapted<texts> machine({&state}), same({&restored});
    byte_vector chain, part(100);
    REQUIRE_FALSE(append_image(chain, machine.capture()));
    const auto base = machine.capture().value();
    for (u64 key = 0; key < 300; ++key) state.update(key, [](std::string& text) { text += '!'; });
    REQUIRE(machine.capture_delta(base)->next(part));
    state.erase(399);
    REQUIRE(is_delta_image(machine.capture_delta(base)));
    REQUIRE_FALSE(append_image(chain, machine.capture_delta(base)));

    (void)restore_chain(same, chain);
    CHECK((restored == state));
    u64 count = 0;
    typed::adapter<next_schema> later(next_schema{{&count}});
    (void)restore_chain(later, chain);
    CHECK(count == 399);
}

TEST_CASE("a state that shares nothing with its base is saved in full") {
    texts state = many_texts(10, 1);
    adapted<texts> machine({&state});
    const auto base = machine.capture().value();
    state = many_texts(10, 2);
    byte_vector bytes;
    CHECK_FALSE(is_delta_image(machine.capture_delta(base)));
    REQUIRE_FALSE(append_image(bytes, machine.capture_delta(base)));
    CHECK(bytes == sample::encoded(state));
}

TEST_CASE("a restored state is the base of a delta only if restore() kept its containers") {
    using sample::cow_catalog;
    const auto continues_chain = [](void (*after_restore)(cow_catalog&)) {
        cow_catalog state;
        state.shards[1] = many_texts(100, 1);
        adapted<cow_catalog> machine({&state, after_restore});
        const auto base = restore_chain(machine, sample::encoded(state));
        const bool continues = is_delta_image(machine.capture_delta(base));
        CHECK(is_delta_image(machine.capture_delta(machine.capture().value())));
        return continues;
    };
    CHECK(continues_chain([](cow_catalog& state) { ++state.revision; }));
    CHECK_FALSE(continues_chain([](cow_catalog& state) { state.index.emplace(); }));
    CHECK_FALSE(
        continues_chain([](cow_catalog& state) { state.shards[1].insert_or_assign(7, ""); }));
}

TEST_CASE("the restore writer keeps the old elements alive even if restore() assigns") {
    texts state = many_texts(10, 1);
    adapted<texts> machine({&state});
    texts old = state;
    // A write copies an element only if another container shares it.
    const auto is_shared = [&](u64 key) {
        const std::string* before = &old.at(key);
        return old.update(key, [&](std::string& text) { return &text != before; });
    };
    {
        auto writer = machine.restore({}).value();
        REQUIRE(writer.write({0, 0, buffer::copy_of(sample::encoded(texts())), true, true}));
        writer.commit();
        CHECK(state.empty());
        CHECK(is_shared(0));
    }
    CHECK_FALSE(is_shared(1));
}

TEST_CASE("a delta that could not be restored is not saved") {
    // Every NaN has the same encoding, so these two keys collide when they are decoded.
    struct by_sign {
        bool operator()(double a, double b) const { return std::signbit(a) && !std::signbit(b); }
    };
    typed::cow_set<double, by_sign> state{std::nan("")};
    adapted<decltype(state)> machine({&state});
    const auto base = machine.capture().value();
    state.insert(-std::nan(""));
    byte_vector bytes;
    REQUIRE(is_delta_image(machine.capture_delta(base)));
    CHECK(append_image(bytes, machine.capture_delta(base)).code == errc::incompatible);
}
