package session

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

// Replication with Redis servers: they may be replicas of the cluster (gateway/redisync/downstream), and the cluster may follow one as its
// master (gateway/redisync/upstream).

// Role is what a connection is for.
type ConnRole uint8

const (
	RoleClient     ConnRole = iota
	RoleDownstream          // it gets the replication stream
	RoleUpstream            // it brings the commands of the master that the cluster follows
)

// ReplicationLink is what a connection has to do with replication.
type ReplicationLink struct {
	Role ConnRole
	// Host, Port, RDBOnly and NoKeys are what REPLCONF has said.
	Host            string
	Port            int
	RDBOnly, NoKeys bool
	Closed          func() // is called at the end of the connection; it may be nil
}

// Is tells whether the connection has this role. l may be nil.
func (l *ReplicationLink) Is(r ConnRole) bool {
	return l == nil && r == RoleClient || l != nil && l.Role == r
}

// LinkOf returns a copy of the session's Link.
func (s *Session) LinkCopy() ReplicationLink {
	if s.Link == nil {
		return ReplicationLink{}
	}
	return *s.Link
}

// Replicas are the Redis servers that follow the cluster at this node. Any goroutine may call its methods.
type Downstreams interface {
	// Status returns them, the oldest first.
	Status() ([]DownstreamStatus, SyncCounts)
	// Acknowledged asks them to acknowledge all writes so far. count returns how many have.
	Acknowledged() (count func() int)
	// BufferedBytes returns the size of the changes that are kept for them, including those that have disconnected.
	BufferedBytes() int64
}

// ReplicaStatus is what INFO shows of a replica.
type DownstreamStatus struct {
	Host          string
	Port          int
	State         string
	ID            string        // of its stream
	Offset, Acked int64         // how many bytes the stream has, and how many of them the replica has acknowledged
	Lag           time.Duration // since its last acknowledgement
}

// SyncCounts counts how replicas have begun.
type SyncCounts struct{ Full, Resumed, ResumeFailures uint64 }

// Add counts a replica, which may have asked to resume.
func (c *SyncCounts) Add(resumed, asked bool) {
	if resumed {
		c.Resumed++
		return
	}
	if c.Full++; asked {
		c.ResumeFailures++
	}
}

// Replication are the settings of replication.
type Replication struct {
	MinReplicas            int           // min-replicas-to-write, 0: any number will do
	PingPeriod             time.Duration // repl-ping-replica-period
	Timeout                time.Duration // repl-timeout
	BacklogTTL             time.Duration // repl-backlog-ttl, 0: for ever
	Upstream               *Upstream     // nil: the cluster follows none
	MasterUser, MasterAuth string        // for a master whose URL names none
	ReadOnly               bool          // replica-read-only
	ServeStale             bool          // replica-serve-stale-data
}

// Master is what the cluster follows. The catalog has it as JSON.
type Upstream struct {
	ID    string                `json:"id"`   // is another one for each import
	Node  topology.MemberNumber `json:"node"` // that has the link
	URL   string                `json:"url"`  // with its password; empty: files that a client sends
	Host  string                `json:"host"`
	Port  int                   `json:"port"`
	State UpstreamState         `json:"-"` // as its node has said last
	// RequestedBy describes the client that started the import.
	RequestedBy string `json:"requested_by"`
}

// Address returns the master's host and port, or "files".
func (m *Upstream) Address() string {
	if m.URL == "" {
		return m.Host
	}
	return net.JoinHostPort(m.Host, strconv.Itoa(m.Port))
}

// Orphaned tells whether the node that has the link is down or gone. It could not say so in State.
func (m *Upstream) Orphaned(srv *Server) bool {
	node := srv.Env.Topology.Load().Member(m.Node)
	return node == nil || node.State == topology.Down
}

// StateAt returns the state of the link as a node knows it.
func (m *Upstream) EffectiveState(srv *Server) UpstreamState {
	if m.State == UpstreamUp && m.Orphaned(srv) {
		return UpstreamDown
	}
	return m.State
}

