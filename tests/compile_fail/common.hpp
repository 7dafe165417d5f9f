#pragma once
// What every compile-fail case includes; precompiled, see CMakeLists.txt.
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>
#if defined(__clang__)  // g++ would instantiate the templates of these headers in every case.
#include <raftkit/node/simple_machine.hpp>
#include <raftkit/typed/binary.hpp>
#endif
