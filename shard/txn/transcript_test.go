package txn

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/transcripttest"
)

// TestTranscripts runs the files in testdata. The output lists the actions. Transactions are written as home.epoch.seq,
// and shards in the output as shard@epoch. The commands are:
//
//	begin HOME [former]             issues an ID, at the home's former primary if so requested
//	begin HOME timeouts=COUNT       issues an ID for a saga whose earlier attempts have timed out
//	fail ID                         makes the home's catalog record the failure of the coordinator
//	keep-alive ID                   tells the home that the coordinator is alive
//	cancel ID                       aborts at the home
//	decide ID SHARDS [local=SHARD]  commits; the local shard shares the home's log and has not prepared
//	prepare ID SHARD of=SHARDS      asks a shard to vote; "of" lists all participants
//	abort ID SHARD                  delivers the coordinator's abort
//	tick SHARD [n=COUNT] [sealed] [quiet]  "quiet" loses the resulting messages without printing them
//	trim SHARD                      makes a shard ask about its done entries
//	deliver [NUMBERS] [former]      delivers the given messages, or else all messages until none is in flight
//	answer-sealed NUMBER            delivers an Ask to a home that is sealed
//	drop                            loses the messages in flight, although they can still be delivered by number
//	failover SHARD                  opens the shard in a new epoch, from its log
//	lose SHARD [unaware=SHARDS]     opens the shard empty; the unaware shards do not apply that catalog entry yet
//	fork SHARD                      keeps the shard as a stale copy, and fails over without its last record
//	promote-stale SHARD             opens the shard from that copy, which counts as a loss
//	learn SHARD                     makes a shard apply the latest catalog state
//	replicate                       lets all shards fail over
//	tables                          prints every shard's tables and applied changes
//
// After every event, each shard's log and snapshot must reproduce its tables.
func TestTranscripts(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine {
		c := newTestCluster()
		return func(command string) string {
			output := c.run(command)
			for _, p := range c.shards {
				if err := p.checkReplica(); err != nil {
					panic(fmt.Sprintf("shard %d: %v", p.self.Shard, err))
				}
			}
			return output
		}
	})
}

// args holds a command's arguments. Its methods panic if a transcript is malformed.
type args []string

func (a args) has(word string) bool { return slices.Contains(a, word) }

func (a args) id() (id ID) {
	if _, err := fmt.Sscanf(a[0], "%d.%d.%d", &id.Home, &id.Epoch, &id.Seq); err != nil {
		panic(err)
	}
	return id
}

// numbers returns the comma-separated numbers in argument i.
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

// option returns the numbers in the argument name=numbers, or nil if there is no such argument.
func (a args) option(name string) []int {
	for _, word := range a {
		if value, ok := strings.CutPrefix(word, name+"="); ok {
			return args{value}.numbers(0)
		}
	}
	return nil
}

var commands = map[string]func(c *testCluster, a args){
	"begin":         (*testCluster).begin,
	"keep-alive":    func(c *testCluster, a args) { c.shards[a.id().Home].home.KeepAlive(a.id()) },
	"cancel":        func(c *testCluster, a args) { c.shards[a.id().Home].home.Cancel(a.id()) },
	"fail":          (*testCluster).failCoordinator,
	"decide":        (*testCluster).decide,
	"prepare":       (*testCluster).prepare,
	"abort":         (*testCluster).abort,
	"tick":          (*testCluster).tick,
	"trim":          (*testCluster).trim,
	"deliver":       (*testCluster).deliverMessages,
	"answer-sealed": (*testCluster).answerSealed,
	"drop":          func(c *testCluster, _ args) { c.inFlight = nil },
	"failover":      func(c *testCluster, a args) { c.reopen(a.numbers(0)[0], c.shard(a, 0).log) },
	"lose":          (*testCluster).lose,
	"fork":          (*testCluster).fork,
	"promote-stale": (*testCluster).promoteStale,
	"learn":         func(c *testCluster, a args) { c.shard(a, 0).catalog = c.catalog },
	"replicate":     (*testCluster).replicate,
	"tables":        (*testCluster).printTables,
}

// run executes a command and returns its output.
func (c *testCluster) run(line string) string {
	words := strings.Fields(line)
	c.output = nil
	commands[words[0]](c, words[1:])
	if len(c.output) == 0 {
		return "no actions"
	}
	return strings.Join(c.output, "\n")
}

// shard returns the primary of the shard that argument i names.
func (c *testCluster) shard(a args, i int) *primary {
	p := c.shards[a.numbers(i)[0]]
	if a.has("former") {
		return p.former
	}
	return p
}

