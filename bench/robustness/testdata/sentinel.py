# redis-py finds its master by Sentinel, and reads there as there are no replicas.
import sys

from redis.sentinel import Sentinel

sentinel = Sentinel([("127.0.0.1", int(sys.argv[1]))], min_other_sentinels=2)
sentinel.master_for("mymaster").set("py", "1")
assert sentinel.slave_for("mymaster").get("py") == b"1"
print("done")
