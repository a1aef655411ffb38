package coordinator

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/programs"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types/json"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// Each line of testdata/agree.txt is a command, with arguments quoted as in Go where necessary. MULTI and EXEC enclose
// a transaction, and WATCH applies to the next transaction. The lines run on two nodes, which must agree on every reply
// and on the state after every line.

// TestModesAgree runs every line inline on one node and through a coordinator on another.
func TestModesAgree(t *testing.T) {
	slowtest.Skip(t)
	a, b := newFixture(t, 5), newFixture(t, 5)
	checkNodesAgree(t, a, b, func(c *saga.Call) string {
		if searches(c) { // A search needs a coordinator within a transaction, and in order to wait for a backfill.
			return a.inline(c)
		}
		for !a.runner.Inline(c) { // A shard may still be finishing a message.
			runtime.Gosched()
		}
		return flattenReply(c.Out.Buf)
	}, b.submit)
}

// searches reports whether a call names a command that queries an index, if only in a script.
func searches(c *saga.Call) bool {
	args := c.Args
	for _, q := range c.Queue {
		args = slices.Concat(args, q.Args)
	}
	return slices.ContainsFunc(args, searchCommand.Match)
}

var searchCommand = regexp.MustCompile(`FT\.(SEARCH|TAGVALS|AGGREGATE|HYBRID|PROFILE|EXPLAIN|SPELLCHECK)`)

// TestModesAgreeWhenBusy runs the lines in whichever mode is possible while another client keeps locking the mailboxes
// and read-locking the keys.
func TestModesAgreeWhenBusy(t *testing.T) {
	slowtest.Skip(t)
	a, b := newFixture(t, 5), newFixture(t, 5)
	stop, stopped := make(chan struct{}), make(chan struct{})
	other := *b // a separate connection
	go func() {
		defer close(stopped)
		keys := []string{"MGET"}
		for c := 'a'; c <= 'z'; c++ {
			keys = append(keys, string(c))
		}
		for {
			select {
			case <-stop:
				return
			default:
				b.background.Lock()
				other.submit(other.call(keys))
				b.background.Unlock()
			}
		}
	}()
	checkNodesAgree(t, a, b, a.submit, b.inline)
	close(stop)
	<-stopped
}

func checkNodesAgree(t *testing.T, a, b *fixture, runA, runB func(*saga.Call) string) {
	t.Helper()
	text, err := os.ReadFile("testdata/agree.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range []*fixture{a, b} {
		functions, err := f.node.Env.Scripts.ReadLibraries([]string{agreeLibrary})
		if err != nil {
			t.Fatal(err)
		}
		f.node.Env.Scripts.SetFunctions(1, functions)
	}
	covered := map[string]bool{}
	clientA, clientB := &testClient{fixture: a, run: runA}, &testClient{fixture: b, run: runB}
	for number, line := range strings.Split(string(text), "\n") {
		argv := splitArgs(t, line)
		if len(argv) == 0 {
			continue
		}
		covered[strings.ToLower(argv[0])] = true
		replyA, replyB := clientA.execLine(argv), clientB.execLine(argv)
		if replyA != replyB {
			t.Errorf("line %d: %s\n first node:  %s\n second node: %s", number+1, line, replyA, replyB)
		}
		if da, db := a.dump(), b.dump(); da != db {
			t.Fatalf("line %d: %s\nthe states differ:\n%s\n\n%s", number+1, line, da, db)
		}
	}
	for _, c := range programs.Commands() {
		if c.Spec.Flags&command.Internal == 0 && len(c.Spec.Subs) == 0 && c.Spec.Route != command.RouteRefuse &&
			!covered[c.Spec.Name] && isTopLevel(a, c.Spec) {
			t.Errorf("testdata/agree.txt has no line with %s", c.Spec.Name)
		}
	}
}

func isTopLevel(f *fixture, spec *command.Spec) bool {
	info := f.node.Table.Lookup([]byte(spec.Name))
	return info != nil && info.Spec == spec
}

// splitArgs splits a line into arguments. A line that starts with # is a comment.
func splitArgs(t *testing.T, line string) (argv []string) {
	t.Helper()
	line = strings.TrimSpace(line)
	if strings.HasPrefix(line, "#") {
		return nil
	}
	for line != "" {
		if line[0] == '"' {
			quoted, err := strconv.QuotedPrefix(line)
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			word, _ := strconv.Unquote(quoted)
			argv, line = append(argv, word), strings.TrimSpace(line[len(quoted):])
			continue
		}
		word, rest, _ := strings.Cut(line, " ")
		argv, line = append(argv, word), strings.TrimSpace(rest)
	}
	return argv
}

// testClient is a connection that executes lines.
type testClient struct {
	*fixture
	run     func(*saga.Call) string
	queue   [][]string
	multi   bool
	watches []saga.Watch
}

