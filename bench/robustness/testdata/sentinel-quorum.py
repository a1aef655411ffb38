# The first node has lost quorum, so redis-py must choose the second.
import sys

from redis.sentinel import Sentinel

nodes = [("127.0.0.1", int(port)) for port in sys.argv[1:]]
assert Sentinel(nodes).discover_master("mymaster") == nodes[1]
print("done")
