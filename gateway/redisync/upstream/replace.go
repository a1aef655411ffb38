package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// dataSource delivers the data of one attempt.
type dataSource interface {
	// receive copies all of the data to temporary files and decodes it, without changing the cluster.
	receive() ([]*stagedData, error)
	// load adds the received data to the empty cluster.
	load() error
	// close frees what the source holds. The attempt's context must be done.
	close()
}

// replacement carries out the steps with which one attempt replaces the cluster's data. Package phases decides their
// order.
type replacement struct {
	job      *job
	ctx      context.Context // cancelled when the attempt ends
	cancel   context.CancelCauseFunc
	source   dataSource
	sizes    catalog.SlotSizes  // of the received data
	indexes  indexSet           // likewise
	previous *snapshot.Snapshot // the existing data, for as long as a rollback may need it
}

func newReplacement(j *job) *replacement {
	r := &replacement{job: j}
	r.ctx, r.cancel = context.WithCancelCause(j.ctx)
	if j.upload != nil {
		r.source = &uploadSource{job: j}
	} else {
		r.source = &attempt{job: j, ctx: r.ctx, cancel: r.cancel}
	}
	return r
}

func (r *replacement) receive() error {
	parts, err := r.source.receive()
	if err != nil {
		return err
	}
	if err := r.checkRoom(parts); err != nil {
		return err
	}
	for _, p := range parts {
		r.indexes.add(p.indexes)
	}
	r.job.reportStaged(parts)
	return nil
}

func (r *replacement) preserve() (err error) {
	j := r.job
	// Clients cannot write by now, so this point undoes the import without any loss.
	if err := j.Backups.TakePoint(r.ctx); err != nil {
		j.Log.Warn("the newest writes that the import replaces are in no restore point", "error", err)
	}
	j.updateStatus(func(s *Status) { s.UndoPoint = j.Backups.RestorePoint() })
	if r.previous, err = j.Snapshots.Take(r.ctx); err != nil {
		return fmt.Errorf("cannot take a snapshot of the existing data before replacing it: %w", err)
	}
	return nil
}

// load deletes all keys, indexes and function libraries, and then loads the received ones.
func (r *replacement) load() error {
	j := r.job
	j.updateStatus(func(s *Status) {
		*s = Status{
			Source: s.Source, Syncs: s.Syncs + 1, Resumes: s.Resumes, Skipped: s.Skipped, UndoPoint: s.UndoPoint,
			IndexWarnings: s.IndexWarnings,
		}
	})
	losses := lossMarker(j.Server)
	if err := j.flushAll(nil); err != nil {
		return err
	}
	if err := j.setIndexes(r.indexes); err != nil {
		return err
	}
	if j.upload != nil {
		r.place()
	}
	if err := r.source.load(); err != nil {
		return err
	}
	if err := j.confirmKeyCount(); err != nil {
		if lossMarker(j.Server) != losses {
			return errDataLost
		}
		return err
	}
	r.dropPrevious()
	return nil
}

func (r *replacement) rollBack() error {
	j := r.job
	if err := j.restore(r.previous); err != nil {
		j.Log.Error("import failed and the previous data could not be restored", "error", err)
		return err
	}
	j.Log.Warn("import failed; previous data restored", "source", j.record.Address())
	return nil
}

func (r *replacement) close() {
	r.cancel(phases.ErrStopped)
	r.source.close()
	r.dropPrevious()
}

func (r *replacement) dropPrevious() {
	if r.previous != nil {
		r.previous.Close()
		r.previous = nil
	}
}

// stagedData is replacement data in a temporary file.
type stagedData struct {
	job       *job
	file      vfs.Handle
	keys      int
	sizes     catalog.SlotSizes // a low estimate
	modules   []string          // Redis modules whose auxiliary (non-key) data is skipped
	libraries []sourceLibraries // of each snapshot
	indexes   indexSet

	moduleStrings map[string]rdb.ModuleStrings // of the last snapshot
	indexWarnings []string
}

func newStagedData(j *job) (*stagedData, error) {
	file, err := j.Snapshots.TempFile()
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary file for the imported data: %w", err)
	}
	return &stagedData{job: j, file: file}, nil
}

func (s *stagedData) close() { s.file.Close() }

// record returns a reader that reads from in and copies the data to the temporary file.
func (s *stagedData) record(in io.Reader) io.Reader { return io.TeeReader(in, s.file) }

// replay returns a reader of the recorded data.
func (s *stagedData) replay() io.Reader { return io.NewSectionReader(s.file, 0, math.MaxInt64) }

var errPartialSnapshot = fatalError{errors.New("the snapshot covers only some slots, so it cannot replace all keys; " +
	"add its keys with `troupe restore --merge FILE`")}

