// expect: raftkit: this message type has no message_schema
#include <raftkit/transport/wire.hpp>

using namespace raftkit;

struct new_message {
    term_t term;
};

#ifdef FIXED
namespace raftkit::detail {
template <>
struct message_schema<new_message> : with_kind<18> {
    static void fields(auto& m, auto list) { list(m.term); }
};
}  // namespace raftkit::detail
#endif

void write(const std::variant<timeout_now, new_message>& body, encoded_frame& into) {
    detail::frame_writer writer(into);
    detail::for_each_field(body, writer);
}
