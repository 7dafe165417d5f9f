#pragma once
// The defects that only a Transport with addresses and sockets can have, and the checks that catch
// them.

#include <support/conform_checks.hpp>

namespace conform_support {

enum class socket_defect {
    none,
    ignores_destination,
    keeps_first_address,
    keeps_old_connection,
    never_watches_for_space,
    writes_only_in_send,
};

inline constexpr defect_case<socket_defect> socket_cases[] = {
    {socket_defect::ignores_destination, "delivers a message for another node",
     "a node drops a message for another node"},
    {socket_defect::keeps_first_address, "ignores a change of address",
     "a later members() changes a peer's address"},
    {socket_defect::keeps_old_connection, "stays connected to the former address",
     "a later members() changes a peer's address"},
    {socket_defect::never_watches_for_space, "does not wait for a writable socket",
     "a full socket is written again as soon as it is writable"},
    {socket_defect::writes_only_in_send, "continues a short write only in send()",
     "a full socket is written again as soon as it is writable"},
};

}  // namespace conform_support
