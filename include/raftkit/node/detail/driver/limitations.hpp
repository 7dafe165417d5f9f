#pragma once
// Derives a node's limitations from the optional members that its components lack.

#include <string>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/transport.hpp>
#include <raftkit/port/limitations.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Transport>
concept carries_metadata = requires(Transport& network) {
    network.announce_metadata(std::string());
    { network.metadata_of(node_id{}) } -> std::same_as<std::string>;
};

/// Returns the limitations that are known before the node runs.
template <class Transport, class Storage, class Store>
node_components::limitation_set declared_limitations([[maybe_unused]] const Storage& log,
                                                     [[maybe_unused]] const Store& store) noexcept {
    using enum node_components::limitation;
    node_components::limitation_set found;
    if constexpr (requires { log.host_limitations(); }) found = log.host_limitations();
    // A host provides these features for all of its groups.
    if constexpr (!need::transport_shared<Transport>) {
        found.add_if(!need::transport_notes<Transport>, no_extension_messages);
        found.add_if(!carries_metadata<Transport>, no_metadata);
        found.add_if(!need::transport_begin_again<Transport>, no_readmission);
        found.add_if(!need::storage_ready_for<Storage>, no_log_space_check);
        found.add_if(!need::storage_scrub<Storage>, no_log_scrubbing);
        found.add_if(!need::storage_repair<Storage>, no_log_repair);
    }
    if constexpr (keeping_store<Store>) {
        const store_capabilities& declared = detail::store_capabilities_of(store);
        found.add_if(!declared.measures_space, no_snapshot_space_check);
        found.add_if(!declared.quarantines, no_quarantine);
    }
    return found;
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
