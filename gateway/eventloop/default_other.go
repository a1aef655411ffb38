//go:build !linux

package eventloop

import "golang.org/x/sys/unix"

// New returns the driver that suits the system: here the portable one. keepAlive
// gives the TCP keepalive of new connections in seconds, 0 for none.
func New(o Options, h Handler, keepAlive func() int) (Driver, error) {
	return NewPortable(o, h, keepAlive), nil
}

// writeNow writes what a socket takes at once.
func tryWrite(fd int, b []byte) (n int, err error) {
	switch n, err = unix.Write(fd, b); err {
	case nil:
		return n, nil
	case unix.EAGAIN, unix.EINTR:
		return 0, nil
	}
	return 0, err
}
