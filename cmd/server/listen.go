package server

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/certs"
	"github.com/troupedb/troupe/gateway/connlimit"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// ListenInfo describes where a node accepts client connections.
type ListenInfo struct {
	Hosts   []string // the addresses in Config.Bind that exist on this machine
	Port    int      // plaintext port, or 0 if there is none
	TLSPort int      // 0 if there is none
	// ClusterModeTLS is true if the cluster-mode port uses TLS.
	ClusterModeTLS bool
	Socket         string // path of the Unix socket, or "" if there is none
	Remote         bool   // true if any listener has a non-loopback address
}

// ListenInfo returns where the node accepts client connections.
func (g *Gateway) ListenInfo() ListenInfo { return g.listeners.ListenInfo }

// listeners holds the sockets that accept client connections.
type listeners struct {
	ListenInfo
	// clientAddr is the address of Port, or of TLSPort if there is no plaintext port. clusterModeAddr is the address
	// for cluster-mode clients. The two may be the same.
	clientAddr, clusterModeAddr *net.TCPAddr
	fixedPort                   bool // clientAddr was not chosen by the OS, so other ports can be derived from it
	all                         []listener
	certs                       *certs.Source // nil if no port uses TLS
	accepting                   sync.WaitGroup
	closeOnce                   sync.Once
}

type listener struct {
	net.Listener
	tls, clusterMode bool
}

// listen opens the sockets. As in Redis, port 0 combined with tls-port or unixsocket disables plaintext TCP.
func (l *listeners) listen(cfg *Config) (err error) {
	if l.Hosts, err = BindAddresses(cfg.Bind); err != nil {
		return err
	}
	if path := cfg.Settings["unixsocket"]; path != "" {
		socket, err := listenUnix(path, cfg.Settings["unixsocketperm"])
		if err != nil {
			return fmt.Errorf("--unixsocket %s: %w", path, err)
		}
		l.Socket, l.all = path, append(l.all, listener{Listener: socket})
	}
	secure := &net.TCPAddr{IP: net.ParseIP(l.Hosts[0])}
	if port, _ := strconv.Atoi(cfg.Settings["tls-port"]); port != 0 {
		secure, err = l.open(listener{tls: true}, "tls-port", port, false)
	} else if cfg.TLSOnly {
		secure, err = l.open(listener{tls: true}, "port", cfg.Port, !cfg.PortExplicit)
	}
	if err != nil {
		return err
	}
	l.clientAddr, l.TLSPort = secure, secure.Port
	if len(l.all) == 0 || !cfg.TLSOnly && cfg.Port != 0 && cfg.Port != l.TLSPort {
		if l.clientAddr, err = l.open(listener{}, "port", cfg.Port, !cfg.PortExplicit); err != nil {
			return err
		}
		l.Port = l.clientAddr.Port
	}
	l.ClusterModeTLS = l.Port == 0 && l.TLSPort != 0 || strings.EqualFold(cfg.Settings["tls-cluster"], "yes")
	if l.clusterModeAddr = l.clientAddr; l.ClusterModeTLS {
		l.clusterModeAddr = secure
	}
	needsClusterModePort := l.clientAddr.Port != 0 && (!cfg.ClusterEnabled || l.clusterModeAddr.Port == 0)
	if l.fixedPort = cfg.Port != 0 || l.TLSPort != 0 && !cfg.TLSOnly; l.fixedPort {
		if err := l.derivePorts(cfg, needsClusterModePort); err != nil {
			return err
		}
	}
	if cfg.ClusterModePort != 0 || needsClusterModePort {
		l.clusterModeAddr, err = l.open(listener{tls: l.ClusterModeTLS, clusterMode: true}, "cluster-mode-port", cfg.ClusterModePort, false)
	}
	return err
}

// open listens on a port on all hosts and returns the first host's address.
func (l *listeners) open(kind listener, flag string, port int, tryNext bool) (*net.TCPAddr, error) {
	all, err := listenTCP(l.Hosts, flag, port, tryNext)
	if err != nil {
		return nil, err
	}
	for _, kind.Listener = range all {
		l.all, l.Remote = append(l.all, kind), l.Remote || !kind.Addr().(*net.TCPAddr).IP.IsLoopback()
	}
	return all[0].Addr().(*net.TCPAddr), nil
}

// internalHost returns the address on which the node listens for peers and serves the console.
func (l *listeners) internalHost(cfg *Config) string {
	if cfg.Cluster != nil && slices.Contains(l.Hosts, cfg.Cluster.Host) {
		return cfg.Cluster.Host
	}
	return l.Hosts[0]
}

// certExpiry returns a function that reports the earliest expiry time of the node's certificates. It returns nil if the
// node has no certificates.
func (l *listeners) certExpiry(c *ClusterConfig) func() time.Time {
	peerTLS := c != nil && c.TLS != nil
	switch {
	case l.certs != nil && peerTLS:
		return func() time.Time {
			return slices.MinFunc([]time.Time{l.certs.NotAfter(), c.TLS.NotAfter()}, time.Time.Compare)
		}
	case l.certs != nil:
		return l.certs.NotAfter
	case peerTLS:
		return c.TLS.NotAfter
	}
	return nil
}

// serve starts accepting clients on all listeners. They keep accepting until close is called.
func (l *listeners) serve(g *Gateway) error {
	handshakes := connlimit.New(g.files.handshakes, eventloop.HandshakeGrace)
	for _, ln := range l.all {
		port := &g.Server.Ports.Plain
		if ln.clusterMode {
			port = &g.Server.Ports.ClusterMode
		} else if ln.tls {
			port = &g.Server.Ports.Secure
		}
		if ln.tls {
			server := eventloop.TLSServer{Config: l.certs.Config, Open: port.Open, OpenVerified: port.OpenVerified, OnError: func(remote string, err error) {
				g.log.Info("client TLS handshake failed", "client", remote, "error", err)
			}}
			server.Pending = handshakes
			l.accepting.Go(func() { server.Serve(g.driver, ln.Listener) })
		} else if err := g.driver.Serve(ln.Listener, port.Open); err != nil {
			return err
		}
	}
	return nil
}

// close closes the sockets that the driver has not taken over.
func (l *listeners) close() {
	l.closeOnce.Do(func() {
		if l.Socket != "" {
			_ = os.Remove(l.Socket) // on failure, the next start replaces the stale socket
		}
		for _, ln := range l.all {
			ln.Close()
		}
		l.accepting.Wait()
	})
}

// refuseClients closes all listening sockets, so that new clients connect to another node.
func (g *Gateway) refuseClients() {
	g.listeners.close()
	g.driver.CloseListeners()
}
