// Injects one defect at a time into the components of examples/custom_policies. The conformance
// suites must detect each defect and report the checks that they skip.

#include <doctest/doctest.h>

#include <functional>

#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/conform/storage.hpp>
#include <raftkit/testing/conform/transport.hpp>

#include <support/broken_example_parts.hpp>

using namespace raftkit;
using namespace conform_support;

TEST_CASE("the storage suite names each defect of an incorrect or slow storage") {
    check_defects(ledger_cases, [](ledger_defect how, findings& seen) {
        ledger_places places;
        places.how = how;
        conform::check_storage(places, std::ref(seen));
    });
}
TEST_CASE("the transport suite names each defect of an incorrect or slow transport") {
    check_defects(post_cases, [](post_defect how, findings& seen) {
        conform::check_transport(post_places<broken_post>{how}, seen);
    });
}
TEST_CASE("the snapshot store suite names each defect of an incorrect or slow store") {
    check_defects(cabinet_cases, [](cabinet_defect how, findings& seen) {
        conform::check_snapshot_store(cabinet_places{{how}}, seen);
    });
}

TEST_CASE("the storage suite reports the checks that it skips") {
    findings seen;
    bare_ledger_places places;
    conform::check_storage(places, std::ref(seen));
    CHECK(seen.broken.empty());
    CHECK(seen.skipped.contains("not checked: power cuts (no crash())"));
    CHECK(seen.skipped.contains("not checked: failed writes (no fail())"));
    CHECK(seen.skipped.contains("not checked: syncs per batch (no syncs())"));
    CHECK(seen.skipped.contains(detail::optional_in_storage::scrub::absent));
    CHECK_FALSE(seen.skipped.contains(detail::optional_in_storage::tick::absent));
}
TEST_CASE("the snapshot store suite reports the checks that it skips") {
    findings seen;
    conform::check_snapshot_store(cabinet_places{}, seen);
    CHECK(seen.skipped.contains("not checked: power cuts (no crash())"));
    CHECK(seen.skipped.contains("not checked: restarts (no again())"));
    CHECK(seen.skipped.contains(detail::optional_in_writer::suspend::absent));
}
TEST_CASE("the transport suite reports the checks that it skips") {
    findings seen;
    conform::check_transport(post_places<attached_post>{post_defect::never_wakes}, seen);
    CHECK(seen.broken.empty());
    for (const char* what : {"waking the node", "adding members", "full lanes", "distrust()"})
        CHECK_MESSAGE(listed(seen.skipped).find(what) != std::string::npos, std::string(what));
}
TEST_CASE("the transport suite stops if the first message never arrives") {
    findings seen;
    conform::check_transport(post_places<deaf_post>{}, seen);
    CHECK(seen.broken == names{"a first message arrives"});
    CHECK(seen.skipped.contains(detail::optional_in_transport::drain::absent));
}
