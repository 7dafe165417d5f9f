#pragma once
// The admin requests that open a snapshot. The snapshot stays readable while its client is
// connected, regardless of the retention policy. Except for read_chunk(), they start on the event
// loop.

#include <string>
#include <utility>
#include <vector>

#include <raftkit/remote/detail/admin/request.hpp>
#include <raftkit/snapshot/store/file_layout.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline std::string snapshot_failure_text(const error& why) {
    switch (why.code) {
        case errc::not_started:
            return "the node is starting: try again when its log says phase=serving";
        case errc::stopped: return "the node is stopping: try again when it has exited";
        case errc::no_space:
            return "there is no space for a snapshot: free some space on the node's disk";
        case errc::no_snapshot:
            return "the node has applied no data yet. Its log may still hold acknowledged writes: "
                   "start a quorum, or see raftctl inspect recover";
        default: return "the snapshot failed: " + text_of_error(why) + " (see the server's log)";
    }
}

inline std::string stale_snapshot_warning(const node_status& now) {
    const std::string self = "node " + std::to_string(now.self.value);
    const std::string leader = "node " + std::to_string(now.leader.value);
    if (now.leader && now.leader != now.self) {
        return self + " is a follower of " + leader +
               ", so the most recent acknowledged writes may be missing; export from " + leader +
               " to include them";
    }
    return self +
           " cannot reach a quorum, so writes that the other nodes have acknowledged in the "
           "meantime are missing";
}

// A reader must not outlive its store. A stop listener cannot be cancelled, so all pins of a node
// share one.
inline void release_pin_on_stop(node_ref& node, const admin_request& request) {
    std::unique_lock hold(request.exchange->mutex);
    const auto [entry, is_first] = request.exchange->pins.try_emplace(&node);
    std::erase_if(entry->second, [](const auto& each) { return each.expired(); });
    entry->second.emplace_back(request.pin);
    hold.unlock();
    if (!is_first) return;
    auto release = [exchange = request.exchange, &node](error) {
        std::unique_lock extracting(exchange->mutex);
        const auto pins = exchange->pins.extract(&node);
        extracting.unlock();
        for (const auto& each : pins.mapped()) {
            if (const auto pin = each.lock()) pin->release();
        }
    };
    node.submit(*new stop_listener(node, std::move(release)), operation::kind::listen);
}

// Saves a snapshot, opens it in the request's pin, and calls `done(pin, error)` under its lock.
template <class Done>
void open_pinned(node_ref& node, const admin_request& request, instant deadline, Done done) {
    auto& opening = one_shot<snapshot_opening>(
        deadline, [&node, pin = request.pin, done](snapshot_opening& opened, error why) {
            const std::lock_guard hold(pin->mutex);
            pin->node = &node;
            void* const reader = opened.reader.get();
            if (!why && pin->is_released) why = {errc::stopped};
            if (!why && reader == nullptr) why = {errc::no_snapshot};
            if (!why)
                pin->reader.emplace(
                    reader_proxy(reader, *opened.reader_calls, std::move(opened.reader)));
            done(*pin, why);
        });
    if (request.calls->open_snapshot != nullptr) return request.calls->open_snapshot(node, opening);
    opening.finish(opening, {errc::not_found, 0, service_errors.no_snapshot_store}, {});
}

struct read_barrier_call : basic_call<any_member::read> {
    read_barrier_call() noexcept : basic_call(kind::read_anywhere) { waits_for_leader = true; }
    bool continues(error& why) noexcept { return attempts.retry_if(is_not_ready(why), why); }
};

// A snapshot contains only what this node has applied, so a linearizable read first waits for all
// acknowledged writes.
inline void open_for_backup(node_ref& node, const admin_request& request) {
    release_pin_on_stop(node, request);
    const instant deadline = monotonic_now() + request.timeout;
    const auto reply = [request](snapshot_pin& pin, error why) {
        if (why) return request.fail(why.code, snapshot_failure_text(why));
        std::vector<std::byte> manifest;
        encode(without_references(pin.reader->manifest()), manifest);
        request.succeed(as_text(manifest));
    };
    if (request.fields.number("stale") != 0) return open_pinned(node, request, deadline, reply);
    auto save = [=, &node](const result<void>& confirmed) {
        const error why = confirmed.why();
        if (!why) return open_pinned(node, request, deadline, reply);
        if (std::string_view(why.where) == node_errors.diverged.where) return request.fail(why);
        request.fail(why.code, "no quorum confirmed that this node has all acknowledged writes (" +
                                   std::string(name_of(why.code)) +
                                   "). Try again, or accept missing writes with --stale");
    };
    run_with_callback<read_barrier_call>(node, request.timeout, save);
}

// Runs on the server's thread, because it waits for the disk. Returns the reply.
inline std::string read_chunk(snapshot_pin& pin, const admin_record& fields) {
    constexpr u64 bytes_max = 1U << 20;
    const std::lock_guard hold(pin.mutex);
    if (!pin.reader) return admin_failure(errc::stopped, "the node has closed the snapshot");
    const std::vector<section_meta>& sections = pin.reader->manifest().sections;
    const u64 section = fields.number("section"), offset = fields.number("offset");
    const u64 wanted = fields.number("bytes");
    if (section >= sections.size() || offset >= sections[section].bytes || wanted == 0)
        return admin_failure(errc::invalid_option, "the range is outside the snapshot");
    const u64 bytes = std::min({wanted, bytes_max, sections[section].bytes - offset});
    const auto read = pin.reader->read(static_cast<u32>(section), offset, static_cast<u32>(bytes));
    scrub_if_corrupt(*pin.node, read.why());
    return read ? admin_success(as_text(read->bytes.bytes()))
                : admin_failure(read.why().code, text_of_error(read.why()));
}

// Serves `inspect export`, which reads the files itself. Every request is answered at once:
//
//   "saving BYTES TOTAL"      The client must repeat the request.
//   "snapshot NAME REMARK"    DIR/snap/NAME is readable. REMARK says which writes may be missing.
inline void open_for_export(node_ref& node, const admin_request& request) {
    std::unique_lock hold(request.pin->mutex);
    const std::optional<std::string> reply = request.pin->export_reply;
    if (!reply) request.pin->export_reply = "";
    hold.unlock();
    if (reply && !reply->empty()) return request.send(reply->substr(0, 511) + '\n');
    const snapshot_activity work = node.status().snapshot_work;
    request.send("saving " + std::to_string(work.bytes) + " " + std::to_string(work.bytes_total) +
                 '\n');
    if (reply) return;
    release_pin_on_stop(node, request);
    const auto save = [request, &node](operation&, error unconfirmed) {
        const std::string remark = unconfirmed ? stale_snapshot_warning(node.status()) : "";
        open_pinned(node, request, never, [remark](snapshot_pin& pin, error why) {
            pin.export_reply = why ? "refused " + snapshot_failure_text(why)
                                   : "snapshot " + std::string(snapshot_disk::published_prefix) +
                                         snapshot_disk::name_of(pin.reader->manifest().meta.id) +
                                         " " + remark;
        });
    };
    node.submit(one_shot(monotonic_now() + request.timeout, save), operation::kind::read);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
