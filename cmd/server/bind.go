package server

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
)

// maxBinds is how many addresses a node listens on at most, as in Redis.
const maxBindAddresses = 16

// Binds returns the addresses that Config.Bind names, at least one. They are separated by spaces or commas; "*" and "::*" are
// all of IPv4 and of IPv6. One that begins with "-" is left out if the machine does not have it, any other is an error then.
func BindAddresses(bind string) (hosts []string, err error) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(bind, ",", " ")) {
		host, optional := strings.CutPrefix(word, "-")
		host = cmp.Or(map[string]string{"*": "0.0.0.0", "::*": "::"}[host], host)
		if err := checkBind(host); err != nil && !optional {
			return nil, err
		} else if err == nil && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	if len(hosts) == 0 || len(hosts) > maxBindAddresses {
		return nil, fmt.Errorf("--bind %q: give 1 to %d addresses of this machine, or 0.0.0.0 for all", bind, maxBindAddresses)
	}
	return hosts, nil
}

// network returns what net.Listen takes for an address that is not to stand for those of the other version of IP too.
func tcpNetwork(host string) string {
	switch ip := net.ParseIP(host); {
	case ip == nil:
		return "tcp"
	case ip.To4() != nil:
		return "tcp4"
	}
	return "tcp6"
}

func checkBind(host string) error {
	l, err := net.Listen(tcpNetwork(host), net.JoinHostPort(host, "0"))
	var unknown *net.DNSError
	switch {
	case errors.As(err, &unknown):
		return fmt.Errorf("--bind %s: no address is known by this name; give one of this machine's, or 0.0.0.0 for all", host)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("--bind %s: this machine has no such address; give one that it has, or 0.0.0.0 for all "+
			"(--advertise is for an address that leads here from elsewhere)", host)
	case err != nil:
		return fmt.Errorf("--bind %s: %w", host, err)
	}
	return l.Close()
}

// portsToTry is how many ports are tried when the default one is taken.
const portsToTry = 100

// listenTCP listens on the same port at all hosts. Port 0 is any that is free. flag names the port in errors.
func listenTCP(hosts []string, flag string, port int, tryNext bool) (all []net.Listener, err error) {
	for try := range portsToTry {
		candidate := port
		if port != 0 {
			candidate += try
		}
		if all, err = listenAll(hosts, candidate); err == nil {
			return all, nil
		} else if port != 0 && !tryNext {
			break
		}
	}
	hints := map[string]string{"port": ", or leave --port out for the next that is free"}
	switch {
	case errors.Is(err, syscall.EADDRINUSE) && tryNext:
		return nil, fmt.Errorf("ports %d to %d are taken: give another one with --%s", port, port+portsToTry-1, flag)
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("--%s %d: this port is taken: give another one%s", flag, port, hints[flag])
	case errors.Is(err, syscall.EACCES):
		return nil, fmt.Errorf("--%s %d: the system does not let this user listen there: give one above 1023", flag, port)
	}
	return nil, fmt.Errorf("--%s %d: %w", flag, port, err)
}

func listenAll(hosts []string, port int) (all []net.Listener, err error) {
	for _, host := range hosts {
		kind := tcpNetwork(host)
		if len(hosts) == 1 {
			kind = "tcp" // 0.0.0.0 alone is all addresses of the machine
		}
		l, err := net.Listen(kind, net.JoinHostPort(host, strconv.Itoa(port)))
		if err != nil {
			for _, opened := range all {
				opened.Close()
			}
			return nil, err
		}
		all, port = append(all, l), l.Addr().(*net.TCPAddr).Port
	}
	return all, nil
}

// listenUnix listens on a Unix socket. It replaces one that a process has left behind. perm is octal; "" and "0" leave
// the permissions to the umask.
func listenUnix(path, perm string) (net.Listener, error) {
	if info, err := os.Lstat(path); err == nil {
		c, err := net.Dial("unix", path)
		if err == nil {
			c.Close()
		}
		if info.Mode().Type() != fs.ModeSocket || !errors.Is(err, syscall.ECONNREFUSED) || os.Remove(path) != nil {
			return nil, errors.New("another server listens there, or it is another kind of file: give another path")
		}
	}
	mode, _ := strconv.ParseUint(perm, 8, 9) // the settings refuse what is not a mode
	restrict := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			if mode != 0 {
				_ = syscall.Fchmod(int(fd), uint32(mode)) // on Linux the file is never more open than this
			}
		})
	}}
	l, err := restrict.Listen(context.Background(), "unix", path)
	switch {
	case errors.Is(err, syscall.ENOENT):
		return nil, fmt.Errorf("there is no folder %s", filepath.Dir(path))
	case errors.Is(err, syscall.EINVAL):
		return nil, errors.New("the path of a socket may have about 100 bytes: give a shorter one")
	case err != nil:
		return nil, err
	}
	if mode != 0 {
		if err := os.Chmod(path, fs.FileMode(mode)); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false) // a driver closes the listener when it takes its socket over
	return l, nil
}
