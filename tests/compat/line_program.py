"""Runs a stored program that answers each line of its standard input with one line."""

import os
import select
import subprocess

from support import DEADLINE, spawn


class LineProgram:
    def __init__(self, place, *arguments):
        with open(os.path.join(place, "errors.log"), "ab") as log:
            self.process = spawn(list(map(str, arguments)), cwd=place, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                 stderr=log, encoding="latin-1")

    def ask(self, line):
        print(line, file=self.process.stdin, flush=True)
        assert select.select([self.process.stdout], [], [], DEADLINE)[0], f"no reply to '{line}'"
        reply = self.process.stdout.readline()
        assert reply, f"the program exited during '{line}'"
        return reply.strip()

    def stop(self):
        self.process.stdin.close()
        assert self.process.wait(DEADLINE) == 0
