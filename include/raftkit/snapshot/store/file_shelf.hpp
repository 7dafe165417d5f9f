#pragma once
// An earlier name of snapshot/store/file/catalog.hpp. It also defines file_shelf, the former name
// of file_catalog.

#include <raftkit/snapshot/store/file/catalog.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {
template <class Files>
using file_shelf = file_catalog<Files>;
}

RAFTKIT_NAMESPACE_END
