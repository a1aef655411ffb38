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

// MONITOR is a subscription to the commands of clients: of all nodes or, at the port of a Redis Cluster, of this one. So
// client-output-buffer-limit pubsub bounds what waits to be sent, and nobody pays for it while nobody listens.

var monitorSpec = command.Spec{
	Name:       "monitor",
	Number:     415,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Shows the commands of all clients as they come",
	Complexity: "O(1), and as much for each command of others",
	Arity:      1,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Route:      command.RouteLocal,
	NodeScoped: true,
}

const errMonitorInMulti reply.Error = "ERR MONITOR isn't allowed for DENY BLOCKING client"

// monitored is the first byte of what clients in MONITOR get.
const monitorLinePrefix = '+'

func monitor(s *session.Session, r *session.LocalCall) {
	h, start, d := hubOf(s), len(r.Out.Buf), s.Server.Env.Topology.Load()
	switch {
	case r.Tx != nil:
		r.Out.Error(errMonitorInMulti)
	case s.Monitors: // Redis does not answer a second time
	case slices.ContainsFunc(s.Server.Peers(), func(n topology.MemberNumber) bool { return d.LacksCommand(n, monitorSpec.Number) }):
		r.Out.Error(saga.ErrUnsupported)
	default:
		h.subscribe(s, monitorKind, nil)
		r.Out.OK()
		h.finishReplies(s, r, h.subscriber(s), start)
	}
}

// Show implements session.Hub.
func (h *Hub) FeedMonitors(by *session.Session, db int, args [][]byte) {
	now, from, to := time.Now(), "lua", sender(h.server.PeerNet)
	if by != nil {
		from, to = by.Conn.Remote, h.senderOf(by)
	}
	line := fmt.Appendf(nil, "%c%d.%06d [%d %s]", monitorLinePrefix, now.Unix(), now.Nanosecond()/int(time.Microsecond), db, from)
	h.send(topicEvent, monitorKind, nil, append(appendMonitoredArgs(line, args), "\r\n"...), nil, to)
}

// maxMonitoredBytes is how many bytes of a command MONITOR shows. Quoting can quadruple them, and the line is sent to
// every node that has a monitoring client.
const maxMonitoredBytes = 1 << 20

// appendMonitoredArgs appends quoted arguments. It marks what exceeds maxMonitoredBytes in the same way as SLOWLOG.
func appendMonitoredArgs(line []byte, args [][]byte) []byte {
	left := maxMonitoredBytes
	for i, arg := range args {
		if left <= 0 {
			return fmt.Appendf(line, ` "... (%d more arguments)"`, len(args)-i)
		}
		if len(arg) > left {
			arg = fmt.Appendf(arg[:left:left], "... (%d more bytes)", len(arg)-left)
		}
		line = argbuf.AppendQuoted(append(line, ' '), arg)
		left -= len(arg) + len(` ""`)
	}
	return line
}

// local returns how many clients of this node want to hear from others.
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
