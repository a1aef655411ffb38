package mailbox_test

import (
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/mailbox"
)

// countingActor counts messages and panics if it runs concurrently with itself.
type countingActor struct {
	inside  atomic.Int32
	total   int // written only by the lock holder
	order   []int
	started atomic.Int32
}

type add int

type fail struct{}

func (c *countingActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		c.started.Add(1)
	case add:
		if c.inside.Add(1) != 1 {
			panic("actor is running concurrently")
		}
		c.total++
		if m > 0 {
			c.order = append(c.order, int(m))
		}
		c.inside.Add(-1)
	case fail:
		panic("injected panic")
	}
}

func spawn(t testing.TB, c *countingActor) (*actor.ActorSystem, *actor.PID, *mailbox.Mailbox) {
	t.Helper()
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.DiscardHandler)
	}))
	t.Cleanup(system.Shutdown)
	mb := mailbox.New()
	pid := system.Root.Spawn(actor.PropsFromProducer(func() actor.Actor { return c },
		actor.WithMailbox(func() actor.Mailbox { return mb })))
	eventually(t, func() bool { return c.started.Load() == 1 })
	return system, pid, mb
}

func eventually(t testing.TB, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("condition not met within 20 s")
		}
	}
}

// acquire waits until the test holds the mailbox lock.
func acquire(t testing.TB, mb *mailbox.Mailbox) {
	t.Helper()
	eventually(t, mb.TryLock)
}

func TestLockIsExclusive(t *testing.T) {
	c := &countingActor{}
	system, pid, mb := spawn(t, c)
	acquire(t, mb)
	if mb.TryLock() {
		t.Fatal("TryLock succeeded on a locked mailbox")
	}
	for i := 1; i <= 3; i++ {
		system.Root.Send(pid, add(i))
	}
	if got := mb.UserMessageCount(); got != 3 {
		t.Fatalf("%d messages queued while the mailbox is locked, want 3", got)
	}
	if c.total != 0 {
		t.Fatal("a message ran while the mailbox was locked")
	}
	mb.Unlock() // processes the queued messages
	acquire(t, mb)
	defer mb.Unlock()
	if len(c.order) != 3 || c.order[0] != 1 || c.order[2] != 3 {
		t.Fatalf("messages ran in order %v", c.order)
	}
}

func TestTryLockDoesNotOvertakeQueue(t *testing.T) {
	c := &countingActor{}
	system, pid, mb := spawn(t, c)
	for range 200 {
		acquire(t, mb)
		system.Root.Send(pid, add(0))
		before := c.total
		mb.Unlock()
		acquire(t, mb) // succeeds only after the message has run
		if c.total != before+1 {
			t.Fatal("the lock was taken while a message was queued")
		}
		mb.Unlock()
	}
}

func TestConcurrentLockAndPost(t *testing.T) {
	c := &countingActor{}
	system, pid, mb := spawn(t, c)
	const workers, perWorker = 8, 2000
	var wg sync.WaitGroup
	inline := func() {
		mb.Invoke(add(0))
		mb.Unlock()
	}
	for w := range workers {
		wg.Go(func() {
			// Constant posting may keep the queue from ever being empty, so each worker starts by waiting for the lock.
			// That way every worker holds the lock at least once.
			for !mb.TryLock() {
				runtime.Gosched()
			}
			inline()
			for i := 1; i < perWorker; i++ {
				if (i+w)%3 == 1 && mb.TryLockSpin() || (i+w)%3 == 2 && mb.TryLockWait() {
					inline()
				} else {
					system.Root.Send(pid, add(0))
				}
			}
		})
	}
	wg.Wait()
	eventually(t, func() bool { return mb.UserMessageCount() == 0 })
	acquire(t, mb)
	defer mb.Unlock()
	if c.total != workers*perWorker {
		t.Fatalf("%d of %d messages ran", c.total, workers*perWorker)
	}
}

func TestPanicRestartsActor(t *testing.T) {
	c := &countingActor{}
	system, pid, mb := spawn(t, c)
	acquire(t, mb)
	if mb.Invoke(fail{}) {
		t.Fatal("a panic was reported as success")
	}
	mb.Unlock()
	// The supervisor restarts the actor, and the producer returns the same countingActor.
	eventually(t, func() bool { return c.started.Load() == 2 })
	system.Root.Send(pid, add(7))
	eventually(t, func() bool { return mb.UserMessageCount() == 0 && mb.TryLock() })
	defer mb.Unlock()
	if c.total != 1 || mb.Panics() != 1 {
		t.Fatalf("after the restart: %d messages ran, %d panics counted", c.total, mb.Panics())
	}
}

func TestPanicInAPostedMessage(t *testing.T) {
	c := &countingActor{}
	system, pid, mb := spawn(t, c)
	for i := range 5 {
		system.Root.Send(pid, fail{})
		system.Root.Send(pid, add(i+1))
	}
	eventually(t, func() bool { return mb.Panics() == 5 && mb.UserMessageCount() == 0 && mb.TryLock() })
	defer mb.Unlock()
	if c.total != 5 {
		t.Fatalf("%d of 5 messages ran between panics", c.total)
	}
}

func TestInvokeDoesNotAllocate(t *testing.T) {
	_, _, mb := spawn(t, &countingActor{})
	var message any = add(0)
	if n := testing.AllocsPerRun(1000, func() {
		if !mb.TryLock() {
			runtime.Gosched()
			return
		}
		mb.Invoke(message)
		mb.Unlock()
	}); n != 0 {
		t.Errorf("%v allocations per command, want 0", n)
	}
}

// BenchmarkContended runs commands on 16 shards from one goroutine per CPU. It reports the percentage of commands that
// had to be posted because the lock was busy. Run it with -cpu 1,2.
func BenchmarkContended(b *testing.B) {
	const shards = 16
	boxes, pids := make([]*mailbox.Mailbox, shards), make([]*actor.PID, shards)
	var system *actor.ActorSystem
	for i := range boxes {
		system, pids[i], boxes[i] = spawn(b, &countingActor{})
	}
	var message any = add(0)
	var posted atomic.Int64
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for i := uint32(1); pb.Next(); i = i*1664525 + 1013904223 {
			shard := i >> 28
			if boxes[shard].TryLockSpin() {
				boxes[shard].Invoke(message)
				boxes[shard].Unlock()
			} else {
				system.Root.Send(pids[shard], message)
				posted.Add(1)
			}
		}
	})
	b.ReportMetric(float64(posted.Load())/float64(b.N)*100, "%posted")
}
