#pragma once
// drive::manual runs a node inside the application's event loop or in a simulation. It starts no
// thread, so the application calls poll(now). adapters/asio_drive.hpp implements the following
// rules for Asio.
//
// After open_with_descriptor(), call poll(monotonic_now()):
// - once at the start;
// - at the time that the last poll() returned, which may be immediately or `never`;
// - whenever fd() is readable.
// Every request makes fd() readable, including calls of propose(command, operation),
// replace_state() and close() between two polls. Never read from the descriptor or close it. It may
// still be readable after poll(), so an edge-triggered loop must re-arm it each time.
//
// After open(), there is no descriptor, and the node knows only the times passed to poll(). Call
// poll() at the start, at the returned time, after every request, and whenever a component has new
// input.
//
// Calls of poll() must not overlap or nest, so a callback must not poll. If the calls move between
// threads, call node.release_thread() after each one. To stop, call node.close(deadline) and poll
// until node.closed(). A later poll() fails the requests that were submitted in the meantime.
// Destroy the drive before the node.

#include <raftkit/node/node.hpp>
#if RAFTKIT_BODIES
#include <raftkit/node/drive/impl/manual.hpp>
#else
#include <raftkit/node/compiled/drives.hpp>
#endif
