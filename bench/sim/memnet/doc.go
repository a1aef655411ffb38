// Package memnet is an in-memory TCP and UDP network with faults. Its operations block only on condition variables and
// timers, so they block durably inside testing/synctest. A Net must be created and used in one bubble.
//
// A Net connects hosts, and each Host runs one Process at a time. A Process implements network.Network. The faults
// behave as they do with Linux sockets:
//
//   - A cut link silently drops packets in one direction. TCP retransmits with exponential backoff, so data that was
//     written during a cut arrives some time after the link is repaired, even if the writer has closed the connection.
//   - When a process is killed, its connections are closed and its ports refuse new ones.
//   - A host without power sends nothing. Once it is back, it resets the connections that it no longer knows.
//   - A paused process neither reads nor sends, but its host still accepts connections and acknowledges data.
//
// Bandwidth is unlimited by default, and there is no congestion control. Host names are not supported.
package memnet
