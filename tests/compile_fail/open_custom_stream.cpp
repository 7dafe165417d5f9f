// expect: a custom stream needs #include <raftkit/open_custom.hpp>
// modes: precompiled
#include <raftkit/open.hpp>
#include <raftkit/transport/stream.hpp>
#ifdef FIXED
#include <raftkit/open_custom.hpp>
#endif

struct counted_stream : raftkit::tcp_streams::plain_stream {
    struct setup {
        using stream_type = counted_stream;
    };
};

struct counter {
    long apply(std::string_view /*command*/) { return 0; }
    std::string snapshot() const { return {}; }
    void restore(std::string&& /*saved*/) {}
};

bool opens(const raftkit::open_options& options) {
    return raftkit::open<counter>(options.with(counted_stream::setup{})).has_value();
}
