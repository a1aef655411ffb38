# As a worker, prints each job. Otherwise enqueues each job that it reads, and prints the outcome.
import os
import sys


@app.task(name="print")
def print_job(job):
    os.write(1, f"processed: {job}\n".encode())  # A worker redirects sys.stdout to its log.


if sys.argv[1:] == ["worker"]:
    app.worker_main(["worker", "--concurrency", "1"])
else:
    for line in sys.stdin:
        try:
            print_job.delay(line.strip())
            print("outcome: done", flush=True)
        except Exception as error:
            print(repr(error), file=sys.stderr)
            print("outcome: unknown", flush=True)
