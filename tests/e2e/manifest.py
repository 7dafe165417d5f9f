"""Checks examples/kubernetes/kvd.yaml, and runs its pods' command lines on loopback, without Kubernetes."""

import importlib
import os
import re
import subprocess
import sys
from pathlib import Path

import transient
from sharding import http_get
from support import HERE, SHORT, Cluster, Node, is_accepted, run, tests_of, wait_until

sys.path.append("/usr/lib/python3/dist-packages")  # Debian installs PyYAML only for its own Python.
try:
    yaml = importlib.import_module("yaml")
except ImportError:
    print("raftkit: not run: PyYAML was not found (apt install python3-yaml)")
    sys.exit(77)

OBJECTS = {each["kind"]: each
           for each in yaml.safe_load_all(Path(HERE, "../../examples/kubernetes/kvd.yaml").read_text())}
SET = OBJECTS["StatefulSet"]["spec"]
CONTAINER = SET["template"]["spec"]["containers"][0]


def flags_of(ordinal, namespace):
    """Returns the flags that kvd receives in a pod."""
    fields = {"metadata.name": "%s-%d" % (OBJECTS["StatefulSet"]["metadata"]["name"], ordinal),
              "metadata.namespace": namespace}
    variables = {"PATH": os.environ["PATH"]}

    def expand(text):  # Kubernetes leaves a reference to an unknown variable unchanged.
        return re.sub(r"\$\((\w+)\)", lambda found: variables.get(found[1], found[0]), text)

    for each in CONTAINER["env"]:
        variables[each["name"]] = (expand(each["value"]) if "value" in each
                                   else fields[each["valueFrom"]["fieldRef"]["fieldPath"]])
    assert "exec kvd " in CONTAINER["command"][-1]  # Without exec, kvd would not receive SIGTERM.
    command = [expand(word).replace("exec kvd ", "echo ") for word in CONTAINER["command"]]
    words = subprocess.check_output(command, env=variables, text=True).split()
    return dict(zip(words[::2], words[1::2]))


class Pod(Node):
    def words(self, *more):
        words = super().words(*more)
        local = dict(zip(words[1::2], words[2::2]))
        del local["--id"], local["--client-peers"]
        return words[:1] + [word for pair in {**flags_of(self.id - 1, "shop"), **local}.items() for word in pair]


class Pods(Cluster):
    node_type = Pod


def test_redirects():
    """the pods become ready, and redirect clients to a name that resolves in every namespace"""
    with Pods(SET["replicas"], election=SHORT) as pods:
        for pod in pods.nodes:
            wait_until(lambda: http_get(pod, CONTAINER["readinessProbe"]["httpGet"]["path"])[0] == 200, "readiness")

        def is_redirected():
            reply = pods.followers()[0].ask("SET", "k", "v")
            return not is_accepted(reply, transient.IDEMPOTENT) and reply.endswith(
                " kvd-%d.kvd.shop.svc.cluster.local:6101" % (pods.leader().id - 1))
        wait_until(is_redirected, "a redirect")


def test_names():
    """the flags match the Service, the probe and the volume, and the cluster name is that of the 0.3 example"""
    flags, service = flags_of(0, "shop"), OBJECTS["Service"]
    ports = {each["name"]: each["port"] for each in service["spec"]["ports"]}
    assert SET["serviceName"] == service["metadata"]["name"]
    assert flags["--cluster"].split(",") == ["%d=kvd-%d.%s:%d" % (k + 1, k, SET["serviceName"], ports["peer"])
                                             for k in range(SET["replicas"])]
    assert flags["--client"] == ":%d" % ports["client"] == ":%d" % CONTAINER["readinessProbe"]["httpGet"]["port"]
    assert os.path.dirname(flags["--data"]) == CONTAINER["volumeMounts"][0]["mountPath"]
    assert flags["--cluster-name"] == "kvd"


def test_quorum():
    """neither draining nor losing one Kubernetes node loses the quorum"""
    budget = OBJECTS["PodDisruptionBudget"]["spec"]
    rule, = SET["template"]["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert 0 < budget["maxUnavailable"] < SET["replicas"] / 2
    assert rule["topologyKey"] == "kubernetes.io/hostname"
    assert budget["selector"] == rule["labelSelector"] == {"matchLabels": SET["template"]["metadata"]["labels"]}


if __name__ == "__main__":
    run(tests_of(globals()))
