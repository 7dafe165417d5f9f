#pragma once
// exactly_once<Machine>: a request with a key is executed at most once, however often and to
// whichever member it is sent. The machine inside sees plain commands. docs/guides/exactly-once.md.
//
//   auto node = raftkit::open<raftkit::exactly_once<words>>(options);
//   node->execute("add hello", 5s);

#include <raftkit/node/exactly_once.hpp>

RAFTKIT_NAMESPACE_BEGIN

// In this header alone: a program that says `using namespace raftkit` may have such names itself.
namespace once = any_member::once;
using any_member::exactly_once;

RAFTKIT_NAMESPACE_END
