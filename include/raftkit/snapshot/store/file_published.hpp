#pragma once
// Lets an application read the published snapshots of a file store without opening the store.

#include <raftkit/snapshot/store/file/published.hpp>
