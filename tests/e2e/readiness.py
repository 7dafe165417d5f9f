"""/readyz of real nodes: it is safe to wait on during a rolling replacement, and it is steady under load."""

import concurrent.futures
import json
import shutil
import urllib.error
import urllib.request

import transient
from support import DEADLINE, Cluster, Load, Node, http_reply, info, is_accepted, retry, run, tests_of, wait_until

opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def get(node, path, attempts=3):
    """The status and the body."""
    try:
        with opener.open("http://127.0.0.1:%d%s" % (node.client, path), timeout=DEADLINE) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as answer:
        return answer.code, answer.read().decode()
    except ConnectionResetError:  # kvd closes client connections when leadership changes.
        if attempts == 1:
            raise
        return get(node, path, attempts - 1)


def page(node):
    return json.loads(get(node, "/overview.json")[1])


def is_ready(node):
    return is_accepted(http_reply(*get(node, "/readyz")), ["503 not ready"])


def wait_until_ready(*nodes):
    for node in nodes:
        wait_until(lambda: is_ready(node), "node %d to be ready" % node.id)


def test_healed_node():
    """a wiped voter that heals is ready only once it votes, so that the next voter can then be stopped"""
    with Cluster(options=["--heal", "yes"], election="1000-1500") as cluster:
        cluster.write(50)
        assert retry(transient.LEVEL, cluster.ask_leader, "RAFT", "LEVEL", 2) == "OK"
        healed, following = cluster.followers()
        healed.kill()
        shutil.rmtree(healed.data)
        healed.start()
        seen = set()

        def has_healed():
            now = page(healed)
            seen.add((now["node"]["readiness"], now["state"] == "ok"))
            return is_ready(healed)
        wait_until(has_healed, "the healed node to be ready")
        following.kill()
        assert ("not_voting", False) in seen and ("not_voting", True) not in seen, seen
        assert cluster.leader().ask("SET", "after", "v") == "OK"
        assert cluster.leader().ask("DBSIZE") == 51


def test_learner():
    """a learner is ready while it hears its leader, and a removed one is not"""
    with Cluster(1, election="200-400") as cluster:
        leader, learner = cluster.leader(), Node(cluster, 2)
        cluster.nodes.append(learner)
        learner.start("--join", info(leader, "cluster")["cluster_id"])
        wait_until(lambda: get(learner, "/readyz")[1].startswith("not ready (not_added): "), what="it to wait")
        assert leader.ask("RAFT", "ADD", 2, "127.0.0.1:%d" % learner.peer) == "OK"
        wait_until_ready(leader, learner)
        leader.kill()
        wait_until(lambda: "(no_leader)" in get(learner, "/readyz")[1], what="the learner to miss its leader")
        assert page(learner)["state"] != "ok"
        leader.start()
        wait_until_ready(leader, learner)
        # The restarted leader may still be completing the change that records the learner's data directory.
        assert retry(transient.REMOVAL, leader.ask, "RAFT", "REMOVE", 2) == "OK"
        wait_until(lambda: "(not_member)" in get(learner, "/readyz")[1], what="the learner to see its removal")


def test_steady_under_load():
    """every node stays ready through a write load and transfers of leadership"""
    with Cluster() as cluster:
        wait_until_ready(*cluster.nodes)
        term = cluster.leader().raft()["term"]

        def ready_until_commit(index):
            for node in cluster.nodes:
                assert get(node, "/readyz") == (200, "ready\n")
            return cluster.nodes[0].raft()["commit_index"] >= index
        with Load(cluster), concurrent.futures.ThreadPoolExecutor(1) as pool:
            for _ in range(4):
                leader = cluster.leader()
                goal = leader.raft()["commit_index"] + 300
                transfer = pool.submit(leader.ask, "RAFT", "TRANSFER")
                wait_until(lambda: ready_until_commit(goal) and transfer.done(), "the transfer and more writes")
                assert transfer.result() == "OK", transfer.result()
        assert cluster.leader().raft()["term"] >= term + 4


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
