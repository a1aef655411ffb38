package commit

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/transcripttest"
	"github.com/troupedb/troupe/shard/engine"
)

// TestTranscripts runs the files in testdata. The output lists the actions. The coordinator runs on node 1, which has
// shard 0. Node 2 has shards 1 and 3, and node 3 has shard 2. Transactions are written as home.epoch.seq, and shards in
// the output as shard@epoch. These commands play the caller:
//
//	start [local-home]         starts the first attempt of a new saga
//	retry                      starts the saga's next attempt
//	run SHARDS                 runs a round with one step for each element of the list
//	prepare [SHARDS] [writes]  starts the final round, with the given steps
//	replies                    prints the replies of the latest round in step order
//	commit
//	abort CAUSE
//	panic
//	suspect                    prints the result of MayHaveCrashedNode
//
// These commands play the cluster:
//
//	respond NODE KIND [wrote] [round=N] [attempt=N] [give-up]  give-up fails the saga if the attempt stops
//	immediate NODE [KIND]      answers every further request to the node at once, or stops doing so
//	tick [n=COUNT] [quiet]     lets ticks pass; "quiet" omits KeepPending and Probe from the output
//	sleep MILLIS               lets time pass without a tick
//	move SHARD NODE            gives the shard a primary in a new epoch
//	lose SHARD                 makes the shard lose its data
//	disk NODE                  gives the node a disk
//	fence                      takes the lease away without telling the attempt
//	lose-lease                 tells the attempt that the lease is gone
//
// The invariants are checked after every action, even without the build tag.
func TestTranscripts(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine { return newTestCluster().run })
}

// args holds a command's arguments. Its methods panic if a transcript is malformed.
type args []string

func (a args) has(word string) bool { return slices.Contains(a, word) }

func (a args) number(i int) int {
	n, err := strconv.Atoi(a[i])
	if err != nil {
		panic(err)
	}
	return n
}

func (a args) node(i int) topology.MemberNumber { return topology.MemberNumber(a.number(i)) }

// shards returns the comma-separated numbers in the first argument, or nil if it is not such a list.
func (a args) shards() (list []int) {
	if len(a) == 0 || a[0] == "writes" {
		return nil
	}
	for word := range strings.SplitSeq(a[0], ",") {
		list = append(list, args{word}.number(0))
	}
	return list
}

// option returns the number in the argument name=number, or fallback if there is no such argument.
func (a args) option(name string, fallback int) int {
	for _, word := range a {
		if value, ok := strings.CutPrefix(word, name+"="); ok {
			return args{value}.number(0)
		}
	}
	return fallback
}

// lookUp returns the value whose name is the given word.
func lookUp[T comparable](names map[T]string, word string) T {
	for value, name := range names {
		if name == word {
			return value
		}
	}
	panic("unknown word " + word)
}

var commands = map[string]func(c *testCluster, a args){
	"start":   func(c *testCluster, a args) { c.localHome = a.has("local-home"); c.start(0) },
	"retry":   func(c *testCluster, _ args) { c.start(c.attempt.Timeouts()) },
	"run":     func(c *testCluster, a args) { c.enlist(a.shards()); c.attempt.Run() },
	"prepare": func(c *testCluster, a args) { c.enlist(a.shards()); c.attempt.Prepare(a.has("writes")) },
	"replies": (*testCluster).printReplies,
	"commit":  func(c *testCluster, _ args) { c.attempt.Commit() },
	"abort":   func(c *testCluster, a args) { c.attempt.Abort(lookUp(causeNames, a[0])) },
	"panic":   func(c *testCluster, _ args) { c.attempt.HandlePanic() },
	"suspect": func(c *testCluster, _ args) { c.printf("%v", c.attempt.MayHaveCrashedNode()) },

	"respond":   (*testCluster).respond,
	"immediate": (*testCluster).setImmediate,
	"tick":      (*testCluster).tick,
	"sleep":     func(c *testCluster, a args) { c.millis += int64(a.number(0)) },
	"move": func(c *testCluster, a args) {
		assignment := &c.changeTopology().Assignments[a.number(0)]
		assignment.Primary, assignment.Epoch = a.node(1), assignment.Epoch+1
	},
	"lose": func(c *testCluster, a args) {
		assignment := &c.changeTopology().Assignments[a.number(0)]
		assignment.Epoch, assignment.LostBefore = assignment.Epoch+1, assignment.Epoch+1
	},
	"disk":       func(c *testCluster, a args) { c.changeTopology().Member(a.node(0)).DiskID = 1 },
	"fence":      func(c *testCluster, _ args) { c.fenced = true },
	"lose-lease": func(c *testCluster, _ args) { c.attempt.HandleLeaseLoss() },
}

var (
	requestNames = map[engine.RequestKind]string{
		engine.RequestRun: "Run", engine.RequestProbe: "Probe", engine.RequestCommit: "Commit",
		engine.RequestAbort: "Abort", engine.RequestBegin: "Begin", engine.RequestKeepPending: "KeepPending",
		engine.RequestCancel: "Cancel", engine.RequestDecide: "Decide",
	}
	responseNames = map[engine.ResponseKind]string{
		engine.ResponseRan: "Ran", engine.ResponseFailed: "Failed", engine.ResponseRejected: "Rejected",
		engine.ResponseAborted: "Aborted", engine.ResponseStillPrepared: "StillPrepared", engine.ResponseBegun: "Begun",
		engine.ResponseDecided: "Decided", engine.ResponseHomeRefused: "HomeRefused", engine.ResponseIdle: "Idle",
		engine.ResponseWound: "Wound", engine.ResponseWaiting: "Waiting", engine.ResponseInDoubt: "InDoubt",
		engine.ResponseTooLarge: "TooLarge", engine.ResponseLost: "Lost", engine.ResponseDown: "Down",
		engine.ResponseUnreachable: "Unreachable", engine.ResponsePartitioned: "Partitioned",
		engine.ResponseUnsent: "Unsent",
	}
	causeNames = map[Cause]string{
		Restarted: "Restarted", Wounded: "Wounded", TimedOut: "TimedOut", ShardMoved: "ShardMoved",
		StepFailed: "StepFailed", TooLarge: "TooLarge", NotReady: "NotReady", Unavailable: "Unavailable",
		CallerFailed: "CallerFailed", LeaseLost: "LeaseLost", NoLocalHome: "NoLocalHome",
	}
	actionNames = map[ActionKind]string{
		Continue: "continue", Ready: "ready", ReportCommitted: "report committed", ReportFailed: "report failed",
		ReportUnknown: "report unknown", End: "end", Retry: "retry", RetryLater: "retry later",
	}
)
