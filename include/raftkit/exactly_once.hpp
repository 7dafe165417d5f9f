#pragma once
// exactly_once<Machine>: a request with a key is executed at most once, however often and to
// whichever member it is sent. The machine inside sees plain commands. session/README.md.
//
//   auto node = raftkit::open<raftkit::exactly_once<words>>(options);
//   node->execute("add hello", 5s);

#include <raftkit/node/exactly_once.hpp>
