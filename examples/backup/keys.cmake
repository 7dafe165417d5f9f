# --key-file of backup and inspect, where libsodium is. With libzstd inspect also reads what was
# compressed before it was sealed.
find_library(RAFTKIT_SODIUM sodium)
find_path(RAFTKIT_SODIUM_INCLUDE sodium.h)
find_library(RAFTKIT_ZSTD zstd)
find_path(RAFTKIT_ZSTD_INCLUDE zstd.h)
mark_as_advanced(RAFTKIT_SODIUM RAFTKIT_SODIUM_INCLUDE RAFTKIT_ZSTD RAFTKIT_ZSTD_INCLUDE)
if(RAFTKIT_ZSTD AND RAFTKIT_ZSTD_INCLUDE)
    target_include_directories(inspect_commands SYSTEM PRIVATE "${RAFTKIT_ZSTD_INCLUDE}")
    target_link_libraries(inspect_commands PRIVATE "${RAFTKIT_ZSTD}")
    target_compile_definitions(inspect_commands PRIVATE INSPECT_ZSTD)
endif()
if(NOT RAFTKIT_SODIUM OR NOT RAFTKIT_SODIUM_INCLUDE)
    message(NOTICE "raftkit: backup and inspect are built without --key-file, which needs libsodium "
        "(apt install libsodium-dev).")
    return()
endif()

add_library(backup_keys INTERFACE)
target_include_directories(backup_keys SYSTEM INTERFACE "${RAFTKIT_SODIUM_INCLUDE}")
target_link_libraries(backup_keys INTERFACE "${RAFTKIT_SODIUM}")
target_compile_definitions(backup_keys INTERFACE BACKUP_SODIUM)
target_link_libraries(inspect_commands PRIVATE backup_keys)
