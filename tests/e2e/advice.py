"""Advice that concerns a node's data, followed literally in the situations that produce it.

Commands and cluster ids are taken from the messages. Each test ends by reading back every acknowledged write."""

import glob
import os
import re
import shutil
import subprocess

from readiness import get, page, wait_until_ready
from support import SLOW, Closed, Cluster, Error, Node, run, tests_of, wait_until

ELECTION = "300-600"


def logged(node, pattern):
    return wait_until(lambda: re.search(pattern, node.log_text()), what="%r from node %d" % (pattern, node.id))


def cluster_id_of(node):
    return page(node)["cluster"]["id"].lstrip("0")


def restart_in_new_directory(node, *options):
    """An operator who is told to use a new directory may well delete the old one."""
    if not node.dead():
        node.kill()
    shutil.rmtree(node.data)
    node.start(*options)


def send_to_leader(cluster, command):
    """Whether any running node carried out the command."""
    for node in cluster.alive():
        try:
            if node.ask(*command.split()) == "OK":
                return True
        except (OSError, Closed):
            continue
    return False


def add_and_promote(cluster, advice):
    for command in re.search(r"(RAFT ADD \d+ [\d.:]+)(?: to the leader)?, and (RAFT PROMOTE \d+)", advice).groups():
        wait_until(lambda: send_to_leader(cluster, command), what=command)


def follow_way_back(cluster, node, advice):
    remove, cluster_id = re.search(r"(RAFT REMOVE \d+)\. Only once that has succeeded, .* --join (\w+)", advice).groups()
    wait_until(lambda: send_to_leader(cluster, remove), what=remove)
    restart_in_new_directory(node, "--join", cluster_id)
    add_and_promote(cluster, advice)


def check_data(cluster, *prefixes):
    """Every running node is ready and has the 20 keys of each prefix."""
    wait_until_ready(*cluster.alive())
    for node in cluster.alive():
        cluster.caught_up(node)
        with node.connect() as reader:
            assert reader.ask("READONLY") == "OK"
            for prefix in prefixes:
                for k in range(20):
                    assert reader.ask("GET", "%s%d" % (prefix, k)) == b"v%d" % k + b"x" * 20


def corrupt(node):
    node.kill()
    with open(sorted(glob.glob(os.path.join(node.data, "wal-*.log")))[0], "r+b") as segment:
        segment.write(b"\xff" * 8192)
    node.start(wait=False)
    assert node.process.wait(20 * SLOW) == 3
    return logged(node, "data directory damaged: .*")[0]


def grow_by_longer_list(before, after):
    with Cluster(before, election=ELECTION) as cluster:
        cluster.write(20)
        old = list(cluster.nodes)
        cluster.nodes += [Node(cluster, number) for number in range(before + 1, after + 1)]
        for node in cluster.nodes:
            if node in old:
                node.kill()
            node.start()
        for node in cluster.nodes[before:]:
            advice = (r"Node (\d+) was started with other members.*: keep its data\. To join its cluster, "
                      r"restart this node in a new directory with --join (\w+|<its cluster id>)")
            named, given = logged(node, advice).groups()
            for told in (node.ask("SET", "k", "v"), page(node)["summary"], get(node, "/readyz")[1]):
                assert re.search(advice, told), told
            cluster_id = cluster_id_of(cluster.nodes[int(named) - 1])
            assert cluster_id == cluster_id_of(old[0]) and given in (cluster_id, "<its cluster id>")
            restart_in_new_directory(node, "--join", cluster_id)
            waiting = logged(node, "is waiting to be added to cluster %s: (.*caught up)" % cluster_id)[1]
            for told in (node.ask("SET", "k", "v"), page(node)["summary"], get(node, "/readyz")[1]):
                assert waiting in told and "no leader" not in told.lower(), told
            add_and_promote(cluster, waiting)
            logged(node, "this node was added to the cluster")
        for node in old:
            assert "--join " + cluster_id in node.log_text()
            assert not re.search("(new|empty) (data )?(directory|--data)", node.log_text() + page(node)["summary"])
        check_data(cluster, "k")


def test_one_node_to_three():
    """after the list of one node was made three long, only the new nodes are told to start over, and how to join"""
    grow_by_longer_list(1, 3)


def test_fourth_member():
    """after a fourth member was put into every list, only that node is told to start over, and how to join"""
    grow_by_longer_list(3, 4)


