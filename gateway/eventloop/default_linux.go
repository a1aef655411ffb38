package eventloop

import "golang.org/x/sys/unix"

// New returns the driver that suits the system: event loops, unless the portable
// driver is asked for. keepAlive gives the TCP keepalive of new connections in
// seconds, 0 for none.
func New(o Options, h Handler, keepAlive func() int) (Driver, error) {
	if o.Portable {
		return NewPortable(o, h, keepAlive), nil
	}
	return NewEpoll(o, h, keepAlive)
}

// writeNow writes what a socket takes at once. The runtime is not told of the system call, see ownedWait.
func tryWrite(fd int, b []byte) (n int, err error) {
	n, errno := rawWrite(fd, b)
	switch errno {
	case 0:
		return n, nil
	case unix.EAGAIN, unix.EINTR:
		return 0, nil
	}
	return 0, errno
}
