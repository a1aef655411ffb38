package importer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/rdb"
)

const (
	// loaders is how many shards take keys at the same time, and loaderQueue how many batches may wait for each.
	loaders     = 8
	loaderQueue = 4
)

// Programs are the commands of this package that run as sagas.
var Programs = []saga.Command{{Row: &bringRow, Run: bring, Computes: true}}

// ~bring <shard> <operations> gives a shard keys of a snapshot. As a saga it finds the shard wherever that is, and the keys reach
// the log and the copies as any change does.
var bringRow = command.Row{
	Name: "~bring", Number: 596, Group: command.GroupServer, Arity: 3,
	Flags: command.Write | command.Internal, Route: command.RouteSaga,
}

func bring(t *saga.Tx) {
	index, _ := num.ParseInt(t.Args[1])
	t.Into([]saga.Step{{Cmd: t.Find("~import"), Args: t.Args[1:], Shard: int(index)}})
}

// rdbOptions returns how snapshots are read for this cluster.
func rdbOptions(srv *session.Server, take func(index int, ops []byte) ([]byte, error)) rdb.Options {
	env := srv.Env
	return rdb.Options{Config: env.Config.Load(), Now: time.Now().UnixMilli(), Shards: len(env.Shards), Shard: env.Slots.Shard, Take: take}
}

// load adds the keys of a snapshot to the cluster and, with functions, its libraries. It selects the database in which the
// commands behind the snapshot begin.
func load(ctx context.Context, to *applier, in io.Reader, functions bool) (*rdb.Summary, error) {
	sum, err := loadKeys(ctx, to.job, in)
	if errors.As(err, new(*rdb.Error)) && !errors.As(err, &broken{}) {
		return nil, fatal{err}
	}
	if err == nil && functions && len(sum.Libraries) > 0 {
		err = to.do("FUNCTION", []byte("RESTORE"), rdb.LibrariesPayload(sum.Libraries), []byte("REPLACE"))
	}
	if err == nil {
		db, _ := strconv.Atoi(sum.Properties["repl-stream-db"])
		err = to.do("SELECT", num.AppendInt(nil, int64(max(db, 0))))
	}
	return sum, err
}

func loadKeys(ctx context.Context, j *job, in io.Reader) (*rdb.Summary, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var queues [loaders]chan func() error // each shard's batches go through one, in their order
	var all sync.WaitGroup
	for i := range queues {
		queues[i] = make(chan func() error, loaderQueue)
		all.Go(func() {
			for give := range queues[i] {
				if err := give(); err != nil {
					fail(err)
				}
			}
		})
	}
	o := rdbOptions(j.Server, func(index int, ops []byte) ([]byte, error) {
		queues[index%loaders] <- func() error { return give(ctx, j, index, ops) }
		return make([]byte, 0, len(ops)+len(ops)/8), context.Cause(ctx)
	})
	o.Progress = func(keys int) { j.note(func(s *Status) { s.Keys += int64(keys) }) }
	sum, err := rdb.Read(in, o)
	for _, q := range queues {
		close(q)
	}
	all.Wait()
	return sum, cmp.Or(context.Cause(ctx), err)
}

var errNoRoom = fatal{errors.New("the keys do not fit into maxmemory: raise it, or add nodes, and import again")}

// give gives a shard operations.
func give(ctx context.Context, j *job, index int, ops []byte) error {
	if err := j.wanted(ctx); err != nil {
		return err
	}
	srv := j.Server
	if owner := srv.Env.Shards[index].Owner(); owner == 0 && srv.Scarce(command.DenyOOM) != "" || owner != 0 && !session.HasRoom(srv, owner) {
		return errNoRoom
	}
	if why := srv.Scarce(command.Write); why != "" {
		return judge(why)
	}
	if err := session.Do(j.Importer.ctx, srv, bringRow.Name, num.AppendInt(nil, int64(index)), ops); err != nil {
		return judge(err)
	}
	log := srv.Env.Log
	if log == nil {
		return nil
	}
	last := log.Last() // as a client's reply would, the next batch waits for the disk and the copies
	log.Pass()
	return until(ctx, func() bool { return log.Safe() >= last })
}