def test_mistaken_first_list():
    """a founding member with a mistaken list completes the first start after it corrects the list"""
    with Cluster(2, election=ELECTION, start=False) as cluster:
        one, two = cluster.nodes
        one.start()
        cluster.nodes.append(Node(cluster, 3))
        two.start()
        logged(two, "If this node's options are mistaken, correct them and use a new directory")
        cluster.nodes.pop()
        restart_in_new_directory(two)
        cluster.write(20)
        check_data(cluster, "k")


def test_wiped_founder():
    """a wiped founder that leads a cluster of one is not told that its data is good, and the others bring it back"""
    with Cluster(1, election=ELECTION) as cluster:
        cluster.write(20)
        founder = cluster.nodes[0]
        first_options = founder.words()
        cluster_id = cluster_id_of(founder)
        cluster.nodes += [Node(cluster, 2), Node(cluster, 3)]
        for node in cluster.nodes[1:]:
            node.start("--join", cluster_id)
            add_and_promote(cluster, logged(node, "waiting to be added.*")[0])
        founder.kill()
        shutil.rmtree(founder.data)
        founder.words = lambda: first_options
        founder.start(wait=False)
        advice = logged(cluster.nodes[1], "to bring node 1 back.*")[0]
        logged(founder, "another data directory")
        founder.kill()
        assert "its data is good" not in founder.log_text()
        del founder.words
        follow_way_back(cluster, founder, advice)
        check_data(cluster, "k")


def test_wiped_majority():
    """with two of three disks wiped no removal succeeds, so the advice never reaches its destructive step"""
    with Cluster(election=ELECTION) as cluster:
        cluster.write(20)
        survivor, wiped = cluster.leader(), cluster.followers()
        for node in wiped:
            node.kill()
        for node in wiped:
            restart_in_new_directory(node)
        for node in wiped:
            logged(survivor, "to bring node %d back.*Without a leader, keep every directory" % node.id)
        wait_until(lambda: survivor.raft()["role"] != "leader", what="the survivor to step down")
        for node in cluster.nodes:
            assert not send_to_leader(cluster, "RAFT REMOVE %d" % node.id)
        assert "to bring node %d back" % survivor.id not in "".join(node.log_text() for node in cluster.nodes)
        for node in cluster.nodes:
            node.kill()
        recover(survivor)
        check_data(cluster, "k")


def recover(node):
    subprocess.run([os.environ["KVD_INSPECT"], "recover", node.data, node.data + "-recovered", "--yes"],
                   check=True, stdout=subprocess.DEVNULL, timeout=60 * SLOW)
    node.data += "-recovered"
    node.start()


def test_corruption_while_a_member_is_down():
    """a corrupt member is replaced without the loss of writes that a third member had missed"""
    with Cluster(election=ELECTION) as cluster:
        cluster.write(20)
        down, broken = cluster.followers()
        down.kill()
        cluster.write(20, "late")
        advice = corrupt(broken)
        assert "Start the other members and remove this one on their leader; only once that has succeeded" in advice
        down.start()
        wait_until(lambda: send_to_leader(cluster, "RAFT REMOVE %d" % broken.id), what="the removal")
        restart_in_new_directory(broken, "--join", cluster_id_of(down))
        add_and_promote(cluster, logged(broken, "RAFT ADD.*")[0])
        check_data(cluster, "k", "late")


def test_corruption_of_one_of_two():
    """when one of two voters is corrupt, the advice leads to the survivor's data and not to an older backup"""
    with Cluster(2, election=ELECTION) as cluster:
        cluster.write(20)
        survivor, broken = cluster.leader(), cluster.followers()[0]
        assert "If half of the voters or more are lost for good, use inspect recover on the survivor" in corrupt(broken)
        survivor.kill()
        recover(survivor)
        check_data(cluster, "k")


def test_forced_removal():
    """forcing the removal of a living voter stops writes, as its refusal says, until the silent voter returns"""
    with Cluster(options=["--request-ms", 1000], election=ELECTION) as cluster:
        silent, living = cluster.followers()
        silent.kill()
        cluster.write(20)
        leader = cluster.leader()
        wait_until(lambda: "silent_members:%d" % silent.id in leader.ask("RAFT", "STATUS").decode(), what="silence")
        wait_until(lambda: "writes stop until those voters answer" in leader.ask("RAFT", "REMOVE", living.id),
                   what="a refusal that explains FORCE")
        assert isinstance(leader.ask("RAFT", "REMOVE", living.id, "FORCE"), Error)
        assert isinstance(leader.ask("SET", "k", "v"), Error)
        silent.start()
        wait_until(lambda: send_to_leader(cluster, "SET k v"), what="writes to resume")
        living.kill()
        check_data(cluster, "k")


if __name__ == "__main__":
    run(tests_of(globals()), together=4)
