#pragma once
// Diagnostics: for every concept a `diagnose_x<T>` that names each requirement which T misses in a
// sentence of its own, before the compiler lists atoms. `static_assert(diagnose_x<T>::checked)` is
// how a template asks; `checked` is always true, because a false one would only add a mute second
// error. Optional members that are there but do not fit are named too: otherwise a forgotten
// noexcept would switch a refinement off in silence.

#include <raftkit/concepts/detail/diagnose/codec.hpp>
#include <raftkit/concepts/detail/diagnose/object_client.hpp>
#include <raftkit/concepts/detail/diagnose/policies.hpp>
#include <raftkit/concepts/detail/diagnose/snapshot_store.hpp>
#include <raftkit/concepts/detail/diagnose/state_machine.hpp>
#include <raftkit/concepts/detail/diagnose/storage.hpp>
#include <raftkit/concepts/detail/diagnose/transport.hpp>
