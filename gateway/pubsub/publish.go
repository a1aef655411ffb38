package pubsub

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/latch"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/reply"
)

const publishFlags = command.PubSub | command.Loading | command.Stale | command.Fast | command.MayReplicate |
	command.Enqueues | command.Sessionless

var publishSpec = command.Spec{
	Name:    "publish",
	Number:  157,
	Group:   command.GroupPubSub,
	Since:   "2.0.0",
	Summary: "Publishes a message to a channel",
	Complexity: "O(N+M), where N is the number of subscribers of the channel and M is the number of subscribed " +
		"patterns",
	Arity: 3,
	Flags: publishFlags,
	Route: command.RouteLocal,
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
	Summary:    "Publishes a message to a shard channel",
	Complexity: "O(N), where N is the number of subscribers of the channel",
	Arity:      3,
	Flags:      publishFlags,
	Keys:       command.Key1(command.NotKey),
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "shardchannel", Type: command.ArgString},
		{Name: "message", Type: command.ArgString},
	},
}

// publishHandler returns the handler for PUBLISH or SPUBLISH. In a transaction or script, the receivers are counted
// immediately, but the message is sent only after the commit.
func (h *Hub) publishHandler(k kind, downstream *feed.Feed) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) {
		name, payload := r.Args[1], r.Args[2]
		if reason := h.checkPublish(k, name, payload, r.Tx); reason != "" && isImported(s, r.Tx) {
			r.Out.Int(0) // the message came from the upstream server, and an error would abort the import
			return
		} else if reason != "" {
			r.Out.Error(reason)
			return
		}
		if downstream.Active() {
			propagateDownstream(downstream, r)
		}
		if r.Tx == nil {
			h.publishAndReply(s, &message{kind: k, name: name, payload: payload}, r.Out)
			return
		}
		n, mustSend := h.countReceivers(k, name)
		r.Out.Int(int64(n))
		if mustSend || s.Server.Stats.Live.Active() {
			h.publishOnCommit(s, &message{kind: k, name: bytes.Clone(name), payload: bytes.Clone(payload)}, r.Tx)
		}
	}
}

// isImported reports whether a command comes from the upstream server. tx is its transaction or script, or nil.
func isImported(s *session.Session, tx *saga.Tx) bool {
	if tx != nil { // The session may be on another node.
		return tx.Call.Limits == engine.Unlimited
	}
	return s.Link.Is(session.RoleUpstream)
}

// publishOnCommit publishes a message when its transaction or script commits, and makes the reply wait for it.
func (h *Hub) publishOnCommit(s *session.Session, m *message, tx *saga.Tx) {
	if d := tx.Call.Delegation; d != nil {
		client := "id=" + strconv.FormatUint(tx.Call.Client.ID, 10) // Only the client's node knows its address.
		tx.OnCommit(func() { h.publish(m, s.Server, client, &d.Messages) })
		return
	}
	var sent latch.Latch
	tx.OnCommit(func() { h.publish(m, s.Server, s.Conn.Remote, &sent) })
	tx.Defer(func() {
		if sent.Corked() && !s.Disconnected() {
			s.Conn.Cork()
			sent.Await(s.Conn.Uncork)
		}
	})
}

// publishAndReply publishes a message outside a transaction. A publisher that is itself subscribed receives earlier
// messages before the reply, and its own message after it.
func (h *Hub) publishAndReply(s *session.Session, m *message, out *reply.Writer) {
	h.flushMessages(s)
	n, steps := h.publish(m, s.Server, s.Conn.Remote, s.Conn)
	if steps >= yieldSteps { // Delay the reply, which yields the event loop to other clients and the watchdog.
		s.ReplyLater()(func(out *reply.Writer) { out.Int(int64(n)) })
		return
	}
	out.Int(int64(n))
	h.flushMessages(s)
}

// flushMessages writes the messages that are queued for a session. It leaves them queued while CLIENT REPLY suppresses
// the output of commands.
func (h *Hub) flushMessages(s *session.Session) {
	if s.Subs == 0 || s.Replies.Suppressing() {
		return
	}
	if sub := h.subscriber(s); sub != nil {
		h.flushEvents()
		sub.flushQueue()
	}
}

const errFanOut reply.Error = "ERR the copies of this message for all subscribers exceed the maximum allowed size " +
	"(proto-max-reply-len)" + reply.Undone

const errTooManyMessages reply.Error = "ERR the messages of this transaction or script exceed the maximum allowed " +
	"size (proto-max-reply-len)" + reply.Undone

// minFanOutCheckBytes is the smallest message size, in bytes, for which the fan-out limit is checked. For a smaller
// message, the check would cost as much as sending it.
const minFanOutCheckBytes = 4 << 10

// checkPublish returns an error if a client may not publish the message, and "" otherwise. tx is the client's
// transaction or script, or nil.
func (h *Hub) checkPublish(k kind, name, payload []byte, tx *saga.Tx) reply.Error {
	if isSentinelChannel(name) {
		return errSentinelChannel
	}
	size := len(name) + len(payload)
	if size >= minFanOutCheckBytes {
		if n, _ := h.countReceivers(k, name); (n-1)*(size+messageOverheadBytes) > h.maxFanOut() {
			return errFanOut
		}
	}
	if tx != nil && !tx.ReserveDeferred(size+messageOverheadBytes) {
		return errTooManyMessages
	}
	return ""
}

// messageOverheadBytes is the approximate RESP overhead of a message.
const messageOverheadBytes = 64

// propagateDownstream forwards a published message to the downstream Redis servers, so that their subscribers also
// receive the message.
func propagateDownstream(f *feed.Feed, r *session.LocalCall) {
	db, name, args := *r.DB, strings.ToUpper(r.Cmd.Name), argbuf.Clone(r.Args[1:])
	if r.Tx == nil {
		f.AddKeyless(db, name, args...)
	} else {
		r.Tx.Defer(func() { f.AddKeyless(db, name, args...) })
	}
}
