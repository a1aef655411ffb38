package gateway

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/eventloop/connlimit"
	"github.com/troupedb/troupe/gateway/session"
)

// ListenConfig specifies where a node accepts client connections. As in Redis, a Port of 0 disables plaintext TCP if
// TLSPort or Socket is set. Otherwise a Port of 0 picks a free port.
type ListenConfig struct {
	Network      network.Network // for TCP ports; a Unix socket always belongs to the operating system
	Bind         string          // see BindAddresses
	Port         int
	PortExplicit bool // Port was set explicitly, so never fall back to another port
	TLSPort      int  // 0 if there is none
	TLSOnly      bool // there is no plaintext port; Port serves TLS unless TLSPort is set

	ClusterModePort       int  // port for cluster-mode clients; 0 picks a free port
	DeriveClusterModePort bool // use DerivedPort instead of ClusterModePort if the client port is fixed
	ClusterModeTLS        bool // cluster-mode clients use TLS even if there is a plaintext port
	// ClusterEnabled makes Port serve cluster-mode clients. A separate cluster-mode port is then opened only if
	// ClusterModePort is set.
	ClusterEnabled bool

	Socket     string // path of a Unix socket, or "" for none
	SocketPerm string // octal mode of Socket; "" and "0" leave it to the umask
}

// ListenInfo describes where a node accepts client connections.
type ListenInfo struct {
	Hosts   []string // the addresses in ListenConfig.Bind that exist on this machine
	Port    int      // plaintext port, or 0 if there is none
	TLSPort int      // 0 if there is none
	// Addr is the address of Port, or of TLSPort if there is no plaintext port. ClusterModeAddr is the address for
	// cluster-mode clients. The two may be the same.
	Addr, ClusterModeAddr *net.TCPAddr
	FixedPort             bool   // Addr was not chosen by the OS, so other ports can be derived from it
	ClusterModeTLS        bool   // the cluster-mode port uses TLS
	Socket                string // path of the Unix socket, or "" if there is none
	Remote                bool   // some listener has a non-loopback address
}

// UsesTLS reports whether any client port uses TLS.
func (l *ListenInfo) UsesTLS() bool { return l.TLSPort != 0 || l.ClusterModeTLS }

// Listeners holds the sockets that accept client connections.
type Listeners struct {
	ListenInfo
	network   network.Network
	listeners []listener
	accepting sync.WaitGroup
	closeOnce sync.Once
}

type listener struct {
	net.Listener
	tls, clusterMode bool
}

// Listen opens the sockets. Clients wait in the kernel's backlog until Serve is called.
func Listen(cfg ListenConfig) (*Listeners, error) {
	l := &Listeners{network: cfg.Network}
	if err := l.listen(cfg); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

func (l *Listeners) listen(cfg ListenConfig) (err error) {
	if l.Hosts, err = BindAddresses(l.network, cfg.Bind); err != nil {
		return err
	}
	if cfg.Socket != "" {
		socket, err := listenUnix(cfg.Socket, cfg.SocketPerm)
		if err != nil {
			return fmt.Errorf("--unixsocket %s: %w", cfg.Socket, err)
		}
		l.Socket, l.listeners = cfg.Socket, append(l.listeners, listener{Listener: socket})
	}
	tlsAddr := &net.TCPAddr{IP: net.ParseIP(l.Hosts[0])}
	if cfg.TLSPort != 0 {
		tlsAddr, err = l.open(listener{tls: true}, "tls-port", cfg.TLSPort, false)
	} else if cfg.TLSOnly {
		tlsAddr, err = l.open(listener{tls: true}, "port", cfg.Port, !cfg.PortExplicit)
	}
	if err != nil {
		return err
	}
	l.Addr, l.TLSPort = tlsAddr, tlsAddr.Port
	if len(l.listeners) == 0 || !cfg.TLSOnly && cfg.Port != 0 && cfg.Port != l.TLSPort {
		if l.Addr, err = l.open(listener{}, "port", cfg.Port, !cfg.PortExplicit); err != nil {
			return err
		}
		l.Port = l.Addr.Port
	}
	l.FixedPort = cfg.Port != 0 || l.TLSPort != 0 && !cfg.TLSOnly
	l.ClusterModeTLS = l.Port == 0 && l.TLSPort != 0 || cfg.ClusterModeTLS
	l.ClusterModeAddr = l.Addr
	if l.ClusterModeTLS {
		l.ClusterModeAddr = tlsAddr
	}
	return l.listenClusterMode(cfg)
}

// listenClusterMode opens a separate port for cluster-mode clients if such a port is configured, or if no open port can
// serve those clients.
func (l *Listeners) listenClusterMode(cfg ListenConfig) (err error) {
	port := cfg.ClusterModePort
	needed := l.Addr.Port != 0 && (!cfg.ClusterEnabled || l.ClusterModeAddr.Port == 0)
	if needed && l.FixedPort && cfg.DeriveClusterModePort {
		if port, err = l.DerivePort("cluster-mode-port", l.Hosts[0]); err != nil {
			return err
		}
	}
	if needed || port != 0 {
		kind := listener{tls: l.ClusterModeTLS, clusterMode: true}
		l.ClusterModeAddr, err = l.open(kind, "cluster-mode-port", port, false)
	}
	return err
}

// open listens on a port on all hosts and returns the first host's address.
func (l *Listeners) open(kind listener, flag string, port int, tryNext bool) (*net.TCPAddr, error) {
	listeners, err := listenTCP(l.network, l.Hosts, flag, port, tryNext)
	if err != nil {
		return nil, err
	}
	for _, kind.Listener = range listeners {
		l.listeners, l.Remote = append(l.listeners, kind), l.Remote || !kind.Addr().(*net.TCPAddr).IP.IsLoopback()
	}
	return listeners[0].Addr().(*net.TCPAddr), nil
}

// TLSConfig configures the listeners that use TLS.
type TLSConfig struct {
	Certs         *certs.Source // may be nil unless ListenInfo.UsesTLS
	MaxHandshakes int           // limit on concurrent handshakes, for all listeners together
	Logger        *slog.Logger  // receives failed handshakes
}

// Serve starts accepting clients on all listeners, and opens their sessions on the loops of d.
func (l *Listeners) Serve(d eventloop.Driver, ports *session.Ports, tls TLSConfig) error {
	handshakes := connlimit.New(tls.MaxHandshakes, eventloop.HandshakeGrace)
	for _, ln := range l.listeners {
		port := &ports.Main
		if ln.clusterMode {
			port = &ports.ClusterModePort
		} else if ln.tls {
			port = &ports.Secure
		}
		if ln.tls {
			server := eventloop.TLSServer{
				Config: tls.Certs.ForClients, Open: port.Open, OpenerFor: port.OpenerFor, Pending: handshakes,
				OnError: func(remote string, err error) {
					tls.Logger.Info("client TLS handshake failed", "client", remote, "error", err)
				},
			}
			l.accepting.Go(func() { server.Serve(d, ln.Listener) })
		} else if err := d.Serve(ln.Listener, port.Open); err != nil {
			return err
		}
	}
	return nil
}

// Close closes the sockets that no driver has taken over. Driver.CloseListeners closes the others.
func (l *Listeners) Close() {
	l.closeOnce.Do(func() {
		if l.Socket != "" {
			_ = os.Remove(l.Socket) // on failure, the next start replaces the stale socket
		}
		for _, ln := range l.listeners {
			ln.Close()
		}
		l.accepting.Wait()
	})
}
