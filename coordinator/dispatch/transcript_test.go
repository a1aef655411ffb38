package dispatch

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/transcripttest"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// TestTranscripts runs the files in testdata. The output ends with the state of the attempt. All events concern one
// saga, and its attempt 1 unless they have the option attempt=N. A shard replies to a round with its own number. The
// commands are:
//
//	run ROUND SHARDS [busy=SHARDS] [fail=SHARDS] [vote] [pause]  "pause" stops before Table.Dispatched
//	resume                              calls Table.Dispatched for a paused round
//	finish SHARD [fail=SHARD]           finishes the task that waits on a busy shard
//	borrow ROUND, return ROUND          call Table.Borrow and Table.Return
//	probe ROUND, keep-locks, commit, coordinator-gone, begin
//	abort SHARDS [busy=SHARDS] [fail=SHARDS] [retry]
//	decide [busy=0] [fail=0]            asks the home, which is shard 0 and shares the log
//	committed                           delivers the Commit for prepared branches
//	tick COUNT [millis=INTERVAL] [failed]  "failed" means that the catalog has recorded the coordinator's failure
func TestTranscripts(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine {
		n := &testNode{waiting: map[int]func(){}}
		return func(command string) string { return n.run(strings.Fields(command)) }
	})
}

// args holds the words of a command. Its methods panic if a transcript is malformed.
type args []string

// numbers returns the comma-separated numbers in word i.
func (a args) numbers(i int) (list []int) {
	for word := range strings.SplitSeq(a[i], ",") {
		n, err := strconv.Atoi(word)
		if err != nil {
			panic(err)
		}
		list = append(list, n)
	}
	return list
}

// option returns the numbers in the word name=numbers, or the defaults if there is no such word.
func (a args) option(name string, defaults ...int) []int {
	for _, word := range a {
		if value, ok := strings.CutPrefix(word, name+"="); ok {
			return args{value}.numbers(0)
		}
	}
	return defaults
}

const testSaga = 7

var testTxn = txn.ID{Epoch: 1, Seq: 1}

// testNode carries out a Table's actions on imaginary shards, and describes them.
type testNode struct {
	table   Table
	now     time.Duration
	args    args           // the current command
	paused  *Round         // a round that has not been returned to the table
	waiting map[int]func() // finishes the task that waits on a shard
	lines   []string
}

func (n *testNode) run(a args) string {
	n.args, n.lines = a, nil
	switch a[0] {
	case "resume":
		n.perform(n.table.Dispatched(n.paused))
	case "finish":
		n.waiting[a.numbers(1)[0]]()
	case "borrow":
		n.table.Borrow(&engine.SagaRequest{Saga: testSaga, Attempt: 1, Round: uint32(a.numbers(1)[0])})
	case "return":
		n.table.Return(&engine.SagaRequest{Saga: testSaga, Attempt: 1, Round: uint32(a.numbers(1)[0])})
	case "committed":
		n.table.Committed(&txn.Message{Kind: txn.Commit, Txn: testTxn, Saga: testSaga})
	case "tick":
		for range a.numbers(1)[0] {
			n.now += time.Duration(a.option("millis", 100)[0]) * time.Millisecond
			for _, action := range n.table.Tick(n.now, func(uint64) bool { return slices.Contains(a, "failed") }) {
				n.perform(action)
			}
		}
	default:
		n.perform(n.table.Step(a.request()))
	}
	if current := n.table.attempts[testSaga]; current != nil {
		n.printf("attempt %d is %s", current.number, stateNames[current.state])
	} else {
		n.printf("no attempt")
	}
	return strings.Join(n.lines, "\n")
}

func (a args) request() *engine.SagaRequest {
	kind, ok := requestKinds[a[0]]
	if !ok {
		panic("unknown command " + a[0])
	}
	req := &engine.SagaRequest{
		Kind: kind, Saga: testSaga, Attempt: uint64(a.option("attempt", 1)[0]),
		SharesLog: kind == engine.RequestDecide, WillRetry: slices.Contains(a, "retry"),
	}
	if slices.Contains(a, "vote") {
		req.Txn = testTxn
	}
	switch kind {
	case engine.RequestProbe:
		req.Round = uint32(a.numbers(1)[0])
	case engine.RequestRun:
		req.Round = uint32(a.numbers(1)[0])
		for _, shard := range a.numbers(2) {
			req.Work = append(req.Work, engine.Work{Shard: shard})
		}
	case engine.RequestAbort:
		for _, shard := range a.numbers(1) {
			req.Participants = append(req.Participants, txn.ShardEpoch{Shard: shard})
		}
	}
	return req
}

