package upstream

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/snapshot"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// The commands in an AOF must see only the data of the server that wrote them. FLUSHALL is the obvious case, but any
// command can name a key that has since moved to another master of a Redis Cluster, and the old master's AOF then ends
// by deleting it. If an upload comes from several servers, each AOF is therefore replayed by itself in the empty
// cluster, and the result is set aside as a snapshot. The snapshots of all servers are then loaded together.

// fileImport is the import of one upload.
type fileImport struct {
	*job
	applier *applier
	staged  *stagedData
	servers []*serverFiles
	overlap slotOverlap
	notes   []string // for Status.Note
}

// replaceFromUpload parses the upload twice: first to verify it while it is copied to a temporary file, and then to
// load it from that file.
func (j *job) replaceFromUpload() (err error) {
	f := &fileImport{job: j}
	if f.applier, err = newApplier(j, "files:0"); err != nil {
		return err
	}
	defer f.applier.close()
	if f.staged, err = newStagedData(j); err != nil {
		return err
	}
	defer f.staged.close()
	if err := f.verify(); err != nil {
		return err
	}
	return j.replaceData(j.ctx, []*stagedData{f.staged}, f.load)
}

// verify receives and decodes the whole upload.
func (f *fileImport) verify() (err error) {
	in := bufio.NewReaderSize(f.staged.record(f.upload), maxFileList)
	if f.servers, err = readFileList(in); err != nil {
		return err
	}
	if len(f.servers) == 0 {
		return errors.New("the list of files is empty")
	}
	var final []sourceLibraries // the libraries that no command can change
	for _, s := range f.servers {
		if err := f.verifyServer(s, in); err != nil {
			return err
		}
		if !s.hasCommands {
			final = append(final, s.libraries...)
		}
	}
	if _, err := in.ReadByte(); err != io.EOF {
		return cmp.Or(err, errors.New("the upload is longer than its files"))
	}
	return checkFilesAgree(final)
}

func (f *fileImport) verifyServer(s *serverFiles, in io.Reader) error {
	earlier, last := len(f.staged.libraries), s.files[len(s.files)-1].Name
	r := serverReader{
		applier: f.applier,
		readRDB: func(name string, in io.Reader) (*rdb.Summary, error) {
			return f.staged.verify(name, in, rdbHooks{slotImport: s.migrations.beginImport})
		},
		filter: func(args [][]byte) (bool, error) {
			if isStep, err := s.migrations.record(args); isStep {
				return true, err
			}
			f.noteReplay(args[0])
			return f.applier.checkAllowed(args)
		},
		apply: func(*batch) error { return nil },
	}
	switch err := r.read(s.files, in); {
	case err != nil:
		return err
	case r.empty != "":
		return fmt.Errorf("%s is neither an RDB file nor an AOF with a complete write", r.empty)
	case r.snapshots+r.writes == 0:
		return fmt.Errorf("the files up to %s contain neither a snapshot nor a complete write", last)
	case len(s.migrations.importing) > 0:
		return fmt.Errorf("%s: %w", last, rdb.ErrSlotMigration)
	}
	if r.truncated {
		f.notes = append(f.notes, last+" ends with an incomplete command or transaction, which was skipped.")
	}
	if r.snapshots == 0 && len(f.servers) > 1 {
		f.notes = append(f.notes, last+" was read as the AOF of a separate server that started without data.")
	}
	s.hasCommands, s.libraries = r.writes > 0, slices.Clone(f.staged.libraries[earlier:])
	return checkFilesAgree(s.libraries)
}

// checkFilesAgree returns an error if the function libraries of different files conflict.
func checkFilesAgree(libraries []sourceLibraries) error {
	if _, conflict := mergeLibraries(libraries); conflict != "" {
		return fmt.Errorf("the files conflict, because %s; make the servers agree and save them again", conflict)
	}
	return nil
}

// load loads the verified upload into the empty cluster.
func (f *fileImport) load() (err error) {
	if len(f.servers) == 1 {
		err = f.loadAlone(f.servers[0])
	} else {
		err = f.merge()
	}
	f.updateStatus(func(s *Status) { s.Warning, s.Note = f.overlap.warning, strings.Join(f.notes, " ") })
	return err
}

