// Tests of the checks that reopen a durable state machine. Each check must be able to fail, and
// none may be skipped silently.

#include <doctest/doctest.h>

#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/testing/conform/state_machine.hpp>

#include <support/conform_checks.hpp>

using namespace raftkit;

namespace {

enum class defect : u8 {
    none,
    no_term,
    narrow_index,
    index_lags,
    keeps_nothing,
    restores_no_index,
    restores_no_state,
    writes_through,
    syncs_index_alone,
    reports_unsynced
};

struct ledger {
    static constexpr bool cuts_log_at_durable_index = true;
    struct contents {
        std::string text;
        log_id at;
    };
    defect how;
    contents written{}, synced{};

    void apply(const command& next, reply_sink&) {
        written.text += as_text(next.body);
        if (how != defect::index_lags || next.at.index.value % 2 == 0) written.at = next.at;
        if (how == defect::narrow_index) written.at.index.value &= 0xffff'ffff;
        if (how == defect::no_term) written.at.term = {};
        if (how == defect::syncs_index_alone) synced.at = written.at;
        if (next.at.index.value % 10 == 0) synced = written;
    }
    log_id durable_index() const noexcept {
        return how == defect::reports_unsynced ? written.at : synced.at;
    }
    result<copy_image<std::string>> capture() const { return copy_image(written.text); }
    struct writer {
        ledger* to;
        contents read;
        result<void> write(const chunk& part) {
            read.text += as_text(part.bytes.bytes());
            if (to->how == defect::writes_through) to->written.text = read.text;
            return {};
        }
        void commit() noexcept {
            if (to->how != defect::restores_no_state) to->written.text = read.text;
            if (to->how != defect::restores_no_index) to->written.at = read.at;
        }
    };
    result<writer> restore(const snapshot_meta& of) { return writer{this, {{}, of.id.at}}; }
};

struct plain_fixture {
    defect how{};
    ledger fresh() const { return {how}; }
    static raftkit::u32 index_bits() { return 64; }
    static conform::byte_string command(u64 n) { return {static_cast<std::byte>(n)}; }
    static void a_second_passes() {}
};
struct restarting_fixture : plain_fixture {
    void reopen(ledger& machine) const {
        if (how == defect::keeps_nothing) machine.written = {};
        machine.synced = machine.written;
    }
    static void crash(ledger& machine) { machine.written = machine.synced; }
};

constexpr conform_support::defect_case<defect> cases[] = {
    {defect::no_term, "stores no term", "after a restart the state matches durable_index()"},
    {defect::narrow_index, "stores 32 bits of its index",
     "a large durable_index() survives a restart"},
    {defect::index_lags, "stores its index now and then",
     "after a restart the state matches durable_index()"},
    {defect::keeps_nothing, "begins anew",
     "a durable state machine keeps its state across a restart"},
    {defect::restores_no_index, "keeps its index in a restore",
     "after a restore and a restart, durable_index() is the snapshot's position"},
    {defect::restores_no_state, "keeps its state in a restore",
     "a restored state survives a restart"},
    {defect::writes_through, "is overwritten under its old index",
     "a restore without commit() leaves the old state, or an empty one"},
    {defect::syncs_index_alone, "syncs its index before its state",
     "after a power cut the state matches durable_index()"},
    {defect::reports_unsynced, "reports what is not synced",
     "durable_index() does not decrease in a power cut"},
};

}  // namespace

TEST_CASE("the suite names each restart defect of a durable state machine") {
    conform_support::check_each_is_caught(cases, [](defect how, conform_support::findings& report) {
        restarting_fixture places{{how}};
        conform::detail::restart_checks<ledger, restarting_fixture, conform_support::findings>(
            places, report)
            .run_all();
    });
}

TEST_CASE("the suite reports that it cannot reopen a durable state machine") {
    conform_support::findings seen;
    conform::check_state_machine(plain_fixture{}, seen);
    CHECK(seen.broken.empty());
    CHECK(seen.skipped == conform_support::names{
                              "not checked: restarts of a durable machine (no reopen(machine&))",
                              "not checked: power cuts of a durable machine (no crash(machine&))"});
}
