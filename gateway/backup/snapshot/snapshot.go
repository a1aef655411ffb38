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
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// Programs lists this package's multi-shard commands.
var Programs = []saga.Command{{Spec: &snapshotSpec, Run: takeCut}}

// snapshotSpec describes ~snapshot <name>, which takes the cut. It replies with OK or an error.
var snapshotSpec = command.Spec{
	Name: "~snapshot", Number: 592, Group: command.GroupServer, Arity: 2,
	Flags: command.ReadOnly | command.Internal, Route: command.RouteBroadcast,
}

// takeCut implements ~snapshot. It runs ~keycount only for its lock on all keys of a shard, and then ~snapshotpoint,
// which ends the shard's scan.
func takeCut(t *saga.Tx) {
	runOnAllShards := func(name string, args [][]byte) []saga.Step {
		steps := make([]saga.Step, t.Shards())
		for i := range steps {
			steps[i] = saga.Step{Cmd: t.Find(name), Args: args, Shard: i}
		}
		t.Do(steps)
		return steps
	}
	// Acquire all locks first, because no scan may end until every lock is held.
	runOnAllShards("~keycount", t.Args[:1])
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
	// maxAttempts limits the attempts while the shard layout is unchanged, for example because a node is unresponsive.
	// It is enough to outlast a failover.
	maxAttempts = 8
	// maxAttemptsWhileMoving limits the attempts while shards are being moved. It is higher because a drain
	// consists of many moves, each of which invalidates the attempt in progress.
	maxAttemptsWhileMoving = 64
	// retryDelay is the pause between two attempts.
	retryDelay = 500 * time.Millisecond
)

// UnavailableError reports that a snapshot failed because of the cluster's state rather than this node's disk. For
// example, a shard moved or a node did not respond.
type UnavailableError struct{ Cause error }

func (e UnavailableError) Error() string { return e.Cause.Error() }
func (e UnavailableError) Unwrap() error { return e.Cause }

// Take returns a snapshot of the whole cluster. It starts over if a shard moves, splits or fails over meanwhile.
func (svc *Service) Take(ctx context.Context) (*Snapshot, error) {
	svc.taking.Add(1)
	defer svc.taking.Add(-1)
	snap, sources, err := svc.retry(ctx, reqSnapshot)
	if err == nil {
		sources.Close()
	}
	return snap, err
}

// IsTaking reports whether Take is running, which makes balancing wait. TakeAndFollow does not count, because a delayed
// move would still end its change stream, and the snapshots that follow would delay every further move.
func (svc *Service) IsTaking() bool { return svc.taking.Load() > 0 }

// TakeAndFollow returns a snapshot of the whole cluster, along with the sources from which to read all changes after
// the cut. The caller must close the sources.
func (svc *Service) TakeAndFollow(ctx context.Context) (*Snapshot, *Sources, error) {
	return svc.retry(ctx, reqStream)
}

// retry makes attempts at a snapshot until one succeeds, fails with an error other than UnavailableError, or reaches a
// limit. The begin request is reqSnapshot or reqStream.
func (svc *Service) retry(ctx context.Context, begin request) (*Snapshot, *Sources, error) {
	for attempts, sameLayout := 1, 0; ; attempts++ {
		layout := svc.node.Topology.Load().LayoutVersion()
		snap, sources, err := svc.attempt(ctx, begin)
		if !errors.As(err, new(UnavailableError)) {
			return snap, sources, err
		}
		select {
		case <-ctx.Done():
			return nil, nil, context.Cause(ctx)
		case <-time.After(retryDelay):
		}
		if svc.node.Topology.Load().LayoutVersion() == layout {
			sameLayout++
		}
		if sameLayout == maxAttempts || attempts == maxAttemptsWhileMoving {
			return nil, nil, err
		}
	}
}

// attempt makes one attempt at a snapshot.
func (svc *Service) attempt(ctx context.Context, begin request) (*Snapshot, *Sources, error) {
	topo := svc.node.Topology.Load()
	s := &Sources{svc: svc, name: newName(), topo: topo, nodes: append(svc.node.Peers.Peers(), topo.Self)}
	if begin == reqSnapshot { // Skip nodes without shards. They only contribute pub/sub messages to the change feeds.
		s.nodes = slices.DeleteFunc(s.nodes, func(n topology.MemberNumber) bool {
			owns := func(a topology.Assignment) bool { return a.Primary == n }
			return n != topo.Self && !slices.ContainsFunc(topo.Assignments, owns)
		})
	}
	keys, err := dump.NewSpool(svc.node.Disk, svc.node.Settings.Value("dir"), topo.Slots)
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

// readCutState fills in a snapshot's change counter and function libraries after the cut.
//
// Libraries change through the catalog, not under the shards' locks, so nodes may have seen different versions at the
// cut. The newest version is the right choice. Its functions may have written keys that are in the snapshot, and no
// write can complete between that version's arrival and the release of the locks.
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

// copyAll collects the operations of all scans until they have visited every key. It then takes the cut, and collects
// the changes that were made up to the cut.
func (s *Sources) copyAll(ctx context.Context, snap *Snapshot) error {
	spool := snap.Keys
	for {
		prevSize := spool.Size()
		scanned, err := s.copyNext(ctx, spool)
		if err != nil {
			return err
		}
		if scanned {
			break
		}
		if spool.Size()-prevSize < scanChunk/2 {
			time.Sleep(idleScanDelay)
		}
	}
	if err := s.svc.node.RunProgram(ctx, snapshotSpec.Name, []byte(s.name)); err != nil {
		return err
	}
	snap.Time = s.svc.node.Clock.Now()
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
