#pragma once
// exactly_once<Machine> executes a request at most once, no matter how often and to which member it
// is sent. The wrapped state machine sees plain commands. See docs/guides/exactly-once.md.
//
//   auto node = raftkit::open<raftkit::exactly_once<words>>(options);
//   node->execute("add hello", 5s);

#include <raftkit/node/exactly_once.hpp>

RAFTKIT_NAMESPACE_BEGIN

// The names `once` and `exactly_once` appear in namespace `raftkit` only if this header is
// included. They could otherwise conflict with the names of an application that has `using
// namespace raftkit`.
namespace once = any_member::once;
using any_member::exactly_once;

RAFTKIT_NAMESPACE_END
