//go:build !unix

package eventloop

import "net"

// Pair returns two connected ends. The driver of systems without sockets of this kind
// adopts any connection.
func Pair() (a, b net.Conn, err error) {
	a, b = net.Pipe()
	return a, b, nil
}
