package snapshot

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/snapshot/dump"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// Programs lists the commands of this package that span shards.
var Programs = []saga.Command{{Spec: &snapshotSpec, Run: takeCut}}

// snapshotSpec describes ~snapshot <name>, which takes the cut. It replies with OK or an error.
var snapshotSpec = command.Spec{
	Name: "~snapshot", Number: 592, Group: command.GroupServer, Arity: 2,
	Flags: command.ReadOnly | command.Internal, Route: command.RouteBroadcast,
}

func takeCut(t *saga.Tx) {
	runOnAllShards := func(name string, args [][]byte) []saga.Step {
		steps := make([]saga.Step, t.Shards())
		for i := range steps {
			steps[i] = saga.Step{Cmd: t.Find(name), Args: args, Shard: i}
		}
		t.Do(steps)
		return steps
	}
	runOnAllShards("~keycount", t.Args[:1]) // acquire all locks first, because no scan may end before all are held
	for i, s := range runOnAllShards("~snapshotpoint", t.Args) {
		if v, _ := reply.Parse(s.Reply); v.Int != 1 {
			t.Out.Error(reply.Error(fmt.Sprintf("shard %d moved during the snapshot", i)))
			return
		}
	}
	t.Out.OK()
}

// idleScanDelay is the pause between two polls of scans that returned little data.
const idleScanDelay = 2 * time.Millisecond

const (
	// maxAttempts is the number of attempts while a node is unresponsive. It is enough to outlast a failover.
	maxAttempts = 8
	// maxAttemptsWhileMoving is the limit while shards are being moved, because a rebalance consists of many moves and
	// each of them invalidates the attempt in progress.
	maxAttemptsWhileMoving = 64
	// retryDelay is the pause between two attempts.
	retryDelay = 500 * time.Millisecond
)

// UnavailableError reports that a snapshot failed because of the state of the cluster, such as a shard that moved or a
// node that did not respond, and not because of this node's disk.
type UnavailableError struct{ Cause error }

func (e UnavailableError) Error() string { return e.Cause.Error() }
func (e UnavailableError) Unwrap() error { return e.Cause }

// Take returns a snapshot of the whole cluster. It starts over if a shard moves or fails over during the snapshot.
func (svc *Service) Take(ctx context.Context) (*Snapshot, error) {
	snap, sources, err := svc.retry(ctx, reqSnapshot)
	if err == nil {
		sources.Close()
	}
	return snap, err
}

// TakeAndFollow is like Take, but also returns the sources of all changes after the cut. The caller must close them.
func (svc *Service) TakeAndFollow(ctx context.Context) (*Snapshot, *Sources, error) {
	return svc.retry(ctx, reqStream)
}

func (svc *Service) retry(ctx context.Context, begin request) (*Snapshot, *Sources, error) {
	for attempts, stalled := 1, 0; ; attempts++ {
		layout := svc.srv.Env.Topology.Load().LayoutVersion()
		snap, sources, err := svc.attempt(ctx, begin)
		if !errors.As(err, new(UnavailableError)) {
			return snap, sources, err
		}
		select {
		case <-ctx.Done():
			return nil, nil, context.Cause(ctx)
		case <-time.After(retryDelay):
		}
		if svc.srv.Env.Topology.Load().LayoutVersion() == layout {
			stalled++
		}
		if stalled == maxAttempts || attempts == maxAttemptsWhileMoving {
			return nil, nil, err
		}
	}
}

// attempt makes one attempt at a snapshot.
func (svc *Service) attempt(ctx context.Context, begin request) (*Snapshot, *Sources, error) {
	topo := svc.srv.Env.Topology.Load()
	s := &Sources{svc: svc, name: newName(), topo: topo, nodes: append(svc.srv.Peers(), topo.Self)}
	if begin == reqSnapshot { // A node without shards only contributes published messages, and only to the feeds.
		s.nodes = slices.DeleteFunc(s.nodes, func(n topology.MemberNumber) bool {
			owns := func(a topology.Assignment) bool { return a.Primary == n }
			return n != topo.Self && !slices.ContainsFunc(topo.Assignments, owns)
		})
	}
	keys, err := dump.NewSpool(svc.settings.Value("dir"), len(svc.srv.Env.Shards))
	if err != nil {
		return nil, nil, err
	}
	snap := &Snapshot{Keys: keys, svc: svc}
	if _, err = s.requestAll(ctx, begin); err == nil {
		err = s.copyAll(ctx, snap)
	}
	if err == nil {
		err = s.readCutState(ctx, snap)
	}
	if err != nil {
		snap.Close()
		s.Close()
		if ctx.Err() == nil && !errors.As(err, new(*fs.PathError)) { // Errors from the temporary file are PathErrors.
			err = UnavailableError{err}
		}
		return nil, nil, err
	}
	return snap, s, nil
}

// readCutState sets the change counter and the function libraries of a snapshot whose cut has been taken.
//
// Libraries change through the catalog, not under the shards' locks, so nodes may have seen different versions at the
// cut. The newest one is correct, because keys in the snapshot may have been written by its functions, and because no
// write can complete between its arrival and the release of the locks.
func (s *Sources) readCutState(ctx context.Context, snap *Snapshot) error {
	responses, err := s.requestAll(ctx, reqCutState)
	if err != nil {
		return err
	}
	for _, resp := range responses {
		if len(resp) < cutStateHeaderSize {
			return errMalformed
		}
		snap.Changes += binary.LittleEndian.Uint64(resp)
		if version := binary.LittleEndian.Uint64(resp[8:]); version > snap.LibrariesVersion {
			snap.LibrariesVersion = version
			if snap.Libraries, err = rdb.ReadLibraries(resp[cutStateHeaderSize:]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Sources) copyAll(ctx context.Context, snap *Snapshot) error {
	spool := snap.Keys
	for {
		before := spool.Size()
		scanned, err := s.copyNext(ctx, spool)
		if err != nil {
			return err
		}
		if scanned {
			break
		}
		if spool.Size()-before < scanChunk/2 {
			time.Sleep(idleScanDelay)
		}
	}
	if err := session.RunProgram(ctx, s.svc.srv, snapshotSpec.Name, []byte(s.name)); err != nil {
		return err
	}
	snap.Time = time.Now()
	_, err := s.copyNext(ctx, spool)
	return err
}

// copyNext fetches the next operations of every shard's scan, and reports whether all scans have visited every key.
func (s *Sources) copyNext(ctx context.Context, spool *dump.Spool) (scanned bool, err error) {
	responses, err := s.requestAll(ctx, reqCopy)
	if err != nil {
		return false, err
	}
	scanned = true
	for _, resp := range responses {
		if len(resp) == 0 {
			return false, errMalformed
		}
		if err := eachOps(resp[1:], spool.Add); err != nil {
			return false, err
		}
		scanned = scanned && resp[0] == 1
	}
	return scanned, nil
}
