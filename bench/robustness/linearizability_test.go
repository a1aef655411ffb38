package robustness

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/conformance/target"
)

var (
	histories = flag.Int("histories", 8, "number of histories per node configuration")
	seed      = flag.Uint64("seed", 0, "random seed (0 derives one from the clock)")
	visualize = flag.String("visualize", "",
		"file in which to write an HTML visualization of the first non-linearizable history")
)

const (
	historySteps = 40 // per client; a step is one operation, or a WATCH followed by reads and an EXEC
	// checkerTimeout is far longer than porcupine needs for a history of this size, so a timeout counts as a failure.
	checkerTimeout = time.Minute
)

// testSeed returns the random seed for a test and logs the flag that reproduces it.
func testSeed(t *testing.T) uint64 {
	t.Helper()
	s := *seed
	if s == 0 {
		s = uint64(time.Now().UnixNano())
	}
	t.Logf("-seed %d", s)
	return s
}

// TestLinearizable runs eight clients on six keys in different shards, and checks that their operations are
// linearizable against a model of a single Redis server.
func TestLinearizable(t *testing.T) {
	first := testSeed(t)
	t.Run("redis", func(t *testing.T) { // validates the model
		checkHistories(t, target.StartRedis8(t).Addr, 1, first, max(1, *histories/4))
	})
	for name, args := range map[string][]string{
		"default shards": nil, "3 shards": {"--shards", "3"}, "16 shards": {"--shards", "16"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startNode(t, args...)
			shards, err := strconv.Atoi(infoField(t, s.Addr, "troupe_shards"))
			if err != nil {
				t.Fatal(err)
			}
			checkHistories(t, s.Addr, shards, first, *histories)
			sagas := infoField(t, s.Addr, "troupe_sagas_coordinated")
			t.Logf("%s sagas, %s parked calls", sagas, infoField(t, s.Addr, "troupe_calls_parked"))
			if sagas == "0" {
				t.Error("no saga took the message-based path")
			}
		})
	}
}

// TestHistoriesHaveEffects checks that the generated histories are meaningful: every command sometimes succeeds on an
// existing key, and EXEC both commits and aborts.
func TestHistoriesHaveEffects(t *testing.T) {
	const limit = 100 // the first few histories normally suffice
	addr, first := startNode(t).Addr, testSeed(t)
	missing := map[string]bool{"aborted EXEC": true, "committed EXEC": true}
	for _, g := range commandGrammar {
		missing[g.name] = true
	}
	for i := uint64(0); i < limit && len(missing) > 0; i++ {
		for _, o := range recordHistory(t, addr, 16, first+i, nil) {
			in, reply := o.Input.(operation), o.Output.(string)
			switch {
			case in.kind == multiExec && reply == null:
				delete(missing, "aborted EXEC")
			case in.kind == multiExec:
				delete(missing, "committed EXEC")
			case in.kind == plain && reply != null && reply != "0" && reply != "[]" && reply[0] != '!':
				delete(missing, in.commands[0].name)
			}
		}
	}
	if len(missing) > 0 {
		t.Errorf("not seen in %d histories: %v", limit, missing)
	}
}

// TestLinearizableDetectsFaults injects client-side faults and checks that the linearizability checker detects each
// one.
func TestLinearizableDetectsFaults(t *testing.T) {
	first := testSeed(t)
	addr := startNode(t).Addr
	for _, f := range []struct {
		name  string
		fault fault
	}{
		{"non-atomic MSET", splitMSet}, {"non-atomic EXEC", splitExec}, {"stale reads", staleReads},
	} {
		t.Run(f.name, func(t *testing.T) {
			const tries = 200
			for i := range uint64(tries) {
				h := recordHistory(t, addr, 16, first+i, f.fault)
				if porcupine.CheckOperationsTimeout(model, h, checkerTimeout) == porcupine.Illegal {
					t.Logf("detected in history %d", i+1)
					return
				}
			}
			t.Errorf("not detected in %d histories", tries)
		})
	}
}

func checkHistories(t *testing.T, addr string, shards int, first uint64, n int) {
	t.Helper()
	for i := range uint64(n) {
		h := recordHistory(t, addr, shards, first+i, nil)
		result, info := porcupine.CheckOperationsVerbose(model, h, checkerTimeout)
		if result == porcupine.Ok {
			continue
		}
		t.Errorf("history of -seed %d -histories 1: %s\n%s", first+i, result, formatHistory(h))
		if *visualize != "" {
			if err := porcupine.VisualizePath(model, info, *visualize); err != nil {
				t.Error(err)
			}
		}
		return
	}
}

