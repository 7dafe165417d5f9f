"""Rolling upgrades from the kvd of 0.4, and the current tools against its nodes."""

from exports import inspect, keys_of
from raftctl import raftctl, roles
from support import KVD, Cluster, info, run, wait_until
from upgrade_from_0_3 import recover_beside_old_quorum, start_old, test_many_groups, test_one_group


def test_old_quorum():
    """an old host stops when it reaches a recovered group, and can rejoin that group"""
    def check_stopped(old):
        wait_until(old.dead, "the outdated host to exit")
        assert "this replica is outdated" in old.log_text()
    recover_beside_old_quorum(check_stopped)


def test_tools_and_history():
    """inspect and raftctl work with a node of 0.4, and the node keeps its history id when it is upgraded"""
    check_tools_and_history("0.4.0")


def check_tools_and_history(old_version):
    with Cluster(1, start=False) as cluster:
        start_old(cluster)
        cluster.wait_for_agreement()
        cluster.write(10)
        node, exported, backup = cluster.leader(), cluster.folder + "/export", cluster.folder + "/backup"
        assert info(node)["kvd_version"] == old_version
        assert inspect("export", node.data, exported)[0] == 0 and keys_of(exported, node) == 10
        assert roles([node]) == {1: "voter"}
        raftctl([node], "backup", backup)
        assert inspect("verify", backup)[0] == 0

        history = node.raft()["history_id"]
        assert node.stop() == 0
        node.program = KVD
        node.start()
        assert cluster.leader().raft()["history_id"] == history != "none"


if __name__ == "__main__":
    run([test_one_group, test_many_groups, test_old_quorum, test_tools_and_history])
