// Tests the message that a process prints when the application's state machine throws or fails.
// Each scenario runs in a child process.

#include <doctest/doctest.h>

#include <raftkit/node/applier.hpp>
#include <raftkit/node/simple_machine.hpp>
#include <raftkit/snapshot/jobs/restore_job.hpp>
#include <raftkit/snapshot/jobs/save_job.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <support/child_process.hpp>
#include <support/snapshot_jobs.hpp>

#include <functional>
#include <new>
#include <stdexcept>
#include <string>

using namespace raftkit;
using child_process::exit_report;
using child_process::run_in_child_process;

namespace {

std::string throwing_member;  // The name of the member function that throws.

void may_throw(const char* member) {
    if (throwing_member == member) throw std::runtime_error("boom");
}

struct throwing_machine {
    struct image {
        result<image_step> next(std::span<std::byte>) {
            may_throw("next");
            return image_step{0, true, true};
        }
    };
    struct writer {
        result<void> write(const chunk&) {
            may_throw("write");
            return {};
        }
        void commit() noexcept {}
    };
    result<void> apply(const command& asked, reply_sink&) {
        if (as_text(asked.body) == "bad") throw std::runtime_error("boom");
        if (as_text(asked.body) == "number") throw 1;
        if (as_text(asked.body) == "large") throw std::bad_alloc();
        if (as_text(asked.body) == "wrong") return error{errc::io, 0, "no such table"};
        if (as_text(asked.body) == "new") return error{errc::incompatible, 0, "unknown command"};
        return {};
    }
    void on_membership(log_id, const configuration&) { may_throw("on_membership"); }
    result<image> capture() {
        may_throw("capture");
        return image{};
    }
    result<writer> restore(const snapshot_meta&) {
        may_throw("restore");
        return writer{};
    }
};
struct throwing_batch_machine : throwing_machine {
    void apply(command_range batch, reply_sink& replies) {
        for (const command each : batch) {
            (void)throwing_machine::apply(each, replies);
            replies.reply(each.at.index, {});
        }
    }
};
struct simple {
    std::string apply(std::string_view) { return {}; }
    std::string snapshot() const { return {}; }
    void restore(std::string&&) { may_throw("restore"); }
};

bool has(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

// Applies the commands as one batch, starting at index 1, in a child process.
template <class Machine>
exit_report apply_all(std::initializer_list<const char*> commands) {
    return run_in_child_process([&] {
        Machine machine;
        applier<Machine> queue(machine);
        block_pool pool;
        run_builder builder(pool);
        run_view all;
        u64 index = 0;
        for (const char* each : commands) {
            const run_view one =
                builder.append({{++index}, {1}}, entry_kind::command, as_bytes(each), 0);
            if (all.empty()) {
                all = one;
            } else {
                all.bytes += one.bytes;
                ++all.count;
            }
        }
        (void)queue.range(all, false);
        (void)queue.step(nullptr, {});
    });
}

}  // namespace

TEST_CASE("when apply throws, the last line of output names the entry, its size and a remedy") {
    const exit_report seen = apply_all<throwing_machine>({"a", "b", "bad", "c"});
    CAPTURE(seen.error_output);
    CHECK(seen.aborted);
    CHECK(has(seen.last_line(), "apply threw at entry 3 (3 bytes): boom. "));
    CHECK(has(seen.last_line(), "Deploy a version on all members whose apply"));
    const exit_report odd = apply_all<throwing_machine>({"number"});
    CHECK(odd.aborted);
    CHECK(has(odd.last_line(), "apply threw at entry 1 (6 bytes): "));
}

TEST_CASE("when apply throws bad_alloc, the message first suggests that memory ran out") {
    const exit_report seen = apply_all<throwing_machine>({"a", "large"});
    CAPTURE(seen.error_output);
    CHECK(seen.aborted);
    CHECK(has(seen.last_line(), "at entry 2 (5 bytes): std::bad_alloc. If the process ran out"));
}

TEST_CASE("when a batch apply throws, the message names the last entry that got a reply") {
    const exit_report seen = apply_all<throwing_batch_machine>({"a", "b", "bad", "c"});
    CAPTURE(seen.error_output);
    CHECK(seen.aborted);
    CHECK(has(seen.last_line(), "in entries 1 to 4 (6 bytes), after the reply to 2: boom. "));
}

TEST_CASE(
    "when apply returns an error, the message names the entry and the process does not abort") {
    const exit_report seen = apply_all<throwing_machine>({"a", "wrong"});
    CAPTURE(seen.error_output);
    CHECK_FALSE(seen.aborted);
    CHECK(has(seen.last_line(), "apply failed at entry 2 (5 bytes): no such table. "));
}

TEST_CASE(
    "the message names any other state machine function that throws, on the loop or an executor") {
    const auto ends_with = [](const char* member, const char* words,
                              const std::function<void()>& work) {
        CAPTURE(member);
        throwing_member = member;
        const exit_report seen = run_in_child_process(work);
        throwing_member.clear();
        CAPTURE(seen.error_output);
        CHECK(seen.aborted);
        CHECK(has(seen.last_line(), words));
        CHECK(has(seen.last_line(), "boom. "));
    };
    snapshot_meta meta;
    meta.id = {{{7}, {1}}, 1};
    const auto queue_action = [&](const auto& what) {
        return [&meta, what] {
            throwing_machine machine;
            applier<throwing_machine> queue(machine);
            queue.starts_at({7});
            what(queue, meta);
            (void)queue.step(nullptr, {});
        };
    };
    ends_with("capture", "capture threw at entry 7: ", queue_action([](auto& queue, const auto&) {
                  queue.capture();
              }));
    ends_with("restore", "restore threw at entry 7: ",
              queue_action([](auto& queue, const auto& of) { queue.begin_restore(of); }));
    ends_with(
        "on_membership", "on_membership threw at entry 8 (",
        queue_action([](auto& queue, const auto&) {
            static block_pool pool;
            static run_builder builder(pool);
            std::vector<std::byte> body;
            configuration one;
            one.members.push_back({{1}, member_role::voter, member_role::none, 0, ""});
            encode(one, body);
            (void)queue.range(builder.append({{8}, {1}}, entry_kind::membership, body, 0), false);
        }));
    snapshot_jobs::planned_store store;
    snapshot_jobs::store_text(store, meta.id, {"state"}, 64);
    ends_with("next", "image threw at entry 9: ", [&] {
        snapshot_jobs::bench work;
        snapshot_options options;
        options.snapshot_free_min = 0;
        snapshot_manifest wanted;
        wanted.meta.id = snapshot_jobs::id_of(9);
        wanted.chunk_bytes = 64;
        save_job<throwing_machine::image, snapshot_jobs::planned_store> job(
            store, {}, std::move(wanted), options, work.port);
        work.run(job);
    });
    ends_with("write", "restore_writer.write threw at entry 7: ", [&] {
        snapshot_jobs::bench work;
        restore_job<throwing_machine::writer, snapshot_jobs::planned_store> job(store, meta.id, {},
                                                                                {}, work.port);
        work.run(job);
    });
    ends_with("restore", "restore threw: ", [&] {
        simple_adapter<simple> machine;
        auto writer = machine.restore(meta);
        (void)writer->write({0, 0, {}, true, true});
        writer->commit();
    });
}

TEST_CASE("when apply cannot read an entry, the message advises the version that wrote it") {
    const exit_report seen = apply_all<throwing_machine>({"new"});
    CAPTURE(seen.error_output);
    CHECK(has(seen.last_line(), "the version that wrote the entry"));
    CHECK_FALSE(has(seen.last_line(), "leaves the state unchanged"));
}
