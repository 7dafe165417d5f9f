// expect: raftkit: open() applies commands on the event loop, so `apply_on` cannot name another
// expect: thread; use node<> with drive::loop instead; see docs/guides/threading.md
// modes: header_only precompiled
#include <raftkit/open.hpp>

struct words {
    std::string all;
    void apply(std::string_view word) { all += word; }
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};
struct rules : raftkit::default_policies {
#ifndef FIXED
    raftkit::thread_executor apply_on{};
#endif
};
auto begins = raftkit::open<words, rules>;