// verify decodes a whole RDB file and discards the keys. origin names its master or file.
func (s *stagedData) verify(origin string, in io.Reader, skip skipFunc) (*rdb.Summary, error) {
	srv := s.job.Server
	slots := srv.Topology.Load().Slots
	opts := rdbOptions(srv, slots, skip, func(_ int, ops []byte) ([]byte, error) { return ops, nil })
	opts.Strict, opts.MaxValue = true, opts.Config.MaxMemory
	opts.Progress = func(keys int) { s.job.updateStatus(func(st *Status) { st.Verified += int64(keys) }) }
	sum, err := rdb.Read(in, opts)
	if err != nil {
		return nil, fatalIfMalformed(err)
	}
	if dump.PartialSlots(sum) != nil {
		return nil, errPartialSnapshot
	}
	if err := s.indexes.addTable(sum.Definitions); err != nil {
		return nil, fatalError{err}
	}
	s.keys += sum.Keys
	s.modules, s.moduleStrings = append(s.modules, sum.SkippedModules...), sum.ModuleStrings
	set, err := s.job.compileLibraries(sum.Libraries)
	if err != nil {
		return nil, err
	}
	s.libraries = append(s.libraries, sourceLibraries{origin, set})
	addSizes(&s.sizes, slots, sum.Memory)
	return sum, nil
}

// reportStaged reports what has been verified, and what will be skipped.
func (j *job) reportStaged(parts []*stagedData) {
	var keys int
	var skipped, warnings []string
	for _, p := range parts {
		keys, warnings = keys+p.keys, append(warnings, p.indexWarnings...)
		for _, module := range p.modules {
			skipped = append(skipped, describeSkippedModule(module))
		}
	}
	if len(skipped) > 0 {
		j.Log.Warn("module data outside of keys is not imported", "skipped", joinDistinct(skipped))
	}
	j.updateStatus(func(s *Status) { s.Skipped, s.IndexWarnings = joinDistinct(skipped), nil })
	j.updateIndexWarnings(nil, warnings)
	j.Log.Info("import data verified", "source", j.record.Address(), "keys", keys)
}

func describeSkippedModule(name string) string {
	if name == rdb.DictionaryModuleData {
		return "Dictionaries cannot be read from a file that Redis has written. Create them again with FT.DICTADD, " +
			"or import from the running server."
	}
	if name == rdb.SearchModuleData {
		return rdb.SearchModuleAdvice
	}
	return "Data that a module keeps outside of keys is not imported: " + name + "."
}

// confirmKeyCount fails unless the cluster holds as many keys as were loaded. The cluster holds fewer if the source
// contains duplicate keys, whether in one file or in different files, because one value then overwrites the other.
func (j *job) confirmKeyCount() error {
	loaded := j.currentStatus()
	if loaded.Source.WithoutPSYNC { // SCAN may return a key twice.
		return nil
	}
	conn, err := j.Connect(j.Server.UpstreamOpener("import:0"))
	if err != nil {
		return err
	}
	defer conn.Close()
	var requests [][]request
	for db := range keyspace.Databases {
		requests = append(requests, []request{{"SELECT", strconv.Itoa(db)}, {"DBSIZE"}})
	}
	replies, err := (&checkConn{conn: client.NewConn(conn), name: "this cluster"}).doGroups(requests)
	if err != nil {
		return err
	}
	var keys int64
	for _, r := range replies {
		keys += replyInt(r[1])
	}
	if keys != loaded.Keys {
		return fatalError{fmt.Errorf("the source's servers or files overlap: they have %d keys, of which only "+
			"%d are distinct. Each key may appear once, so if the files are backups of the same data, pass just one",
			loaded.Keys, keys)}
	}
	return nil
}

// flushAll deletes all keys and function libraries, and then loads the given libraries.
func (j *job) flushAll(libraries []string) error {
	a, err := newApplier(j, "import:0")
	if err != nil {
		return err
	}
	defer a.close()
	return cmp.Or(a.do("FLUSHALL", []byte("SYNC")), a.setLibraries(libraries))
}

// restore restores the cluster's previous data. It uses the node's context, because it must also run after the job has
// been stopped.
func (j *job) restore(previous *snapshot.Snapshot) error {
	ctx := j.Importer.ctx
	// The state is already loading. Publishing it again proves that the import has not ended, so no client is writing.
	if err := j.publish(ctx, admission.UpstreamLoading); err != nil {
		return err
	}
	if err := j.flushAll(previous.Libraries); err != nil {
		return err
	}
	if err := j.loadSnapshot(ctx, previous); err != nil {
		return err
	}
	indexes := indexSet{}
	if err := indexes.addTable(previous.Definitions); err != nil {
		return err
	}
	return j.setIndexes(indexes)
}

// loadSnapshot is loadKeys for a snapshot that was taken of this cluster. It skips the maxmemory check, because the
// data of a full cache slightly exceeds maxmemory.
func (j *job) loadSnapshot(ctx context.Context, snap *snapshot.Snapshot) error {
	in, out := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		_, err := snap.WriteRDB(ctx, out, snapshot.WriteOptions{})
		out.CloseWithError(err)
	}()
	_, err := loadKeys(ctx, j, in, nil, false)
	in.Close()
	<-written
	return err
}

// fatalIfMalformed marks an error as fatal if it was caused by malformed input rather than by a connection failure.
func fatalIfMalformed(err error) error {
	if errors.As(err, new(*rdb.Error)) && !errors.As(err, &connError{}) {
		return fatalError{err}
	}
	return err
}

// joinDistinct joins sentences, which several masters may have contributed.
func joinDistinct(sentences []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(sentences))), " ")
}
