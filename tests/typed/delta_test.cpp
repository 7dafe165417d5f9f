// Checks the format of typed deltas, and the images that write them.
#include <raftkit/typed/cow.hpp>
#include <raftkit/typed_commands.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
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

struct converted_texts : holder<texts> {
    static constexpr u32 schema = 1;
    static bool reads(u32 written) noexcept { return written <= schema; }
    using snapshot_schemas = next_schema::snapshot_schemas;
    using holder::restore;
    void restore(std::map<u64, std::string>&& old) { *state = texts(old.begin(), old.end()); }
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
bool is_delta_image(const auto& image) {
    const bool is_delta = image->section().origin == section_origin::delta;
    CHECK(image->section().name == (is_delta ? core::typed_delta_section_name : "state"));
    return is_delta;
}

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

// Has the kinds of field that sample::catalog lacks.
template <template <class...> class Set>
struct extended {  // NOLINT(readability-identifier-naming): clang names the index of an array copy.
    Set<u8> row[2];
    std::tuple<u8, std::optional<Set<u8>>> tagged;
    std::vector<Set<u8>> unpatched;
    typed::added<1, u8> first;
    typed::added<2, Set<u8>> second;
    typed::added<3, u8> third;
};
using cow_extended = extended<typed::cow_set>;

void change(cow_extended& state, prng& random) {
    const auto key = static_cast<u8>(random.below(12));
    const auto toggle_key = [key](typed::cow_set<u8>& set) {
        if (set.erase(key) == 0) set.insert(key);
    };
    const auto change_optional = [&](auto& set) {
        random.below(4) == 0 ? set.reset() : toggle_key(set ? *set : set.emplace());
    };
    switch (random.below(7)) {
        case 0: return toggle_key(state.row[random.below(2)]);
        case 1: std::get<0>(state.tagged) = key; return;
        case 2: return change_optional(std::get<1>(state.tagged));
        case 3: return state.unpatched.assign(key % 3U, state.row[0]);
        case 4: return state.first ? state.first.reset() : void(state.first = key);
        case 5: return change_optional(state.second);
        default: return state.third ? state.third.reset() : void(state.third = key);
    }
}

// Saves `state` as a node does, after each of 40 rounds of random changes. After every save, a copy
// with standard containers and a copy with copy-on-write containers must both equal `state`.
template <class Standard, class State>
void check_random_saves(State state, u64 seed) {
    CAPTURE(seed);
    prng random(seed);
    adapted<State> machine({&state});
    auto base = machine.capture().value();
    byte_vector chain = sample::encoded(state);
    State cow;
    Standard standard;
    const auto load = [](auto& replica, byte_span bytes, bool is_delta) {
        detail::binary_format::delta_reader reader{detail::binary_format::decoder<>(bytes)};
        REQUIRE_FALSE((is_delta ? reader.apply_deltas(replica) : reader.read_chain(replica)));
        return sample::encoded(replica);
    };
    load(cow, chain, false);
    load(standard, chain, false);
    int deltas = 0;
    for (int round = 0; round < 40; ++round) {
        CAPTURE(round);
        for (u64 left = random.below(round % 4 == 0 ? 30 : 4); left != 0; --left)
            change(state, random);
        const byte_vector expected = sample::encoded(state);
        auto image = machine.capture_delta(base);
        const bool is_delta = is_delta_image(image);
        base = image->next_delta_base();
        byte_vector saved;
        REQUIRE_FALSE(append_image(saved, std::move(image)));
        REQUIRE((load(cow, saved, is_delta) == expected));
        REQUIRE((load(standard, saved, is_delta) == expected));
        deltas += is_delta;
        if (!is_delta) chain.clear();
        chain.insert(chain.end(), saved.begin(), saved.end());
        if (round % 20 != 19) continue;
        state = {};
        base = restore_chain(machine, chain);
        REQUIRE((sample::encoded(state) == expected));
    }
    CHECK(deltas > 15);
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

TEST_CASE("every save in a chain of random deltas restores copy-on-write and standard containers") {
    for (u64 seed = 0; seed < 8; ++seed) {
        sample::cow_catalog state;
        state.shards[0] = many_texts(seed == 0 ? 1100 : 10 * seed, 1);
        check_random_saves<sample::standard_catalog>(state, seed);
        check_random_saves<extended<std::set>>(cow_extended{{{20, 21, 22, 23}}, {}, {}, {}, {}, {}},
                                               seed);
    }
}

TEST_CASE("a delta lists exactly the keys that were written, in trees of one to three levels") {
    for (const u64 size : {2U, 32U, 33U, 200U, 934U, 2500U}) {
        CAPTURE(size);
        prng random(size);
        texts current = many_texts(size, 1);
        for (int round = 0; round < 12; ++round) {
            const texts base = current;
            std::set<u64> written, listed;
            u64 key = std::array{u64{0}, size, random.below(size)}[random.below(3)];
            for (u64 left = random.below(40); left != 0; --left, key += 1 + random.below(3)) {
                if (round % 3 == 0) current.insert_or_assign(key, "new");
                if (round % 3 == 0 || current.erase(key) != 0) written.insert(key);
            }
            detail::binary_format::visit_differences(base, current, [&](auto* old, auto* now) {
                const u64 differing = (old != nullptr ? old : now)->first;
                REQUIRE((old != nullptr) == base.contains(differing));
                REQUIRE((now != nullptr) == current.contains(differing));
                return listed.insert(differing).second;
            });
            REQUIRE((listed == written));
        }
    }
}

TEST_CASE("a delta patches a container wherever the format allows it") {
    cow_extended base;
    for (u8 key = 0; key < 200; ++key) base.row[0].insert(key);
    base.second = std::get<1>(base.tagged) = base.row[1] = base.row[0];
    byte_vector delta;
    sample::append_delta(delta, base, base);
    CHECK(delta.size() < 100);

    // More containers than the limit on nesting are patched side by side.
    typed::cow_map<int, texts> outer, restored;
    for (int key = 0; key < 40; ++key) outer.try_emplace(key, many_texts(4, 200));
    auto current = outer;
    for (int key = 0; key < 40; ++key) current.update(key, [](texts& inner) { inner.erase(0); });
    byte_vector chain = sample::encoded(outer);
    const std::size_t full_bytes = chain.size();
    sample::append_delta(chain, outer, current);
    CHECK(chain.size() - full_bytes < 400);
    REQUIRE_FALSE(sample::read_chain(chain, restored));
    CHECK((restored == current));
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
    CHECK(delta_rejection(std::pair<u8, u8>(), "\2\2\0\1\0\1"s) == "invalid delta");
    CHECK(delta_rejection(std::optional<u8>(1), "\1\0\1"s) == "invalid delta");
    CHECK(delta_rejection(std::array<u8, 1>(), "\1\1\0\1"s) == "accepted");
    for (const std::string& patch : {"\1\0"s, "\1\2\0\1"s, "\1\1\4"s, "\3\1\0\1"s})
        CHECK(delta_rejection(std::array<u8, 1>(), patch) == "invalid delta");
    for (const std::string& patch : {"\3\3\5\0\0\0\2"s, "\3\4\0\0\0\0\1"s, "\3\3\0\4\0\1"s}) {
        CHECK(delta_rejection(many_texts(1, 1), patch) == "invalid delta");
        CHECK(delta_rejection(std::map<u64, std::string>{{0, ""}}, patch) == "invalid delta");
    }
}

TEST_CASE("a chain that ends inside a delta or has a wrong magic byte is rejected") {
    typed::cow_map<int, texts> base{{1, many_texts(5, 1)}, {2, {}}, {3, {}}}, restored;
    auto current = base;
    current.update(1, [](texts& inner) { inner.erase(0), inner.try_emplace(9, "new"); });
    byte_vector chain = sample::encoded(base);
    const std::size_t start = chain.size();
    sample::append_delta(chain, base, current);
    for (std::size_t size = 0; size <= chain.size(); ++size) {
        const error why = sample::read_chain(byte_span(chain).first(size), restored);
        CHECK(why.code == (size == start || size == chain.size() ? errc::ok : errc::incompatible));
        if (why && size >= start + detail::binary_format::delta_magic.size())
            CHECK(detail::is_caused_by(why, detail::serialization_errors.truncated));
    }
    for (std::size_t at = 0; at < detail::binary_format::delta_magic.size(); ++at) {
        byte_vector changed = chain;
        changed[start + at] ^= std::byte{2};
        CHECK(sample::read_chain(changed, restored).detail == start);
    }
}

TEST_CASE("a delta stops as soon as its output is cancelled") {
    const texts base = many_texts(400, 10'000);
    texts current = base;
    for (u64 key = 0; key < 300; ++key) current.update(key, [](std::string&) {});
    int blocks = 0;
    const auto cancel = [&](byte_span) { return ++blocks == 0; };
    CHECK(detail::binary_format::write_delta(base, current, detail::byte_output(&cancel)).code ==
          errc::cancelled);
    CHECK(blocks == 1);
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
    SUBCASE("it was rebuilt") {}
    SUBCASE("it was emptied") { state.clear(); }
    byte_vector bytes;
    CHECK_FALSE(is_delta_image(machine.capture_delta(base)));
    REQUIRE_FALSE(append_image(bytes, machine.capture_delta(base)));
    CHECK(bytes == sample::encoded(state));
}

TEST_CASE("a delta is saved only if it lists fewer elements than the container has") {
    const auto is_delta_after = [](auto state, const auto& change) {
        adapted<decltype(state)> machine({&state});
        const auto base = machine.capture().value();
        change(state);
        return is_delta_image(machine.capture_delta(base));
    };
    const texts four = many_texts(4, 1);
    CHECK(is_delta_after(four, [](texts& all) { all.erase(0); }));
    CHECK_FALSE(is_delta_after(four, [](texts& all) { all.erase(0), all.erase(1); }));
    // A nested container that is patched does not count as listed.
    const branching two{{{u8{0}, {}}, {u8{1}, {}}}};
    CHECK(is_delta_after(two, [](branching& root) {
        for (u8 key = 0; key < 2; ++key) root.children.insert_or_assign(key, branching{});
    }));
    CHECK_FALSE(is_delta_after(two, [](branching& root) { root.children.erase(0); }));
    CHECK_FALSE(is_delta_after(branching{}, [&](branching& root) { root = two; }));
}

TEST_CASE("a restored state is the base of a delta only if restore() kept its containers") {
    using sample::cow_catalog;
    const auto continues_chain = [](void (*after_restore)(cow_catalog&)) {
        cow_catalog state;
        state.shards[1] = many_texts(100, 1);
        state.paths.emplace().insert(std::vector<u64>{1});
        adapted<cow_catalog> machine({&state, after_restore});
        const auto base = restore_chain(machine, sample::encoded(state));
        const bool continues = is_delta_image(machine.capture_delta(base));
        CHECK(is_delta_image(machine.capture_delta(machine.capture().value())));
        return continues;
    };
    CHECK(continues_chain([](cow_catalog& state) { ++state.revision; }));
    CHECK_FALSE(continues_chain([](cow_catalog& state) { state.index.emplace(); }));
    CHECK_FALSE(continues_chain([](cow_catalog& state) { state.paths->clear(); }));
    CHECK_FALSE(continues_chain([](cow_catalog& state) { state.nested.try_emplace(1); }));
    CHECK_FALSE(
        continues_chain([](cow_catalog& state) { state.shards[1].insert_or_assign(7, ""); }));
}

TEST_CASE("a restored state is not a base if restore() moved a container to another field") {
    cow_extended state;
    state.row[0] = {1, 2, 3};
    state.second.emplace();
    adapted<cow_extended> machine({&state, [](cow_extended& restored) {
                                       std::get<1>(restored.tagged).emplace();
                                       restored.second.reset();
                                   }});
    CHECK_FALSE(
        is_delta_image(machine.capture_delta(restore_chain(machine, sample::encoded(state)))));
}

TEST_CASE("a change directly after the node has captured a restored state does not end the chain") {
    texts state;
    adapted<texts> machine({&state});
    auto writer = machine.restore({}).value();
    REQUIRE(writer.write({0, 0, buffer::copy_of(sample::encoded(many_texts(9, 1))), true, true}));
    writer.commit();
    (void)machine.capture();
    state.erase(0);
    CHECK(is_delta_image(machine.capture_delta(machine.capture().value())));
}

TEST_CASE("a state that was converted from another schema is not the base of a delta") {
    texts state;
    typed::adapter<converted_texts> machine(converted_texts{{&state}});
    const auto base = restore_chain(machine, sample::encoded(many_texts(10, 1)));
    CHECK(state.size() == 10);
    CHECK_FALSE(is_delta_image(machine.capture_delta(base)));
    CHECK(is_delta_image(machine.capture_delta(machine.capture().value())));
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
    if (detail::cow::writes_in_place) CHECK_FALSE(is_shared(1));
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

    // The same holds for a set that a delta contains in full.
    std::pair<typed::cow_set<u8>, std::set<double, by_sign>> both{{1}, {}};
    const auto without_keys = both;
    both.second.insert(state.begin(), state.end());
    const auto discard = [](byte_span) { return true; };
    CHECK(detail::binary_format::write_delta(without_keys, both, detail::byte_output(&discard))
              .code == errc::incompatible);
}
