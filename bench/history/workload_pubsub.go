package history

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	// maxMessagesPerTurn is the length of the longest sequence of messages that a client publishes without thinking.
	maxMessagesPerTurn = 4
	// A subscriber sends PING at pingInterval, and subscribes again on a new connection after one in so many.
	pingInterval     = 200 * time.Millisecond
	resubscribeOneIn = 20
)

// A Subscription is the record of one connection that was subscribed to the run's channel.
type Subscription struct {
	Addr string
	// From is when the reply to SUBSCRIBE arrived, and Until is when the last PING that was answered had been sent.
	// Both are values of the same counter as Op.Call.
	From, Until int64
	Messages    []string // in the order of arrival
}

func (s *Subscription) String() string {
	return fmt.Sprintf("the subscriber [%d,%d] at %s", s.From, s.Until, s.Addr)
}

func (s *session) channel() string { return s.key("channel", 0) }

func (s *session) publish() request {
	id := s.unique()
	return command(step{kind: stepPublish, key: s.channel(), value: id}, decodeCount, "PUBLISH", s.channel(), id)
}

// maybeWithMessage sometimes adds PUBLISH to the commands of a transaction; see Options.HotTag.
func (s *session) maybeWithMessage(parts []request) []request {
	if o := &s.run.options; o.HotTag == "" || !slices.Contains(o.Workloads, PubSub) || !s.oneIn(3) {
		return parts
	}
	return slices.Insert(parts, s.rand.IntN(len(parts)+1), s.publish())
}

// publishTurn publishes a few messages, each through a random node, as a client with a connection pool does.
func publishTurn(ctx context.Context, s *session) {
	for i := range 1 + s.rand.IntN(maxMessagesPerTurn) {
		if i > 0 && s.connect(ctx, pick(s, s.run.options.Addrs)) != nil {
			return
		}
		switch s.rand.IntN(3) {
		case 0:
			s.do(s.publish())
		case 1:
			s.pipeline(s.publish(), s.publish())
		default:
			s.do(s.atomically(s.publish(), s.publish()))
		}
	}
}

// subscribeLoop keeps a subscriber at addr until ctx ends.
func (s *session) subscribeLoop(ctx context.Context, addr string) {
	for live := true; live; live = sleep(ctx, retryDelay) {
		if s.connect(ctx, addr) == nil {
			s.subscribe(ctx)
			s.disconnect()
		}
	}
}

// subscribe records one subscription on the session's connection.
func (s *session) subscribe(ctx context.Context) {
	sub := &Subscription{Addr: s.addr}
	if !s.collectMessages(sub, "SUBSCRIBE", s.channel()) {
		return
	}
	sub.From = s.run.sequence.Add(1)
	s.subscriptions = append(s.subscriptions, sub)
	for live := true; live; {
		live = sleep(ctx, pingInterval) && !s.oneIn(resubscribeOneIn)
		sent := s.run.sequence.Add(1)
		if !s.collectMessages(sub, "PING") {
			return
		}
		sub.Until = sent
	}
}

// collectMessages sends a command and records the messages that precede its reply. It reports whether it succeeded.
func (s *session) collectMessages(sub *Subscription, args ...string) bool {
	if s.send(appendCommands(nil, [][]string{args})) != nil {
		return false
	}
	for {
		v, err := s.conn.Read(s.run.options.Timeout)
		if err != nil || len(v.Elems) != 3 || string(v.Elems[0].Text) != "message" {
			return err == nil && len(v.Elems) > 0
		}
		sub.Messages = append(sub.Messages, string(v.Elems[2].Text))
	}
}