func formatHistory(h []porcupine.Operation) string {
	slices.SortFunc(h, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	var b strings.Builder
	for _, o := range h {
		fmt.Fprintf(&b, "%9d … %9d  %v → %v\n", o.Call, o.Return, o.Input, o.Output)
	}
	return b.String()
}

// A fault is a deliberately incorrect way to execute an operation. It reports whether it handled the operation.
type fault func(c *historyClient, o operation) (reply string, done bool)

// recordHistory runs concurrent clients against a server and returns their history.
func recordHistory(t *testing.T, addr string, shards int, seed uint64, f fault) []porcupine.Operation {
	t.Helper()
	ctx := testContext(t)
	loadHistoryLibrary(t, addr)
	keys := spreadKeys(fmt.Sprintf("%x:", seed), historyKeys, shards)
	start := time.Now()
	var wg sync.WaitGroup
	clients := make([]*historyClient, historyClients)
	for i := range clients {
		c := &historyClient{
			ctx: ctx, id: i, keys: keys, start: start, fault: f, rand: rand.New(rand.NewPCG(seed, uint64(i))),
			// Each client has one connection, and half of them use RESP3. Retries are disabled, because a command must
			// not be sent twice.
			client: redis.NewClient(&redis.Options{
				Addr: addr, PoolSize: 1, Protocol: 2 + i%2, MaxRetries: -1, ReadTimeout: waitTimeout,
				ContextTimeoutEnabled: true,
			}),
		}
		defer c.client.Close()
		if err := c.client.Ping(ctx).Err(); err != nil {
			t.Fatal(err)
		}
		clients[i] = c
	}
	for _, c := range clients {
		wg.Go(c.run)
	}
	if f == nil && seed%2 == 0 {
		wg.Go(func() { lockRepeatedly(t, addr, keys[:len(keys)/2+1]) })
		wg.Go(func() { lockRepeatedly(t, addr, keys[len(keys)/2:]) })
	}
	wg.Wait()
	var all []porcupine.Operation
	for _, c := range clients {
		if c.err != nil {
			t.Fatalf("client %d: %v", c.id, c.err)
		}
		all = append(all, c.history...)
	}
	if err := clients[0].client.Del(ctx, keys...).Err(); err != nil {
		t.Fatal(err)
	}
	return all
}

// lockRepeatedly runs scripts that change nothing, but hold locks on the keys because they are too slow to run inline.
// Other calls are then parked, and some become sagas, which is otherwise rare on a single node.
func lockRepeatedly(t *testing.T, addr string, keys []string) {
	c := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: waitTimeout})
	defer c.Close()
	for range 5 {
		if err := c.Eval(t.Context(), "for i = 1, 1100000 do end return 0", keys).Err(); err != nil {
			t.Error(err)
		}
	}
}

// A historyClient records each operation that it sends, with its timing and its reply.
type historyClient struct {
	ctx         context.Context
	id          int
	client      *redis.Client
	keys        []string
	start       time.Time
	rand        *rand.Rand
	fault       fault
	valueCount  int // number of unique values generated so far
	history     []porcupine.Operation
	cachedReads map[string]string // earlier GET replies, used by staleReads
	err         error
}

func (c *historyClient) run() {
	for step := 0; step < historySteps && c.err == nil; step++ {
		c.pause()
		if c.rand.IntN(6) == 0 {
			c.watchAndExec()
			continue
		}
		c.perform(c.operation())
	}
}

// pause occasionally sleeps to vary the interleaving of clients.
func (c *historyClient) pause() {
	switch c.rand.IntN(10) {
	case 0:
		time.Sleep(time.Duration(c.rand.IntN(2000)) * time.Microsecond)
	case 1, 2:
		time.Sleep(time.Duration(c.rand.IntN(200)) * time.Microsecond)
	}
}

func (c *historyClient) perform(o operation) string {
	return c.record(o, func() string {
		if c.fault != nil {
			if reply, done := c.fault(c, o); done {
				return reply
			}
		}
		return c.send(c.client, o)
	})
}

func (c *historyClient) record(o operation, run func() string) string {
	call := time.Since(c.start)
	reply := run()
	c.history = append(c.history, porcupine.Operation{
		ClientId: c.id, Input: o, Call: int64(call), Output: reply, Return: int64(time.Since(c.start)),
	})
	return reply
}

