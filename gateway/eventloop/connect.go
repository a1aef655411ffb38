package eventloop

import (
	"net"
	"sync/atomic"
)

// Connect returns a connection from this process to a loop of the driver. It needs no listener.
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

// spread gives a connection to the driver's loops in turn.
func adoptRoundRobin(d Driver, sock net.Conn, open Opener) error {
	var worker any
	if all := d.Workers(); len(all) > 0 {
		worker = all[nextLoop.Add(1)%uint64(len(all))]
	}
	return d.Adopt(sock, worker, open)
}
