// update_policy() and watch() must recognize a type that another compiler has named. One compiler
// builds this file as a shared library with -DLIBRARY, and the other one as the program.
#include <raftkit/base/error.hpp>
#include <raftkit/node/detail/handle/type_token.hpp>

using raftkit::detail::is_same_type, raftkit::detail::type_name, raftkit::detail::type_token;

template <class Count, class Failure, class Text>
struct custom {};
template <class Count>
using policy = custom<Count, const raftkit::error*, std::string>;

[[gnu::visibility("default")]] type_token token_from_library();

#ifdef LIBRARY
type_token token_from_library() { return &type_name<policy<unsigned long>>; }
#else
int main() {
    if (is_same_type(token_from_library(), &type_name<policy<long>>)) return 1;
    return is_same_type(token_from_library(), &type_name<policy<unsigned long>>) ? 0 : 2;
}
#endif
