"""The status page of a running cluster, as a browser shows it. With KVD_PICTURES=DIR it also leaves pictures of
what it saw there."""

import os

from browser import Browser, or_leave
from sharding import Sharded
from support import SLOW, TIMED, Cluster, run, tests_of, wait_until
from wires import FaultyCluster, PROXY

LAG, BAR = ("return [...document.querySelectorAll('#members + div tr td:nth-child(4)')].map(one => one.textContent)",
            "const one = document.querySelector('progress'); return one && one.value")


def place(node):
    return "http://127.0.0.1:%d/overview" % node.client


def title(browser, wanted):
    wait_until(lambda: browser.run("return document.title").startswith(wanted), "the title to be " + wanted)


def text(browser):
    return browser.run("return document.body.innerText")


def pictures(browser, name):
    """In every look; and in none is the page wider than its window."""
    for width in (360, 1200):
        for dark in (False, True):
            browser.look(width, dark)
            assert browser.run("return document.documentElement.scrollWidth") <= width, (name, width)
            assert browser.run("return [...document.querySelectorAll('.wide')]"
                               ".every(one => one.scrollWidth <= one.clientWidth)"), "a table is cut off"
            if "KVD_PICTURES" in os.environ:
                browser.picture(os.path.join(os.environ["KVD_PICTURES"], "%s-%d-%s.png" % (
                    name, width, "dark" if dark else "light")))


def only_here(browser, node):
    """Nothing was asked for elsewhere, and the browser refused nothing."""
    asked = browser.asked_for()
    assert asked and all(url.startswith((place(node), "data:")) for url in asked), asked
    refused = [one["message"] for one in browser.log("browser") if "Content Security" in one["message"]]
    assert not refused, refused


def test_healthy_and_with_a_dead_member():
    """the page shows a healthy cluster, by itself who died, and at last that its own node did"""
    name = "<img src=x onerror=document.title=0>" + "long" * 20
    with Cluster(options=["--cluster-name", name], election=TIMED) as cluster, Browser() as browser:
        leader = cluster.leader()
        cluster.write(50)
        browser.open(place(leader))
        title(browser, "OK: kvd node %d" % leader.id)
        assert browser.run("return document.title").endswith("cluster " + name) and name in text(browser)
        assert "All 3 members are responding. The cluster can tolerate 1 voter failure." in text(browser)
        wait_until(lambda: browser.run(LAG) == ["0"] * 3, what="all to have the same log")
        pictures(browser, "healthy")
        browser.run("document.querySelector('#members + div a').focus()")
        away = cluster.followers()[0]
        away.kill()
        title(browser, "WARNING")
        assert ("Node %d is not responding. Check that it is running. If one more voter fails, writes will stop."
                % away.id) in text(browser)
        assert browser.run("return document.activeElement.textContent").startswith("node "), "the focus was lost"
        wait_until(lambda: "peer=%d can't be reached" % away.id in text(browser), "the log's warning")
        pictures(browser, "dead")
        only_here(browser, leader)
        leader.kill()
        title(browser, "NO ANSWER: kvd node")
        assert "open the page of another member" in text(browser)
        pictures(browser, "gone")
        left = cluster.alive()[0]
        browser.open(place(left))
        title(browser, "PROBLEM")
        assert "cannot accept writes" in text(browser)
        pictures(browser, "alone")


def test_install():
    """a snapshot on its way shows on both of its ends, and how far it is"""
    options = ["--trailing", 50, "--segment-bytes", 16384, "--snapshot-entries", 0]
    with FaultyCluster(3, options, "500-1000", 1) as cluster, Browser() as browser:
        cluster.start()
        away = cluster.followers()[0]
        away.kill()
        cluster.write(6000, "b", 2000)
        leader = cluster.leader()
        for k in range(2):
            assert leader.ask("SET", "s", k) == "OK"
            leader.ask("SNAPSHOT")
        cluster.wires.rule(leader.id, away.id, "slow", int(600_000 / SLOW))
        away.start()
        browser.open(place(leader))
        wait_until(lambda: "being sent to node %d" % away.id in text(browser), what="the snapshot to leave")
        wait_until(lambda: "Node %d is receiving a snapshot" % away.id in text(browser), what="it to count as alive")
        wait_until(lambda: browser.run(BAR), what="the first report of how far it is")
        pictures(browser, "sends")
        assert browser.run(BAR) < 100, "pieces that were sent twice count twice"
        only_here(browser, leader)
        browser.open(place(away))
        wait_until(lambda: (browser.run(BAR) or 0) > 5, what="some of the snapshot to arrive")
        assert "being received from node %d" % leader.id in text(browser)
        pictures(browser, "receives")
        cluster.wires.heal()
        title(browser, "OK")
        assert "None." in text(browser)
        only_here(browser, away)


def test_groups():
    """with --groups, the page shows how many groups each node leads, also after a node has died"""
    leads = "return [...document.querySelectorAll('#members + div td:nth-child(4)')].map(one => +one.textContent)"
    with Sharded() as cluster, Browser() as browser:
        browser.open(place(cluster.nodes[0]))
        title(browser, "OK: kvd node 1")
        wait_until(lambda: browser.run(leads) == [2, 2, 2], "evenly spread leaders")
        assert "13654-16383" in text(browser)
        pictures(browser, "groups")
        cluster.nodes[2].kill()
        title(browser, "WARNING: kvd node 1")
        wait_until(lambda: (now := browser.run(leads))[2] == 0 and sum(now) == 6, "new leaders")
        pictures(browser, "groups-with-a-dead-node")
        only_here(browser, cluster.nodes[0])


if __name__ == "__main__":
    or_leave()
    run([each for each in tests_of(globals()) if PROXY or each is not test_install])