// merge loads the union of the data of several servers.
func (f *fileImport) merge() error {
	var libraries []sourceLibraries
	replayed := map[*serverFiles]*snapshot.Snapshot{}
	defer func() {
		for _, snap := range replayed {
			snap.Close()
		}
	}()
	for _, s := range f.servers {
		if s.hasCommands {
			snap, err := f.replayAside(s)
			if snap != nil {
				replayed[s] = snap
			}
			if err != nil {
				return err
			}
		}
		libraries = append(libraries, s.libraries...)
	}
	if err := checkFilesAgree(libraries); err != nil {
		return err
	}
	if err := f.applier.installLibraries(libraries); err != nil {
		return err
	}
	for _, s := range f.servers {
		var err error
		f.overlap.server++
		if s.hasCommands {
			err = f.loadSnapshot(f.ctx, replayed[s], rdbHooks{skip: f.overlap.add}, true)
		} else {
			err = f.loadFiles(s, f.overlap.add)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replayAside loads a server's files into the empty cluster, takes a snapshot of the result, and empties the cluster
// again. It replaces s.libraries with those of the result. The caller must close the snapshot, if there is one.
func (f *fileImport) replayAside(s *serverFiles) (*snapshot.Snapshot, error) {
	if err := f.loadAlone(s); err != nil {
		return nil, err
	}
	name := s.files[len(s.files)-1].Name
	snap, err := f.Snapshots.Take(f.ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot take a snapshot of the data in %s: %w", name, err)
	}
	set, err := f.compileLibraries(snap.Libraries)
	s.libraries = []sourceLibraries{{name, set}}
	f.updateStatus(func(s *Status) { s.Keys, s.Applied = 0, 0 }) // The keys are counted when the snapshot is loaded.
	return snap, cmp.Or(err, f.flushAll(nil))
}

// loadAlone loads a server's keys and function libraries into the empty cluster.
func (f *fileImport) loadAlone(s *serverFiles) error {
	if err := f.applier.installLibraries(s.libraries); err != nil {
		return err
	}
	return f.loadFiles(s, s.migrations.isEverTrimmed)
}

// loadFiles loads a server's snapshots and applies its commands. skip is rdb.Options.Skip.
func (f *fileImport) loadFiles(s *serverFiles, skip func(key []byte) bool) error {
	a := f.applier
	r := serverReader{
		applier: a,
		readRDB: func(_ string, in io.Reader) (*rdb.Summary, error) {
			return load(f.ctx, a, in, rdbHooks{skip: skip, slotImport: func(string) {}})
		},
		filter: s.migrations.newFilter(f.Server.Table),
		apply: func(b *batch) error {
			if err := f.awaitActive(f.ctx); err != nil {
				return err
			}
			if err := f.confirmKeyCount(); err != nil { // It can tell only until the first command is applied.
				return err
			}
			return a.apply(b, boundary{}, b.ends[len(b.ends)-1])
		},
	}
	return r.read(s.files, io.NewSectionReader(f.staged.file, s.offset, math.MaxInt64-s.offset))
}

// slotOverlap detects servers that have keys in the same slot. A file does not record which slots its master owned, so
// an overlap is the only sign of keys that the clients of a Redis Cluster could not read.
type slotOverlap struct {
	server  int             // the number of the current server, starting at 1
	first   [slot.Count]int // for each slot, the first server with a key in it
	warning string
}

// add records a key of the current server. It serves as rdb.Options.Skip, and never skips the key.
func (o *slotOverlap) add(key []byte) (skip bool) {
	n := slot.Of(key)
	if o.first[n] = cmp.Or(o.first[n], o.server); o.first[n] != o.server && o.warning == "" {
		o.warning = fmt.Sprintf("Several files have keys in the same slot, such as slot %d. If they come from a Redis "+
			"Cluster, its clients may have been unable to read some of those keys; a live import leaves them out.", n)
	}
	return false
}
