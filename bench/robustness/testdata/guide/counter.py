# Increments each key that it reads, and prints the outcome.
import sys

for line in sys.stdin:
    print("outcome:", increment(line.strip()), flush=True)
