package history

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	activeLists      = 8  // the number of lists that ListAppend and ArrayAppend use at a time
	maxListLength    = 24 // a list is replaced after this many appends, which bounds reads and visits all shards
	maxListSteps     = 4  // per transaction
	maxPipelineDepth = 6
)

// listType holds the commands with which a data type serves as an append-only list.
type listType struct {
	keyKind string // see session.key
	append  func(key, value string) request
	read    func(key string) request
}

var (
	plainLists = listType{"list", appendTo, readList}
	arrayLists = listType{"array", insertInto, readArray}
)

func (c listType) turn(_ context.Context, s *session) {
	requests := []request{c.transaction(s)}
	if s.oneIn(3) {
		for range 1 + s.rand.IntN(maxPipelineDepth-1) {
			requests = append(requests, c.transaction(s))
		}
	}
	s.pipeline(requests...)
}

func (c listType) transaction(s *session) request {
	readOnly := s.oneIn(5)
	parts := make([]request, 1+s.rand.IntN(maxListSteps))
	for i := range parts {
		if readOnly || s.oneIn(3) {
			parts[i] = c.read(s.activeList(c.keyKind, 0))
		} else {
			parts[i] = c.append(s.activeList(c.keyKind, 1), s.unique())
		}
	}
	if len(parts) == 1 && s.oneIn(2) {
		return parts[0]
	}
	return s.atomically(s.maybeWithMessage(s.maybeWithTime(parts))...)
}

// hotListTurn keeps to either scripts or transactions during a run, because the server batches them separately.
func hotListTurn(_ context.Context, s *session) {
	const keyKind = "hot-list"
	call := func() request {
		parts := s.maybeWithMessage([]request{
			readList(s.key(keyKind, "shared")), appendTo(s.activeList(keyKind, 1), s.unique()),
			readList(s.activeList(keyKind, 0)), appendTo(s.activeList(keyKind, 1), s.unique()),
		})
		if s.run.options.Seed%4 == 0 {
			return multi(parts...)
		}
		return script(s.scriptStyle(), s.maybeWithTime(parts)...)
	}
	switch {
	case s.oneIn(20):
		s.pipeline(call(), call(), call())
	case s.oneIn(10):
		s.pipeline(readList(s.activeList(keyKind, 0)))
	default:
		s.pipeline(call())
	}
}

// activeList returns the key of a random active list, and counts the given number of appends against it.
func (s *session) activeList(keyKind string, appends int64) string {
	return s.activeListAt(s.rand.IntN(activeLists), keyKind, appends)
}

// activeListAt is like activeList for the list with index i.
func (s *session) activeListAt(i int, keyKind string, appends int64) string {
	key, _ := s.activePosition(i, keyKind, appends)
	return key
}

// activePosition is like activeListAt, and also returns a number below maxListLength that each append to a key changes.
func (s *session) activePosition(i int, keyKind string, appends int64) (key string, position int) {
	n := s.run.progress[s.workload].appends[i].Add(appends)
	return s.key(keyKind, n/maxListLength*activeLists+int64(i)), int(n % maxListLength)
}

const (
	seenStreams  = 4
	failingLists = 8

	// duplicateIDError is part of the error that XADD returns for an ID that the stream has already.
	duplicateIDError = "equal or smaller than the target stream top item"

	// guardedIncrement uses XADD to apply a payment only once. The ID exists, so the balance must never change.
	guardedIncrement = "redis.call('XADD',KEYS[1],'1-1','f','v') redis.call('INCRBY',KEYS[2],100)"
)

func createSeenStreams(s *session) request {
	var parts []request
	for i := range seenStreams {
		key := s.key("seen", i)
		parts = append(parts, plain(client.Int, "DEL", key), plain(client.Bulk, "XADD", key, "1-1", "f", "v"))
	}
	return multi(parts...)
}

