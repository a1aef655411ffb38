package upstream

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strconv"
	"sync"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

const (
	// numLoaders is the number of goroutines that load shards concurrently, and loaderQueueLen is the number of batches
	// that may be queued for each.
	numLoaders     = 8
	loaderQueueLen = 4
)

// Programs lists the commands of this package that run as sagas.
var Programs = []saga.Command{{Spec: &loadShardSpec, Run: runLoadShard, Dynamic: true}}

// loadShardSpec describes ~loadshard <shard> <operations>, which loads keys from a snapshot into a shard. Because it is
// a saga, it reaches the shard on any node, and the keys are logged and replicated like any other change.
var loadShardSpec = command.Spec{
	Name: "~loadshard", Number: 596, Group: command.GroupServer, Arity: 3,
	Flags: command.Write | command.Internal, Route: command.RouteSaga,
}

func runLoadShard(t *saga.Tx) {
	index, _ := num.ParseInt(t.Args[1])
	t.DoAndReply([]saga.Step{{Cmd: t.Find("~import"), Args: t.Args[1:], Shard: int(index)}})
}

// rdbOptions returns the options for decoding a snapshot for this cluster.
func rdbOptions(srv *session.Server, emit func(index int, ops []byte) ([]byte, error)) rdb.Options {
	env := srv.Env
	slots := env.Topology.Load().Slots
	return rdb.Options{Config: env.Config.Load(), Now: env.Clock.UnixMilli(), Shards: slots.Shards(),
		Shard: slots.Shard, Emit: emit}
}

// load adds the keys of a snapshot to the cluster, and then selects the database in which the commands after the
// snapshot start. skip is rdb.Options.Skip.
func load(ctx context.Context, a *applier, in io.Reader, skip func([]byte) bool) (*rdb.Summary, error) {
	sum, err := loadKeys(ctx, a.job, in, skip, true)
	if err == nil {
		db, _ := strconv.Atoi(sum.Properties["repl-stream-db"])
		err = a.selectDB(int64(max(db, 0)))
	}
	return sum, fatalIfMalformed(err)
}

// loadKeys adds the keys of an RDB file to the cluster. fromSource is true for imported keys, which count toward the
// progress and must fit within maxmemory, and false for the keys that a rollback restores.
func loadKeys(
	ctx context.Context, j *job, in io.Reader, skip func([]byte) bool, fromSource bool,
) (*rdb.Summary, error) {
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
	opts := rdbOptions(j.Server, func(index int, ops []byte) ([]byte, error) {
		queues[index%numLoaders] <- func() error { return sendOps(ctx, j, index, ops, fromSource) }
		return make([]byte, 0, len(ops)+len(ops)/8), context.Cause(ctx)
	})
	opts.Skip = skip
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

var errOutOfMemory = fatalError{
	errors.New("the data does not fit within maxmemory; raise it or add nodes, and import again"),
}

// hasHeadroom reports whether the primary of a shard is below maxmemory. Nodes do not evict during an import.
func hasHeadroom(srv *session.Server, shard int) bool {
	if primary := srv.Env.Shards.Get(shard).RemotePrimary(); primary != 0 {
		return !srv.Admission.PeerFull(primary)
	}
	return srv.Admission.CheckForwarded(command.DenyOOM) == ""
}

// sendOps applies operations to a shard. If mustFit is set, it fails if the shard's primary has reached maxmemory.
func sendOps(ctx context.Context, j *job, index int, ops []byte, mustFit bool) error {
	if err := j.awaitActive(ctx); err != nil {
		return err
	}
	srv := j.Server
	if mustFit && !hasHeadroom(srv, index) {
		return errOutOfMemory
	}
	if errReply := srv.Admission.CheckForwarded(command.Write); errReply != "" {
		return classifyError(errReply)
	}
	if err := session.RunProgram(j.Importer.ctx, srv, loadShardSpec.Name, num.AppendInt(nil, int64(index)),
		ops); err != nil {
		return classifyError(err)
	}
	log := srv.Env.Log
	if log == nil {
		return nil
	}
	last := log.Last() // as with a client's write, wait for the disk and the replicas before continuing
	log.Flush()
	return waitUntil(ctx, func() bool { return log.Committed() >= last })
}
