package eventloop

import (
	"net"
	"sync/atomic"
)

// Connect returns an in-process connection to one of the driver's loops. It does not need a listener.
func Connect(d Driver, open Opener) (net.Conn, error) {
	near, far, err := SocketPair()
	if err != nil {
		return nil, err
	}
	if err := adoptRoundRobin(d, far, open); err != nil {
		near.Close()
		return nil, err
	}
	return near, nil
}

var nextLoop atomic.Uint64

// adoptRoundRobin hands a connection to the driver's next loop in round-robin order.
func adoptRoundRobin(d Driver, sock net.Conn, open Opener) error {
	var worker any
	if all := d.Workers(); len(all) > 0 {
		worker = all[nextLoop.Add(1)%uint64(len(all))]
	}
	return d.Adopt(sock, worker, open)
}
