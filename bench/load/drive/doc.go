// Package drive sends load to a server and measures throughput and latency.
//
// A Driver opens a Session, which is a set of connections that send one kind of request, and a Session runs rounds.
// There are two drivers. Builtin sends prebuilt pipelines from a few event loops. It only overwrites the digits of the
// keys, writes the buffer and counts the replies, which leaves nearly all of a small machine to the server. It uses
// epoll on Linux and one goroutine per connection elsewhere; both share the protocol logic in pipe. RedisBenchmark runs
// the installed redis-benchmark instead, for results that others can reproduce.
//
// Clients are either plain, and spread across all addresses, or slot-aware. The routes type decides where each client
// connects and which keys it uses.
//
// An error reply, a lost connection or an unresponsive server fails the round, so that results only cover work that was
// really done. Steady is the opposite: it counts failures, reconnects and keeps going. It uses one goroutine per
// connection, because it measures latency at a given rate and not peak throughput.
package drive
