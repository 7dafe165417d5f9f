#pragma once
// The implementation of the on_loop executor, which runs a job on the node's event loop.

#include <raftkit/policy/execute.hpp>
#include <raftkit/port/mailbox.hpp>

RAFTKIT_NAMESPACE_BEGIN

RAFTKIT_INLINE void on_loop::run(operation& job) noexcept {
    RAFTKIT_ASSERT(to_.box != nullptr);
    job.what = operation::kind::job;
    to_.box->submit(job);
}

RAFTKIT_NAMESPACE_END
