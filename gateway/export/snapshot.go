package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/dump"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// A snapshot is made while the cluster serves. Every shard is walked, and the walks' operations go to a file of this node. A walk
// that has passed all keys goes on with the changes. Then one saga locks all keys of all shards, so that no other is half done,
// and ends the walks: that is the moment. Clients wait for about two round trips.

// Programs are the commands of this package that span shards.
var Programs = []saga.Command{{Row: &snapshotRow, Run: moment}}

// ~snapshot <name> is the moment. It replies OK or an error.
var snapshotRow = command.Row{
	Name: "~snapshot", Number: 592, Group: command.GroupServer, Arity: 2,
	Flags: command.ReadOnly | command.Internal, Route: command.RouteBroadcast,
}

func moment(t *saga.Tx) {
	everywhere := func(name string, args [][]byte) []saga.Step {
		steps := make([]saga.Step, t.Shards())
		for i := range steps {
			steps[i] = saga.Step{Cmd: t.Find(name), Args: args, Shard: i}
		}
		t.Do(steps)
		return steps
	}
	everywhere("~census", t.Args[:1]) // for the locks: no walk may end before all are held
	for i, s := range everywhere("~moment", t.Args) {
		if v, _ := reply.Parse(s.Reply); v.Int != 1 {
			t.Out.Error(reply.Error(fmt.Sprintf("shard %d has moved meanwhile", i)))
			return
		}
	}
	t.Out.OK()
}

// idleWalk is the pause between two looks at walks that have little to tell.
const idleWalk = 2 * time.Millisecond

var errOlder = errors.New("a node is of an older version, which makes no snapshots")

// Snapshot returns all keys of the cluster as they were at one moment. When all keys are copied it calls ready, again and again,
// and the moment is soon after that has returned true. It fails if a shard moves meanwhile. The caller closes the result.
func (x *Exporter) Snapshot(ctx context.Context, ready func() bool) (*dump.Spool, error) {
	keys, s, err := x.snapshot(ctx, askSnapshot, ready)
	if err == nil {
		s.end()
	}
	return keys, err
}

// snapshot is Snapshot, and also returns the sources, which the caller ends. ready may be nil.
func (x *Exporter) snapshot(ctx context.Context, begin request, ready func() bool) (*dump.Spool, *sources, error) {
	d := x.srv.Env.Where.Load()
	s := &sources{x: x, name: newID(), where: d, nodes: append(x.srv.Others(), d.Self)}
	if d.Mixed && slices.ContainsFunc(s.nodes, func(n directory.Number) bool { return d.Lacks(n, snapshotRow.Number) }) {
		return nil, nil, errOlder
	}
	keys, err := dump.NewSpool(x.srv.Config.Value("dir"), len(x.srv.Env.Shards))
	if err != nil {
		return nil, nil, err
	}
	if _, err = s.ask(ctx, begin); err == nil {
		err = s.copyAll(ctx, keys, ready)
	}
	if err != nil {
		keys.Close()
		s.end()
		return nil, nil, err
	}
	return keys, s, nil
}

func (s *sources) copyAll(ctx context.Context, into *dump.Spool, ready func() bool) error {
	for {
		before := into.Size()
		passed, err := s.copy(ctx, into)
		if err != nil {
			return err
		}
		if passed && (ready == nil || ready()) {
			break
		}
		if into.Size()-before < walkChunk/2 {
			time.Sleep(idleWalk)
		}
	}
	if err := session.Do(ctx, s.x.srv, snapshotRow.Name, []byte(s.name)); err != nil {
		return err
	}
	_, err := s.copy(ctx, into)
	return err
}

// copy fetches the next operations of all walks, and tells whether these have passed all keys.
func (s *sources) copy(ctx context.Context, into *dump.Spool) (passed bool, err error) {
	answers, err := s.ask(ctx, askCopy)
	if err != nil {
		return false, err
	}
	passed = true
	for _, a := range answers {
		if len(a) == 0 {
			return false, errQuestion
		}
		if err := eachOps(a[1:], into.Add); err != nil {
			return false, err
		}
		passed = passed && a[0] == 1
	}
	return passed, nil
}
