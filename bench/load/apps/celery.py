#!/usr/bin/python3 -I
"""Runs Celery for `troupe bench --app`. App in bench/load/hotkey describes the protocol.

A Celery worker fetches all its tasks through one connection, so each process has one worker and one producer, whatever
number it is given. The option -I keeps this file from hiding the package of the same name.
"""

import os
import sys
import threading
import time
import traceback
import warnings

import redis
from celery import Celery, exceptions, signals

url, prefix = f"redis://{sys.argv[1]}", f"{sys.argv[2]}:"
app = Celery("bench", broker=url)
app.conf.update(broker_transport_options={"global_keyprefix": prefix}, worker_redirect_stdouts=False)


@app.task(name="print_line")
def print_line(line):
    os.write(1, line.encode())


def produce():
    print("ready", flush=True)
    for line in sys.stdin:
        print_line.delay(line)
    server = redis.Redis.from_url(url)
    while server.exists(*(prefix + key for key in ("celery", "unacked", "unacked_index"))):
        time.sleep(0.02)
    os._exit(0)


def fail(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


@signals.worker_ready.connect
def start_producer(**_):
    threading.Thread(target=produce, daemon=True).start()


threading.excepthook = fail
warnings.simplefilter("ignore", exceptions.SecurityWarning)  # The worker runs as root, which --rtt needs.
app.Worker(hostname=f"worker@{os.getpid()}", pool_cls="solo", loglevel="ERROR", quiet=True, without_mingle=True).start()