// watchAndExec watches some keys, reads some of them, and runs a transaction.
func (c *historyClient) watchAndExec() {
	watched := command{name: "EXISTS", keys: c.randomKeys(1 + c.rand.IntN(3))}
	reads := make([]command, c.rand.IntN(3))
	for i := range reads {
		reads[i] = command{name: "GET", keys: []int{watched.keys[i%len(watched.keys)]}}
	}
	last := operation{client: c.id, kind: multiExec, commands: c.commands(1 + c.rand.IntN(3))}
	names := make([]string, len(watched.keys))
	for i, k := range watched.keys {
		names[i] = c.keys[k]
	}
	called := time.Since(c.start)
	err := c.client.Watch(c.ctx, func(tx *redis.Tx) error {
		c.history = append(c.history, porcupine.Operation{
			ClientId: c.id, Input: operation{c.id, watch, []command{watched}}, Output: ok,
			Call: int64(called), Return: int64(time.Since(c.start)),
		})
		for _, r := range reads {
			o := operation{c.id, plain, []command{r}}
			c.record(o, func() string { return c.send(tx, o) })
		}
		c.pause()
		c.record(last, func() string { return c.send(tx, last) })
		return nil
	}, names...)
	if err != nil && c.err == nil {
		c.err = err
	}
}

// A sender is either a client or the dedicated connection of a transaction.
type sender interface {
	Do(ctx context.Context, args ...any) *redis.Cmd
	TxPipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error)
}

// send runs an operation and returns its reply in the model's format.
func (c *historyClient) send(to sender, o operation) string {
	switch o.kind {
	case plain:
		return c.reply(o.commands[0], to.Do(c.ctx, c.args(o.commands[0])...))
	case multiExec:
		return c.execTransaction(to, o)
	case dependentKey:
		first := o.commands[0]
		args := []any{"EVAL", dependentKeyScript, 0, first.args[0]}
		for _, k := range first.keys {
			args = append(args, c.keys[k])
		}
		return c.reply(first, to.Do(c.ctx, args...))
	default:
		return c.evalScript(to, o)
	}
}

func (c *historyClient) args(cmd command) []any {
	argv := cmd.argv(func(k int) string { return c.keys[k] })
	args := make([]any, len(argv))
	for i, w := range argv {
		args[i] = w
	}
	return args
}

func (c *historyClient) execTransaction(to sender, o operation) string {
	cmds := make([]*redis.Cmd, len(o.commands))
	_, err := to.TxPipelined(c.ctx, func(p redis.Pipeliner) error {
		for i, cmd := range o.commands {
			cmds[i] = p.Do(c.ctx, c.args(cmd)...)
		}
		return nil
	})
	if errors.Is(err, redis.TxFailedErr) {
		return null
	}
	replies := make([]string, len(cmds))
	for i, cmd := range o.commands {
		replies[i] = c.reply(cmd, cmds[i])
	}
	return array(replies)
}

// scriptTemplate runs the commands encoded in ARGV. Each command is an argument count followed by its arguments, and an
// argument that starts with "=" refers to a key. The %s is replaced with the Lua expression that resolves such a
// reference.
const scriptTemplate = `
local out, i = {}, 2
while i <= #ARGV do
	local words = {}
	for j = 1, tonumber(ARGV[i]) do
		local word = ARGV[i + j]
		if string.sub(word, 1, 1) == '=' then word = %s end
		words[j] = word
	end
	out[#out + 1] = redis.pcall(unpack(words))
	i = i + 1 + #words
end
return out`

var (
	declaredScript = fmt.Sprintf(scriptTemplate, `KEYS[tonumber(string.sub(word, 2))]`)
	computedScript = fmt.Sprintf(scriptTemplate, `ARGV[1] .. string.sub(word, 2)`)
)

// dependentKeyScript chooses its second key based on the value of its first key.
const dependentKeyScript = `
local found = redis.pcall('GET', ARGV[2])
if type(found) == 'table' then return found end
local target = ARGV[3 + #(found or '') % (#ARGV - 2)]
return redis.pcall('APPEND', target, ARGV[1])`

// historyLibrary provides declaredScript and computedScript as functions.
var historyLibrary = fmt.Sprintf(`#!lua name=history
redis.register_function('declared', function(KEYS, ARGV) %s end)
redis.register_function('computed', function(KEYS, ARGV) %s end)`, declaredScript, computedScript)

