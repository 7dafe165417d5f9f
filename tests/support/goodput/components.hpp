#pragma once
// The components of a node or a host that runs on virtual threads: a disk with a bandwidth, the
// transports, an apply thread, and a state machine whose commands take virtual time.

#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/remote/service.hpp>
#include <raftkit/storage/memory_storage.hpp>
#include <raftkit/testing/sim/host_network.hpp>

#include <support/goodput/virtual_thread.hpp>

namespace goodput_tests {

inline constexpr u64 member_count = 3;

struct disk_speed {
    u64 bytes_per_second = 1'000'000'000;
    duration sync = microseconds(300);
    instant stalled_until{};
    duration jitter{};  // Each sync takes a random part of this time longer.
};

// Like the write-ahead log, it has one commit in progress, and later batches share the next one.
class paced_storage {
public:
    static constexpr bool stores_incarnation = true;

    paced_storage(testing::scheduler& time, const disk_speed& speed)
        : time_(&time), speed_(&speed) {}

    result<recovered_log> open(identity who, completion_port port) noexcept {
        port_ = port;
        random_ = prng(who.self.value);
        who.incarnation = who.self.value << 16;  // The default is random.
        return log_.open(who, port);
    }
    persisted persist(const persist_batch& batch) noexcept {
        const persisted stored = log_.persist(batch);
        u64 bytes = 0;
        for (const run_view& each : batch.append) bytes += each.bytes;
        virtual_thread::current().publish([this, stored, bytes] {
            waiting_ = stored;
            waiting_bytes_ += bytes;
            if (!is_committing_) commit();
        });
        return durable_;
    }
    void load(load_request asked) noexcept { log_.load(asked); }
    void compact(const log_base& upto) noexcept { log_.compact(upto); }
    void close() noexcept { log_.close(); }

private:
    void commit() {
        is_committing_ = waiting_.upto != durable_.upto;
        if (!is_committing_) return;
        persisted done = waiting_;
        done.write = seconds(static_cast<i64>(std::exchange(waiting_bytes_, 0))) /
                     static_cast<i64>(speed_->bytes_per_second);
        const auto jitter =
            static_cast<i64>(random_.between(0, static_cast<u64>(speed_->jitter.ns)));
        done.sync = std::max(speed_->sync + duration{jitter}, speed_->stalled_until - time_->now());
        time_->after(done.write + done.sync, 0, [this, done] {
            durable_ = {done.upto, done.status, done.log_bytes, {}, {}};
            port_.post(persisted(done));
            commit();
        });
    }

    testing::scheduler* time_;
    const disk_speed* speed_;
    memory_storage log_;
    prng random_{0};
    completion_port port_;
    persisted waiting_{}, durable_{};
    u64 waiting_bytes_ = 0;
    bool is_committing_ = false;
};

// The transport of a single node.
class node_transport {
public:
    static constexpr bool carries_large_notes = true;

    explicit node_transport(testing::network& net) : net_(&net) {}

    result<void> open(const identity& who, completion_port port) {
        self_ = who;
        port_ = port;
        testing::mail_slot slot{.who = this, .incarnation = who.incarnation};
        slot.deliver = [](void* self, testing::parcel&& mail) { receive(self, std::move(mail)); };
        slot.deliver_note = [](void* self, const core::note_envelope& mail) {
            receive(self, testing::kept_note(mail));
        };
        slot.deliver_progress = [](void* self, node_id peer, u64 bytes) {
            receive(self, partial_frame{peer, bytes});
        };
        net_->attach(who.self, slot);
        return {};
    }
    void close() noexcept { net_->detach(self_.self); }
    void members(const configuration&) noexcept {}

