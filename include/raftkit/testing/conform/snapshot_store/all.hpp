#pragma once
// Runs all checks of conform/snapshot_store.hpp and reports the ones that it has to skip.

#include <raftkit/concepts/detail/diagnose/snapshot_store.hpp>
#include <raftkit/testing/conform/detail/optional.hpp>
#include <raftkit/testing/conform/detail/snapshot_store/costs.hpp>
#include <raftkit/testing/conform/detail/snapshot_store/database_bugs.hpp>
#include <raftkit/testing/conform/detail/snapshot_store/histories.hpp>
#include <raftkit/testing/conform/detail/snapshot_store/leftovers.hpp>
#include <raftkit/testing/conform/detail/snapshot_store/reading.hpp>
#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/snapshot_store/checks.hpp>
#include <raftkit/testing/conform/snapshot_store/endurance.hpp>
#include <raftkit/testing/conform/snapshot_store/power_cuts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

// These declarations let an application include the header of just one group of checks.
template <class Places, class Report>
class snapshot_store_checks;
template <class Places, class Report>
class snapshot_store_endurance;
template <class Places, class Report>
class snapshot_store_power_cuts;

namespace detail {

template <class Places, class Report>
class snapshot_store_costs;
template <class Places, class Report>
class snapshot_store_database_bugs;
template <class Places, class Report>
class snapshot_store_histories;
template <class Places, class Report>
class snapshot_store_leftovers;
template <class Places, class Report>
class snapshot_store_reading;

template <class Store, class Report>
void report_optional_in_store(Report& report) {
    using writer = typename Store::writer;
    using reader = typename Store::reader;
    report_absent<Store>(report, raftkit::detail::optional_in_store::all{});
    report_absent<writer>(report, raftkit::detail::optional_in_writer::all{});
    report_absent<reader>(report, raftkit::detail::optional_in_reader::all{});
    if constexpr (digesting_reader<reader> != knowing_writer<writer>)
        RAFTKIT_NOT_CHECKED(report, "reuse of chunks", "it needs both digests() and holds()");
    if constexpr ((forgetting_store<Store> || rechecking_writer<writer>)&&!resumable_writer<writer>)
        RAFTKIT_NOT_CHECKED(report, "recheck() and forget_staged()", "no suspend()");
    if constexpr (measured_store<Store> || sized_store<Store> || locating_store<Store> ||
                  doubting_reader<reader>) {
        RAFTKIT_NOT_CHECKED(report, "free_bytes(), stored_bytes(), file_of() and read_from_disk()",
                            "the suite can't see the disk");
    }
}

}  // namespace detail

/// Runs the conformance suite for a snapshot store on the calling thread.
///
/// `places` creates the stores under test, as described in conform/snapshot_store.hpp. Calls
/// `report(name, ok, why)` once for each check, including failed and skipped ones.
template <class Places, class Report>
void check_snapshot_store(Places&& places, Report&& report) {
    using all_places = std::remove_reference_t<Places>;
    using all_reports = std::remove_reference_t<Report>;
    snapshot_store_checks<all_places, all_reports>(places, report).run();
    snapshot_store_endurance<all_places, all_reports>(places, report).run();
    detail::snapshot_store_reading<all_places, all_reports>(places, report).run();
    detail::snapshot_store_histories<all_places, all_reports>(places, report).run();
    detail::snapshot_store_costs<all_places, all_reports>(places, report).run();
    detail::snapshot_store_database_bugs<all_places, all_reports>(places, report).run();
    if constexpr (!requires { places.again(); })
        RAFTKIT_NOT_CHECKED(report, "restarts", "no again()");
    if constexpr (requires { places.crash(1); }) {
        snapshot_store_power_cuts<all_places, all_reports>(places, report).run();
    } else {
        RAFTKIT_NOT_CHECKED(report, "power cuts", "no crash()");
    }
    detail::snapshot_store_leftovers<all_places, all_reports>(places, report).run();
    detail::report_optional_in_store<decltype(places.fresh())>(report);
}

}  // namespace conform

RAFTKIT_NAMESPACE_END
