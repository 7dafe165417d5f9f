#pragma once
// The probe of quorum_probe.hpp with its client on member 2. It shows what the two extra hops of a
// forwarded command cost without request ids, retries, replies or a state machine.
//
//   member 2:  commands ─▶ leader: records ─▶ followers: acks ─▶ leader: commit index ─▶ member 2

#include "quorum_probe.hpp"

namespace bench::probe {

inline void receive_all(int from, void* into, std::size_t bytes) {
    if (recv(from, into, bytes, MSG_WAITALL) != static_cast<ssize_t>(bytes)) _exit(0);
}
inline void send_index(int to, std::uint64_t index) {
    send_all(to, std::as_bytes(std::span(&index, 1)).data(), sizeof index);
}

class forwarding_leader {
public:
    explicit forwarding_leader(seat& self) : log_(self), stored_(self.layout.nodes) {
        for (unsigned k = 1; k < self.layout.nodes; ++k)
            peers_.push_back({dial(self.ports[k]), POLLIN, 0});
    }
    [[noreturn]] void run() {
        for (;;) {
            replicate_next_batch();
            // Member 2 completes nothing before it has stored the batch, so its ack is awaited too.
            const auto majority = std::ssize(stored_) / 2 + 1;
            bool is_announced = false;
            while (!is_announced || stored_.front() != last_) {
                receive_acks();
                if (is_announced || std::ranges::count(stored_, last_) < majority) continue;
                send_index(peers_.front().fd, last_);
                is_announced = true;
            }
        }
    }

private:
    void replicate_next_batch() {
        frame_header head;
        receive_all(peers_.front().fd, &head, sizeof head);
        commands_.grow_to(head.bytes);
        receive_all(peers_.front().fd, commands_.data(), head.bytes);
        const std::uint32_t payload_bytes = head.bytes / head.count;
        const std::uint32_t entry_bytes = raftkit::record_bytes(payload_bytes);
        head.bytes = head.count * entry_bytes;
        batch_.grow_to(sizeof head + head.bytes);
        for (std::size_t k = 0; k < head.count; ++k) {
            std::byte* const record = batch_.data() + sizeof head + k * entry_bytes;
            std::memcpy(record + raftkit::record_header_bytes, commands_.data() + k * payload_bytes,
                        payload_bytes);
            raftkit::seal_record(record, {{++last_}, {1}}, 0, 0, payload_bytes);
        }
        head.last = last_;
        std::memcpy(batch_.data(), &head, sizeof head);
        for (const pollfd& each : peers_)
            send_all(each.fd, batch_.data(), sizeof head + head.bytes);
        log_.append(batch_, sizeof head + head.bytes);
        stored_.back() = last_;
    }
    void receive_acks() {
        if (poll(peers_.data(), peers_.size(), -1) < 0) _exit(1);
        for (std::size_t k = 0; k < peers_.size(); ++k) {
            if (peers_[k].revents == 0) continue;
            std::array<std::uint64_t, 64> acks{};
            // The next batch may already follow the ack of member 2.
            const ssize_t bytes = recv(peers_[k].fd, acks.data(), k == 0 ? 8 : sizeof acks, 0);
            if (bytes <= 0 || bytes % 8 != 0) _exit(1);
            stored_[k] = acks.at(static_cast<std::size_t>(bytes) / 8 - 1);
        }
    }

    log_files log_;
    std::vector<pollfd> peers_;
    std::vector<std::uint64_t> stored_;  // The leader's own index comes after those of its peers.
    page_buffer commands_, batch_;
    std::uint64_t last_ = 0;
};

class forwarding_follower {
public:
    explicit forwarding_follower(seat& self) : log_(self), leader_(accept_leader(self)) {}

    outcome run(const order& wanted) {
        load client;
        const std::int64_t start = now_ns();
        client.begin(wanted, start);
        for (std::uint32_t slot = 0; slot < wanted.in_flight; ++slot) client.proposed(slot, start);
        for (std::uint32_t count = wanted.in_flight; count != 0;) {
            commit_batch(count, wanted.payload_bytes);
            const std::uint32_t completed = std::exchange(count, 0);
            for (std::uint32_t slot = 0; slot < completed; ++slot) {
                const std::int64_t now = now_ns();
                if (client.ended(slot, true, now)) client.proposed(count++, now);
            }
        }
        return client.result();
    }

private:
    void commit_batch(std::uint32_t count, std::uint32_t payload_bytes) {
        const frame_header head{.count = count, .bytes = count * payload_bytes};
        const std::uint32_t entry_bytes = raftkit::record_bytes(payload_bytes);
        const std::size_t batch_bytes = sizeof head + std::size_t{count} * entry_bytes;
        batch_.grow_to(batch_bytes);
        std::memcpy(batch_.data(), &head, sizeof head);
        std::memset(batch_.data() + sizeof head, 0, head.bytes);
        send_all(leader_, batch_.data(), sizeof head + head.bytes);

        receive_all(leader_, batch_.data(), batch_bytes);
        check_records(batch_.data() + sizeof head, count, entry_bytes);
        log_.append(batch_, batch_bytes);
        last_ += count;
        send_index(leader_, last_);
        std::uint64_t committed = 0;
        receive_all(leader_, &committed, sizeof committed);
        if (committed != last_) _exit(1);
    }

    log_files log_;
    int leader_;
    page_buffer batch_;
    std::uint64_t last_ = 0;
};

inline void forwarding_member(seat& self) {
    if (self.layout.nodes == 1 || self.id > 2) return member<no_duties>(self);
    if (self.id == 1) forwarding_leader(self).run();
    forwarding_follower follower(self);
    self.leads->store(true);  // The benchmark runs its client in the process with this flag.
    for (order wanted; self.take(wanted);) self.answer(follower.run(wanted));
    _exit(0);
}

}  // namespace bench::probe