// withEpochs returns the given shards in their current epochs.
func (c *testCluster) withEpochs(shards []int) (list []ShardEpoch) {
	for _, shard := range shards {
		list = append(list, c.shards[shard].self)
	}
	return list
}

func (c *testCluster) failCoordinator(a args) {
	c.shards[a.id().Home].catalog.failedSaga = uint64(slices.Index(c.sagas, a.id()) + 1)
}

func (c *testCluster) begin(a args) {
	id, ok := c.shard(a, 0).home.Begin(uint64(len(c.sagas)+1), append(a.option("timeouts"), 0)[0])
	if !ok {
		c.printf("refused")
		return
	}
	c.sagas = append(c.sagas, id)
	c.printf("%v", id)
}

func (c *testCluster) decide(a args) {
	p := c.shards[a.id().Home]
	c.perform(p, "", func(out *Actions) {
		if !p.home.Decide(a.id(), Version{}, c.withEpochs(a.numbers(1)), out) {
			c.printf("refused")
			return
		}
		for _, shard := range a.option("local") {
			local := c.shards[shard]
			c.perform(local, "", func(out *Actions) {
				local.participant.AddDone(a.id())
				out.Log = AppendDone(out.Log, a.id())
			})
		}
	})
}

func (c *testCluster) prepare(a args) {
	p, id := c.shard(a, 1), a.id()
	if !p.participant.Accepts(id) {
		c.printf("refused")
		return
	}
	entry := Prepared{
		ID: id, Saga: uint64(slices.Index(c.sagas, id) + 1), Attempt: 1, Changes: []byte(changesOf(id)),
		Participants: AppendShardSet(nil, c.withEpochs(a.option("of"))), Locks: []Lock{{Name: []byte(id.String())}},
	}
	c.perform(p, "", func(out *Actions) { out.Log = append(out.Log, p.participant.Prepare(&entry)...) })
}

func (c *testCluster) abort(a args) {
	p := c.shard(a, 1)
	c.perform(p, "", func(out *Actions) {
		if !p.participant.Abort(a.id(), out) {
			c.printf("refused")
		}
	})
}

// tick ticks a shard's state machines as package engine does.
func (c *testCluster) tick(a args) {
	p, count, sealed := c.shard(a, 0), append(a.option("n"), 1)[0], a.has("sealed")
	for i := range count {
		c.perform(p, fmt.Sprintf("tick %d: ", i+1), func(out *Actions) {
			p.home.Tick(sealed, out)
			if !sealed {
				p.participant.Tick(out)
			}
			if a.has("quiet") {
				out.Send = nil
			}
		})
	}
}

func (c *testCluster) trim(a args) {
	p := c.shard(a, 0)
	c.perform(p, "", p.participant.Trim)
}

func (c *testCluster) deliverMessages(a args) {
	if len(a) > 0 {
		for _, number := range a.numbers(0) {
			c.deliver(number, a.has("former"))
		}
		return
	}
	for len(c.inFlight) > 0 {
		c.deliver(c.inFlight[0], false)
	}
}

func (c *testCluster) answerSealed(a args) {
	ask := c.receive(a.numbers(0)[0])
	p := c.shards[ask.Home.Shard]
	c.perform(p, "", func(out *Actions) { p.home.AnswerAsk(&ask, out) })
}

func (c *testCluster) fork(a args) {
	p := c.shard(a, 0)
	c.staleLog = p.log
	c.reopen(p.self.Shard, p.log[:p.lastLogged])
}

func (c *testCluster) promoteStale(a args) { c.loseAllBut(a, c.staleLog) }

func (c *testCluster) lose(a args) { c.loseAllBut(a, nil) }

func (c *testCluster) loseAllBut(a args, log []byte) {
	lost := c.shard(a, 0).self
	c.catalog.lostBefore[lost.Shard] = lost.Epoch + 1
	c.reopen(lost.Shard, log)
	for shard, p := range c.shards {
		if !slices.Contains(a.option("unaware"), shard) {
			p.catalog = c.catalog
		}
	}
}

func (c *testCluster) replicate(args) {
	c.catalog.canFailOver = true
	for _, p := range c.shards {
		p.catalog.canFailOver = true
	}
}

func (c *testCluster) printTables(args) {
	for _, p := range c.shards {
		c.printf("%s has %s and has applied %q", formatShards([]ShardEpoch{p.self}), formatTables(p.tables), p.applied)
	}
}
