package pubsub

import (
	"bytes"
	"strings"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/reply"
)

var publishSpec = command.Spec{
	Name:       "publish",
	Number:     157,
	Group:      command.GroupPubSub,
	Since:      "2.0.0",
	Summary:    "Sends a message to those who listen to a channel",
	Complexity: "O(N+M), N the channel's listeners and M the patterns of all clients",
	Arity:      3,
	Flags:      command.PubSub | command.Loading | command.Stale | command.Fast | command.MayReplicate,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "channel", Type: command.ArgString},
		{Name: "message", Type: command.ArgString},
	},
}

var spublishSpec = command.Spec{
	Name:       "spublish",
	Number:     206,
	Group:      command.GroupPubSub,
	Since:      "7.0.0",
	Summary:    "Sends a message to those who listen to a shard channel",
	Complexity: "O(N), N the channel's listeners",
	Arity:      3,
	Flags:      command.PubSub | command.Loading | command.Stale | command.Fast | command.MayReplicate,
	Keys:       command.Key1(command.NotKey),
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "shardchannel", Type: command.ArgString},
		{Name: "message", Type: command.ArgString},
	},
}

// publish is PUBLISH and SPUBLISH. In a transaction or a script the message goes
// out once that is committed; who will get it is counted at once.
func publish(k kind) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) {
		h, name, message := hubOf(s), r.Args[1], r.Args[2]
		if reason := h.checkPublish(k, name, message); reason != "" && s.Link.Is(session.RoleUpstream) {
			r.Out.Int(0) // an error would end the import from the upstream server that relayed the message
			return
		} else if reason != "" {
			r.Out.Error(reason)
			return
		}
		if f := s.Server.Feed; f != nil && f.Active() {
			propagateDownstream(f, r)
		}
		if r.Tx == nil {
			n, steps := h.publish(k, name, message, s, h.senderOf(s))
			if steps < yieldSteps {
				r.Out.Int(int64(n))
			} else { // A postponed reply lets the loop serve other clients and the watchdog first.
				s.Postpone()(func(out *reply.Writer) { out.Int(int64(n)) })
			}
			return
		}
		n, mustSend := h.countReceivers(k, name)
		r.Out.Int(int64(n))
		if mustSend {
			name, message = bytes.Clone(name), bytes.Clone(message)
			r.Tx.Defer(func() { h.publish(k, name, message, nil, h.senderOf(s)) })
		}
	}
}

const errFanOut reply.Error = "ERR the copies of this message for all its subscribers exceed maximum allowed size " +
	"(proto-max-reply-len); nothing was published"

// minCheckedMessage is the size below which a message's fan-out is not computed, because that costs as much as sending it.
const minCheckedMessage = 4 << 10

// refusal returns why a client may not publish a message, or "" if it may.
func (h *Hub) checkPublish(k kind, name, message []byte) reply.Error {
	if isSentinelChannel(name) {
		return errSentinelChannel
	}
	if size := len(name) + len(message); size >= minCheckedMessage {
		if n, _ := h.countReceivers(k, name); (n-1)*(size+messageFraming) > h.maxFanOut() {
			return errFanOut
		}
	}
	return ""
}

// messageFraming is about how many bytes RESP adds to a message.
const messageFraming = 64

// tellReplicas sends a message to the Redis servers that follow the cluster, for their subscribers.
func propagateDownstream(f *feed.Feed, r *session.LocalCall) {
	db, name, args := *r.DB, strings.ToUpper(r.Cmd.Name), argbuf.Clone(r.Args[1:])
	if r.Tx == nil {
		f.AddKeyless(db, name, args...)
	} else {
		r.Tx.Defer(func() { f.AddKeyless(db, name, args...) })
	}
}
