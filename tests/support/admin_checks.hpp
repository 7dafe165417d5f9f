#pragma once
// Checks of the functions in admin.hpp, which tests run on each kind of handle.

#include <doctest/doctest.h>

#include <future>
#include <memory>
#include <string>

#include <raftkit/admin.hpp>

#include <support/waiting.hpp>

namespace testing_support {

/// Returns a future for the error that on_stop() reports.
inline std::future<raftkit::error> stop_of(raftkit::detail::node_handle& node) {
    std::promise<raftkit::error> promise;
    std::future<raftkit::error> cause = promise.get_future();
    node.on_stop([kept = std::move(promise)](raftkit::error why) mutable { kept.set_value(why); });
    return cause;
}
inline bool is_ready(const std::future<raftkit::error>& cause) {
    return cause.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

/// Backs up, restores, tunes and stops a sole voter that has a trigger::standard. Each command must
/// change the result of the state machine's snapshot(). `exports` must not exist.
template <class Machine>
void check_administration(raftkit::replicated<Machine>& node, const std::string& exports) {
    using namespace raftkit;
    const auto state = [&] {
        return node.read([](const Machine& now) { return now.snapshot(); }, hang_timeout).value();
    };
    std::future<error> cause = stop_of(node);

    REQUIRE(node.execute("before", hang_timeout));
    const std::string saved = state();
    const std::string backup = node.export_snapshot(exports, hang_timeout).value();
    CHECK(node.export_snapshot(exports, hang_timeout).why().code == errc::invalid_option);
    REQUIRE(node.execute("after", hang_timeout));
    REQUIRE(state() != saved);
    REQUIRE(node.replace_state(open_backup(backup).value(), hang_timeout));
    CHECK(state() == saved);

    const auto update = [&](auto edit) {
        return node.template update_policy<trigger::standard>(edit, hang_timeout).why().code;
    };
    CHECK(update([](auto& when) { when.apart = seconds(-1); }) == errc::invalid_option);
    CHECK(node.template update_policy<trigger::entries>([](auto&) {}, hang_timeout).why().code ==
          errc::invalid_option);
    const snapshot_id older_id = node.snapshot(hang_timeout).value();
    CHECK(update([](trigger::standard& when) {
              CHECK(when.apart.ns >= 0);
              when.apart = {};
              when.relative_bytes = {.ratio = 0, .bytes_min = 1};
          }) == errc::ok);
    REQUIRE(node.execute("saved at once", hang_timeout));
    CHECK(eventually([&] { return node.status().newest_snapshot.at.index > older_id.at.index; }));

    CHECK_FALSE(is_ready(cause));
    node.stop();
    REQUIRE(is_ready(cause));
    CHECK_FALSE(cause.get());
    CHECK_FALSE(stop_of(node).get());
    CHECK(node.open_snapshot(hang_timeout).why().code == errc::stopped);
    CHECK(node.replace_state(open_backup(backup).value(), hang_timeout).why().code ==
          errc::stopped);
    CHECK(update([](auto&) {}) == errc::stopped);
}

}  // namespace testing_support
