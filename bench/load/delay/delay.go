// Package delay runs a program on a loopback network with added latency.
//
// The program gets a network namespace of its own, in which a traffic filter redirects every IPv4 packet from the
// loopback device to a TUN device. This process reads each packet from that device, and writes it back after half of
// the round-trip time. Unlike a proxy, that covers every link without the servers' cooperation, and unlike netem it
// does not need a module that small kernels often lack. All settings belong to the namespace and disappear with it.
package delay

import (
	"errors"
	"net"
)

// device is the name of the TUN device.
const device = "troupe-delay"

// ErrUnavailable means that this system, or this user, cannot set up the delayed network.
var ErrUnavailable = errors.New("cannot add a delay, which needs Linux, root, /dev/net/tun and iproute2")

// Active reports whether this process is on a network that Run has created.
func Active() bool {
	_, err := net.InterfaceByName(device)
	return err == nil
}
