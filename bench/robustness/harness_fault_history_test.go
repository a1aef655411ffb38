package robustness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/shard/slot"
)

// A faultHistory records the operations of clients that keep running while nodes fail. The test chooses which node
// holds each key. An operation has one of three outcomes. It may get a normal reply. It may be rejected, in which case
// it must have had no effect. Or its outcome may be unknown, in which case it may take effect at any later time, or
// never.
type faultHistory struct {
	c       *cluster
	keys    [historyKeys]string
	start   time.Time
	done    chan struct{}
	wg      sync.WaitGroup
	clients []*faultClient

	mu       sync.Mutex
	history  []porcupine.Operation
	rejected int
	unknown  int
	slow     []string // operations that exceeded maxReplyLatency
	slowest  time.Duration
	paused   *node // clients of this node are exempt from the latency limit
}

// A faultClient is one client of a faultHistory. It sends operations to one node, via, and switches to a fallback node
// when its connection fails.
type faultClient struct {
	*faultHistory
	id         int
	via        *node
	fallbacks  []*node // nodes to switch to when via fails
	client     *redis.Client
	rand       *rand.Rand
	valueCount int
}

// A historyEvent is an entry in a faultHistory: either an operation or the loss of keys.
type historyEvent struct {
	operation
	lost []int
}

func (ev historyEvent) String() string {
	if ev.lost != nil {
		return fmt.Sprintf("keys %v are lost", ev.lost)
	}
	return ev.operation.String()
}

// isReadOnly reports whether the event consists only of reads.
func (ev historyEvent) isReadOnly() bool {
	return ev.lost == nil &&
		!slices.ContainsFunc(ev.commands, func(c command) bool { return c.name != "GET" && c.name != "MGET" })
}

// faultModel extends model with lost keys, unknown outcomes and BLPOP.
var faultModel = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(s, input, output any) (bool, any) {
		next, d, reply := s.(state), input.(historyEvent), output.(string)
		switch {
		case d.lost != nil:
			for _, k := range d.lost {
				next.values[k] = ""
			}
			return true, next
		case d.kind == plain && d.commands[0].name == "BLPOP":
			return next.blpop(d.commands[0], reply), next
		}
		expected := next.run(d.operation)
		return reply == pending || reply == expected, next
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%v → %v", input, output) },
	DescribeState:     func(s any) string { return s.(state).String() },
}

// blpop pops from the list named in the reply, and reports whether the reply is legal. A pending BLPOP is assumed to
// have popped from the first non-empty list.
func (s *state) blpop(c command, reply string) bool {
	for _, k := range c.keys {
		list := elements(s.values[k])
		if len(list) == 0 {
			continue
		}
		if reply == pending || reply == array([]string{"k" + integer(k), list[0]}) {
			s.set(k, value(listType, list[1:]...))
			return true
		}
	}
	return reply == pending ||
		reply == null && !slices.ContainsFunc(c.keys, func(k int) bool { return s.values[k] != "" })
}

// In a faultHistory, keys 0, 1, 4 and 5 are strings, and keys 2 and 3 are lists.
var (
	stringKeys = []int{0, 1, 4, 5}
	listKeys   = []int{2, 3}
)

const (
	faultClientPause = 8 * time.Millisecond
	blockTimeout     = "0.05" // seconds
)

// startFaultHistory starts clients that connect to endpoints. Key i is placed on the node placement[i].
func startFaultHistory(c *cluster, seed uint64, placement [historyKeys]*node, endpoints ...*node) *faultHistory {
	c.t.Helper()
	endpoints[0].mustDo("FUNCTION", "LOAD", "REPLACE", historyLibrary)
	fh := &faultHistory{c: c, start: time.Now(), done: make(chan struct{})}
	st := c.nodes[0].mustStatus()
	for i, primary := range placement {
		number := memberOf(st, primary.name).Number
		for j := 0; fh.keys[i] == ""; j++ {
			key := fmt.Sprintf("%x:%d:%d", seed, i, j)
			if shard := int(slot.Of([]byte(key))) * len(st.Shards) / slotCount; st.Shards[shard].Primary == number {
				fh.keys[i] = key
			}
		}
	}
	for id := range historyClients {
		via := endpoints[id%len(endpoints)]
		fc := &faultClient{faultHistory: fh, id: id, via: via, rand: rand.New(rand.NewPCG(seed, uint64(id)))}
		for _, n := range endpoints {
			if n != via {
				fc.fallbacks = append(fc.fallbacks, n)
			}
		}
		fc.dial()
		fh.clients = append(fh.clients, fc)
	}
	for _, fc := range fh.clients {
		fh.wg.Go(fc.run)
	}
	c.t.Cleanup(fh.stop)
	return fh
}

