package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/troupedb/troupe/actors/network"
)

// maxBindAddresses is the maximum number of addresses that a node listens on. Redis has the same limit.
const maxBindAddresses = 16

// BindAddresses parses the value of --bind and returns at least one address. Addresses are separated by spaces or
// commas; "*" and "::*" mean all IPv4 and all IPv6 addresses. An address that cannot be bound is an error, unless it
// has a "-" prefix, in which case it is skipped.
func BindAddresses(n network.Network, bind string) (hosts []string, err error) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(bind, ",", " ")) {
		host, optional := strings.CutPrefix(word, "-")
		host = cmp.Or(map[string]string{"*": "0.0.0.0", "::*": "::"}[host], host)
		if err := checkBind(n, host); err != nil && !optional {
			return nil, err
		} else if err == nil && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	if len(hosts) == 0 || len(hosts) > maxBindAddresses {
		return nil, fmt.Errorf("--bind %q: specify 1 to %d local addresses, or 0.0.0.0 for all interfaces",
			bind, maxBindAddresses)
	}
	return hosts, nil
}

// tcpProtocol returns the protocol name that restricts a listener to the IP version of host.
func tcpProtocol(host string) string {
	switch ip := net.ParseIP(host); {
	case ip == nil:
		return "tcp"
	case ip.To4() != nil:
		return "tcp4"
	}
	return "tcp6"
}

func checkBind(n network.Network, host string) error {
	l, err := n.Listen(tcpProtocol(host), net.JoinHostPort(host, "0"))
	var dnsErr *net.DNSError
	switch {
	case errors.As(err, &dnsErr):
		return fmt.Errorf("--bind %s: cannot resolve this host name; "+
			"specify a local address, or 0.0.0.0 for all interfaces", host)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("--bind %s: not an address of this machine; "+
			"specify a local address, or 0.0.0.0 for all interfaces (use --advertise for an external address)", host)
	case err != nil:
		return fmt.Errorf("--bind %s: %w", host, err)
	}
	return l.Close()
}

// portsToTry is how many consecutive ports are tried when the default port is in use.
const portsToTry = 100

// listenTCP listens on the same port on all hosts. Port 0 picks a free port on the first host, and picks again if
// another host cannot use that port. If tryNext is set and the port is unavailable, the following ports are tried. flag
// is the flag name to use in errors.
func listenTCP(
	n network.Network, hosts []string, flag string, port int, tryNext bool,
) (listeners []net.Listener, err error) {
	for attempt := range portsToTry {
		candidate := port
		if port != 0 {
			candidate += attempt
		}
		if listeners, err = listenAll(n, hosts, candidate); err == nil {
			return listeners, nil
		} else if port != 0 && !tryNext {
			break
		}
	}
	hints := map[string]string{"port": ", or omit --port to use the next free port"}
	switch {
	case errors.Is(err, syscall.EADDRINUSE) && tryNext:
		return nil, fmt.Errorf("ports %d to %d are already in use: choose another port with --%s",
			port, port+portsToTry-1, flag)
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("--%s %d: port is already in use: choose another port%s", flag, port, hints[flag])
	case errors.Is(err, syscall.EACCES):
		return nil, fmt.Errorf("--%s %d: permission denied: choose a port above 1023", flag, port)
	}
	return nil, fmt.Errorf("--%s %d: %w", flag, port, err)
}

func listenAll(n network.Network, hosts []string, port int) (listeners []net.Listener, err error) {
	for _, host := range hosts {
		protocol := tcpProtocol(host)
		if len(hosts) == 1 {
			protocol = "tcp" // on its own, 0.0.0.0 means all IPv4 and IPv6 addresses
		}
		l, err := n.Listen(protocol, net.JoinHostPort(host, strconv.Itoa(port)))
		if err != nil {
			for _, opened := range listeners {
				opened.Close()
			}
			return nil, err
		}
		listeners, port = append(listeners, l), l.Addr().(*net.TCPAddr).Port
	}
	return listeners, nil
}

// listenUnix listens on a Unix socket, replacing a stale socket file if there is one. perm is an octal mode; "" and "0"
// leave the permissions to the umask.
func listenUnix(path, perm string) (net.Listener, error) {
	if info, err := os.Lstat(path); err == nil {
		c, err := net.Dial("unix", path)
		if err == nil {
			c.Close()
		}
		if info.Mode().Type() != fs.ModeSocket || !errors.Is(err, syscall.ECONNREFUSED) || os.Remove(path) != nil {
			return nil, errors.New("the path is in use by another server or is not a socket: choose another path")
		}
	}
	mode, _ := strconv.ParseUint(perm, 8, 9) // config validation rejects invalid modes
	lc := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			if mode != 0 {
				// On Linux, this ensures that the file is never more permissive than mode.
				_ = syscall.Fchmod(int(fd), uint32(mode))
			}
		})
	}}
	l, err := lc.Listen(context.Background(), "unix", path)
	switch {
	case errors.Is(err, syscall.ENOENT):
		return nil, fmt.Errorf("directory %s does not exist", filepath.Dir(path))
	case errors.Is(err, syscall.EINVAL):
		return nil, errors.New("socket paths are limited to about 100 bytes: choose a shorter path")
	case err != nil:
		return nil, err
	}
	if mode != 0 {
		if err := os.Chmod(path, fs.FileMode(mode)); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	// The driver closes the listener when it takes over the socket, so closing must not remove the file.
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	return l, nil
}
