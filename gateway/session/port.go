package session

import (
	"cmp"
	"strconv"
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/suggest"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
)

// Port is one of the two ports at which a node serves clients. At the plain port it is a redis-server
// that has the keys of all nodes. At the slots port it is a node of a Redis Cluster: cluster clients
// ask every node and add up the answers, so it answers for itself only. Both ports take commands on
// any key.
type Port struct {
	server *Server
	Number int
	// Cluster tells that clients here are to take the node for one of a Redis Cluster.
	ClusterMode bool
	TLS         bool
}

// Ports are a node's ports. With cluster-enabled both are a Redis Cluster's, and may be the same.
type Ports struct {
	Plain, ClusterMode Port
	Secure             Port         // tls-port: as Plain, and TLS tells whether there is one
	Console            atomic.Int32 // of the page for people, 0: there is none
	// Target is the address that suggested commands use. See Server.Target.
	Target suggest.Target
}

// ConsoleScheme returns what the address of the node's page begins with. The page speaks TLS if a port for clients does.
func (p *Ports) ConsoleScheme() string {
	if p.Secure.TLS || p.ClusterMode.TLS {
		return "https://"
	}
	return "http://"
}

// SetPorts sets the ports, before there are clients.
func (srv *Server) SetPorts(plain, clusterMode int, clusterEnabled bool) {
	srv.Ports.Plain, srv.Ports.ClusterMode = Port{server: srv, Number: plain, ClusterMode: clusterEnabled}, Port{server: srv, Number: clusterMode, ClusterMode: true}
	srv.Ports.Secure = Port{server: srv, Number: plain, ClusterMode: clusterEnabled}
}

// Open is the netloop.Opener of the port's clients.
func (p *Port) Open(c *eventloop.Conn, w any) eventloop.Session {
	return p.open(c, w, isLocal(c), nil)
}

// OpenVerified is Open for a client that has shown a valid certificate, which protects the node as a password does.
func (p *Port) OpenVerified(c *eventloop.Conn, w any) eventloop.Session {
	return p.open(c, w, true, nil)
}

// open opens a session. Protected mode does not refuse a trusted client. user is who it is logged in as, or nil.
func (p *Port) open(c *eventloop.Conn, w any, trusted bool, user *acl.User) eventloop.Session {
	srv := p.server
	if srv.Loading() != "" {
		srv.loading.mu.RLock()
		defer srv.loading.mu.RUnlock()
	}
	srv.Stats.Connections.Add(1)
	if srv.admission.draining.Load() {
		return nil
	}
	limits := srv.Limits.Load()
	if limits.ProtectedMode && limits.Users.NoAuthRequired() && srv.NonLoopback && !trusted {
		srv.Stats.Rejected.Add(1)
		c.W.Error(cmp.Or(srv.Loading(), errProtected)) // the cluster may have a password
		return nil
	}
	s := newSession(p, c, w.(*worker))
	if user != nil {
		s.User, s.Authed = user, true
		s.UpdateInfo(0)
	}
	srv.mu.Lock()
	defer srv.mu.Unlock()
	if len(srv.clients) >= limits.MaxClients && !srv.evictUnauthenticated(limits, s.w.clock()) {
		srv.Stats.Rejected.Add(1)
		c.W.Error(errMaxClients)
		return nil
	}
	srv.clients[s.ID] = s
	return s
}

// Mode is what INFO and HELLO call the node at this port.
func (p *Port) Mode() string {
	if p.ClusterMode {
		return "cluster"
	}
	return "standalone"
}

// Setting returns the value of a setting that differs from port to port; ok is false
// for all others.
func (p *Port) Setting(name string) (value string, ok bool) {
	switch name {
	case "port":
		return strconv.Itoa(p.Number), p == &p.server.Ports.ClusterMode
	case "cluster-enabled":
		if p.ClusterMode {
			return "yes", true
		}
		return "no", true
	}
	return "", false
}

// OfNode tells whether a command at this port concerns this node alone.
func (p *Port) NodeScoped(cmd *command.Info) bool { return p.ClusterMode && cmd.NodeScoped }
