package commit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// testCluster plays the caller of an Attempt and its Env, and stands in for the nodes.
type testCluster struct {
	localHome bool // see Config.LocalHome

	attempt Attempt
	topo    *topology.Topology
	millis  int64
	fenced  bool

	number    uint64 // of the current attempt
	steps     []int  // the shard of each step in the latest round
	home      int    // the shard that was last asked for an ID
	rounds    map[topology.MemberNumber]sentRound
	immediate map[topology.MemberNumber]engine.ResponseKind

	args   args       // of the current command
	last   ActionKind // the action at which the caller has stopped
	prefix string     // precedes each line of the output
	output []string
}

// sentRound is the latest round that a node has received. The reply to a step names the step and its shard.
type sentRound struct {
	number  uint32
	replies []string
}

func newTestCluster() *testCluster {
	topo := &topology.Topology{Epoch: 1, Self: 1}
	for n := range topology.MemberNumber(3) {
		member := topology.Member{Number: n + 1, IncarnationID: topology.IncarnationID(n + 1)}
		topo.Members = append(topo.Members, member)
	}
	for _, primary := range []topology.MemberNumber{1, 2, 3, 2} {
		topo.Assignments = append(topo.Assignments, topology.Assignment{Primary: primary, Epoch: 1})
	}
	return &testCluster{topo: topo, millis: 1, immediate: map[topology.MemberNumber]engine.ResponseKind{}}
}

func (c *testCluster) Topology() *topology.Topology { return c.topo }
func (c *testCluster) Elapsed() int64               { return c.millis }
func (c *testCluster) UnixMilli() int64             { return c.millis }
func (c *testCluster) Fenced() bool                 { return c.fenced }
func (c *testCluster) ReplyRoom() int               { return engine.MinMessageBytes }
func (c *testCluster) IsSlow(int) bool              { return false }

// changeTopology replaces the topology with a copy in a new epoch, and returns that copy.
func (c *testCluster) changeTopology() *topology.Topology {
	topo := *c.topo
	topo.Epoch++
	topo.Members, topo.Assignments = slices.Clone(topo.Members), slices.Clone(topo.Assignments)
	c.topo = &topo
	return c.topo
}

func (c *testCluster) printf(format string, a ...any) {
	c.output = append(c.output, c.prefix+fmt.Sprintf(format, a...))
}

// run executes a command, carries out the resulting actions, and returns the output.
func (c *testCluster) run(line string) string {
	words := strings.Fields(line)
	c.args, c.output = words[1:], nil
	commands[words[0]](c, c.args)
	c.proceed()
	if len(c.output) == 0 {
		return "no actions"
	}
	return strings.Join(c.output, "\n")
}

// proceed carries out actions until the attempt waits for an input. An action that Next only repeats is not printed.
func (c *testCluster) proceed() {
	for c.number > 0 {
		action := c.attempt.Next()
		c.attempt.check(action)
		repeated := action.Kind == c.last
		switch c.last = action.Kind; action.Kind {
		case Wait:
			return
		case SendRequest, SendRound:
			c.send(action)
		case SendMessage:
			c.printf("send %v message to %s txn=%v", action.Message.Kind, formatShards(action.Message.Shards),
				action.Message.Txn)
		case Stop:
			c.printf("stop: %s", causeNames[c.attempt.Cause()])
			if c.args.has("give-up") {
				c.attempt.Abort(CallerFailed)
			}
		case ReportCommitted, ReportFailed, ReportUnknown:
			c.printf("%s", actionNames[action.Kind])
		default:
			if !repeated {
				c.printf("%s", actionNames[action.Kind])
			}
			return
		}
	}
}

func (c *testCluster) start(timeouts int) {
	c.number++
	c.rounds, c.last = map[topology.MemberNumber]sentRound{}, Wait
	c.attempt.Start(Config{Env: c, Saga: 1, Number: c.number, Timeouts: timeouts, LocalHome: c.localHome})
}

func (c *testCluster) enlist(steps []int) {
	c.steps = steps
	for _, shard := range steps {
		c.attempt.Enlist(shard)
	}
}

