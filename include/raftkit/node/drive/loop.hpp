#pragma once
// drive::loop is the default drive, which is the object that calls a node's poll(). One thread runs
// consensus, the transport, `apply` and the application's own sockets, because handing such short
// work to other threads costs more time than it gains. Slow work runs on the thread of the
// `work_on` executor. Each iteration has these steps:
//
//   wait -> handle ready sockets -> node.poll(now) -> complete requests -> on_turn_end callback
//
// Call watch(), change() and unwatch() on the event loop, or before start(). run(), stop() and
// join() are thread-safe.

#include <raftkit/node/node.hpp>
#if RAFTKIT_BODIES
#include <raftkit/node/drive/impl/loop.hpp>
#else
#include <raftkit/node/compiled/drives.hpp>
#endif