// MasterState is the state of the link to a master, as ROLE names it.
type UpstreamState string

const (
	UpstreamDown    UpstreamState = "connect" // the keys are whole, but may be old
	UpstreamLoading UpstreamState = "sync"    // only some of the keys are there
	UpstreamUp      UpstreamState = "connected"
)

// Importer follows the master. Any goroutine may call its methods.
type Importer interface {
	// Offset returns up to where this node has carried out the master's stream, 0 if another node has the link.
	Offset() int64
	// Figures returns how the import is, nil if there is none.
	Stats() *stats.Import
	// TakeEvents returns the cluster events that imports have caused since the last call, the oldest first.
	TakeEvents() []string
}

const (
	errReadOnly    reply.Error = "READONLY You can't write against a read only replica."
	errMasterDown  reply.Error = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
	errStaleScript reply.Error = "ERR Can not execute the command on a stale replica"
	errImporting   reply.Error = "LOADING Redis is loading the dataset in memory"
	errDemoted     reply.Error = "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)"
)

// readOnly tells whether a session must not write, as the cluster follows a master.
func (s *Session) writesForbidden() bool {
	l := s.input.settings
	return l.Upstream != nil && l.ReadOnly && !s.Link.Is(RoleUpstream)
}

// masterDown tells whether a session must not read, as the keys may be older than the master's.
func (s *Session) upstreamDown() bool {
	l := s.input.settings
	return l.Upstream != nil && !l.ServeStale && l.Upstream.EffectiveState(s.Server) != UpstreamUp && !s.Link.Is(RoleUpstream)
}

// following returns why a session must not run a command while the cluster follows a master.
func (s *Session) checkImport(info *command.Info, args [][]byte) reply.Error {
	l := s.input.settings
	if l.Upstream == nil || s.Link.Is(RoleUpstream) {
		return ""
	}
	switch flags := s.Server.Env.FlagsOf(info, args); {
	case l.ReadOnly && flags&command.Write != 0:
		return errReadOnly
	case s.upstreamDown() && flags&command.Stale == 0:
		return errMasterDown
	case l.Upstream.State == UpstreamLoading && (len(info.Keys) > 0 || info.Flags&command.ReadOnly != 0 && info.Flags&command.Loading == 0):
		return errImporting
	}
	return ""
}

// Demote ends the waits of all blocked clients, which would else take what a master's commands bring.
func (srv *Server) UnblockForImport() {
	w := reply.Writer{}
	w.Error(errDemoted)
	for _, b := range srv.blockedCommands() {
		if b.block.Waiter.Claim() {
			b.reply(w.Buf)
		}
	}
}

// OpenMaster returns the netloop.Opener of a connection within the process that brings a master's commands.
func (srv *Server) UpstreamOpener(remote string) eventloop.Opener {
	return func(c *eventloop.Conn, w any) eventloop.Session {
		c.Remote = remote
		s := newSession(&Port{server: srv, Number: srv.Ports.Plain.Number}, c, w.(*worker))
		s.User, s.Authed, s.NoEvict, s.Link = acl.Node, true, true, &ReplicationLink{Role: RoleUpstream}
		s.UpdateInfo(0)
		srv.mu.Lock()
		defer srv.mu.Unlock()
		srv.clients[s.ID] = s
		return s
	}
}

// Do runs a program by messages, and returns its error reply, if any. It is for goroutines that may wait. The saga may still
// use args if ctx has ended.
func RunProgram(ctx context.Context, srv *Server, name string, args ...[]byte) error {
	call := &saga.Call{
		Cmd: srv.Env.Find(name), Args: append([][]byte{nil}, args...), Now: time.Now().UnixMilli(),
		Out: &reply.Writer{Proto: reply.RESP2}, Post: func(f func()) { go f() },
	}
	done := make(chan struct{})
	srv.Sagas.Submit(nil, call, func() { close(done) })
	select {
	case <-done:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if v, _ := reply.Parse(call.Out.Buf); v.IsError() {
		return reply.Error(v.Bulk)
	}
	return nil
}
