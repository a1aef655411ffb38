package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
)

// The searched range lies below the operating system's ephemeral port range, so that a port is still free when its
// server starts or restarts. Each process starts at a random point in the range, because several may search at once.
const firstPort, portCount = 12000, 18000

// next is the position at which the search continues.
var next atomic.Int32

// Find returns n distinct ports that are free for both TCP and UDP. The ports may be consecutive, and are in ascending
// order unless the search wraps around.
func Find(n int) (ports []int, err error) {
	next.CompareAndSwap(0, 1+rand.Int32N(portCount))
	for range portCount {
		if len(ports) == n {
			return ports, nil
		}
		port := firstPort + int(uint32(next.Add(1))%portCount)
		if isFree(port) {
			ports = append(ports, port)
		}
	}
	return nil, errors.New("no free ports")
}

func isFree(port int) bool {
	addr := fmt.Sprintf("127.0.0.1:%d", port)
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	defer l.Close()
	u, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	_ = u.Close()
	return true
}
