"""The errors after which a test may repeat a request to an example, each given by the start of its message."""

import time

NOT_LEADER = ("this node is not the leader.", "this node knows of no leader,")
# A busy host can cause an election at any moment. None of these requests was executed.
ELECTION = (*NOT_LEADER, "the leader changed, and nothing was executed", "the node is transferring leadership,")
STARTING = ("the node is still starting", "first start: waiting for node", "the cluster is still agreeing on its")
# The examples have much shorter timeouts than the tests, so a stalled host can make a request expire.
EXPIRED = ("the request timed out before ", "the operation timed out and had no effect.")
# Only an idempotent command may be repeated after it has expired in the log.
EXPIRED_IN_LOG = ("the command may or may not have been executed.",)
# A remote client reports the last obstacle of a call that expires. These texts may follow an address.
EXPIRED_IN_CLIENT = ("no leader answered in time", "the command was sent, but no result", "the connection to ",
                     "no server that the client has reached", "did not respond in time",
                     "has not reached its command port", *ELECTION, *STARTING)


def poll(goal):
    """Yields until the caller leaves the loop, or fails after two minutes."""
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        yield
        time.sleep(0.02)
    raise AssertionError(f"timed out waiting for {goal}")
