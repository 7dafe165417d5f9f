#pragma once
// The manual drive: a node inside somebody else's loop, or a simulation. It has no thread of its
// own; the host calls poll(now). adapters/asio_drive.hpp does all of the following for Asio.
//
// After open_with_descriptor(), call poll(monotonic_now())
// - once at the start;
// - when the instant that the last poll() returned has come, which may be at once, or `never`;
// - when fd() is readable. Every request makes it so, also propose(command, operation),
//   replace_state() and close() between two polls. Never read or close it. It may still be readable
//   after a poll(), so an edge-triggered loop must arm it again each time.
//
// After open() there is no descriptor, and the host's instants are the only time. Poll at the
// start, at the returned instant, after every request, and whenever a part has something new.
//
// Polls must not overlap or nest, so a callback does not poll. If they move between threads, call
// node.release_thread() after each. To stop, call node.close(deadline) and poll until
// node.closed(); a later poll() refuses what was submitted since. Destroy the drive first.

#include <raftkit/node/node.hpp>
#if RAFTKIT_BODIES
#include <raftkit/node/drive/impl/manual.hpp>
#else
#include <raftkit/node/compiled/drives.hpp>
#endif
