package coordinator

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// fixture is a node under test, plus the minimal gateway functionality that sagas need.
type fixture struct {
	t          testing.TB
	node       *Service
	sagas      *Coordinators
	runner     *saga.Runner
	db         int
	now        int64
	served     chan string // replies to blocked clients
	background *sync.Mutex // held while sagas run in the background
}

type noEffects struct{}

func (noEffects) Notify(engine.Event) {}

const startTime = 1_700_000_000_000

// waitTimeout is how long a test waits for something that must happen.
const waitTimeout = 30 * time.Second

var selectSpec = command.Spec{Name: "select", Group: command.GroupConnection, Arity: 2, Route: command.RouteLocal}

func newFixture(t testing.TB, shards int, programs ...saga.Command) *fixture {
	t.Helper()
	return newLoggingFixture(t, shards, nil, programs...)
}

// newLoggingFixture returns a fixture whose node writes to the given change log, which may be nil.
func newLoggingFixture(t testing.TB, shards int, log *changelog.Log, programs ...saga.Command) *fixture {
	t.Helper()
	node, err := Start(Options{
		Clock: clock.System(),
		Log:   log, Shards: shards, Seed: 1, Locals: []*command.Spec{&selectSpec}, Programs: programs,
		Observers: shardtable.Observers{Effects: noEffects{}},
		Config:    engine.DefaultConfig(), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	sagas, err := NewCoordinators(node.System, node.Env)
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, node: node, sagas: sagas, runner: node.Env.NewRunner(), now: startTime,
		served: make(chan string, 64), background: &sync.Mutex{}}
	t.Cleanup(func() {
		// A keyspace is detached before it is freed, because Stop does not wait for the shards' actors.
		for _, h := range node.Shards.All() {
			h.TestingCall(func(e *engine.Engine) {
				e.Close()
				e.DetachKeyspace().Close()
			})
		}
		node.Stop()
	})
	return f
}

// RunLocal implements saga.Local for SELECT, the only connection-level command in these tests.
func (f *fixture) RunLocal(_ *command.Info, args [][]byte, db *int, out *reply.Writer, _ *saga.Tx) {
	n, err := strconv.Atoi(string(args[1]))
	if err != nil || n < 0 || n > 15 {
		out.Error(reply.ErrDBIndex)
		return
	}
	*db = n
	out.OK()
}

// call builds a call from its arguments. For EXEC, queue holds the queued commands.
func (f *fixture) call(argv []string, queue ...[]string) *saga.Call {
	f.t.Helper()
	call := &saga.Call{Args: toArgs(argv), DB: f.db, Now: f.now, Out: &reply.Writer{}, Local: f}
	call.Post = func(fn func()) { go fn() }
	if argv[0] == "EXEC" {
		call.Cmd = f.node.Env.Table.Find(saga.ExecName)
		for _, q := range queue {
			call.Queue = append(call.Queue, saga.Queued{Cmd: f.resolve(q), Args: toArgs(q)})
		}
		return call
	}
	call.Cmd = f.resolve(argv)
	if call.Cmd.Flags&command.Blocking != 0 {
		call.Block = func(b *saga.Blocked) { f.block(call, b) }
	}
	return call
}

// block handles a blocked call as a gateway would.
func (f *fixture) block(call *saga.Call, b *saga.Blocked) {
	var claimed atomic.Bool
	b.Waiter.Claim = func() bool { return claimed.CompareAndSwap(false, true) }
	b.Waiter.Done = func(out []byte) { f.served <- flattenReply(out) }
	if b.Waiter.Serve == nil {
		resumed := call.Clone()
		resumed.Block = func(b *saga.Blocked) { f.block(resumed, b) }
		b.Waiter.Handoff = func(db int, key []byte) {
			f.sagas.BeginHandoff(b.Waiter.Saga, resumed, db, key, func() {
				if len(resumed.Out.Buf) > 0 {
					f.served <- flattenReply(resumed.Out.Buf)
				}
			}).Coordinate()
		}
	}
}

func (f *fixture) resolve(argv []string) *command.Info {
	f.t.Helper()
	info, errReply := f.node.Table.Resolve(toArgs(argv))
	if errReply != "" {
		f.t.Fatalf("%q: %s", argv, errReply)
	}
	return info
}

func toArgs(argv []string) [][]byte {
	args := make([][]byte, len(argv))
	for i, arg := range argv {
		args[i] = []byte(arg)
	}
	return args
}

func flattenReply(b []byte) string {
	return strings.TrimSpace(strings.ReplaceAll(string(b), "\r\n", " "))
}

// inline runs a call on this goroutine, and falls back to a coordinator if necessary.
func (f *fixture) inline(call *saga.Call) string {
	if f.runner.Inline(call) {
		return flattenReply(call.Out.Buf)
	}
	return f.submit(call)
}

// submit runs a call through a coordinator.
func (f *fixture) submit(call *saga.Call) string {
	done := make(chan struct{})
	f.sagas.Submit(nil, call, func() { close(done) })
	select {
	case <-done:
	case <-time.After(waitTimeout):
		f.t.Errorf("%q: no reply", call.Args)
		panic("no reply")
	}
	return flattenReply(call.Out.Buf)
}

// runSingleKey sends a single-key command to its shard's mailbox and returns the reply.
func (f *fixture) runSingleKey(argv ...string) string {
	f.t.Helper()
	info, args := f.resolve(argv), toArgs(argv)
	out := &reply.Writer{}
	done := make(chan struct{})
	keySlot := slot.Of(args[info.KeyPos])
	f.node.Shards.Get(f.node.Env.Topology.Load().Shard(keySlot)).SendRequest(&engine.Request{
		Cmd: info, DB: f.db, Slot: keySlot, Key: info.KeyPos, Args: args, Out: out, Now: f.now, Done: func() {
			close(done)
		},
	})
	<-done
	return flattenReply(out.Buf)
}

// onShard runs fn on a shard and waits for it to finish.
func (f *fixture) onShard(shardIndex int, fn func(e *engine.Engine)) {
	done := make(chan struct{})
	f.node.Shards.Get(shardIndex).TestingSend(func(e *engine.Engine) { fn(e); close(done) })
	<-done
}

// settle waits until no saga state is left on the node. It requires two clean checks in a row, because an ended saga's
// last request may still be in a shard's mailbox, where it may start a new saga for a blocked client.
func (f *fixture) settle() {
	f.t.Helper()
	f.background.Lock()
	defer f.background.Unlock()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(time.Millisecond / 4) {
		report := f.leftovers() + f.leftovers()
		if report == "" {
			return
		}
		if time.Now().After(deadline) {
			f.t.Fatal(report)
		}
	}
}

// leftovers describes the saga state that the shards and coordinators still hold. It returns "" if there is none.
func (f *fixture) leftovers() (report string) {
	for i := range f.node.Shards.All() {
		f.onShard(i, func(e *engine.Engine) {
			if e.SagaCount() != 0 || e.AnyLocked() {
				report += fmt.Sprintf("shard %d: %d sagas, locked %v\n", i, e.SagaCount(), e.AnyLocked())
			}
		})
	}
	if live := f.sagas.Live(); live > 0 {
		report += fmt.Sprintf("%d sagas are still live\n", live)
	}
	return report
}

func TestCoordinatedMultiSet(t *testing.T) {
	f := newFixture(t, 4)
	set, get := []string{"MSET"}, []string{"MGET"}
	var want bytes.Buffer
	fmt.Fprintf(&want, "*20")
	for i := range 20 {
		k, v := fmt.Sprint("key", i), fmt.Sprint("value", i)
		set, get = append(set, k, v), append(get, k)
		fmt.Fprintf(&want, " $%d %s", len(v), v)
	}
	if got := f.submit(f.call(set)); got != "+OK" {
		t.Fatalf("MSET: %s", got)
	}
	if got := f.submit(f.call(get)); got != want.String() {
		t.Fatalf("MGET: %s\nwant %s", got, want.String())
	}
	f.settle()
}

// Many clients transfer money between accounts, both inline and through coordinators. The total must never change.
func TestTransfersKeepTheSum(t *testing.T) {
	const accounts, clients, rounds, initialBalance = 6, 8, 120, 100
	f := newFixture(t, 3)
	names, set := make([]string, accounts), []string{"MSET"}
	for i := range names {
		names[i] = fmt.Sprint("account", i)
		set = append(set, names[i], fmt.Sprint(initialBalance))
	}
	f.submit(f.call(set))
	mget := append([]string{"MGET"}, names...)
	var wg sync.WaitGroup
	for c := range clients {
		wg.Go(func() {
			client := *f
			client.runner = f.node.Env.NewRunner()
			for i := range rounds {
				from, to := names[(c+i)%accounts], names[(c*3+i*7+1)%accounts]
				run := client.submit
				if i%3 == 0 {
					run = client.inline
				}
				switch i % 4 {
				case 0, 1:
					run(client.call([]string{"EXEC"}, []string{"DECRBY", from, "7"}, []string{"INCRBY", to, "7"}))
				case 2:
					client.checkSum(run(client.call(mget)), accounts*initialBalance)
				case 3:
					client.runSingleKey("GET", from)
				}
			}
		})
	}
	wg.Wait()
	f.checkSum(f.submit(f.call(mget)), accounts*initialBalance)
	f.settle()
}

func (f *fixture) checkSum(mget string, want int) {
	parts := strings.Fields(mget)
	sum := 0
	for i := 2; i < len(parts); i += 2 {
		n, _ := strconv.Atoi(parts[i])
		sum += n
	}
	if sum != want {
		f.t.Errorf("the sum of %s is %d, want %d", mget, sum, want)
	}
}

// A program that panics leaves no locks, no partial writes and no waiting client.
func TestCrashedCoordinator(t *testing.T) {
	spec := command.Spec{Name: "halfway", Group: command.GroupGeneric, Arity: 3, Flags: command.Write,
		Keys: []command.KeySpec{{Access: command.RW, Begin: command.Begin{Index: 1},
			Find: command.Find{Last: 1, Step: 1}}}, Route: command.RouteSaga}
	f := newFixture(t, 4, saga.Command{Spec: &spec, Run: func(t *saga.Tx) {
		t.DoOne(t.Find("set"), nil, t.Args[1], []byte("half"))
		t.DoOne(t.Find("set"), nil, t.Args[2], []byte("half"))
		panic("injected panic")
	}})
	f.submit(f.call([]string{"MSET", "a", "1", "b", "2"}))
	if got := f.submit(f.call([]string{"HALFWAY", "a", "b"})); got != "-"+string(saga.ErrRolledBack) {
		t.Errorf("the crashed command replied %q", got)
	}
	f.settle()
	if got := f.submit(f.call([]string{"MGET", "a", "b"})); got != "*2 $1 1 $1 2" {
		t.Errorf("after the crash: %s", got)
	}
}

// Blocked moves are served in arrival order, each exactly once.
func TestBlockedMoves(t *testing.T) {
	f := newFixture(t, 4)
	for i := range 3 {
		if got := f.submit(f.call([]string{"BLMOVE", "src", fmt.Sprint("dst", i), "LEFT", "LEFT", "0"})); got != "" {
			t.Fatalf("BLMOVE replied %q", got)
		}
	}
	f.settle()
	f.submit(f.call([]string{"EXEC"}, []string{"RPUSH", "src", "a", "b"}, []string{"SET", "other", "1"}))
	got := []string{<-f.served, <-f.served}
	f.settle()
	slices.Sort(got) // The two sagas may finish in either order.
	if want := []string{"$1 a", "$1 b"}; !slices.Equal(got, want) {
		t.Errorf("served %q, want %q", got, want)
	}
	f.runSingleKey("RPUSH", "src", "c")
	if got := <-f.served; got != "$1 c" {
		t.Errorf("served %q, want c", got)
	}
	f.settle()
	for i, want := range []string{"a", "b", "c"} {
		if got := f.runSingleKey("LRANGE", fmt.Sprint("dst", i), "0", "-1"); got != "*1 $1 "+want {
			t.Errorf("dst%d: %s, want %s", i, got, want)
		}
	}
}

// BenchmarkMultiSet compares inline and coordinated MSET of ten keys on four shards.
func BenchmarkMultiSet(b *testing.B) {
	f := newFixture(b, 4)
	set := []string{"MSET"}
	for i := range 10 {
		set = append(set, fmt.Sprint("key", i), "value")
	}
	call := f.call(set)
	for name, run := range map[string]func(*saga.Call) string{"inline": f.inline, "coordinated": f.submit} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for range b.N {
				call.Out.Buf = call.Out.Buf[:0]
				run(call)
			}
		})
	}
}
