package eventloop

import "golang.org/x/sys/unix"

// New returns the epoll driver, or the portable driver if o.Portable is set. keepAlive returns the TCP keepalive
// interval for new connections in seconds, or 0 to disable keepalives.
func New(o Options, h Handler, keepAlive func() int) (Driver, error) {
	if o.Portable {
		return NewPortable(o, h, keepAlive), nil
	}
	return NewEpoll(o, h, keepAlive)
}

// tryWrite writes as much of b as the socket accepts without blocking. It uses a raw system call that bypasses the Go
// scheduler; see rawWaitMillis.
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
