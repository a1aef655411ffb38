package eventloop

import (
	"net"
	"sync/atomic"
)

// Connect returns an in-process connection to one of the driver's loops. It does not need a listener.
func Connect(d Driver, open Opener) (net.Conn, error) {
	client, server, err := socketPair()
	if err != nil {
		return nil, err
	}
	if err := adoptRoundRobin(d, server, open); err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}

var nextLoop atomic.Uint64

// adoptRoundRobin hands a connection to the driver's next loop in round-robin order.
func adoptRoundRobin(d Driver, sock net.Conn, open Opener) error {
	var worker any
	if workers := d.Workers(); len(workers) > 0 {
		worker = workers[nextLoop.Add(1)%uint64(len(workers))]
	}
	return d.Adopt(sock, worker, open)
}