func (c *testCluster) send(action Action) {
	req := action.Request
	switch req.Kind {
	case engine.RequestBegin:
		c.home = req.Txn.Home
	case engine.RequestRun:
		c.fillRound(req, action.To)
	}
	if !c.args.has("quiet") || req.Kind != engine.RequestKeepPending && req.Kind != engine.RequestProbe {
		c.printf("send %s to n%d%s", requestNames[req.Kind], action.To, formatRequest(req))
	}
	var resp *engine.SagaResponse
	if kind, ok := c.immediate[action.To]; ok {
		c.printf("n%d responds %s at once", action.To, responseNames[kind])
		resp = c.response(action.To, kind)
	}
	c.attempt.Sent(resp)
}

func (c *testCluster) fillRound(req *engine.SagaRequest, to topology.MemberNumber) {
	for i, shard := range c.steps {
		if c.attempt.Topology().Assignments[shard].Primary == to {
			w := c.attempt.Work(shard)
			w.Steps = append(w.Steps, engine.SagaStep{Position: uint64(i)})
		}
	}
	round := sentRound{number: req.Round}
	for _, w := range req.Work {
		for _, s := range w.Steps {
			round.replies = append(round.replies, fmt.Sprintf("step %d on s%d", s.Position, w.Shard))
		}
	}
	c.rounds[to] = round
}

// response returns a node's response to its latest request. A home uses the attempt as the sequence number.
func (c *testCluster) response(from topology.MemberNumber, kind engine.ResponseKind) *engine.SagaResponse {
	resp := &engine.SagaResponse{
		Kind: kind, From: topology.IncarnationID(from), Wrote: c.args.has("wrote"),
		Attempt: uint64(c.args.option("attempt", int(c.number))),
		Round:   uint32(c.args.option("round", int(c.rounds[from].number))),
		Txn:     txn.ID{Home: c.home, Epoch: c.topo.Assignments[c.home].Epoch, Seq: c.number},
	}
	for _, reply := range c.rounds[from].replies {
		resp.Out = append(resp.Out, reply...)
		resp.Ends = append(resp.Ends, len(resp.Out))
	}
	return resp
}

func (c *testCluster) respond(a args) {
	c.attempt.HandleResponse(c.response(a.node(0), lookUp(responseNames, a[1])))
}

func (c *testCluster) setImmediate(a args) {
	delete(c.immediate, a.node(0))
	if len(a) > 1 {
		c.immediate[a.node(0)] = lookUp(responseNames, a[1])
	}
}

func (c *testCluster) tick(a args) {
	for i := range a.option("n", 1) {
		c.millis, c.prefix = c.millis+txn.TickMillis, fmt.Sprintf("tick %d: ", i+1)
		c.attempt.Tick()
		c.proceed()
	}
	c.prefix = ""
}

func (c *testCluster) printReplies(args) {
	counts := map[int]int{}
	for _, shard := range c.steps {
		c.printf("%s", c.attempt.Reply(shard, counts[shard]))
		counts[shard]++
	}
}

func formatShards(shards []txn.ShardEpoch) string {
	var names []string
	for _, s := range shards {
		names = append(names, fmt.Sprintf("s%d@%d", s.Shard, s.Epoch))
	}
	return strings.Join(names, ",")
}

// formatRequest returns the fields of a request that are set, each preceded by a space.
func formatRequest(req *engine.SagaRequest) string {
	var work []txn.ShardEpoch
	for _, w := range req.Work {
		work = append(work, txn.ShardEpoch{Shard: w.Shard, Epoch: w.Epoch})
	}
	var b strings.Builder
	add := func(set bool, format string, a ...any) {
		if set {
			fmt.Fprintf(&b, " "+format, a...)
		}
	}
	add(req.Round > 0, "round=%d", req.Round)
	add(len(work) > 0, "work=%s", formatShards(work))
	add(req.Kind == engine.RequestBegin, "home=s%d", req.Txn.Home)
	add(req.Timeouts > 0, "timeouts=%d", req.Timeouts)
	add(!req.Txn.IsZero(), "txn=%v", req.Txn)
	add(len(req.Participants) > 0, "participants=%s", formatShards(req.Participants))
	add(req.SharesLog, "shares-log")
	add(req.WillRetry, "will-retry")
	return b.String()
}