func (c *testClient) execLine(argv []string) string {
	c.t.Helper()
	switch argv[0] {
	case "MULTI":
		c.multi, c.queue = true, nil
		return ""
	case "WATCH":
		c.watch(argv)
		return ""
	case "EXEC":
		c.multi = false
		call := c.call(argv, c.queue...)
		call.Watches = c.watches
		out := c.run(call)
		c.unwatch()
		return c.appendServed(out)
	case "SELECT":
		c.db, _ = strconv.Atoi(argv[1])
		return ""
	}
	if c.multi {
		c.queue = append(c.queue, argv)
		return ""
	}
	if c.resolve(argv).Route == command.RouteSingle {
		return c.appendServed(c.runSingleKey(argv...))
	}
	return c.appendServed(c.run(c.call(argv)))
}

// appendServed appends the replies that blocked clients received as a result of a line.
func (c *testClient) appendServed(out string) string {
	c.settle()
	for {
		select {
		case served := <-c.served:
			out += " | " + served
		default:
			return out
		}
	}
}

func (c *testClient) watch(argv []string) {
	out := &reply.Writer{}
	call := &saga.Call{Cmd: c.node.Env.Table.Find(saga.WatchName), Args: toArgs(argv), DB: c.db, Now: c.now, Out: out}
	c.run(call)
	_, rest := reply.Parse(out.Buf)
	for _, key := range argv[1:] {
		var v reply.Value
		v, rest = reply.Parse(rest)
		c.watches = append(c.watches, saga.Watch{DB: c.db, Key: []byte(key), Version: v.Int})
	}
}

func (c *testClient) unwatch() {
	for _, w := range c.watches {
		c.onShard(c.node.Env.Topology.Load().Shard(slot.Of(w.Key)), func(e *engine.Engine) {
			var k keyspace.Key
			e.KS.Key(&k, w.DB, w.Key)
			e.Unwatch(&k, uint64(w.Version))
		})
	}
	c.watches = nil
}

// dump returns a sorted description of all keys.
func (f *fixture) dump() string {
	var lines []string
	for i := range f.node.Shards.All() {
		f.onShard(i, func(e *engine.Engine) {
			for db := range keyspace.Databases {
				var keys []string
				e.KS.Scan(db, 0, 1<<40, func(at data.Ref) { keys = append(keys, string(e.KS.Arena.Key(at))) })
				for _, key := range keys {
					lines = append(lines, f.describe(e, db, key))
				}
			}
			if n := e.BlockedKeyCount() + e.WatchedKeyCount(); n > 0 {
				lines = append(lines, fmt.Sprintf("shard %d: %d keys with waiters or watches", i, n))
			}
		})
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// readers holds, for each type, a command that returns the whole value.
var readers = map[keyspace.Kind][]string{
	keyspace.String:    {"GET", ""},
	keyspace.List:      {"LRANGE", "", "0", "-1"},
	keyspace.Set:       {"SMEMBERS", ""},
	keyspace.Hash:      {"HGETALL", ""},
	keyspace.SortedSet: {"ZRANGE", "", "0", "-1", "WITHSCORES"},
	keyspace.Stream:    {"XRANGE", "", "-", "+"},
	json.Kind:          {"JSON.GET", ""},
}

func (f *fixture) describe(e *engine.Engine, db int, key string) string {
	var k keyspace.Key
	e.KS.Key(&k, db, []byte(key))
	at := e.KS.Peek(&k)
	kind, expiry := e.KS.Kind(at), e.KS.Expiry(at)
	if e.KS.IsByteValue(at) {
		return fmt.Sprintf("%d %q %v %d %x", db, key, kind, expiry, e.KS.Arena.Val(at))
	}
	if kind == timeseries.Kind {
		return fmt.Sprintf("%d %q %v %d %x", db, key, kind, expiry, e.KS.AppendImage(nil, at))
	}
	argv := slices.Clone(readers[kind])
	argv[1] = key
	args, out := toArgs(argv), &reply.Writer{}
	e.Step(&engine.Request{
		Cmd: f.resolve(argv), DB: db, Slot: slot.Of(args[1]), Key: 1, Args: args, Out: out, Now: f.now,
	}, nil)
	value := flattenReply(out.Buf)
	if kind == keyspace.Set || kind == keyspace.Hash {
		parts := strings.Fields(value)
		slices.Sort(parts)
		value = strings.Join(parts, " ")
	}
	return fmt.Sprintf("%d %q %v %d %s", db, key, kind, expiry, value)
}

// agreeLibrary defines the functions that testdata/agree.txt calls.
//
//nolint:lll // The lines of a raw string literal cannot be wrapped.
const agreeLibrary = `#!lua name=agree
redis.register_function('pay', function(keys, args) return {redis.call('DECRBY', keys[1], args[1]), redis.call('INCRBY', keys[2], args[1])} end)
redis.register_function{function_name='look', flags={'no-writes'}, callback=function(keys) return redis.call('MGET', keys[1], 'payee') end}`
