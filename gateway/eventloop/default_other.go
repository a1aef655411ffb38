//go:build !linux

package eventloop

import "golang.org/x/sys/unix"

// New returns the portable driver, the only one available on this platform. keepAlive returns the TCP keepalive
// interval for new connections in seconds, or 0 to disable keepalives.
func New(o Options, h Handler, keepAlive func() int) (Driver, error) {
	return NewPortable(o, h, keepAlive), nil
}

// tryWrite writes as much of b as the socket accepts without blocking.
func tryWrite(fd int, b []byte) (n int, err error) {
	switch n, err = unix.Write(fd, b); err {
	case nil:
		return n, nil
	case unix.EAGAIN, unix.EINTR:
		return 0, nil
	}
	return 0, err
}
