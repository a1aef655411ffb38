package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// The searched range lies below the operating system's ephemeral port range, so that a port is still free when its
// server starts or restarts. Each process starts at a random point in the range, because several may search at once.
const firstPort, portCount = 12000, 18000

// A process claims a block of ports by listening on the first of them until it exits. Other processes skip that block,
// so they cannot take the port of a server that is restarting.
const blockSize = 100

var (
	mu     sync.Mutex
	next   = rand.IntN(portCount/blockSize) * blockSize // the position at which the search continues
	claims = map[int]net.Listener{}                     // by the block's first port
)

// claim reports whether this process owns the block that starts at port, claiming it if possible.
func claim(port int) bool {
	if claims[port] == nil {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			return false
		}
		claims[port] = l
	}
	return true
}

// Find returns n distinct ports that are free for both TCP and UDP. The ports may be consecutive, and are in ascending
// order unless the search wraps around.
func Find(n int) (ports []int, err error) {
	mu.Lock()
	defer mu.Unlock()
	for range portCount {
		if len(ports) == n {
			return ports, nil
		}
		port := firstPort + next%portCount
		next++
		if port%blockSize == 0 {
			if !claim(port) {
				next += blockSize - 1
			}
		} else if isFree(port) {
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
