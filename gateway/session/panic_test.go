package session_test

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

const (
	internalErrorReply = "-" + string(reply.ErrInternal)
	rolledBackReply    = "-" + string(saga.ErrRolledBack)
)

// panicOnExpiry makes a shard panic when one of its keys expires.
type panicOnExpiry struct{ keyspace.Events }

func (panicOnExpiry) Expired(*keyspace.Key) { panic("injected panic") }

// armPanic arranges for the next access to a key on node i to panic.
func (tc *testCluster) armPanic(i int, key string) {
	tc.t.Helper()
	index := tc.nodes[i].Coordinator.Shards.Topology.Load().Shard(slot.Of([]byte(key)))
	tc.nodes[i].Coordinator.Shards.Get(index).TestingSend(func(e *engine.Engine) {
		e.KS.ActiveExpiryOff, e.KS.Events = true, panicOnExpiry{}
	})
	tc.syncShard(i, index)
	tc.dial(i).expect("SET "+key+" x PX 1", "+OK")
	time.Sleep(5 * time.Millisecond)
}

// A command that is queued in a busy shard's mailbox and then panics gets an error reply, whether the shard is local or
// remote.
func TestPanicOfPostedCommand(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		for _, node := range []int{0, 1} {
			c, bad, good := tc.dial(0), keyInShard(node, 1), keyInShard(node, 2)
			tc.armPanic(node, bad)
			tc.withLockedShard(node, node, func(awaitQueued func(int)) {
				c.send(slices.Concat(encodeCommand("GET", bad), encodeCommand("SET", good, "1"),
					encodeCommand("GET", good), encodeCommand("PING")))
				awaitQueued(1)
			})
			for _, want := range []string{internalErrorReply, "+OK", "$1", "+PONG"} {
				if got := c.read(); got != want {
					t.Errorf("shard on node %d: got %q, want %q", node+1, got, want)
				}
			}
		}
	})
}

// addPanickingSaga gives a node a multi-key command, CRASHME, whose program panics.
func addPanickingSaga(cfg *server.Config) {
	spec := command.Spec{
		Name: "crashme", Group: command.GroupGeneric, Arity: -2, Keys: []command.KeySpec{
			{Access: command.RO, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
		}, Route: command.RouteSaga,
	}
	cfg.Test.Programs = append(cfg.Test.Programs, saga.Command{Spec: &spec, Run: func(t *saga.Tx) {
		t.Out.Array(7)
		panic("injected panic")
	}})
}

// If a command panics while earlier replies are pending, every command still gets its own reply, in order.
func TestPanicWithRepliesPending(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable, addPanickingSaga)
		c, remoteKey, localKey := tc.dial(0), keyInShard(1, 1), keyInShard(0, 1)
		tc.withLockedShard(1, 1, func(awaitQueued func(int)) {
			c.send(slices.Concat(
				encodeCommand("SET", remoteKey, "1"), encodeCommand("SET", localKey, "2"),
				encodeCommand("CRASHME", keyInShard(2, 1)), encodeCommand("GET", localKey),
				encodeCommand("CRASHME", keyInShard(0, 5), keyInShard(2, 1)), encodeCommand("GET", remoteKey),
				encodeCommand("PING"),
			))
			awaitQueued(1)
			time.Sleep(10 * time.Millisecond)
		})
		for i, want := range []string{"+OK", "+OK", rolledBackReply, "$2", rolledBackReply, "$1", "+PONG"} {
			if got := c.read(); got != want {
				t.Errorf("reply %d is %q, want %q", i, got, want)
			}
		}
		c.expect("CRASHME "+localKey, rolledBackReply, "GET "+localKey, "$2")
	})
}

// panickingSagas is a session.Sagas that panics when an event loop tries to coordinate a saga.
type panickingSagas struct{ session.Sagas }

func (panickingSagas) Drive(coordinator.Driver, uint64, *saga.Call, func(func())) {
	panic("injected panic")
}
func (panickingSagas) NewBatcher() *coordinator.Batcher { panic("injected panic") }

// If a command panics after it may have been dispatched to another shard or node, the connection is closed, and no
// reply is sent out of order.
func TestPanicAfterDispatchClosesConnection(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable, func(cfg *server.Config) {
			cfg.Test.WrapSagas = func(sagas session.Sagas) session.Sagas { return panickingSagas{sagas} }
		})
		for _, busy := range []bool{true, false} {
			c, remoteKey, localKey := tc.dial(0), keyInShard(1, 1), keyInShard(0, 1)
			in := slices.Concat(encodeCommand("GET", localKey),
				encodeCommand("MGET", keyInShard(3, 1), keyInShard(2, 1)),
				encodeCommand("PING"))
			if busy {
				in = append(encodeCommand("SET", remoteKey, "1"), in...)
			}
			tc.withLockedShard(1, 1, func(awaitQueued func(int)) {
				c.send(in)
				if b, err := io.ReadAll(c.in); len(b) > 0 && string(b) != "$-1\r\n" {
					t.Errorf("unexpected output %q (error: %v)", b, err)
				}
			})
		}
		tc.dial(0).expect("PING", "+PONG")
	})
}
