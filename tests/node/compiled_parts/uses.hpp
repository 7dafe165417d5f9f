#pragma once
// The checks that main() runs. Each returns true if its component works.

#include <string>

bool uses_wal(const std::string& directory);
bool uses_tcp_transport();
bool uses_file_snapshots(const std::string& directory);
bool uses_metadata_snapshots(const std::string& directory);
bool uses_typed_wal(const std::string& directory);
bool drains_tcp_transport();
