package shard_test

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"pgregory.net/rapid"
)

// limitedNode is a set of shards with a memory limit.
type limitedNode struct {
	t       rapid.TB
	actors  *actor.ActorSystem
	table   *command.Table
	cfg     *engine.Config
	memory  *shard.Memory
	slots   *topology.Slots
	shards  []*shard.Handle
	engines []*engine.Engine // by shard
	now     int64
	events  map[string]int // counts by event name
}

// Notify implements engine.Effects.
func (n *limitedNode) Notify(event engine.Event) { n.events[event.Name]++ }

func newLimitedNode(t rapid.TB, count int, policy keyspace.Policy, limit int64, log *changelog.Log) *limitedNode {
	t.Helper()
	commands := shard.Commands()
	table, err := command.NewTable(enginetest.Specs(commands))
	if err != nil {
		t.Fatal(err)
	}
	list := shard.NewList()
	n := &limitedNode{
		t: t, table: table, cfg: engine.DefaultConfig(), memory: shard.NewMemory(list),
		slots: topology.EvenSlots(count), now: enginetest.StartTime, events: map[string]int{},
	}
	n.cfg.MaxMemory, n.cfg.Policy, n.cfg.Notify = limit, policy, ^engine.NotifyOptIn
	n.cfg.LFU = policy.LFU()
	n.actors = system.New(slog.New(slog.DiscardHandler))
	handlers := engine.Handlers(table, commands)
	for i := range count {
		first, slots := topology.EvenSlots(count).Range(i)
		e := engine.New(engine.Options{
			FirstSlot: first, Slots: slots, Seed: uint64(i), Handlers: handlers, Effects: n,
			Config: n.cfg, Memory: &n.memory.Memory, Changelog: log.Shard(i),
		})
		h, err := shard.Spawn(n.actors, i, e)
		if err != nil {
			t.Fatal(err)
		}
		n.shards, n.engines = append(n.shards, h), append(n.engines, e)
		list.Append(h)
	}
	n.memory.SetLimit(limit)
	return n
}

func (n *limitedNode) close() {
	n.actors.Shutdown()
	for _, e := range n.engines {
		e.KS.Close()
	}
}

// do runs a command the way a gateway does: a command that may need memory is rejected if none is available.
func (n *limitedNode) do(strs ...string) string {
	args := make([][]byte, len(strs))
	for i, w := range strs {
		args[i] = []byte(w)
	}
	info, key := n.table.Lookup(args[0]), 1
	if info == nil {
		info = n.table.Internal(strs[0])
	} else if len(info.Subs()) > 0 {
		info, key = info.Sub(args[1]), 2
	}
	if n.memory.Reclaim(nil, &n.cfg.Eviction) == shard.OutOfMemory && info.Flags&command.DenyOOM != 0 {
		return "-OOM"
	}
	keySlot := slot.Of(args[key])
	h := n.shards[n.slots.Shard(keySlot)]
	for !h.TryLock() { // the actor may still be starting
		runtime.Gosched()
	}
	defer h.Unlock()
	var out reply.Writer
	if !h.Execute(&engine.Request{Cmd: info, Slot: keySlot, Key: key, Args: args, Out: &out, Now: n.now}) {
		n.t.Fatal("the command panicked")
	}
	return strings.TrimSpace(string(out.Buf))
}

// used returns the total memory use of the shards.
func (n *limitedNode) used() (sum int64) {
	for _, e := range n.engines {
		used, _ := e.MemoryUsage()
		sum += used
	}
	return sum
}

func (n *limitedNode) evicted() (sum int) {
	for _, e := range n.engines {
		sum += int(e.KS.EvictedTotal())
	}
	return sum
}

// TestMaxMemoryIsEnforced verifies that the limit holds under random writes, and that only keys allowed by the policy
// are evicted.
func TestMaxMemoryIsEnforced(t *testing.T) {
	slowtest.Skip(t)
	rapid.Check(t, func(t *rapid.T) {
		const limit, largest = 64 << 10, 4 << 10
		policy := rapid.SampledFrom([]keyspace.Policy{
			keyspace.NoEviction, keyspace.AllKeysLRU, keyspace.AllKeysLFU, keyspace.AllKeysRandom,
			keyspace.VolatileLRU, keyspace.VolatileLFU, keyspace.VolatileRandom, keyspace.VolatileTTL,
		}).Draw(t, "policy")
		n := newLimitedNode(t, rapid.SampledFrom([]int{1, 3, 16}).Draw(t, "shards"), policy, limit, nil)
		defer n.close()
		persistent, volatile := map[string]bool{}, map[string]bool{}
		rejected := 0
		for i := range 200 {
			n.now += int64(rapid.IntRange(0, 3000).Draw(t, "pause"))
			key := fmt.Sprint("key", rapid.IntRange(0, 300).Draw(t, "key"))
			val := strings.Repeat("x", rapid.IntRange(0, largest).Draw(t, "size"))
			switch before := n.used(); rapid.IntRange(0, 9).Draw(t, "op") {
			case 0, 1, 2:
				if n.do("SET", key, val) == "+OK" {
					persistent[key] = true
					delete(volatile, key)
				} else if rejected++; before <= limit-1<<10 {
					t.Fatalf("step %d: write rejected with only %d bytes in use", i, before)
				}
			case 3, 4, 5:
				if n.do("SET", key, val, "EX", "100000000") == "+OK" {
					volatile[key] = true
					delete(persistent, key)
				}
			case 6:
				n.do("GETDEL", key)
				delete(persistent, key)
				delete(volatile, key)
			default:
				n.do("GET", key)
			}
			// The last write may exceed the limit.
			if got, maxUsed := n.used(), int64(limit+largest+2<<10); got > maxUsed {
				t.Fatalf("step %d: %d bytes in use, which exceeds the limit", i, got)
			}
			if got := n.memory.Used(); got < n.used()-int64(len(n.shards))*64 ||
				got > n.used()+int64(len(n.shards))*64 {
				t.Fatalf("step %d: %d bytes in use, but %d accounted for", i, n.used(), got)
			}
		}
		remaining := 0
		for key := range persistent {
			if n.do("TYPE", key) == "+string" {
				remaining++
			}
		}
		if remaining < len(persistent) && (policy == keyspace.NoEviction || policy >= keyspace.VolatileLRU) {
			t.Fatalf("%v: only %d of %d keys without an expiry remain", policy, remaining, len(persistent))
		}
		if policy == keyspace.NoEviction && n.evicted() > 0 ||
			rejected > 0 && policy != keyspace.NoEviction && policy < keyspace.VolatileLRU {
			t.Fatalf("%v: %d keys evicted, %d writes rejected", policy, n.evicted(), rejected)
		}
		if n.events["evicted"] != n.evicted() {
			t.Fatalf("%d events for %d evicted keys", n.events["evicted"], n.evicted())
		}
	})
}

func TestPaddingOnAllShardsFitsMachine(t *testing.T) {
	var memory engine.Memory
	memory.SetMachineMemory(3 << 20)
	for _, want := range []bool{true, false} {
		h := enginetest.New(t, shard.Commands(), func(o *engine.Options) { o.Memory = &memory })
		if got := h.Do("SETRANGE k 2000000 x"); strings.Contains(got, "OOM") == want {
			t.Errorf("with %d bytes in use, got %s", memory.Used(), got)
		}
		h.Engine.FlushEffects()
	}
}
