#include <raftkit/policy/with.hpp>

#include <doctest/doctest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <raftkit/concepts/detail/diagnose/misspelt_policy.hpp>
#include <raftkit/policy/snapshot_quota.hpp>

using namespace raftkit;

namespace {

struct counts_commits {
    int seen = 0;
    void on(const committed&) noexcept { ++seen; }
};
struct stub_archive {
    int store = 0;
    duration every{};
    u64 piece_bytes = 0;
};

template <class T, class Base = default_policies>
struct with_extra_members : Base {
    int before = 0;
    T other{};
    std::string after{};
};
struct overrides_trigger : default_policies {
    trigger::entries spare{}, trigger{};
};
struct observer_by_reference : default_policies {
    counts_commits kept{};
    counts_commits& observer = kept;
};
struct inherits_typo : with_extra_members<retention::newest> {};

template <class Policies>
constexpr bool misspelt = raftkit::detail::has_misspelt_policy<Policies>();

}  // namespace

TEST_CASE("with() assigns each policy to the member for its kind and keeps the other defaults") {
    const auto mine = presets::with(retention::newest{7}, counts_commits{3}, trigger::entries{11},
                                    throttle::none{}, compaction::to_snapshot{}, inline_executor{},
                                    corruption::repair{}, stub_archive{5}, snapshot_quota{});
    CHECK(policies<std::remove_const_t<decltype(mine)>>);
    CHECK(mine.retention.count == 7);
    CHECK(mine.trigger.count == 11);
    CHECK(mine.observer.seen == 3);
    CHECK(mine.archive.store == 5);
    CHECK(std::is_same_v<decltype(mine.quota), snapshot_quota>);
    CHECK(std::is_same_v<decltype(mine.throttle), throttle::none>);
    CHECK(std::is_same_v<decltype(mine.compaction), compaction::to_snapshot>);
    CHECK(std::is_same_v<decltype(mine.corruption), corruption::repair>);
    CHECK(std::is_same_v<decltype(mine.work_on), inline_executor>);
    CHECK(std::is_same_v<decltype(mine.apply_on), on_loop>);
    CHECK(std::is_same_v<decltype(presets::with<manual_policies>().apply_on), inline_executor>);
    CHECK_FALSE(misspelt<std::remove_const_t<decltype(mine)>>);
}

TEST_CASE("a policy under a wrong member name is detected for every kind and in base classes") {
    CHECK(misspelt<with_extra_members<trigger::standard>>);
    CHECK(misspelt<with_extra_members<compaction::trailing, manual_policies>>);
    CHECK(misspelt<with_extra_members<throttle::none>>);
    CHECK(misspelt<with_extra_members<conflict::install_cancels_save>>);
    CHECK(misspelt<with_extra_members<corruption::repair>>);
    CHECK(misspelt<with_extra_members<counts_commits>>);
    CHECK(misspelt<with_extra_members<snapshot_quota>>);
    CHECK(misspelt<with_extra_members<stub_archive>>);
    CHECK(misspelt<with_extra_members<trigger::entries, overrides_trigger>>);
    CHECK(misspelt<inherits_typo>);
}

TEST_CASE("members that are not policies are not reported as misspelled") {
    CHECK_FALSE(misspelt<manual_policies>);
    CHECK_FALSE(misspelt<overrides_trigger>);
    CHECK_FALSE(misspelt<observer_by_reference>);
    CHECK_FALSE(misspelt<with_extra_members<thread_executor>>);
    CHECK_FALSE(misspelt<with_extra_members<counts_commits*>>);
    CHECK_FALSE(misspelt<with_extra_members<std::shared_ptr<counts_commits>>>);
    CHECK_FALSE(misspelt<with_extra_members<std::optional<int>>>);
    CHECK_FALSE(misspelt<with_extra_members<std::function<void()>>>);
    CHECK_FALSE(misspelt<with_extra_members<std::atomic<int>>>);
    CHECK_FALSE(misspelt<with_extra_members<char[100]>>);
}
