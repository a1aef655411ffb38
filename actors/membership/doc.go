// Package membership is the gossip between nodes, on serf: it tells which nodes there are, at what
// addresses, and within about a second which of them no longer answer. It decides nothing: the catalog
// says which nodes are members, which are down, and which own a shard.
//
// The lists of different clusters never mix: both sides of a join, and every message about a new node,
// check the cluster's name and identity (admission.go). A node without an identity of a cluster takes
// part, and gets the first one that it learns of. A node may come back under another incarnation and at
// another address: its name is free as soon as it has failed. The members in the catalog are called
// again and again (SetKnown), also after serf has forgotten them.
//
// # Who founds the cluster on one machine
//
// Gossip ports follow client ports and can be anywhere, so each node also listens on the lowest free discovery port
// from 7898 on, on loopback. (A node without a fixed gossip port gossips there.) Nodes without addresses to join look
// for others at all discovery ports, up to 7945. Discover repeats these rules until one applies:
//
//  1. If a living member knows its cluster's identity, that is the cluster.
//  2. Otherwise the node with the lowest discovery port founds it; the others wait until
//     somebody has an identity, or until those before them are gone (about a second).
//  3. A port is ignored if no process listens there, if the process refuses (another cluster's
//     name or identity, another cluster secret, --isolated, no Troupe), or if it has given no
//     proper answer for two seconds (Timing.Patience). Until that is known of every other
//     port no node founds a cluster.
//  4. The founder holds all free ports below its own until SetClusterID, so that a node that
//     starts meanwhile gets a higher one.
//
// So there are two clusters only if a node does not answer for two seconds at that time, or if another program
// leaves its port to a node at that moment. The two refuse each other, and both log it.
//
// Packets are encrypted, and connections authenticated, with keys derived from the cluster secret. Other input is
// counted, and logged once a second at most (log.go).
package membership