func (fc *faultClient) dial() { fc.client = fc.via.client(1) }

func (fh *faultHistory) stop() {
	select {
	case <-fh.done:
	default:
		close(fh.done)
		fh.wg.Wait()
	}
}

func (fc *faultClient) run() {
	for {
		select {
		case <-fc.done:
			return
		case <-time.After(time.Duration(fc.rand.Int64N(int64(2 * faultClientPause)))):
		}
		ev := historyEvent{operation: fc.operation()}
		call := time.Since(fc.start)
		reply, connected := fc.perform(ev.operation)
		fc.record(ev, reply, call, time.Since(fc.start))
		if !connected && len(fc.fallbacks) > 0 {
			_ = fc.client.Close()
			fc.via, fc.fallbacks = fc.fallbacks[0], append(fc.fallbacks[1:], fc.via)
			fc.dial()
		}
	}
}

func (fh *faultHistory) record(ev historyEvent, reply string, call, end time.Duration) {
	fh.mu.Lock()
	defer fh.mu.Unlock()
	if took := end - call; ev.lost == nil && fh.clients[ev.client].via != fh.paused {
		fh.slowest = max(fh.slowest, took)
		if took > maxReplyLatency {
			fh.slow = append(fh.slow, fmt.Sprintf("%v at %v: %v → %s", took, call, ev, reply))
		}
	}
	switch {
	case strings.HasPrefix(reply, "!CLUSTERDOWN"):
		fh.rejected++
		return
	case reply == pending && ev.isReadOnly():
		return // a read without a reply constrains nothing
	case reply == pending:
		fh.unknown++
		end = time.Duration(never)
	}
	fh.history = append(fh.history,
		porcupine.Operation{ClientId: ev.client, Input: ev, Call: int64(call), Output: reply, Return: int64(end)})
}

// recordLoss records that keys were lost at some point between since and now.
func (fh *faultHistory) recordLoss(since time.Time, keys ...int) {
	fh.record(historyEvent{operation: operation{client: 0}, lost: keys}, "", since.Sub(fh.start), time.Since(fh.start))
}

// operation generates the client's next operation.
func (fc *faultClient) operation() operation {
	o := operation{client: fc.id, commands: []command{fc.command()}}
	if fc.rand.IntN(4) == 0 {
		o.kind = []kind{multiExec, multiExec, declaredKeys, computedKeys}[fc.rand.IntN(4)]
		for range 1 + fc.rand.IntN(2) {
			o.commands = append(o.commands, fc.command())
		}
		for i := range o.commands {
			if o.commands[i].name == "BLPOP" {
				o.commands[i] = command{name: "RPOP", keys: o.commands[i].keys[:1]}
			}
		}
	}
	return o
}

func (fc *faultClient) pickKeys(keys []int, n int) []int {
	var all []int
	for _, i := range fc.rand.Perm(len(keys))[:n] {
		all = append(all, keys[i])
	}
	return all
}

func (fc *faultClient) uniqueValues(n int) (args []string) {
	for range n {
		fc.valueCount++
		args = append(args, strconv.Itoa(100000*(fc.id+1)+10*fc.valueCount))
	}
	return args
}