func failingScriptsTurn(_ context.Context, s *session) {
	seen := s.key("seen", s.rand.IntN(seenStreams))
	failure := plain(client.Error, "XADD", seen, "1-1", "f", "v")
	failure.decode, failure.dependsOn = decodeDuplicateID, seen
	before, after := s.failingAppends(s.rand.IntN(3)), s.failingAppends(1+s.rand.IntN(2))
	parts := slices.Concat(before, []request{failure}, after)

	var r request
	switch s.rand.IntN(4) {
	case 0:
		s.do(multi(parts...)) // Unlike a script, a transaction continues after a failed command.
		return
	case 1:
		balance := s.key("balance", s.rand.IntN(failingLists))
		r.commands = [][]string{{"EVAL", guardedIncrement, "2", seen, balance}}
		r.steps = []step{{kind: stepIncrement, key: balance, skipped: true}}
	default:
		r = script(s.scriptStyle(), parts...)
		for i := len(before); i < len(r.steps); i++ {
			r.steps[i].skipped = true
		}
	}
	r.decode, r.dependsOn = decodeDuplicateID, seen
	s.do(r)
}

func (s *session) failingAppends(n int) []request {
	parts := make([]request, n)
	for i := range parts {
		parts[i] = appendTo(s.key("partial", s.rand.IntN(failingLists)), s.unique())
	}
	return parts
}

func decodeDuplicateID(v client.Value, _ []step) bool {
	return isErrorWith(v, duplicateIDError)
}

const (
	registerGroups = 3
	groupSize      = 3
	receipts       = 2 // per MSET
)

// registersTurn writes or reads one group of strings, which therefore always have equal values. The next MSET would
// hide one that was torn or lost, so each MSET also creates receipts: keys that nothing else writes.
func registersTurn(_ context.Context, s *session) {
	group, keys := s.pickGroup(s.stringRegister)
	switch s.rand.IntN(6) {
	case 0:
		s.do(readRegister(keys[0]))
	case 1, 2:
		s.do(mget(keys))
	case 3: // A write command that changes nothing makes the reads take the path of a write transaction.
		deleteNothing := plain(client.Int, "DEL", s.key("absent", group))
		s.do(multi(readRegister(keys[0]), readRegister(keys[1]), readRegister(keys[2]), deleteNothing))
	default:
		s.do(s.mset(keys))
	}
}

// pickGroup chooses a group of registers, and returns their keys in random order.
func (s *session) pickGroup(keyOf func(group, i int) string) (group int, keys []string) {
	group = s.rand.IntN(registerGroups)
	for _, i := range s.rand.Perm(groupSize) {
		keys = append(keys, keyOf(group, i))
	}
	return group, keys
}

func (s *session) stringRegister(group, i int) string {
	return s.key("register", fmt.Sprintf("%d.%d", group, i))
}

// registerGroup returns the part of a register's key that identifies its group.
func registerGroup(key string) string {
	group, _, _ := strings.Cut(key, ".")
	return group
}

// groupWrite returns the steps that write a unique value to a group of registers and to new receipts.
func (s *session) groupWrite(keys []string, receiptKind, value string) (steps []step) {
	for _, key := range keys {
		steps = append(steps, step{kind: stepSet, key: key, value: value})
	}
	for i := range receipts {
		key := s.key(receiptKind, fmt.Sprintf("%s.%d", value, i))
		steps = append(steps, step{kind: stepCreate, key: key, value: value})
	}
	return steps
}

func (s *session) mset(keys []string) request {
	steps, args := s.groupWrite(keys, "receipt", s.unique()), []string{"MSET"}
	for _, st := range steps {
		args = append(args, st.key, st.value)
	}
	r := plain(client.Simple, args...)
	if s.oneIn(4) {
		r = plain(client.Int, slices.Concat([]string{"MSETEX", strconv.Itoa(len(steps))}, args[1:],
			[]string{"PXAT", strconv.FormatInt(farFuture, 10)})...)
	}
	r.steps = steps
	return r
}

func mget(keys []string) request {
	parts := make([]request, len(keys))
	for i, key := range keys {
		parts[i] = readRegister(key)
	}
	r := combine(parts)
	r.commands = [][]string{append([]string{"MGET"}, keys...)}
	return r
}

func readRegister(key string) request {
	return command(step{kind: stepGet, key: key}, decodeValue, "GET", key)
}

func readCreated(key string) request {
	return command(step{kind: stepRead, key: key}, func(v client.Value, s *step) bool {
		if !v.Nil {
			s.values = []string{string(v.Text)}
		}
		return v.Kind == client.Bulk
	}, "GET", key)
}
