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
// holds each key. An operation has one of three outcomes: it gets a reply; it is rejected, which must mean that it had
// no effect; or its outcome is unknown, in which case it may take effect at any later time or never.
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

// A faultClient is one client of a faultHistory. It sends operations to the node via until its connection fails.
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

func (d historyEvent) String() string {
	if d.lost != nil {
		return fmt.Sprintf("keys %v are lost", d.lost)
	}
	return d.operation.String()
}

// isReadOnly reports whether the event leaves the state unchanged.
func (d historyEvent) isReadOnly() bool {
	return d.lost == nil &&
		!slices.ContainsFunc(d.commands, func(c command) bool { return c.name != "GET" && c.name != "MGET" })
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
	q := &faultHistory{c: c, start: time.Now(), done: make(chan struct{})}
	st := c.nodes[0].mustStatus()
	for i, primary := range placement {
		number := memberOf(st, primary.name).Number
		for j := 0; q.keys[i] == ""; j++ {
			key := fmt.Sprintf("%x:%d:%d", seed, i, j)
			if shard := int(slot.Of([]byte(key))) * len(st.Shards) / slotCount; st.Shards[shard].Primary == number {
				q.keys[i] = key
			}
		}
	}
	for id := range historyClients {
		via := endpoints[id%len(endpoints)]
		w := &faultClient{faultHistory: q, id: id, via: via, rand: rand.New(rand.NewPCG(seed, uint64(id)))}
		for _, n := range endpoints {
			if n != via {
				w.fallbacks = append(w.fallbacks, n)
			}
		}
		w.dial()
		q.clients = append(q.clients, w)
	}
	for _, w := range q.clients {
		q.wg.Go(w.run)
	}
	c.t.Cleanup(q.stop)
	return q
}

func (w *faultClient) dial() { w.client = w.via.client(1) }

func (q *faultHistory) stop() {
	select {
	case <-q.done:
	default:
		close(q.done)
		q.wg.Wait()
	}
}

func (w *faultClient) run() {
	for {
		select {
		case <-w.done:
			return
		case <-time.After(time.Duration(w.rand.Int64N(int64(2 * faultClientPause)))):
		}
		d := historyEvent{operation: w.operation()}
		call := time.Since(w.start)
		reply, connected := w.perform(d.operation)
		w.record(d, reply, call, time.Since(w.start))
		if !connected && len(w.fallbacks) > 0 {
			_ = w.client.Close()
			w.via, w.fallbacks = w.fallbacks[0], append(w.fallbacks[1:], w.via)
			w.dial()
		}
	}
}

func (q *faultHistory) record(d historyEvent, reply string, call, end time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if took := end - call; d.lost == nil && q.clients[d.client].via != q.paused {
		q.slowest = max(q.slowest, took)
		if took > maxReplyLatency {
			q.slow = append(q.slow, fmt.Sprintf("%v at %v: %v → %s", took, call, d, reply))
		}
	}
	switch {
	case strings.HasPrefix(reply, "!CLUSTERDOWN"):
		q.rejected++
		return
	case reply == pending && d.isReadOnly():
		return // a read without a reply constrains nothing
	case reply == pending:
		q.unknown++
		end = time.Duration(never)
	}
	q.history = append(q.history,
		porcupine.Operation{ClientId: d.client, Input: d, Call: int64(call), Output: reply, Return: int64(end)})
}

// recordLoss records that keys were lost at some point between since and now.
func (q *faultHistory) recordLoss(since time.Time, keys ...int) {
	q.record(historyEvent{operation: operation{client: 0}, lost: keys}, "", since.Sub(q.start), time.Since(q.start))
}

// operation generates the client's next operation.
func (w *faultClient) operation() operation {
	o := operation{client: w.id, commands: []command{w.command()}}
	if w.rand.IntN(4) == 0 {
		o.kind = []kind{multiExec, multiExec, declaredKeys, computedKeys}[w.rand.IntN(4)]
		for range 1 + w.rand.IntN(2) {
			o.commands = append(o.commands, w.command())
		}
		for i := range o.commands {
			if o.commands[i].name == "BLPOP" {
				o.commands[i] = command{name: "RPOP", keys: o.commands[i].keys[:1]}
			}
		}
	}
	return o
}

func (w *faultClient) pickKeys(keys []int, n int) []int {
	var all []int
	for _, i := range w.rand.Perm(len(keys))[:n] {
		all = append(all, keys[i])
	}
	return all
}

func (w *faultClient) uniqueValues(n int) (args []string) {
	for range n {
		w.valueCount++
		args = append(args, strconv.Itoa(100000*(w.id+1)+10*w.valueCount))
	}
	return args
}

func (w *faultClient) command() command {
	switch w.rand.IntN(11) {
	case 0:
		return command{"SET", w.pickKeys(stringKeys, 1), w.uniqueValues(1)}
	case 1, 2:
		return command{"GET", w.pickKeys(stringKeys, 1), nil}
	case 3:
		return command{"INCR", w.pickKeys(stringKeys, 1), nil}
	case 4, 5:
		return command{"MSET", w.pickKeys(stringKeys, 2), w.uniqueValues(2)}
	case 6, 7:
		return command{"MGET", w.pickKeys(stringKeys, 3), nil}
	case 8:
		return command{"LPUSH", w.pickKeys(listKeys, 1), w.uniqueValues(1)}
	case 9:
		return command{"BLPOP", w.pickKeys(listKeys, 1+w.rand.IntN(2)), []string{blockTimeout}}
	default:
		return command{"LMOVE", w.pickKeys(listKeys, 2), []string{"RIGHT", "LEFT"}}
	}
}