func loadHistoryLibrary(t *testing.T, addr string) {
	t.Helper()
	c := dial(t, addr)
	defer c.Close()
	if got := do(t, c, "FUNCTION", "LOAD", "REPLACE", historyLibrary); !strings.Contains(got, "history") {
		t.Fatal(got)
	}
}

// scriptArgs returns the command that runs o as a script. One client in three uses FCALL instead of EVAL.
func (c *historyClient) scriptArgs(o operation) []any {
	prefix, _, _ := strings.Cut(c.keys[0], ":")
	prefix += ":"
	keys, encoded := []any{}, []any{prefix}
	mark := func(k int) string {
		if o.kind == computedKeys {
			return "=" + strings.TrimPrefix(c.keys[k], prefix)
		}
		keys = append(keys, c.keys[k])
		return "=" + strconv.Itoa(len(keys))
	}
	for _, cmd := range o.commands {
		args := cmd.argv(mark)
		encoded = append(encoded, len(args))
		for _, w := range args {
			encoded = append(encoded, w)
		}
	}
	text, function := declaredScript, "declared"
	if o.kind == computedKeys {
		text, function = computedScript, "computed"
	}
	if o.client%3 == 0 {
		return slices.Concat([]any{"FCALL", function, len(keys)}, keys, encoded)
	}
	return slices.Concat([]any{"EVAL", text, len(keys)}, keys, encoded)
}

func (c *historyClient) evalScript(to sender, o operation) string {
	got, err := to.Do(c.ctx, c.scriptArgs(o)...).Result()
	replies, isArray := got.([]any)
	if err != nil || !isArray || len(replies) != len(o.commands) {
		c.err = fmt.Errorf("%v: %v %v", o, got, err)
		return ""
	}
	texts := make([]string, len(replies))
	for i, r := range replies {
		texts[i] = c.format(o.commands[i], r)
	}
	return array(texts)
}

func (c *historyClient) reply(cmd command, r *redis.Cmd) string {
	v, err := r.Result()
	var fromServer redis.Error
	switch {
	case errors.Is(err, redis.Nil):
		return null
	case errors.As(err, &fromServer):
		return c.format(cmd, fromServer)
	case err != nil:
		c.err = fmt.Errorf("%v: %w", cmd, err)
	}
	return c.format(cmd, v)
}

// format converts a reply to the model's format, sorting the members of a set.
func (c *historyClient) format(cmd command, v any) string {
	switch v := v.(type) {
	case nil:
		return null
	case error:
		return "!" + v.Error()
	case []any:
		all := make([]string, len(v))
		for i, e := range v {
			all[i] = c.format(command{}, e)
		}
		if cmd.name == "SMEMBERS" || cmd.name == "SUNION" {
			slices.Sort(all)
		}
		return array(all)
	default:
		return fmt.Sprint(v)
	}
}

// splitMSet is a fault that sets the keys of an MSET one at a time.
func splitMSet(c *historyClient, o operation) (string, bool) {
	if o.kind != plain || o.commands[0].name != "MSET" {
		return "", false
	}
	for i, k := range o.commands[0].keys {
		if i > 0 {
			time.Sleep(100 * time.Microsecond)
		}
		set := command{name: "SET", keys: []int{k}, args: o.commands[0].args[i : i+1]}
		c.send(c.client, operation{c.id, plain, []command{set}})
	}
	return ok, true
}

// splitExec is a fault that runs the commands of a transaction one at a time.
func splitExec(c *historyClient, o operation) (string, bool) {
	if o.kind != multiExec {
		return "", false
	}
	replies := make([]string, len(o.commands))
	for i, cmd := range o.commands {
		replies[i] = c.send(c.client, operation{c.id, plain, []command{cmd}})
		time.Sleep(100 * time.Microsecond)
	}
	return array(replies), true
}

// staleReads is a fault that makes every second GET of a key return the previous GET's reply.
func staleReads(c *historyClient, o operation) (string, bool) {
	first := o.commands[0]
	if o.kind != plain || first.name != "GET" {
		return "", false
	}
	if c.cachedReads == nil {
		c.cachedReads = map[string]string{}
	}
	key := c.keys[first.keys[0]]
	if reply, seen := c.cachedReads[key]; seen {
		delete(c.cachedReads, key)
		return reply, true
	}
	reply := c.send(c.client, o)
	c.cachedReads[key] = reply
	return reply, true
}
