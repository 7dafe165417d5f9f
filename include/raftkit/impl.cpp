// The source file of precompiled mode. Compile it once, with the same flags as the application's
// other translation units, all of which must define RAFTKIT_COMPILED. The CMake target
// raftkit::compiled does this. Without CMake:
//
//   g++ -std=c++20 -pthread -DRAFTKIT_COMPILED -Iinclude app.cpp include/raftkit/impl.cpp

#if !defined(RAFTKIT_COMPILED)
#define RAFTKIT_COMPILED
#endif
#define RAFTKIT_IMPL
#include <raftkit/impl/open_compiled.hpp>
#include <raftkit/io/detail/suspendable_call.hpp>
#include <raftkit/open.hpp>
#include <raftkit/policy/impl/execute.hpp>
#include <raftkit/policy/impl/thread_executor.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template class basic_erased_node<wal, tcp_proxy>;
template tcp_proxy::tcp_proxy(tcp_transport);
template erased_store erase_store(file_snapshots);
template erased_open_store erase_open_store(file_snapshots);
template erased_policies erase_policies(logged_policies&);
template tcp_options derive_tcp_options(const open_options&, buffer_demand);

}  // namespace detail
RAFTKIT_NAMESPACE_END