// command returns a random command. Pops outnumber pushes, which keeps the lists short. That matters because the
// checker must try both orders of each pair of concurrent pushes for as long as their values stay in a list.
func (fc *faultClient) command() command {
	switch fc.rand.IntN(12) {
	case 0:
		return command{"SET", fc.pickKeys(stringKeys, 1), fc.uniqueValues(1)}
	case 1, 2:
		return command{"GET", fc.pickKeys(stringKeys, 1), nil}
	case 3:
		return command{"INCR", fc.pickKeys(stringKeys, 1), nil}
	case 4, 5:
		return command{"MSET", fc.pickKeys(stringKeys, 2), fc.uniqueValues(2)}
	case 6, 7:
		return command{"MGET", fc.pickKeys(stringKeys, 3), nil}
	case 8:
		return command{"LPUSH", fc.pickKeys(listKeys, 1), fc.uniqueValues(1)}
	case 9:
		return command{"BLPOP", fc.pickKeys(listKeys, 1+fc.rand.IntN(2)), []string{blockTimeout}}
	case 10:
		return command{"RPOP", fc.pickKeys(listKeys, 1), nil}
	default:
		return command{"LMOVE", fc.pickKeys(listKeys, 2), []string{"RIGHT", "LEFT"}}
	}
}

// perform runs an operation. It returns the reply and whether the connection is still open.
func (fc *faultClient) perform(o operation) (reply string, connected bool) {
	ctx := context.Background()
	h := &historyClient{ctx: ctx, keys: fc.keys[:]}
	if o.kind == plain {
		v, err := fc.client.Do(ctx, h.args(o.commands[0])...).Result()
		if list, isList := v.([]any); isList && o.commands[0].name == "BLPOP" && err == nil {
			k := slices.Index(fc.keys[:], fmt.Sprint(list[0]))
			return array([]string{"k" + integer(k), fmt.Sprint(list[1])}), true
		}
		return fc.outcome(h, o.commands[0], v, err)
	}
	if o.kind != multiExec {
		v, err := fc.client.Do(ctx, h.scriptArgs(o)...).Result()
		return fc.outcome(h, o.commands[0], v, err)
	}
	cmds := make([]*redis.Cmd, len(o.commands))
	_, err := fc.client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		for i, c := range o.commands {
			cmds[i] = p.Do(ctx, h.args(c)...)
		}
		return nil
	})
	if err != nil && !fc.executed(cmds) {
		return fc.outcome(h, o.commands[0], nil, err)
	}
	replies := make([]string, len(cmds))
	for i, c := range o.commands {
		v, err := cmds[i].Result()
		replies[i], _ = fc.outcome(h, c, v, err)
	}
	return array(replies), true
}

// executed reports whether EXEC returned per-command replies. If EXEC itself fails, go-redis sets that error on every
// command.
func (fc *faultClient) executed(cmds []*redis.Cmd) bool {
	for _, c := range cmds {
		err := c.Err()
		var fromServer redis.Error
		if err != nil && !errors.Is(err, redis.Nil) && (!errors.As(err, &fromServer) || isFailure(err.Error())) {
			return false
		}
	}
	return true
}

func isFailure(text string) bool {
	for _, prefix := range []string{"CLUSTERDOWN", "UNKNOWN", "EXECABORT", "ERR internal error"} {
		if strings.HasPrefix(text, prefix) {
			return true
		}
	}
	return false
}

// outcome converts a reply or error to the model's format, and reports whether the connection is still open.
func (fc *faultClient) outcome(h *historyClient, c command, v any, err error) (reply string, connected bool) {
	var fromServer redis.Error
	var timeout net.Error
	switch {
	case err == nil || errors.Is(err, redis.Nil):
		return h.format(c, v), true
	case errors.As(err, &fromServer):
		if strings.Contains(err.Error(), "internal error") {
			fc.c.t.Errorf("%s replied to %v with %v", fc.via.name, c, err)
			return "!CLUSTERDOWN", true // treat it as a rejection, so the history must show no effect
		}
		if strings.HasPrefix(err.Error(), "UNKNOWN") {
			return pending, true
		}
		return "!" + err.Error(), true
	case errors.As(err, &timeout) && timeout.Timeout():
		fc.c.t.Errorf("no reply from %s within %v to %v: %v", fc.via.name, waitTimeout, c, err)
	case !fc.via.exited() && !errors.Is(err, io.EOF):
		fc.c.t.Logf("%s: %v: %v", fc.via.name, c, err)
	}
	return pending, false
}