func (n *testNode) perform(action Action) {
	if r := action.Release; r != nil {
		for i := range r.Branches {
			n.do(r.Task(i, 0), nil)
		}
		n.table.Released(r)
	}
	if action.Round != nil {
		n.dispatch(action.Round)
	}
	if a := action.Abort; a != nil {
		for i := range a.Tasks {
			finish := func(t *engine.Task) { n.respond(a.Finish(t.Result)) }
			if t := &a.Tasks[i]; n.do(t, finish) {
				finish(t)
			}
		}
	}
	if t := action.Home; t != nil {
		if finish := func(t *engine.Task) { n.respond(n.table.HomeDone(t)) }; n.do(t, finish) {
			finish(t)
		}
	}
	n.respond(action.Response)
}

func (n *testNode) dispatch(r *Round) {
	for i := range r.Request().Work {
		n.do(r.Task(i), func(t *engine.Task) { n.respond(n.table.TaskDone(t)) })
		r.Collect()
	}
	if n.paused = r; !slices.Contains(n.args, "pause") {
		n.perform(n.table.Dispatched(r))
	}
}

// do gives a task to its shard, and reports whether it has finished. Otherwise the command "finish" passes it to done.
func (n *testNode) do(t *engine.Task, done func(*engine.Task)) bool {
	n.printf("shard %d: %s attempt %d", t.Shard, taskNames[t.Kind], t.Attempt)
	if t.First {
		n.lines[len(n.lines)-1] += ", new branch"
	}
	if !slices.Contains(n.args.option("busy"), t.Shard) {
		n.execute(t)
		return true
	}
	clone := t.CloneForSend()
	t.Result, n.waiting[t.Shard] = engine.Waiting, func() { n.execute(clone); done(clone) }
	return false
}

func (n *testNode) execute(t *engine.Task) {
	if t.Result = engine.Ran; slices.Contains(n.args.option("fail"), t.Shard) {
		t.Result = engine.Failed
	} else if t.Kind == engine.TaskRun {
		t.Out = strconv.AppendInt(t.Out, int64(t.Shard), 10)
		t.Ends = append(t.Ends, len(t.Out))
	}
}

func (n *testNode) respond(resp *engine.SagaResponse) {
	if resp == nil {
		return
	}
	line, from := "respond "+responseNames[resp.Kind], 0
	for _, end := range resp.Ends {
		line, from = line+" "+string(resp.Out[from:end]), end
	}
	n.printf("%s", line)
}

func (n *testNode) printf(format string, a ...any) {
	n.lines = append(n.lines, fmt.Sprintf(format, a...))
}

var (
	requestKinds = map[string]engine.RequestKind{
		"run": engine.RequestRun, "probe": engine.RequestProbe, "keep-locks": engine.RequestKeepLocks,
		"commit": engine.RequestCommit, "coordinator-gone": engine.RequestCoordinatorGone,
		"abort": engine.RequestAbort, "begin": engine.RequestBegin, "decide": engine.RequestDecide,
	}
	taskNames = map[engine.TaskKind]string{
		engine.TaskRun: "run", engine.TaskCommit: "commit", engine.TaskAbort: "abort", engine.TaskRetry: "retry",
		engine.TaskBegin: "begin", engine.TaskDecide: "decide",
	}
	responseNames = map[engine.ResponseKind]string{
		engine.ResponseRan: "Ran", engine.ResponseFailed: "Failed", engine.ResponseRejected: "Rejected",
		engine.ResponseAborted: "Aborted", engine.ResponseStillPrepared: "StillPrepared", engine.ResponseIdle: "Idle",
		engine.ResponseBegun: "Begun", engine.ResponseDecided: "Decided", engine.ResponseHomeRefused: "HomeRefused",
		engine.ResponseWaiting: "Waiting",
	}
	stateNames = [...]string{
		idle: "idle", dispatching: "dispatching", cancelled: "cancelled", waiting: "waiting", deciding: "deciding",
		decided: "decided",
	}
)
