"""Rolling upgrades from the kvd of 0.5, and the current tools against its nodes."""

from support import run
from upgrade_from_0_3 import test_many_groups, test_one_group
from upgrade_from_0_4 import check_tools_and_history, test_old_quorum


def test_tools_and_history():
    """inspect and raftctl work with a node of 0.5, and the node keeps its history id when it is upgraded"""
    check_tools_and_history("0.5.0")


if __name__ == "__main__":
    run([test_one_group, test_many_groups, test_old_quorum, test_tools_and_history])
