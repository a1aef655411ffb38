//go:build !unix

package eventloop

import "net"

// socketPair returns the two ends of an in-memory pipe. This platform has no socketpair, but its driver can adopt any
// net.Conn.
func socketPair() (a, b net.Conn, err error) {
	a, b = net.Pipe()
	return a, b, nil
}
