package nodetest

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/txn"
)

// Harness is a set of shards that share a log. Each shard covers all slots.
type Harness struct {
	Log      *changelog.Log
	Shards   []*shard.Handle
	Clients  []*enginetest.Harness // one per shard
	Rand     *rand.Rand
	t        testing.TB
	prepared map[engine.SagaID][]int // the shards of each transaction that is awaiting its outcome
	decided  []txn.ID                // the decisions that have not been acknowledged, oldest first
}

// New returns a Harness with the given number of shards. The shards start out closed, and open is called to open each
// one.
func New(t testing.TB, r *rand.Rand, log *changelog.Log, shards int, open func(i int, c *enginetest.Harness)) *Harness {
	t.Helper()
	n := &Harness{t: t, Rand: r, Log: log, prepared: map[engine.SagaID][]int{}}
	actors := system.New(slog.New(slog.DiscardHandler))
	t.Cleanup(actors.Shutdown)
	for i := range shards {
		c := enginetest.New(t, shard.Commands(), func(o *engine.Options) {
			o.Changelog, o.Closed, o.Makers = log.Shard(i), true, shard.Makers()
		})
		c.Config.HashMaxEntries, c.Config.Notify = 8, 0
		c.Engine.SetCoordinators(i, enginetest.Coordinators{})
		open(i, c)
		h, err := shard.Spawn(actors, i, c.Engine)
		if err != nil {
			t.Fatal(err)
		}
		n.Shards, n.Clients = append(n.Shards, h), append(n.Clients, c)
		n.findPrepared(i)
	}
	return n
}

// lockShards locks the mailboxes of all shards until release is called.
func (n *Harness) lockShards() (release func()) {
	for _, h := range n.Shards {
		for !h.TryLock() {
			runtime.Gosched()
		}
	}
	return func() {
		for _, h := range n.Shards {
			h.Unlock()
		}
	}
}

// RandomOp performs a random operation, which sometimes spans several shards.
func (n *Harness) RandomOp() {
	defer n.lockShards()()
	i := n.Rand.IntN(len(n.Shards))
	switch n.Rand.IntN(15) {
	case 0:
		var logs []*changelog.Shard
		for i := range n.Shards {
			if r := n.request(i); !n.Clients[i].Engine.Locked(0, r.Args[1]) {
				n.Clients[i].Engine.Step(&r, nil)
			}
			logs = append(logs, n.Clients[i].Engine.Changelog())
		}
		changelog.AppendCombined(logs)
	case 1:
		n.prepare()
	case 2:
		if sagas := n.preparedSagas(); len(sagas) > 0 {
			n.resolve(sagas[n.Rand.IntN(len(sagas))], n.Rand.IntN(2) == 0)
		}
	case 3:
		n.decide(i)
	case 4:
		if len(n.decided) > 0 {
			n.forget()
		}
	case 5:
		n.trim(i)
	default:
		n.change(i)
	}
}

// Change makes a random change to shard i.
func (n *Harness) Change(i int) {
	defer n.lockShards()()
	n.change(i)
}

func (n *Harness) change(i int) {
	r := n.request(i)
	n.Clients[i].Engine.Handle(&r) // does nothing if a saga has locked the key
}

// Narrow ends all transactions, and then narrows shard i to count slots under its next epoch, as a split does. RandomOp
// must not be used afterwards, but Change may be.
func (n *Harness) Narrow(i, count int) {
	n.ResolveAll(true)
	defer n.lockShards()()
	e := n.Clients[i].Engine
	e.Seal()
	e.Narrow(count)
	e.Open(e.Epoch() + 1)
}

// request returns a random write command.
func (n *Harness) request(i int) engine.Request {
	k, v, c := n.Rand.IntN(40), n.Rand.IntN(1000), n.Clients[i]
	line := []string{
		fmt.Sprintf("SET s%d %0*d", k, 1+n.Rand.IntN(300), v), fmt.Sprintf("HSET h%d f%d %d", k%5, v, k),
		fmt.Sprintf("RPUSH l%d %d", k%5, v),
		fmt.Sprintf("SADD t%d %d", k%5, v), fmt.Sprintf("ZADD z%d %d %d", k%5, k, v), fmt.Sprintf("LPOP l%d", k%5),
		fmt.Sprintf("HDEL h%d f%d", k%5, v),
		fmt.Sprintf("GETDEL s%d", k), fmt.Sprintf("INCR n%d", k),
	}[n.Rand.IntN(9)]
	args := bytes.Fields([]byte(line))
	return engine.Request{
		Cmd: c.Table.Lookup(args[0]), Key: 1, Slot: slot.Of(args[1]), Args: args, Out: &reply.Writer{}, Now: c.Now,
	}
}
