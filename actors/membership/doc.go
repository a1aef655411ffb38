// Package membership implements gossip between nodes on top of serf. It reports which nodes exist and at which
// addresses, and detects within about a second when one stops responding. It is only advisory: the catalog decides
// which nodes are members, which are down and which is the primary of each shard.
//
// The member lists of different clusters never merge, because the cluster name and ID are checked on both sides of a
// join and in every message about a new node. A node without a cluster ID may participate, and is tied to the first ID
// that it sees. A node may return as a new incarnation at a different address; its name is released as soon as it is
// marked failed. Members listed in the catalog are contacted periodically, even after serf has forgotten them (see
// SetKnownAddrs).
//
// # Bootstrapping on a single machine
//
// Gossip ports are derived from client ports and can be anywhere, so each node also listens on the lowest free loopback
// discovery port, starting at 7898. (A node without a fixed gossip port uses that port for gossip.) A node that has no
// addresses to join scans all discovery ports, up to 7945. Discover repeats the scan until these rules produce a
// decision:
//
//  1. If a live member knows its cluster ID, the node joins that cluster.
//  2. Otherwise the node with the lowest discovery port bootstraps, not counting witnesses. The others wait until a
//     node has a cluster ID, or until the nodes that precede them have failed, which takes about a second to detect.
//  3. A port is ignored if nothing listens on it, if the listener refuses (because of a different cluster name, ID or
//     secret), or if it has given no valid response for two seconds (Timing.DiscoveryTimeout). No node
//     bootstraps while any port is undecided.
//  4. The bootstrapping node reserves all free ports below its own until SetClusterID, so a node that starts in the
//     meantime gets a higher port.
//
// Two clusters can therefore form only if a node is unresponsive for two seconds during discovery, or if another
// program releases a port to a node at just that time. The clusters then refuse each other, and both log it.
//
// Packets are encrypted and connections are authenticated with keys derived from the cluster secret. Invalid input is
// counted, and logged at most once per second.
package membership
