// Restarts final, immovable, serialized and forked state machines from a snapshot, as a single node
// and in a host.

#include <mutex>

#include <raftkit/exactly_once.hpp>
#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed/forked.hpp>
#include <raftkit/typed_commands.hpp>
#include <raftkit/watch.hpp>

#include <compiled/support/group.hpp>
#include <groups/support/hosts.hpp>
#include <support/sanitizer.hpp>

namespace machine_kinds_tests {

using namespace group_tests;

constexpr std::size_t state_bytes = 3 << 20;

struct fill {};
struct guarded_text {
    static instant next_due() { return never; }
    static void on_due(const command&) {}
    void grow() { text.resize(state_bytes, 'x'), ++applied; }

    std::string text;
    int applied = 0;
    std::mutex mutex;
};
struct serialized_text : guarded_text {
    using serializer = typed::binary;
    void apply(std::string_view) { grow(); }
    std::vector<std::string> snapshot() const { return {text}; }
    void restore(std::vector<std::string>&& saved) { text.swap(saved.at(0)); }
};
struct forked_text final : serialized_text {
    using command_set = typed::commands<typed::id<1, fill>>;
    using snapshot_capture = typed::forked;
    void apply(const fill&) { grow(); }
};
struct captured_text final : guarded_text {
    using command_set = typed::commands<typed::id<1, fill>>;
    explicit captured_text(const char* initial = "") { text = initial; }
    void apply(const fill&) { grow(); }
    result<copy_image<std::string>> capture() const { return copy_image(text); }
    result<copy_restore<std::string>> restore(const snapshot_meta&) { return copy_restore(text); }
};

template <class Machine, class Open>
void check_restart(Open open_node) {
    using application = detail::application_machine<Machine>;
    {
        replicated<Machine> node = must(open_node());
        REQUIRE(node.wait_for_leader(hang_timeout));
        if (detail::keyed_machine<Machine>)
            REQUIRE(eventually([&] { return node.status().keyed; }));
        using request = std::conditional_t<detail::typed_machine<application>, fill, std::string>;
        REQUIRE(node.execute(request{}, hang_timeout));
        REQUIRE(node.snapshot(hang_timeout));
    }
    replicated<Machine> node = must(open_node());
    REQUIRE(node.wait_for_leader(hang_timeout));
    const auto is_restored = [](const application& now) {
        return now.applied == 0 && now.text == std::string(state_bytes, 'x');
    };
    CHECK(must(node.read(is_restored, hang_timeout)));
}

TEST_CASE_TEMPLATE("a state machine with a mutex restarts from its snapshot", Machine,
                   exactly_once<serialized_text>, exactly_once<forked_text>, captured_text) {
    // A sanitizer's allocator can stay locked in the child of a process with several threads.
    if (RAFTKIT_TEST_SANITIZED != 0 && std::is_same_v<Machine, exactly_once<forked_text>>) return;
    const node_tests::group one(1);
    check_restart<Machine>([&] { return open<Machine>(one.options(1)); });
    hosts site(1);
    site.use_long_election_timeouts();
    site.start_all();
    check_restart<Machine>([&] { return site[1].open<Machine>(group_options(1).members({1})); });
}

TEST_CASE("an immovable state machine is constructed from arguments") {
    const node_tests::group one(1);
    open_options options = one.options(1);
    options.watch<captured_text>([](const watch::event<captured_text>&) {});
    auto node =
        must(open<captured_text>(options.with(throttle::none{}), {std::in_place, "initial"}));
    CHECK(must(node.read_local([](const captured_text& now) { return now.text; }, hang_timeout)) ==
          "initial");
    const exactly_once<captured_text> wrapped = {std::in_place, "wrapped"};
    CHECK(wrapped->text == "wrapped");
}

}  // namespace machine_kinds_tests
