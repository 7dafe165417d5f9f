#pragma once
// The servers' flags, for the advice in the library's HTTP responses and on its status page.

#include <raftkit/remote/monitoring/overview.hpp>

namespace serving {

namespace monitoring = raftkit::remote::monitoring;

inline constexpr monitoring::option_names autopilot_flags{"--heal yes", "--stand-by yes"};
inline constexpr const char* allowed_hosts_flag = "--allowed-hosts";
inline constexpr const char* tls_port_advice = ", or the --tls-port";

}  // namespace serving
