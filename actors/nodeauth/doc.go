// Package nodeauth authenticates the connections between nodes with the cluster secret.
//
// The secret never leaves the process. HKDF-SHA256 derives one key from it for each Purpose. Gossip packets are
// encrypted with one of these keys, and every TCP connection between nodes starts with this handshake:
//
//	client: magic, client nonce
//	server: magic, server nonce
//	client: recipient, HMAC(key, "client", both nonces, TLS binding, recipient)
//	server: status, HMAC(key, "server", both nonces, TLS binding, recipient)
//
// The HMAC is called a proof, and each of its inputs defeats one attack. The nonces prevent replay. The role ("client"
// or "server") prevents reflecting a proof back to its sender. The key prevents relaying a proof to a port with another
// purpose. The recipient names the node that the client meant to reach, so a process that takes over a stopped node's
// port cannot relay the handshake to a running node. The TLS binding (RFC 9266) prevents relaying the handshake from
// one TLS session into another.
//
// During a rotation a node has two secrets. Each side makes its proof with its first secret and accepts either, just as
// with gossip packets. A successful handshake therefore shows that the two nodes can also read each other's gossip.
//
// The peer port also answers a handshake for the purpose FileCheck. It uses the secret on its disk for that, and then
// closes the connection. Nodes thus learn that their files agree without trusting a file that only one of them has.
//
// The handshake is required with TLS too, so a certificate alone never makes its holder a node, even if one authority
// signs the certificates of both nodes and clients. Without TLS only the start of a connection is authenticated: an
// attacker who can read or change packets in transit can read or take over the connection.
package nodeauth
