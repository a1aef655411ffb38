package upstream

import (
	"cmp"
	"context"
	"io"
	"strconv"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

const (
	// numLoaders is the number of goroutines that load shards concurrently, and loaderQueueLen is the number of batches
	// that may be queued for each.
	numLoaders     = 8
	loaderQueueLen = 4
)

// Programs lists the commands of this package that run as sagas.
var Programs = []saga.Command{
	{Spec: &loadShardSpec, Run: runLoadShard, Dynamic: true},
	{Spec: &loadRulesSpec, Run: runLoadRules, Dynamic: true},
}

// loadShardSpec describes ~loadshard <shard> <slots> <patterns> <operations>, which loads keys from a snapshot into a
// shard that had the given number of slots and generation of key patterns when the load began. Because it is a saga, it
// reaches the shard on any node, and the keys are logged and replicated like any other change.
var loadShardSpec = command.Spec{
	Name: "~loadshard", Number: 596, Group: command.GroupServer, Arity: 5,
	Flags: command.Write | command.Internal, Route: command.RouteSaga,
}

func runLoadShard(t *saga.Tx) {
	index, _ := num.ParseInt(t.Args[1])
	planned, _ := num.ParseInt(t.Args[2])
	patterns, _ := num.ParseUint(t.Args[3])
	if _, count := t.Slots().Range(int(index)); count != int(planned) ||
		patterns != t.Slots().KeyPatterns().Generation() {
		loadRepartitioned(t, t.Args[4])
		return
	}
	t.DoAndReply([]saga.Step{importStep(t, int(index), t.Args[4])})
}

func importStep(t *saga.Tx, shard int, ops []byte) saga.Step {
	return saga.Step{Cmd: t.Find("~import"), Args: [][]byte{nil, ops}, Shard: shard}
}

// loadRepartitioned applies the operations that were meant for one shard to the shards that now hold their keys.
func loadRepartitioned(t *saga.Tx, ops []byte) {
	parts, err := keyspace.Partition(ops, t.Slots())
	if err != nil {
		t.Out.Error(reply.Error("ERR " + err.Error()))
		return
	}
	var steps []saga.Step
	for shard, part := range parts {
		if len(part) > 0 {
			steps = append(steps, importStep(t, shard, part))
		}
	}
	t.Do(steps)
	for i := range steps {
		if v, _ := reply.Parse(steps[i].Reply); v.IsError() {
			t.Out.Error(reply.Error(v.Bulk))
			return
		}
	}
	t.Out.OK()
}

// skipFunc reports whether to leave a key out; see rdb.Options.Skip. If it is nil, all keys are read.
type skipFunc func(key []byte) bool

// rdbOptions returns the options for decoding a snapshot into shards with the given slots.
func rdbOptions(
	srv *session.Server, slots *topology.Slots, skip skipFunc, emit func(index int, ops []byte) ([]byte, error),
) rdb.Options {
	return rdb.Options{Config: srv.Shards.Config(), Now: srv.Clock.UnixMilli(), Shards: slots.Shards(),
		Shard: slots.Shard, KeyPatterns: slots.KeyPatterns(), Emit: emit, Skip: skip}
}

// load adds the keys of a snapshot to the cluster, and then selects the database in which the commands after the
// snapshot start.
func load(ctx context.Context, a *applier, in io.Reader, skip skipFunc) error {
	sum, err := loadKeys(ctx, a.job, in, skip, true)
	if err == nil {
		db, _ := strconv.Atoi(sum.Properties["repl-stream-db"])
		err = a.selectDB(int64(max(db, 0)))
	}
	return fatalIfMalformed(err)
}

// loadKeys adds the keys of an RDB file to the cluster. fromSource is true for imported keys, which count toward the
// progress and must fit within maxmemory, and false for the keys that a rollback restores.
func loadKeys(ctx context.Context, j *job, in io.Reader, skip skipFunc, fromSource bool) (*rdb.Summary, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var queues [numLoaders]chan func() error // all batches of a shard use the same queue, which keeps them in order
	var wg sync.WaitGroup
	for i := range queues {
		queues[i] = make(chan func() error, loaderQueueLen)
		wg.Go(func() {
			for send := range queues[i] {
				if err := send(); err != nil {
					cancel(err)
				}
			}
		})
	}
	slots := j.Server.Topology.Load().Slots
	opts := rdbOptions(j.Server, slots, skip, func(index int, ops []byte) ([]byte, error) {
		queues[index%numLoaders] <- func() error { return sendOps(ctx, j, slots, index, ops, fromSource) }
		return make([]byte, 0, len(ops)+len(ops)/8), context.Cause(ctx)
	})
	if fromSource {
		opts.Progress = func(keys int) { j.updateStatus(func(s *Status) { s.Keys += int64(keys) }) }
	}
	sum, err := rdb.Read(in, opts)
	for _, q := range queues {
		close(q)
	}
	wg.Wait()
	return sum, cmp.Or(context.Cause(ctx), err)
}

// rangeHasHeadroom reports whether all shards that now have the slots [first, first+count) are below maxmemory.
func rangeHasHeadroom(srv *session.Server, first, count int) bool {
	topo := srv.Topology.Load()
	for next := first; next < first+count; {
		shard := topo.Shard(uint16(next))
		if !srv.Admission.HasHeadroom(shard) {
			return false
		}
		start, n := topo.Range(shard)
		next = start + n
	}
	return true
}

// sendOps applies operations to one of the shards in slots, or to its parts if it has been split since. If mustFit is
// set, it fails if there is no room for them.
func sendOps(ctx context.Context, j *job, slots *topology.Slots, index int, ops []byte, mustFit bool) error {
	if err := j.awaitActive(ctx); err != nil {
		return err
	}
	srv := j.Server
	first, count := slots.Range(index)
	if mustFit && !j.hasRoom(first, count) {
		return errOutOfMemory
	}
	if errReply := srv.Admission.CheckImported(command.Write); errReply != "" {
		return classifyError(errReply)
	}
	patterns := num.AppendInt(nil, int64(slots.KeyPatterns().Generation()))
	if err := srv.RunProgram(j.Importer.ctx, loadShardSpec.Name, num.AppendInt(nil, int64(index)),
		num.AppendInt(nil, int64(count)), patterns, ops); err != nil {
		return classifyError(err)
	}
	return awaitLog(ctx, srv)
}

// awaitLog waits for the disk and the replicas after a program has written, as a client's write would.
func awaitLog(ctx context.Context, srv *session.Server) error {
	log := srv.Log
	if log == nil {
		return nil
	}
	last := log.Last()
	log.Flush()
	return waitUntil(ctx, func() bool { return log.Committed() >= last })
}
