// Package drive sends load to a server and measures throughput and latency.
//
// A Session is a set of connections that send one kind of request in measured rounds. There are two drivers that open
// one. Builtin sends prebuilt pipelines from a few event loops. Each connection reuses one buffer, changing only the
// key digits, so the driver takes little CPU from the server. Builtin uses epoll on Linux and one goroutine per
// connection elsewhere and with TLS; both share the protocol logic in the pipe type. Replay does not even parse
// replies, for measuring a server that needs all cores of the machine. ClosedLoop runs the rounds of other packages'
// sessions.
//
// Clients are either plain, and spread across all addresses, or slot-aware. The routes type decides where each client
// connects and which keys it uses.
//
// An error reply, a lost connection or an unresponsive server fails the round, so that results cover only completed
// work. Only Replay does not notice error replies.
//
// Steady, the fixed-rate load generator, tolerates errors: it counts them, reconnects and keeps going. It uses one
// goroutine per connection, because it measures latency at a given rate rather than peak throughput.
package drive
