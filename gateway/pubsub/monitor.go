package pubsub

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// MONITOR is implemented as a subscription to client commands. As a result, the pubsub class of
// client-output-buffer-limit bounds its pending output, and it costs nothing while no client is monitoring. It shows
// the commands of all nodes, except on the cluster-mode port, where it shows only this node's.

var monitorSpec = command.Spec{
	Name:       "monitor",
	Number:     415,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Streams the commands of all clients in real time",
	Complexity: "O(1), plus O(1) for each monitored command",
	Arity:      1,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Route:      command.RouteLocal,
	NodeScoped: true,
}

const errMonitorInMulti reply.Error = "ERR MONITOR isn't allowed for DENY BLOCKING client"

// monitorLinePrefix is the first byte of every line that MONITOR sends.
const monitorLinePrefix = '+'

func (h *Hub) monitor(s *session.Session, r *session.LocalCall) {
	topo := s.Server.Topology.Load()
	switch {
	case r.Tx != nil:
		r.Out.Error(errMonitorInMulti)
	case s.Monitors: // Redis does not reply to a repeated MONITOR
	case slices.ContainsFunc(s.Server.Peers(), func(n topology.MemberNumber) bool {
		return topo.LacksCommand(n, monitorSpec.Number)
	}):
		r.Out.Error(saga.ErrUnsupported)
	default:
		h.subscribe(s, monitorKind, nil)
		r.Out.OK()
		h.finishReplies(s, r)
	}
}

// FeedMonitors implements session.Hub.
func (h *Hub) FeedMonitors(client *session.Session, db int, args [][]byte) {
	now, source := h.clock.Now(), "lua"
	if client != nil {
		source = client.Conn.Remote
	}
	line := fmt.Appendf(nil, "%c%d.%06d [%d %s]",
		monitorLinePrefix, now.Unix(), now.Nanosecond()/int(time.Microsecond), db, source)
	line = append(appendMonitoredArgs(line, args), "\r\n"...)
	h.send(&message{kind: monitorKind, payload: line, event: true}, nil)
}

// maxMonitoredBytes limits how many bytes of a command MONITOR shows. Quoting can quadruple the size, and the line is
// sent to every node that has a monitoring client.
const maxMonitoredBytes = 1 << 20

// appendMonitoredArgs appends the quoted arguments. Anything beyond maxMonitoredBytes is abbreviated as in SLOWLOG.
func appendMonitoredArgs(line []byte, args [][]byte) []byte {
	remaining := maxMonitoredBytes
	for i, arg := range args {
		if remaining <= 0 {
			return fmt.Appendf(line, ` "... (%d more arguments)"`, len(args)-i)
		}
		if len(arg) > remaining {
			arg = fmt.Appendf(arg[:remaining:remaining], "... (%d more bytes)", len(arg)-remaining)
		}
		line = argbuf.AppendQuoted(append(line, ' '), arg)
		remaining -= len(arg) + len(` ""`)
	}
	return line
}

// advertisedCount returns the number of local subscribers that want messages from other nodes. It excludes monitors on
// the cluster-mode port.
func (t *topic) advertisedCount() (n int) {
	if t.kind != monitorKind {
		return len(t.subs)
	}
	for _, sub := range t.subs {
		if !sub.s.Port.ClusterMode {
			n++
		}
	}
	return n
}
