package gateway

import (
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"syscall"

	"github.com/troupedb/troupe/actors/network"
)

// portOffsets gives the offset of each default port from the client port. With client port 6379 the ports are 7579,
// 7946 (memberlist's usual port), 8609, 8729 and 9121 (redis_exporter's usual port).
//
// The offsets are at least 120 apart, so two nodes whose client ports differ by less than 120 never collide. No two
// offsets differ by a round number, so nodes on ports such as 7000 and 8000 do not collide either. The offsets are
// small: derived ports stay below Sentinel's 26379 for client ports up to 23636, and below Linux's ephemeral range for
// client ports up to 30025.
var portOffsets = map[string]int{
	"cluster-mode-port": 1200, "gossip-port": 1567, "actor-port": 2230, "peer-port": 2350, "console-port": 2742,
}

// DerivedPort returns the default value of a port flag for a node with the given client port.
func DerivedPort(flag string, clientPort int) int { return clientPort + portOffsets[flag] }

// DerivePort returns the default value of a port flag, after checking that the port is available on host. It fails if
// the port cannot be used, because falling back to another port would invalidate seed addresses and firewall rules.
// Ports can be derived only if FixedPort is set.
func (l *Listeners) DerivePort(flag, host string) (int, error) {
	port := DerivedPort(flag, l.Addr.Port)
	if problem := portProblem(l.network, host, port); problem != "" {
		return 0, fmt.Errorf("the default --%s is %d (client port %d + %d), which %s: "+
			"set --%[1]s or choose another --port", flag, port, l.Addr.Port, portOffsets[flag], problem)
	}
	return port, nil
}

// portProblem returns a description if a port is out of range or in use, and "" otherwise. Other failures are reported
// when the port is opened.
func portProblem(n network.Network, host string, port int) string {
	if port > math.MaxUint16 {
		return "is out of range"
	}
	l, err := n.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if errors.Is(err, syscall.EADDRINUSE) {
		return "is already in use"
	}
	if err == nil {
		l.Close()
	}
	return ""
}
