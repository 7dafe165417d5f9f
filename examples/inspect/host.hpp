#pragma once
// The commands for the directory of a host, which keeps many Raft groups in one shared log.

#include "commands.hpp"
#include "host_log.hpp"
#include "log_state.hpp"

namespace inspect {

enum class directory_kind {
    other,
    host,
    log_of_host  ///< The subdirectory of a host that contains the segments of the shared log.
};
directory_kind kind_of_directory(const std::string& path);

// These functions require that the first argument of the request is a host's directory.
error summarize_host(const request& req);
error show_host(const request& req);
error list_groups(const request& req);
error verify_host(const request& req);
error unpack_group(const request& req);
error recover_host(const request& req);  // recover_host.cpp

}  // namespace inspect