// perform runs an operation. It returns the reply and whether the connection is still open.
func (w *faultClient) perform(o operation) (reply string, connected bool) {
	ctx := context.Background()
	h := &historyClient{ctx: ctx, keys: w.keys[:]}
	if o.kind == plain {
		v, err := w.client.Do(ctx, h.args(o.commands[0])...).Result()
		if list, isList := v.([]any); isList && o.commands[0].name == "BLPOP" && err == nil {
			k := slices.Index(w.keys[:], fmt.Sprint(list[0]))
			return array([]string{"k" + integer(k), fmt.Sprint(list[1])}), true
		}
		return w.outcome(h, o.commands[0], v, err)
	}
	if o.kind != multiExec {
		v, err := w.client.Do(ctx, h.scriptArgs(o)...).Result()
		return w.outcome(h, o.commands[0], v, err)
	}
	cmds := make([]*redis.Cmd, len(o.commands))
	_, err := w.client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		for i, c := range o.commands {
			cmds[i] = p.Do(ctx, h.args(c)...)
		}
		return nil
	})
	if err != nil && !w.executed(cmds) {
		return w.outcome(h, o.commands[0], nil, err)
	}
	replies := make([]string, len(cmds))
	for i, c := range o.commands {
		v, err := cmds[i].Result()
		replies[i], _ = w.outcome(h, c, v, err)
	}
	return array(replies), true
}

// executed reports whether EXEC returned per-command replies. If EXEC itself fails, every command reports that error.
func (w *faultClient) executed(cmds []*redis.Cmd) bool {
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
func (w *faultClient) outcome(h *historyClient, c command, v any, err error) (reply string, connected bool) {
	var fromServer redis.Error
	var timeout net.Error
	switch {
	case err == nil || errors.Is(err, redis.Nil):
		return h.format(c, v), true
	case errors.As(err, &fromServer):
		if strings.HasPrefix(err.Error(), "UNKNOWN") {
			return pending, true
		}
		if strings.Contains(err.Error(), "internal error") {
			w.c.t.Errorf("%s replied to %v with %v", w.via.name, c, err)
			return "!CLUSTERDOWN", true // treat it as a rejection, so the history must show no effect
		}
		return "!" + err.Error(), true
	case errors.As(err, &timeout) && timeout.Timeout():
		w.c.t.Errorf("no reply from %s within %v to %v: %v", w.via.name, waitTimeout, c, err)
	case !w.via.exited() && !errors.Is(err, io.EOF):
		w.c.t.Logf("%s: %v: %v", w.via.name, c, err)
	}
	return pending, false
}

// check stops the clients and verifies that the history is linearizable.
func (q *faultHistory) check(t *testing.T) {
	t.Helper()
	q.stop()
	start := time.Now()
	result, info := porcupine.Ok, porcupine.LinearizationInfo{}
	likely := likelyHistories(q.history)
	if !slices.ContainsFunc(likely, func(h []porcupine.Operation) bool {
		return porcupine.CheckOperationsTimeout(faultModel, h, checkerTimeout/4) == porcupine.Ok
	}) {
		result, info = porcupine.CheckOperationsVerbose(faultModel, q.history, checkerTimeout)
	}
	t.Logf("%d operations, %d more rejected, %d with unknown outcome; the slowest took %v; checked in %v",
		len(q.history), q.rejected, q.unknown, q.slowest, time.Since(start))
	if len(q.slow) > 0 {
		t.Logf("slow operations (keys %v):\n%s", q.keys, strings.Join(q.slow, "\n"))
	}
	if q.slowest > replyTimeout {
		t.Errorf("a reply took %v", q.slowest)
	}
	if result == porcupine.Ok {
		return
	}
	t.Errorf("linearizability check returned %s (keys %v)", result, q.keys)
	explainFailure(t, faultModel, likely[0])
	if *visualize != "" {
		if err := porcupine.VisualizePath(faultModel, info, *visualize); err != nil {
			t.Error(err)
		}
	}
}

// likelyHistories returns restrictions of a history that are much cheaper to check, the most likely one first.
//
// An operation with an unknown outcome may take effect at any later time, so the checker tries it at every step of the
// rest of the history. A few pushes that never happened can then exhaust its time limit. Pushed values are unique, so a
// push whose value appears in a reply happened before that reply, and one whose value never appears probably did not
// happen. The first restriction applies both rules. The second also drops all other operations with an unknown outcome.
//
// A restriction only shortens or removes operations with an unknown outcome. Therefore, if it is linearizable, so is
// the original history. If it is not, nothing follows, and the caller must check the original.
func likelyHistories(history []porcupine.Operation) [][]porcupine.Operation {
	firstSeen := map[string]int64{} // when the first reply that contains each value returned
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

// TestLikelyHistoriesKeepViolations verifies that resolving unknown outcomes accepts a push that happened and one that
// did not, but not a value that was popped twice.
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
		t.Errorf("a legal history was restricted to %v", h)
	}
	for _, h := range likelyHistories(append(legal, pop(30, "100020"))) {
		if porcupine.CheckOperations(faultModel, h) {
			t.Errorf("a value that was popped twice was accepted in %v", h)
		}
	}
}
