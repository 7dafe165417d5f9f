#pragma once
// An earlier name of snapshot/store/object/catalog.hpp, with the former name of object_catalog.

#include <raftkit/snapshot/store/object/catalog.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_objects {
template <class Client>
using object_shelf = object_catalog<Client>;
}

RAFTKIT_NAMESPACE_END
