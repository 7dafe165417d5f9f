// The compiled part of raftkit: one unit of a program whose units all define RAFTKIT_COMPILED, with
// the flags of the others. The CMake target raftkit::compiled brings it; by hand:
//
//   g++ -std=c++20 -pthread -DRAFTKIT_COMPILED -Iinclude app.cpp include/raftkit/impl.cpp

#if !defined(RAFTKIT_COMPILED)
#define RAFTKIT_COMPILED
#endif
#define RAFTKIT_IMPL
#include <raftkit/impl/open_compiled.hpp>
#include <raftkit/open.hpp>
#include <raftkit/policy/impl/execute.hpp>
#include <raftkit/policy/impl/thread_executor.hpp>
