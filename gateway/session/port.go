package session

import (
	"cmp"
	"crypto/x509"
	"strconv"
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Port is a port on which a node serves clients. On the main port, the node acts as a standalone Redis server that
// holds the keys of the whole cluster. On the cluster-mode port, it acts as one node of a Redis Cluster and reports
// only its own share, because cluster-mode clients query every node and combine the results. Both ports accept commands
// for any key.
type Port struct {
	server *Server
	// Number is what INFO reports as tcp_port to this port's clients. On the TLS port it is the main port's number.
	Number int
	// ClusterMode is true if the node presents itself as a Redis Cluster node on this port.
	ClusterMode bool
	TLS         bool
}

// Ports holds a node's ports. With cluster-enabled, all of them are in cluster mode, and Main and ClusterModePort may
// have the same number.
type Ports struct {
	Main            Port         // port
	ClusterModePort Port         // cluster-mode-port
	Secure          Port         // tls-port; behaves like Main, and is enabled if its TLS field is set
	Console         atomic.Int32 // the web console's port, or 0 if it is disabled

	nonLoopback bool
	target      suggest.Target
}

// ConsoleScheme returns the scheme prefix of the console's URL. The console uses TLS if any client port does.
func (p *Ports) ConsoleScheme() string {
	if p.Secure.TLS || p.ClusterModePort.TLS {
		return "https://"
	}
	return "http://"
}

// PortOptions describes where a node accepts clients.
type PortOptions struct {
	MainNumber, ClusterModeNumber int
	// ClusterEnabled puts all ports in cluster mode.
	ClusterEnabled bool
	// SecureTLS is true if tls-port is set, and ClusterModeTLS is true if the cluster-mode port uses TLS.
	SecureTLS, ClusterModeTLS bool
	// NonLoopback is true if the node listens on an address that other machines can reach. In protected mode, remote
	// clients are rejected unless a password is set.
	NonLoopback bool
	// Target is the host and port to include when a message suggests a command. See Server.Target.
	Target suggest.Target
}

func (p *Ports) init(srv *Server, o PortOptions) {
	p.Main = Port{server: srv, Number: o.MainNumber, ClusterMode: o.ClusterEnabled}
	p.Secure = Port{server: srv, Number: o.MainNumber, ClusterMode: o.ClusterEnabled, TLS: o.SecureTLS}
	p.ClusterModePort = Port{server: srv, Number: o.ClusterModeNumber, ClusterMode: true, TLS: o.ClusterModeTLS}
	p.nonLoopback, p.target = o.NonLoopback, o.Target
}

// Open is the eventloop.Opener for clients of this port.
func (p *Port) Open(c *eventloop.Conn, w any) eventloop.Session {
	return p.open(c, w, isLocal(c), nil)
}

// OpenerFor returns the opener for a client that has presented a valid certificate. The certificate satisfies protected
// mode in the same way as a password, and may name the client's user.
func (p *Port) OpenerFor(cert *x509.Certificate) eventloop.Opener {
	return func(c *eventloop.Conn, w any) eventloop.Session {
		return p.open(c, w, true, func(s *Session) reply.Error { return s.loginWithCertificate(cert) })
	}
}

// open creates a session. A trusted client is exempt from protected mode. login, if not nil, may authenticate the new
// session, or refuse the client by returning an error.
func (p *Port) open(c *eventloop.Conn, w any, trusted bool, login func(*Session) reply.Error) eventloop.Session {
	srv := p.server
	if srv.Loading.Active() {
		srv.Loading.Hold()
		defer srv.Loading.Release()
	}
	srv.Stats.Connections.Add(1)
	if srv.Admission.Draining() {
		return nil
	}
	limits := srv.Admission.Limits()
	if limits.ProtectedMode && limits.Users.NoAuthRequired() && srv.Ports.nonLoopback && !trusted {
		srv.Stats.Rejected.Add(1)
		// While loading, the node may not know the cluster's password yet.
		c.W.Error(cmp.Or(srv.Loading.Err(), errProtected))
		return nil
	}
	c.FinishInput = true
	s := newSession(p, c, w.(*worker))
	if p.ClusterMode {
		s.slotMap = srv.Topology.Load()
	}
	if login != nil {
		if err := login(s); err != "" {
			srv.Stats.Rejected.Add(1)
			c.W.Error(err)
			return nil
		}
		s.UpdateInfo(0)
	}
	if !srv.Clients.admit(s, limits, s.w.routing.Now()) {
		srv.Stats.Rejected.Add(1)
		c.W.Error(errMaxClients)
		return nil
	}
	s.w.stats.Thread.Clients.Add(1)
	return s
}

// Mode returns the server mode that INFO and HELLO report on this port.
func (p *Port) Mode() string {
	if p.ClusterMode {
		return "cluster"
	}
	return "standalone"
}

// Setting returns the value of a setting that depends on the port. ok is false if the node-wide value applies instead.
// For "port", that is the case on every port except the cluster-mode port.
func (p *Port) Setting(name string) (value string, ok bool) {
	switch name {
	case "port":
		return strconv.Itoa(p.Number), p == &p.server.Ports.ClusterModePort
	case "cluster-enabled":
		if p.ClusterMode {
			return "yes", true
		}
		return "no", true
	}
	return "", false
}

// NodeScoped reports whether cmd applies only to this node when it is received on this port.
func (p *Port) NodeScoped(cmd *command.Info) bool { return p.ClusterMode && cmd.NodeScoped }

const (
	errMaxClients reply.Error = "ERR max number of clients reached"
	errProtected  reply.Error = "DENIED This node is in protected mode: it listens on a non-loopback address and has " +
		"no password, so it accepts only loopback clients. Set a password (--requirepass, or CONFIG SET requirepass " +
		"from the node's own machine), bind to the loopback interface, or, if the network is trusted, run CONFIG SET " +
		"protected-mode no."
)
