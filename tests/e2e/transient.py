"""The errors of kvd and sqlited after which a test may repeat a request, each given by a part of its message.

A test passes the sets that its scenario allows to `retry`, `retry_until_rejected` or `is_accepted` in support.py."""

# A busy host can cause an election at any moment, and can make a request expire.
NO_LEADER = ("MOVED ", "CLUSTERDOWN no leader elected", "this node is not the leader", "no leader is known",
             " is the leader, but this node does not know", " is the leader: send the request there")
TRANSFERRING = ("CLUSTERDOWN the leader is busy or ", "the node is transferring leadership")
EXPIRED = ("CLUSTERDOWN timed out", "too busy to commit the write in time", "the operation timed out",
           "the request timed out before", "the query did not finish within",
           "too busy to serve the read in time", "this node is overloaded")
STARTING = ("LOADING ", "the node is still starting", "this node is still opening", "the cluster is still agreeing")
ELECTION = NO_LEADER + TRANSFERRING + EXPIRED + STARTING

# These requests may have been executed, so only an idempotent one may be repeated.
IDEMPOTENT = (*ELECTION, "outcome: timed out", "outcome: timed_out", "outcome: not_leader", "outcome: compacted",
              "executed, but", "CLUSTERDOWN the reply was lost")
ONCE = (*IDEMPOTENT, "TRYAGAIN the node is busy", "TRYAGAIN the previous request of this session",
        "TRYAGAIN the leader has too many uncommitted", "UNKNOWN outcome: busy")

NOT_MEMBER = ("this node is not a member yet", " was removed from ", "it is not in the leader's configuration")
STOPPING = ("CLUSTERDOWN the node is stopping",)
TOO_MANY_CLIENTS = ("max number of clients reached",)
NO_SPACE = ("ERR no space for the log",)
SNAPSHOT = (*STARTING, *EXPIRED, "the node cannot take a snapshot while it is installing")
TRANSFER = (*ELECTION, "a leadership transfer is already in progress", "no other voter is responding",
            "did not win the election", "outcome: timed out", "outcome: timed_out")

# The leader also changes the configuration by itself, for example to raise the feature level.
CHANGE = (*IDEMPOTENT, "another membership change is in progress", "the leader was just elected",
          "the membership has changed since")
LEVEL = (*CHANGE, "is not connected and its software version is unknown")
# A stalled voter counts as unreachable.
REMOVAL = (*CHANGE, "the change would leave no quorum", "outcome: not_member")
PROMOTION = (*REMOVAL, "cannot be promoted yet")
REPLACEMENT = (*REMOVAL, "the replacement has started", "did not catch up before the timeout",
               "would leave the cluster without a quorum")