// check stops the clients and verifies that the history is linearizable.
func (fh *faultHistory) check(t *testing.T) {
	t.Helper()
	fh.stop()
	start := time.Now()
	result, info := porcupine.Ok, porcupine.LinearizationInfo{}
	likely := likelyHistories(fh.history)
	if !slices.ContainsFunc(likely, func(h []porcupine.Operation) bool {
		return porcupine.CheckOperationsTimeout(faultModel, h, checkerTimeout/4) == porcupine.Ok
	}) {
		result, info = porcupine.CheckOperationsVerbose(faultModel, fh.history, checkerTimeout)
	}
	t.Logf("%d operations, %d more rejected, %d with unknown outcome; the slowest took %v; checked in %v",
		len(fh.history), fh.rejected, fh.unknown, fh.slowest, time.Since(start))
	if len(fh.slow) > 0 {
		t.Logf("slow operations (keys %v):\n%s", fh.keys, strings.Join(fh.slow, "\n"))
	}
	if tooSlow(fh.slowest, replyTimeout) {
		t.Errorf("a reply took %v", fh.slowest)
	}
	if result == porcupine.Ok {
		return
	}
	t.Errorf("linearizability check returned %s (keys %v)", result, fh.keys)
	explainFailure(t, faultModel, likely[0])
	if *visualize != "" {
		if err := porcupine.VisualizePath(faultModel, info, *visualize); err != nil {
			t.Error(err)
		}
	}
}

// likelyHistories returns simplified versions of a history that are much cheaper to check, the most plausible one
// first.
//
// An operation with an unknown outcome may take effect at any later time, so the checker tries it at every step of the
// rest of the history. A few pushes that never happened can then exhaust the checker's time limit. Pushed values are
// unique, which gives two rules. If a push's value appears in a reply, the push happened before that reply. If its
// value never appears, the push probably did not happen. The first simplified history applies both rules. The second
// also drops all other operations with an unknown outcome.
//
// Simplifying only shortens or removes operations with an unknown outcome. Therefore, if a simplified history is
// linearizable, so is the original. If it is not, that proves nothing, and the caller must check the original.
func likelyHistories(history []porcupine.Operation) [][]porcupine.Operation {
	firstSeen := map[string]int64{} // for each value, the earliest return time of a reply that contains it
	for _, o := range history {
		for _, value := range strings.FieldsFunc(o.Output.(string), func(r rune) bool { return r < '0' || r > '9' }) {
			if at, seen := firstSeen[value]; !seen || o.Return < at {
				firstSeen[value] = o.Return
			}
		}
	}
	var bounded []porcupine.Operation
	for _, o := range history {
		pushes := false
		for _, c := range o.Input.(historyEvent).commands {
			if o.Output != pending || c.name != "LPUSH" {
				continue
			}
			pushes = true
			if at, seen := firstSeen[c.args[0]]; seen && at >= o.Call {
				o.Return = min(o.Return, at)
			}
		}
		if !pushes || o.Return != never {
			bounded = append(bounded, o)
		}
	}
	known := slices.DeleteFunc(slices.Clone(bounded), func(o porcupine.Operation) bool { return o.Return == never })
	return [][]porcupine.Operation{bounded, known}
}

// TestLikelyHistoriesKeepViolations verifies that a simplified history accepts unknown-outcome pushes whether or not
// they happened, but still rejects a value that was popped twice.
func TestLikelyHistoriesKeepViolations(t *testing.T) {
	push := func(value string) porcupine.Operation {
		o := operation{commands: []command{{"LPUSH", []int{2}, []string{value}}}}
		return porcupine.Operation{Input: historyEvent{operation: o}, Output: pending, Return: never}
	}
	pop := func(at int64, reply string) porcupine.Operation {
		o := operation{commands: []command{{"RPOP", []int{2}, nil}}}
		return porcupine.Operation{Input: historyEvent{operation: o}, Call: at, Output: reply, Return: at + 1}
	}
	legal := []porcupine.Operation{push("100010"), push("100020"), pop(10, "100020"), pop(20, null)}
	if h := likelyHistories(legal)[0]; len(h) != 3 || !porcupine.CheckOperations(faultModel, h) {
		t.Errorf("a legal history was simplified to %v, want 3 linearizable operations", h)
	}
	for _, h := range likelyHistories(append(legal, pop(30, "100020"))) {
		if porcupine.CheckOperations(faultModel, h) {
			t.Errorf("a value that was popped twice was accepted in %v", h)
		}
	}
}
