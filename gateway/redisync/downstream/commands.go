package downstream

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/router/replies"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// Commands returns the commands that downstream servers send.
func Commands(x *Exporter) []session.Command {
	return []session.Command{
		{Spec: &psyncSpec, Run: x.psync},
		{Spec: &replconfSpec, Run: x.replconf},
		{Spec: &syncSpec, Run: x.psync},
	}
}

var syncSpec = command.Spec{
	Name:    "sync",
	Number:  593,
	Group:   command.GroupServer,
	Since:   "1.0.0",
	Summary: "Sends an RDB snapshot of the whole cluster, followed by a stream of changes",
	Arity:   1,
	Flags:   command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti,
	Route:   command.RouteLocal,
}

var psyncSpec = command.Spec{
	Name:    "psync",
	Number:  594,
	Group:   command.GroupServer,
	Since:   "2.8.0",
	Summary: "Like SYNC, but can resume an interrupted replication stream",
	Arity:   -3,
	Flags:   syncSpec.Flags,
	Route:   command.RouteLocal,
	Args: []command.Arg{
		{Name: "replicationid", Type: command.ArgString},
		{Name: "offset", Type: command.ArgInteger},
	},
}

var replconfSpec = command.Spec{
	Name:       "replconf",
	Number:     595,
	Group:      command.GroupServer,
	Since:      "3.0.0",
	Summary:    "Configures a replication connection and acknowledges its offset",
	Complexity: "O(1)",
	Arity:      -1,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale | command.AllowBusy,
	Route:      command.RouteLocal,
	SysCmd:     true,
}

// noReplicationID is the replication ID sent by a downstream server that has never synced.
const noReplicationID = "?"

const (
	errFailover reply.Error = "ERR PSYNC FAILOVER is not supported; use `troupe import switch` to make the cluster " +
		"the master"
	errNoMaster reply.Error = "NOMASTERLINK Can't SYNC while not connected with my master"
)

// psync implements PSYNC and SYNC. On success, the connection carries the replication stream and receives no further
// command replies.
func (x *Exporter) psync(s *session.Session, call *session.LocalCall) {
	id, next, ok, isPSync := noReplicationID, int64(0), true, len(call.Args) > 1
	if isPSync {
		id = string(call.Args[1])
		next, ok = num.ParseInt(call.Args[2])
	}
	switch link, master := s.LinkCopy(), s.Server.Admission.Limits().Upstream; {
	case link.Role != session.RoleClient: // Ignore the command on a connection that already replicates.
	case !ok:
		call.Out.Error(reply.ErrNotInteger)
	case len(call.Args) > 3 && engine.IsKeyword(call.Args[3], "FAILOVER"):
		call.Out.Error(s.Server.Suggest(errFailover))
	case master != nil && master.EffectiveState(s.Server.Topology.Load()) != admission.UpstreamUp:
		call.Out.Error(errNoMaster)
	default:
		// PSYNC names the next byte that it wants, counting from 1, so the follower has next-1 bytes.
		f, resumed := x.register(s, isPSync, id, next-1)
		switch {
		case resumed:
			call.Out.Simple("CONTINUE")
		case isPSync && f.stream == nil:
			call.Out.Simple("FULLRESYNC " + newID(x.srv) + " 0")
		case isPSync:
			call.Out.Simple("FULLRESYNC " + f.stream.id + " 0")
		}
		s.Replies.ProtectOutput()
		s.Replies.Mode = replies.Off
		x.spawn(func() { f.serve(resumed, next-1) })
	}
}

func (x *Exporter) replconf(s *session.Session, call *session.LocalCall) {
	if len(call.Args)%2 == 0 {
		call.Out.Error(reply.ErrSyntax)
		return
	}
	link := s.LinkCopy()
	for pair := range slices.Chunk(call.Args[1:], 2) {
		switch {
		case engine.IsKeyword(pair[0], "ACK"): // ACK has no reply
			x.acknowledge(s, pair[1])
			return
		case engine.IsKeyword(pair[0], "GETACK"): // GETACK has no reply
			return
		}
		if errReply := applyReplconfOption(&link, pair[0], pair[1]); errReply != "" {
			call.Out.Error(errReply)
			return
		}
	}
	s.Link = &link
	call.Out.OK()
}

// maxHostLen is the maximum length in bytes of the address that a downstream server announces.
const maxHostLen = 255

// applyReplconfOption applies one REPLCONF option. It returns an error reply if the option is invalid.
func applyReplconfOption(link *session.Link, option, value []byte) reply.Error {
	switch name := strings.ToLower(string(option)); name {
	case "capa":
		link.IsTroupe = link.IsTroupe || string(value) == version.CapaTroupe
	case "version": // Only Valkey sends this option.
		var major, minor int
		if _, err := fmt.Sscanf(string(value), "%d.%d.%d", &major, &minor, new(int)); err != nil {
			return reply.Error("ERR Unrecognized version format: " + reply.Text(value))
		}
		link.Target = codec.ValkeyTarget(major, minor)
	case "ip-address":
		if len(value) > maxHostLen {
			return reply.Error(
				fmt.Sprintf("ERR REPLCONF ip-address provided by replica instance is too long: %d bytes", len(value)))
		}
		link.Host = reply.Text(value)
	case "listening-port", "rdb-only":
		switch n, ok := num.ParseInt(value); {
		case !ok:
			return reply.ErrNotInteger
		case name == "listening-port":
			link.Port = int(n)
		case n != 0 && n != 1:
			return "ERR value is out of range, value must between 0 and 1"
		default:
			link.RDBOnly = n == 1
		}
	case "rdb-filter-only":
		for _, filter := range bytes.Fields(value) {
			if !engine.IsKeyword(filter, "FUNCTIONS") {
				return reply.Error("ERR Unsupported rdb-filter-only option: " + reply.Text(filter))
			}
		}
		link.NoKeys = true
	default:
		return reply.Error("ERR Unrecognized REPLCONF option: " + reply.Text(option))
	}
	return ""
}

func (x *Exporter) acknowledge(s *session.Session, text []byte) {
	x.mu.Lock()
	f := x.followers[s.ID]
	x.mu.Unlock()
	if offset, ok := num.ParseInt(text); ok && f != nil && f.stream != nil {
		f.hasAcked.Store(true)
		f.lastAck.Store(time.Now().UnixMilli())
		f.stream.acknowledge(offset, true)
	}
}
