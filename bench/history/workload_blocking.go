package history

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	queues     = 2
	ringLists  = 4
	ringTokens = 3
	streams    = 2
	groupName  = "group"

	// maxPending is the count for XPENDING. It exceeds the number of entries that a run can add.
	maxPending = "100000000"
)

// blockMillis returns the timeout of a blocking command. Those for hot keys surround 100 ms, and a few are long enough
// to outlast a failover.
func (s *session) blockMillis() int {
	switch {
	case s.run.options.HotTag == "":
		return 50
	case s.oneIn(20):
		return 1500
	}
	return pick(s, []int{2, 20, 50, 98, 100, 105, 250})
}

func (s *session) blockSeconds() string { return fmt.Sprint(float64(s.blockMillis()) / 1000) }

// queuesTurn pushes or takes an element. Takers outnumber pushers, so that they block. Each BLMOVE has its own
// destination, so the final state shows what every BLMOVE did, whatever its client was told.
func queuesTurn(_ context.Context, s *session) {
	queue := s.key("queue", s.rand.IntN(queues))
	s.sometimesPipelined(func() request {
		id := s.unique()
		if s.rand.IntN(9) < 4 {
			return pushTo(queue, id)
		}
		return s.blockingMove(queue, s.key("taken", id))
	})
}

// popsTurn is like queuesTurn with BLPOP, on one queue or on both.
func popsTurn(_ context.Context, s *session) {
	order := s.rand.Perm(queues)
	queue, other := s.key("popped", order[0]), s.key("popped", order[1])
	s.sometimesPipelined(func() request {
		if s.rand.IntN(9) < 4 {
			return pushTo(queue, s.unique())
		}
		args := pick(s, [][]string{{"BLPOP", queue}, {"BLPOP", queue, other}})
		return command(step{kind: stepPop, key: queue}, func(v client.Value, st *step) bool {
			return v.Nil || len(v.Elems) == 2 && decodeValue(v.Elems[1], st)
		}, append(args, s.blockSeconds())...)
	})
}

func pushTo(queue, value string) request {
	return command(step{kind: stepPush, key: queue, value: value}, decodeCount, "RPUSH", queue, value)
}

func (s *session) blockingMove(from, to string) request {
	return command(step{kind: stepMove, key: to}, decodeValue, "BLMOVE", from, to, "LEFT", "RIGHT", s.blockSeconds())
}

func readContents(key string) request {
	return command(step{kind: stepContents, key: key}, decodeValues, "LRANGE", key, "0", "-1")
}

func tokenName(i int) string { return "token" + strconv.Itoa(i) }

func createRing(s *session) request {
	var parts []request
	for i := range ringLists {
		parts = append(parts, plain(client.Int, "DEL", s.key("ring", i)))
	}
	for i := range ringTokens {
		parts = append(parts, plain(client.Int, "RPUSH", s.key("ring", i), tokenName(i)))
	}
	return multi(parts...)
}

func ringTurn(_ context.Context, s *session) {
	if s.oneIn(4) {
		s.do(s.atomically(auditRing(s)...))
		return
	}
	order := s.rand.Perm(ringLists)
	s.do(s.blockingMove(s.key("ring", order[0]), s.key("ring", order[1])))
}

func auditRing(s *session) []request {
	reads := make([]request, ringLists)
	for i := range reads {
		reads[i] = readContents(s.key("ring", i))
	}
	return reads
}

func createGroups(s *session) request {
	var parts []request
	for i := range streams {
		key := s.key("stream", i)
		parts = append(parts, plain(client.Int, "DEL", key),
			plain(client.Simple, "XGROUP", "CREATE", key, groupName, "0", "MKSTREAM"))
	}
	return multi(parts...)
}

// consumerGroupsTurn adds or consumes an entry. Each read uses a new consumer name, so the pending entries show what
// every read did, whatever its client was told.
func consumerGroupsTurn(_ context.Context, s *session) {
	key := s.key("stream", s.rand.IntN(streams))
	ops := s.sometimesPipelined(func() request {
		if s.rand.IntN(9) < 4 {
			return s.addEntry(key)
		}
		consumer, timeout := s.unique(), strconv.Itoa(s.blockMillis())
		read := command(step{kind: stepDeliver, key: key, value: consumer}, decodeDelivery,
			"XREADGROUP", "GROUP", groupName, consumer, "COUNT", "1", "BLOCK", timeout, "STREAMS", key, ">")
		read.dependsOn = key
		return read
	})
	for _, op := range ops {
		if entries := op.steps[0].values; len(entries) > 0 && s.socket != nil && !s.oneIn(4) {
			id, _, _ := strings.Cut(entries[0], "=")
			s.do(command(step{kind: stepAck, key: key, value: id}, decodeCount, "XACK", key, groupName, id))
		}
	}
}

func (s *session) addEntry(key string) request {
	id := s.unique()
	add := plain(client.Bulk, "XADD", key, "*", "f", id)
	if s.oneIn(2) { // The stream also has to record the producer's ID for the entry.
		add = plain(client.Bulk, "XADD", key, "IDMP", "producer", id, "*", "f", id)
	}
	add.steps = []step{{kind: stepAddEntry, key: key, value: id}}
	return add
}

func decodeDelivery(v client.Value, s *step) bool {
	return v.Nil ||
		len(v.Elems) == 1 && len(v.Elems[0].Elems) == 2 && decodeEntries(v.Elems[0].Elems[1], s) && len(s.values) == 1
}

func decodeEntries(v client.Value, s *step) bool {
	for _, e := range v.Elems {
		if len(e.Elems) != 2 || len(e.Elems[1].Elems) != 2 {
			return false
		}
		s.values = append(s.values, string(e.Elems[0].Text)+"="+string(e.Elems[1].Elems[1].Text))
	}
	return v.Kind == client.Array
}

func auditGroups(s *session) []request {
	var reads []request
	for i := range streams {
		key := s.key("stream", i)
		reads = append(reads,
			command(step{kind: stepRead, key: key}, decodeEntryValues, "XRANGE", key, "-", "+"),
			command(step{kind: stepEntries, key: key}, decodeEntries, "XRANGE", key, "-", "+"),
			command(step{kind: stepPending, key: key}, decodePending, "XPENDING", key, groupName, "-", "+", maxPending),
			command(step{kind: stepLastDelivered, key: key}, decodeLastDelivered, "XINFO", "GROUPS", key))
	}
	return reads
}

func decodeEntryValues(v client.Value, s *step) bool {
	ok := decodeEntries(v, s)
	for i, entry := range s.values {
		_, s.values[i], _ = strings.Cut(entry, "=")
	}
	return ok
}

// decodePending accepts a missing group, as decodeLastDelivered does, because only the checker knows whether the stream
// may have been lost.
func decodePending(v client.Value, s *step) bool {
	for _, e := range v.Elems {
		if len(e.Elems) != 4 {
			return false
		}
		s.values = append(s.values, string(e.Elems[0].Text)+"="+string(e.Elems[1].Text))
	}
	return v.Kind == client.Array || errorCode(string(v.Text)) == "NOGROUP"
}

// decodeLastDelivered leaves the value empty if the group does not exist.
func decodeLastDelivered(v client.Value, s *step) bool {
	for _, group := range v.Elems {
		for i := 0; i+1 < len(group.Elems); i += 2 {
			if string(group.Elems[i].Text) == "last-delivered-id" {
				s.value = string(group.Elems[i+1].Text)
			}
		}
	}
	return v.Kind == client.Array || string(v.Text) == "ERR no such key"
}
