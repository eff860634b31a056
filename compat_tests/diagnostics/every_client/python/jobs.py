"""The command loop of the three Python programs. ../programs.py describes the commands."""

import logging
import os
import sys
import threading

PAUSE_SECONDS = 0.5


class Job:
    def __init__(self, name, servers, topic):
        self.name, self.servers, self.topic = name, servers, topic
        self.stopped = threading.Event()
        self._failures = 0

    def say(self, event, detail=""):
        os.write(1, f"{self.name} {event} {detail}\n".encode())  # print() would mix the lines of several threads

    def process(self, offset):
        """Returns whether the application has succeeded with the record."""
        self.say("got", offset)
        if offset != 1 or not self._failures:
            return True
        self._failures -= 1
        return False

    def pause(self):
        self.stopped.wait(PAUSE_SECONDS)

    def run(self, produce, consume, action, arguments):
        try:
            if action == "produce":
                produce(self, os.urandom(int(arguments[0])))
            else:
                group, start, commits, failures = arguments
                self._failures = int(failures)
                consume(self, group, start, commits == "commit")
        except Exception as error:
            self.say("error", repr(error))
            raise
        finally:
            self.say("closed")


def serve(produce, consume):
    logging.basicConfig()
    jobs = {}
    for name, action, *rest in map(str.split, sys.stdin):
        if action == "stop":
            jobs[name].stopped.set()
        else:
            jobs[name] = Job(name, *rest[:2])
            threading.Thread(target=jobs[name].run, args=(produce, consume, action, rest[2:])).start()
    os._exit(0)
