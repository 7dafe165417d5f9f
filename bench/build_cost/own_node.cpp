// Measures the compile time of a program that assembles its own node: a state machine with the full
// interface, two policies, `drive::loop` and blocking calls. It runs one command and one read.
#include <cstdio>

#include <raftkit/node/drive/loop.hpp>
#include <raftkit/node/waited.hpp>
#include <raftkit/raftkit.hpp>
#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/tcp_transport.hpp>

using namespace raftkit;

struct words {
    std::string all;

    void apply(const command& cmd, reply_sink&) { all += as_text(cmd.body); }
    result<copy_image<std::string>> capture() const { return copy_image(all); }
    result<copy_restore<std::string>> restore(const snapshot_meta&) { return copy_restore(all); }
};

struct custom_policies : default_policies {
    trigger::relative_bytes trigger{.ratio = 2, .bytes_min = 64u << 20};
    compaction::trailing compaction{.entries = 10'000};
};
using word_node = node<wal, tcp_transport, words, file_snapshots, custom_policies>;

int main() {
    node_options options;
    options.who.self = {1};
    options.bootstrap.emplace().members = {{{1}, member_role::voter, member_role::none, 0, ""}};
    wal_options log;
    log.directory = "own-node";
    tcp_options tcp;
    tcp.listen = "127.0.0.1:0";
    word_node local(options, wal(log), tcp_transport(tcp), words{}, file_snapshots("own-node/snap"),
                    custom_policies{});
    drive::loop<word_node> loop(local);
    if (const auto opened = loop.open(); !opened) return std::puts(opened.why().where), 1;
    if (!loop.start()) return 1;

    waited<operation> ready, query;
    local.when_serving(ready);
    if (ready.wait()) return 1;
    waited<proposal> write;
    write.command = as_bytes("to be");
    local.propose(write);
    if (write.wait()) return 1;
    query.with = &local;
    query.at_end = [](waited<operation>& self, byte_span) noexcept {
        std::puts(static_cast<word_node*>(self.with)->machine().all.c_str());
    };
    local.read(query);
    const error why = query.wait();
    loop.stop(seconds(5));
    loop.join();
    return why ? 1 : 0;
}
