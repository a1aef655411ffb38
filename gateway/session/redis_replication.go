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

// This file defines replication with Redis servers. Downstream servers replicate from the cluster (package downstream),
// and the cluster can import from an upstream server (package upstream).

// ConnRole is the role of a connection in replication.
type ConnRole uint8

const (
	RoleClient     ConnRole = iota
	RoleDownstream          // receives the replication stream
	RoleUpstream            // delivers the commands of the upstream server
)

// ReplicationLink holds the replication state of a connection.
type ReplicationLink struct {
	Role ConnRole
	// Host, Port, RDBOnly and NoKeys are set by REPLCONF.
	Host            string
	Port            int
	RDBOnly, NoKeys bool
	Closed          func() // called when the connection closes; may be nil
}

// Is reports whether the connection has role r. A nil link has RoleClient.
func (l *ReplicationLink) Is(r ConnRole) bool {
	return l == nil && r == RoleClient || l != nil && l.Role == r
}

// LinkCopy returns a copy of the session's Link, or the zero value if it has none.
func (s *Session) LinkCopy() ReplicationLink {
	if s.Link == nil {
		return ReplicationLink{}
	}
	return *s.Link
}

// Downstreams represents the downstream Redis servers that are connected to this node. It is safe for concurrent use.
type Downstreams interface {
	// Status returns the state of each server, oldest first, and the synchronization counters.
	Status() ([]DownstreamStatus, SyncCounts)
	// Acknowledged asks the servers to acknowledge all writes so far. The count function returns how many have done so.
	Acknowledged() (count func() int)
	// BufferedBytes returns the size of the changes retained for the servers, including servers that have disconnected.
	BufferedBytes() int64
}

// DownstreamStatus holds the fields that INFO reports for a downstream server.
type DownstreamStatus struct {
	Host          string
	Port          int
	State         string
	ID            string        // replication ID of its stream
	Offset, Acked int64         // bytes written to the stream, and bytes acknowledged
	Lag           time.Duration // time since its last acknowledgement
}

// SyncCounts counts the full and partial synchronizations of downstream servers.
type SyncCounts struct{ Full, Resumed, ResumeFailures uint64 }

// Add counts one synchronization. resumeRequested is true if the server requested a partial resynchronization, and
// resumed is true if it got one.
func (c *SyncCounts) Add(resumed, resumeRequested bool) {
	if resumed {
		c.Resumed++
		return
	}
	if c.Full++; resumeRequested {
		c.ResumeFailures++
	}
}

// Replication holds the replication settings.
type Replication struct {
	MinReplicas            int           // min-replicas-to-write; 0 disables the check
	PingPeriod             time.Duration // repl-ping-replica-period
	Timeout                time.Duration // repl-timeout
	BacklogTTL             time.Duration // repl-backlog-ttl; 0 means forever
	Upstream               *Upstream     // nil unless an import is in progress
	MasterUser, MasterAuth string        // used if the upstream URL has no credentials
	ReadOnly               bool          // replica-read-only
	ServeStale             bool          // replica-serve-stale-data
}

// Upstream describes the source of an import. It is stored in the catalog as JSON.
type Upstream struct {
	ID    string                `json:"id"`   // unique for each import
	Node  topology.MemberNumber `json:"node"` // the node that runs the import
	URL   string                `json:"url"`  // includes the password; empty when a client uploads files
	Host  string                `json:"host"`
	Port  int                   `json:"port"`
	State UpstreamState         `json:"-"` // as last reported by Node
	// RequestedBy describes the client that started the import.
	RequestedBy string `json:"requested_by"`
}

// Address returns the upstream server's host and port, or "files" for an import from files.
func (u *Upstream) Address() string {
	if u.URL == "" {
		return u.Host
	}
	return net.JoinHostPort(u.Host, strconv.Itoa(u.Port))
}

// Orphaned reports whether the node that runs the import is down or has been removed. Such a node cannot update State
// itself.
func (u *Upstream) Orphaned(srv *Server) bool {
	node := srv.Env.Topology.Load().Member(u.Node)
	return node == nil || node.State == topology.Down
}

// EffectiveState returns the state of the upstream link as seen by srv. An orphaned link is never reported as up.
func (u *Upstream) EffectiveState(srv *Server) UpstreamState {
	if u.State == UpstreamUp && u.Orphaned(srv) {
		return UpstreamDown
	}
	return u.State
}

// UpstreamState is the state of the link to the upstream server. The values are those that ROLE reports.
type UpstreamState string

const (
	UpstreamDown    UpstreamState = "connect" // the data is complete, but may be stale
	UpstreamLoading UpstreamState = "sync"    // the data is incomplete
	UpstreamUp      UpstreamState = "connected"
)

// Importer replicates from the upstream server. It is safe for concurrent use.
type Importer interface {
	// Offset returns the offset in the upstream server's stream up to which this node has applied it, or 0 if another
	// node runs the import.
	Offset() int64
	// Stats returns the progress of the import, or nil if there is none.
	Stats() *stats.Import
	// TakeEvents returns the cluster events that imports have generated since the last call, oldest first.
	TakeEvents() []string
}

const (
	errReadOnly    reply.Error = "READONLY You can't write against a read only replica."
	errMasterDown  reply.Error = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
	errStaleScript reply.Error = "ERR Can not execute the command on a stale replica"
	errImporting   reply.Error = "LOADING Redis is loading the dataset in memory"
	errDemoted     reply.Error = "UNBLOCKED force unblock from blocking operation, instance state changed (master -> " +
		"replica?)"
)

// writesForbidden reports whether the session must not write because the cluster is importing from an upstream server.
func (s *Session) writesForbidden() bool {
	l := s.input.settings
	return l.Upstream != nil && l.ReadOnly && !s.Link.Is(RoleUpstream)
}

// upstreamDown reports whether the session must not read because the upstream link is down and the data may be stale.
func (s *Session) upstreamDown() bool {
	l := s.input.settings
	return l.Upstream != nil && !l.ServeStale && l.Upstream.EffectiveState(s.Server) != UpstreamUp &&
		!s.Link.Is(RoleUpstream)
}

// checkImport returns an error if the session must not run the command during an import, and "" otherwise.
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
	case l.Upstream.State == UpstreamLoading &&
		(len(info.Keys) > 0 || info.Flags&command.ReadOnly != 0 && info.Flags&command.Loading == 0):
		return errImporting
	}
	return ""
}

// UnblockForImport unblocks all blocked clients with an error, because they would otherwise consume elements written by
// the upstream server.
func (srv *Server) UnblockForImport() {
	w := reply.Writer{}
	w.Error(errDemoted)
	for _, b := range srv.blockedCommands() {
		if b.block.Waiter.Claim() {
			b.reply(w.Buf)
		}
	}
}

// UpstreamOpener returns the eventloop.Opener for the in-process connection that delivers the upstream server's
// commands.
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

// RunProgram runs a program as a message-driven saga and returns its error reply, if any. It blocks, so it must not be
// called on an event loop. If ctx is done first, the saga may still be using args after RunProgram returns.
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
