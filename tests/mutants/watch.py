"""Runs a program that may never end. What counts is what it did, not how late it is: a busy machine
makes every program slow, and none of them an endless loop.

   turns      it had `seconds` of a processor, together with what it started
   waits      for `seconds` it neither ran nor could have: nothing will ever wake it
"""

import os
import resource
import signal
import subprocess

TICKS = os.sysconf("SC_CLK_TCK")


def processes_of(session):
    """What stands in /proc/PID/stat after the name, of every process of a session."""
    for name in os.listdir("/proc"):
        if not name.isdigit():
            continue
        try:
            with open(f"/proc/{name}/stat", encoding="utf-8", errors="replace") as file:
                fields = file.read().rpartition(")")[2].split()
        except OSError:  # it has just ended
            continue
        if int(fields[3]) == session:
            yield int(name), fields


def threads_run(process):
    """Whether a thread runs, waits for a processor (R) or for a disk (D)."""
    try:
        for thread in os.listdir(f"/proc/{process}/task"):
            with open(f"/proc/{process}/task/{thread}/stat", encoding="utf-8",
                      errors="replace") as file:
                if file.read().rpartition(")")[2].split()[0] in "RD":
                    return True
    except OSError:
        return True
    return False


def look_at(session):
    """Seconds of the processor so far, those of children that ended included; does it run now?"""
    spent, runs = 0, False
    for process, fields in processes_of(session):
        spent += sum(int(field) for field in fields[11:15])
        runs = runs or threads_run(process)
    return spent / TICKS, runs


def run(command, log, seconds, bytes_max, look_every=0.5, **more):
    """(exit status as of subprocess, or None; what was wrong with its end, or None)"""
    def bound():
        resource.setrlimit(resource.RLIMIT_AS, (bytes_max, bytes_max))
        # It must not outlive whoever ends this script.
        resource.setrlimit(resource.RLIMIT_CPU, (int(seconds) + 5, int(seconds) + 6))

    with open(log, "wb") as out:
        program = subprocess.Popen(command, stdout=out, stderr=out, start_new_session=True,
                                   preexec_fn=bound, **more)
    spent = idle = 0
    try:
        while True:
            try:
                return program.wait(timeout=look_every), None
            except subprocess.TimeoutExpired:
                before = spent
                spent, runs = look_at(program.pid)
                idle += look_every if not runs and spent <= before else 0
            if spent >= seconds:
                return None, f"an endless loop: {spent:.0f} s of the processor"
            if idle >= seconds:
                return None, f"it waits for ever: {idle:.0f} s without anything to do"
    finally:
        try:
            os.killpg(program.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        program.wait()
