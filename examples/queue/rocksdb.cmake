# Defines the target raftkit_rocksdb if RocksDB is installed.
find_library(RAFTKIT_ROCKSDB rocksdb)
find_path(RAFTKIT_ROCKSDB_INCLUDE rocksdb/db.h)
mark_as_advanced(RAFTKIT_ROCKSDB RAFTKIT_ROCKSDB_INCLUDE)
if(RAFTKIT_ROCKSDB AND RAFTKIT_ROCKSDB_INCLUDE AND NOT TARGET raftkit_rocksdb)
    add_library(raftkit_rocksdb INTERFACE)
    target_include_directories(raftkit_rocksdb SYSTEM INTERFACE "${RAFTKIT_ROCKSDB_INCLUDE}")
    target_link_libraries(raftkit_rocksdb INTERFACE "${RAFTKIT_ROCKSDB}")
endif()
