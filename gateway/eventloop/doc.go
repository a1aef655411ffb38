// Package eventloop moves bytes between sockets and protocol sessions.
//
// A Driver owns the connections and passes their input to a Session. There are two drivers: Epoll runs a fixed number
// of event loops on Linux, and Portable gives each connection its own goroutines. A session is only called on its
// connection's loop, one call at a time, so it needs no locks. Other goroutines reach it through Conn.Post.
//
// With Epoll, the connections of a loop share one read buffer and one write buffer, so an idle connection holds no
// buffer. Only unconsumed input and unsent output are buffered per connection. Once unsent output reaches
// SoftOutputLimit, the driver stops reading from the connection until the client catches up. A slow client never blocks
// the loop.
//
// A client may send commands and go away without reading the replies. Its session still receives all input that has
// arrived if it sets Conn.FinishInput. After the node itself has closed a connection, the session receives nothing.
//
// A loop can run under supervision and be restarted after a client's session has panicked; see Poller.
//
// Output that depends on uncommitted changes is held back by the OutputGate.
package eventloop
