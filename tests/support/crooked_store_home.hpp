#pragma once
// What can be wrong about a crooked_store, and the place of one, which knows what a power cut
// leaves.

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

namespace conform_support {

using namespace raftkit;

enum class store_defect {
    none,
    finds_what_is_not_there,
    lists_what_is_not_there,
    refuses_small_chunks,
    refuses_nothing,
    tells_no_sections,
    spoils_saves,
    lists_oldest_first,
    lists_unpublished,
    opens_half,
    hides_published,
    lists_dropped,
    remembers_ids,
    takes_gaps,
    goes_on_after_an_error,
    publishes_moved_from,
    publishes_twice,
    ends_by_itself,
    refuses_repeats,
    changes_the_manifest,
    spoils_installs,
    publishes_damage,
    takes_anything,
    removes_the_unknown,
    replaces,
    keeps_removed,
    ends_readers,
    ignores_settle,
    spoils_settled,
    ignores_quarantine,
    reads_outside,
    fails_at_the_end,
    forgets_at_restart,
    settles_at_restart,
    spoils_at_restart,
    loses_the_configuration,
    tells_otherwise,
    forgets_the_time,
    acknowledges_early,
    publishes_half,
    shares_a_staging_place,
    settles_in_memory,
    settles_in_place,
    removes_contents_first,
    suspends_never,
    lists_suspended,
    loses_staged,
    spoils_resumed,
    remembers_forgotten,
    resumes_any_install,
    rereads_others,
    rereads_anything,
    holds_everything,
};

struct store_home {
    struct durable {
        snapshot_manifest manifest;
        conform::contents all;
    };
    store_defect how = store_defect::none;
    memory_snapshots inner;
    std::vector<snapshot_manifest> phantoms;
    std::vector<snapshot_id> ids, settled;
    std::map<u64, std::vector<chunk>> staged;  // by key()
    std::map<u64, durable> platter;
    std::optional<durable> unsynced;
    u32 calls_left = 0, begun = 0;
    bool powerless = false, restarted = false;

    static u64 key(snapshot_id id) { return digest_of(std::as_bytes(std::span(&id, 1)))[0]; }
    bool is(store_defect asked) const { return how == asked; }
    // Every call to the place; false: there is no power.
    bool call() {
        if (calls_left != 0 && --calls_left == 0) powerless = true;
        return !powerless;
    }
    bool settle(snapshot_id id) {
        using enum store_defect;
        const auto found = platter.find(key(id));
        if (found == platter.end() || is(settles_in_memory)) return call();
        durable after = found->second;
        after.manifest.meta.installing = false;
        if (is(settles_in_place)) platter.erase(found);
        if (!call()) return false;
        platter[key(id)] = std::move(after);
        return true;
    }
    bool remove(snapshot_id id) {
        const auto found = platter.find(key(id));
        if (found == platter.end()) return call();
        if (is(store_defect::removes_contents_first)) found->second.all.clear();
        if (!call()) return false;
        platter.erase(found);
        return true;
    }
    void make_durable(const snapshot_manifest& of) {
        if (unsynced) platter[key(unsynced->manifest.meta.id)] = std::move(*unsynced);
        unsynced.reset();
        auto all = conform::read_snapshot(inner, of.meta.id, 1u << 20);
        if (!all) return;
        if (is(store_defect::acknowledges_early)) {
            unsynced = durable{of, std::move(*all)};
        } else {
            platter[key(of.meta.id)] = {of, std::move(*all)};
        }
    }
    // The power is back: what was durable is put on a new shelf.
    void start_over() {
        inner = memory_snapshots();
        unsynced.reset();
        powerless = false;
        calls_left = 0;
        for (const auto& [id, each] : platter) {
            snapshot_manifest manifest = each.manifest;
            if (each.all.empty()) {  // a name alone
                manifest.sections.clear();
                (void)conform::save(inner, manifest, conform::contents(1), 64);
                continue;
            }
            auto writer = inner.create(manifest);
            for (u32 section = 0; writer && section < each.all.size(); ++section)
                (void)writer->write(
                    conform::piece_of(each.all, section, 0, each.all[section].size()));
            if (writer) (void)writer->publish();
        }
    }
};

}  // namespace conform_support