    void send(const envelope& mail) noexcept { send_parcel(mail); }
    void send(const bulk_envelope& mail) noexcept { send_parcel(mail); }
    void send_note(const core::note_envelope& mail) noexcept {
        const auto kept = std::make_shared<testing::kept_note>(
            core::note_envelope{mail.peer, self_.incarnation, mail.body});
        virtual_thread::current().publish(
            [this, kept] { net_->send_note(self_.self, kept->mail); });
    }
    void announce_program(const core::about& program) noexcept {
        for (u64 peer = 1; self_.self && peer <= member_count; ++peer) {
            if (peer != self_.self.value) send_note({{peer}, 0, program});
        }
    }
    template <class Sink>
    void drain(Sink& sink) noexcept {
        for (; !arrived_.empty(); arrived_.pop_front()) {
            if (const auto* mail = std::get_if<testing::parcel>(&arrived_.front())) {
                mail->letter() != nullptr ? sink(*mail->letter()) : sink(*mail->bulk());
            } else if constexpr (core::note_sink<Sink>) {
                if (const auto* note = std::get_if<testing::kept_note>(&arrived_.front()))
                    sink.take_note(note->mail);
                if (const auto* part = std::get_if<partial_frame>(&arrived_.front()))
                    sink.message_arriving(part->peer, part->bytes);
            }
        }
    }

private:
    struct partial_frame {
        node_id peer;
        u64 bytes;
    };
    using arrival = std::variant<testing::parcel, testing::kept_note, partial_frame>;

    static void receive(void* transport, arrival next) {
        auto& self = *static_cast<node_transport*>(transport);
        self.arrived_.push_back(std::move(next));
        self.port_.wake();
    }
    void send_parcel(const auto& mail) {
        virtual_thread::current().publish([this, kept = std::make_shared<testing::parcel>(mail)] {
            net_->send(self_.self, std::move(*kept));
        });
    }

    testing::network* net_;
    identity self_;
    completion_port port_;
    std::list<arrival> arrived_;
};

// The link of a host.
class host_transport : public testing::host_network::endpoint {
public:
    using endpoint::endpoint;

    bool send(node_id peer, hosting::route way, const encoded_frame& frame) {
        const auto kept = std::make_shared<encoded_frame>();
        kept->head = frame.head;
        kept->head_bytes = frame.head_bytes;
        if (frame.tail.size != 0) {
            kept->copied = raftkit::detail::concatenate({}, frame.tail);
            kept->tail = bytes_view::of(kept->copied.bytes());
        }
        virtual_thread::current().publish(
            [this, peer, way, kept] { (void)endpoint::send(peer, way, *kept); });
        return true;
    }
};

// The policy `apply_on` of a node whose state machine has its own thread.
class apply_thread {
public:
    explicit apply_thread(testing::scheduler& time)
        : time_(&time), thread_(std::make_shared<virtual_thread>(time)) {}

    void bind(completion_port port) noexcept { port_ = port; }
    void run(operation& job) noexcept {
        virtual_thread::current().publish([this, &job] {
            time_->at(thread_->now(), 0, [this, &job] { thread_->run([&] { execute(job); }); });
        });
    }

private:
    // The job reports its completion to the node's mailbox, where the report must not appear yet.
    void execute(operation& job) {
        job.finish(job, {}, {});
        std::vector<event> events;
        (void)port_.box->drain(events);
        for (event& each : events) {
            if (const auto* done = std::get_if<applied>(&each)) {
                thread_->publish([this, report = *done] { port_.post(applied(report)); });
            } else {
                port_.box->post(std::move(each));
            }
        }
    }

    testing::scheduler* time_;
    std::shared_ptr<virtual_thread> thread_;
    completion_port port_;
};

struct work {
    using reply = u64;
    u64 attempt;
    i64 cost_ns;
    std::string padding;
};
struct work_service {
    static constexpr std::string_view service_name = "work";
    using command_set = typed::commands<typed::id<1, work>>;
};
struct worker {
    using command_set = work_service::command_set;

    u64 apply(const work& asked) {
        virtual_thread::current().spend(duration{asked.cost_ns});
        on_execute(asked.attempt);
        return ++count;
    }
    u64 snapshot() const { return count; }
    void restore(u64&& saved) { count = saved; }

    std::function<void(u64 attempt)> on_execute;
    u64 count = 0;
};

}  // namespace goodput_tests
