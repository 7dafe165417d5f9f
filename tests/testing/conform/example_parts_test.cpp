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
        // Filling the lanes is slow, so only the defects of full lanes get a fixture for it.
        using enum post_defect;
        if (how == none || how == stays_full || how == queues_chunks_after_entries)
            return conform::check_transport(bounded_post_places{how}, seen);
        conform::check_transport(post_places<broken_post>{how}, seen);
    });
}
TEST_CASE("the snapshot store suite names each defect of an incorrect or slow store") {
    check_defects(cabinet_cases, [](cabinet_defect how, findings& seen) {
        conform::check_snapshot_store(cabinet_places{{how}}, seen);
    });
}

TEST_CASE("the storage suite notices each field that a storage loses") {
    const std::vector<void (*)(recovered_log&)> losses{
        [](recovered_log& log) { log.self.cluster &= 0xffff'ffff; },
        [](recovered_log& log) { log.self.group = 1; },
        [](recovered_log& log) { log.self.self.value &= 0xffff'ffff; },
        [](recovered_log& log) { log.self.incarnation &= ~core::return_mark; },
        [](recovered_log& log) { log.hard.term.value &= 0xffff'ffff; },
        [](recovered_log& log) { log.hard.voted_for.value &= 0xffff'ffff; },
        [](recovered_log& log) { log.hard.commit_hint = log.last.index; },
        [](recovered_log& log) {
            if (log.fence) log.fence->acked_known = true;
        },
        [](recovered_log& log) {
            if (log.fence) log.fence->acked.term = {};
        },
        [](recovered_log& log) {
            if (log.fence && !log.fence->acked_known) log.fence.reset();
        },
        [](recovered_log& log) { log.peers.joined = !log.peers.incarnations.empty(); },
        [](recovered_log& log) {
            if (log.peers.incarnations.size() > 16) log.peers.incarnations.resize(16);
        },
        [](recovered_log& log) { log.base.members.index = log.base.at.index; },
        [](recovered_log& log) { log.base.members.joint = false; },
        [](recovered_log& log) { log.base.members.level = 1; },
        [](recovered_log& log) { log.base.members.commands = 0; },
        [](recovered_log& log) { log.base.members.traits &= 0xff; },
        [](recovered_log& log) { log.base.members.away.clear(); },
        [](recovered_log& log) {
            for (member& each : log.base.members.members) each.role = member_role::voter;
        },
        [](recovered_log& log) {
            for (member& each : log.base.members.members) each.old_role = {};
        },
        [](recovered_log& log) {
            for (member& each : log.base.members.members) each.incarnation = 0;
        },
        [](recovered_log& log) {
            for (member& each : log.base.members.members)
                each.address = each.address.substr(0, 254);
        },
        [](recovered_log& log) {
            if (log.members.size() > 1) log.members.erase(log.members.begin());
        },
        [](recovered_log& log) {
            std::erase_if(log.term_runs, [&](log_id at) { return at.term == log.base.at.term; });
        },
    };
    for (std::size_t number = 0; number < losses.size(); ++number) {
        findings seen;
        bare_ledger_places places;
        places.alter = losses[number];
        conform::check_storage(places, std::ref(seen));
        CHECK_MESSAGE(seen.broken.contains(random_log), "loss ", number);
    }
}
TEST_CASE("the snapshot store suite notices each field that a store loses") {
    const std::vector<void (*)(snapshot_manifest&)> losses{
        [](snapshot_manifest& of) { of.codec = 0; },
        [](snapshot_manifest& of) { of.chunk_bytes &= 0xffff; },
        [](snapshot_manifest& of) { of.created_at_unix_ms /= 1000; },
        [](snapshot_manifest& of) { of.took = {}; },
        [](snapshot_manifest& of) { of.made_from.nonce = 0; },
        [](snapshot_manifest& of) { of.meta.id.at.term.value &= 0xffff'ffff; },
        [](snapshot_manifest& of) { of.meta.members.joint = false; },
        [](snapshot_manifest& of) { of.meta.members.away.clear(); },
        [](snapshot_manifest& of) { of.meta.installing = !of.sections.empty(); },
        [](snapshot_manifest& of) {
            of.meta.origin = std::min(of.meta.origin, snapshot_origin::installed);
        },
        [](snapshot_manifest& of) {
            for (section_meta& each : of.sections) each.name = each.name.substr(0, 254);
        },
        [](snapshot_manifest& of) {
            for (section_meta& each : of.sections)
                each.user_meta.resize(each.user_meta.size() & 0xffff);
        },
    };
    for (std::size_t number = 0; number < losses.size(); ++number) {
        findings seen;
        cabinet_places places;
        places.disk.alter = losses[number];
        conform::detail::snapshot_store_histories(places, seen).run();
        CHECK_MESSAGE(seen.broken.contains(random_store), "loss ", number);
    }
}
TEST_CASE("the transport suite varies each field of each type of message") {
    std::vector<std::vector<testing::detail::message_content>> types(
        std::variant_size_v<message> + std::variant_size_v<bulk_message>);
    std::deque<std::deque<conform::own_message>> rounds;
    for (u64 seed = 0; seed < 16; ++seed) {
        auto samples = types.begin();
        for (const auto& each : rounds.emplace_back(conform::every_kind_of_mail(seed)))
            std::visit([&](const auto& body) { samples++->emplace_back(body); }, each.body);
    }
    for (const auto& samples : types) {
        const auto varies = [&](auto field) {
            return std::ranges::any_of(
                samples, [&](const auto& each) { return field(each) != field(samples[0]); });
        };
        for (std::size_t i = 1; i < samples[0].number_count; ++i)  // The first number is the type.
            CHECK(varies([i](const auto& of) { return of.numbers[i]; }));
        for (std::size_t i = 0; i < samples[0].string_count; ++i)
            CHECK(varies([i](const auto& of) { return of.strings[i]; }));
    }
}

TEST_CASE("the storage suite reports the checks that it skips") {
    findings seen;
    bare_ledger_places places;
    conform::check_storage(places, std::ref(seen));
    CHECK(seen.broken.empty());
    CHECK(seen.skipped.contains("not checked: power cuts (no crash())"));
    CHECK(seen.skipped.contains("not checked: failed writes (no fail())"));
    CHECK(seen.skipped.contains("not checked: failed reads (no fail_reads())"));
    CHECK(seen.skipped.contains("not checked: leaks of space (no bytes_used())"));
    CHECK(seen.skipped.contains("not checked: syncs per batch (no syncs())"));
    CHECK(seen.skipped.contains(detail::optional_in_storage::scrub::absent));
    CHECK_FALSE(seen.skipped.contains(detail::optional_in_storage::tick::absent));
}
TEST_CASE("the snapshot store suite reports the checks that it skips") {
    findings seen;
    conform::check_snapshot_store(cabinet_places{}, seen);
    CHECK(seen.skipped.contains("not checked: power cuts (no crash())"));
    CHECK(seen.skipped.contains("not checked: restarts (no again())"));
    CHECK(seen.skipped.contains("not checked: failed reads (no fail_reads())"));
    CHECK(seen.skipped.contains("not checked: leaks of space (no bytes_used())"));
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
