// Tests the snapshots of a state machine that selects typed::forked.
#include <raftkit/typed/forked.hpp>

#include <doctest/doctest.h>

#include <cstdlib>
#include <list>

#include "sample_values.hpp"
#include "snapshot_bytes.hpp"

using namespace raftkit;

namespace {

template <class Serializer>
struct journal {
    using serializer = Serializer;
    using snapshot_capture = typed::forked;
    void apply(std::string_view line) { lines.emplace_back(line); }
    const std::list<std::string>& snapshot() const { return ++snapshots, lines; }
    void restore(std::list<std::string>&& saved) { lines.swap(saved); }
    std::list<std::string> lines;
    mutable int snapshots = 0;
};
struct custom_serializer : typed::binary {};

struct forest : sample::holder<sample::tree> {
    using snapshot_capture = typed::forked;
};
struct dying : forest {
    static sample::tree snapshot() { std::_Exit(0); }
};

}  // namespace

TEST_CASE_TEMPLATE("a child process saves the state as it was at the capture", Serializer,
                   typed::binary, custom_serializer) {
    const std::list<std::string> lines(30, std::string(100'000, 'x'));
    simple_adapter machine(journal<Serializer>{lines});
    auto image = machine.capture();
    reply_sink replies;
    machine.apply(command{{}, as_bytes("later")}, replies);
    const std::vector<std::byte> bytes = sample::read_all(image.value()).value();
    CHECK((bytes == sample::encoded(lines)));
    CHECK(machine.machine().snapshots == 0);
    REQUIRE_FALSE(sample::restore(machine, bytes));
    CHECK((machine.machine().lines == lines));
}

TEST_CASE("a forked capture reports why the state could not be restored") {
    forest deep;
    sample::tree* leaf = &deep.state;
    for (int depth = 0; depth < 200; ++depth) leaf = &leaf->children.emplace_back();
    auto image = typed::adapter<forest>(deep).capture();
    CHECK(detail::is_caused_by(sample::read_all(image.value()).why(),
                               detail::serialization_errors.too_deep));
}

TEST_CASE("a forked capture fails if the child exits early") {
    auto image = typed::adapter<dying>().capture();
    CHECK(sample::read_all(image.value()).why().code == errc::io);
}
