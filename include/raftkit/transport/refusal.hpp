#pragma once
// Why a node does not talk to another. Who refuses says it in the last frame of the connection, so
// that it can be read on both sides.

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

enum class refusal_reason : u8 {
    other_cluster,
    other_group,
    wrong_target,
    other_incarnation,
    own_id,
    garbage,        // never said: a peer that sends garbage just loses its connection
    other_version,  // never said to one that speaks wire 1, which would take it for garbage
    certificate     // said only inside a stream that is secured
};

constexpr const char* text_of(refusal_reason reason) noexcept {
    switch (reason) {
        case refusal_reason::other_cluster: return "it belongs to another cluster";
        case refusal_reason::other_group: return "it belongs to another group";
        case refusal_reason::wrong_target: return "the address belongs to another node";
        case refusal_reason::other_incarnation:
            return "it has a different data directory than before";
        case refusal_reason::own_id: return "it has the same id as this node";
        case refusal_reason::garbage: return "it sent corrupt data";
        case refusal_reason::other_version:
            return "it has no protocol version in common with this node";
        case refusal_reason::certificate: return "it could not be authenticated";
    }
    return "a reason code that this version does not know";
}

RAFTKIT_NAMESPACE_END
