// examples/hello.cpp with compressed, incremental snapshots. build_cost.sh only compiles this file.
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/adapters/zstd_codec.hpp>
#include <raftkit/open.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>
#include <raftkit/snapshot/store/chained.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#if RAFTKIT_VERSION < 500  // build_cost.sh --against also compiles this file with earlier releases.
#include <raftkit/open_custom.hpp>
#endif

namespace {

// The state machine. Every node applies the same commands in the same order.
struct words {
    using image = raftkit::persistent_map_image;
    raftkit::persistent_map all;

    void apply(const raftkit::command& entry, raftkit::reply_sink& replies) {
        all.insert(raftkit::as_text(entry.body), {});
        replies.reply(entry.at.index, entry.body);
    }
    raftkit::result<image> capture() const { return all.capture(); }
    raftkit::result<image> capture_delta(const image& since) const {
        return all.capture_delta(since);
    }
    raftkit::result<raftkit::persistent_map_restore> restore(const raftkit::snapshot_meta&) {
        return raftkit::persistent_map_restore(all);
    }
};

}  // namespace

int main(int argc, char** argv) {
    const std::string id = argc > 1 ? argv[1] : "1";

    raftkit::open_options options;
    options.self(std::strtoull(id.c_str(), nullptr, 10)).data_in("hello-" + id);
    for (int i = 2; i < argc; ++i) options.member(static_cast<raftkit::u64>(i - 1), argv[i]);
    if (argc <= 2) options.member(1, "127.0.0.1:7001");

    using compressed = raftkit::coded<raftkit::file_snapshots, raftkit::codec::zstd>;
    const compressed store(raftkit::file_snapshots(options.directory + "/snap"));
    auto node = raftkit::open<words>(options.with(raftkit::chained<compressed>(store)));
    if (!node) {
        std::cerr << to_string(node.error()) << '\n';
        return 1;
    }

    std::string line;
    while (std::getline(std::cin, line)) {
        const auto reply = node->execute(line, std::chrono::seconds(5));
        std::cout << (reply ? *reply : to_string(reply.error())) << '\n' << std::flush;
    }
}
