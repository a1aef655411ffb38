package upstream

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// ErrTrailingBytes is the error for an RDB file that continues after its checksum. An AOF can start with a snapshot,
// and loading only that part would lose the later writes.
var ErrTrailingBytes = errors.New("the file continues after its checksum, so it is damaged or an AOF. " +
	snapshot.AOFAdvice)

// uploadSource is the dataSource of an import from files. It parses the upload twice: first to verify it while it is
// copied to a temporary file, and then to load it from that file.
type uploadSource struct {
	job    *job
	staged *stagedData
}

func (u *uploadSource) receive() (_ []*stagedData, err error) {
	j := u.job
	client := j.uploader.Load()
	if client == nil || client.importID != j.record.ID || !j.uploader.CompareAndSwap(client, nil) {
		return nil, errUploadLost
	}
	context.AfterFunc(client.connected, func() { j.send(j.uploaderLeft) })
	if u.staged, err = newStagedData(j); err != nil {
		return nil, err
	}
	if err := readUpload(u.staged.record(j.upload), func(name string, in io.Reader) (*rdb.Summary, error) {
		return u.staged.verify(name, in, nil)
	}); err != nil {
		return nil, err
	}
	if _, conflict := mergeLibraries(u.staged.libraries); conflict != "" {
		return nil, fmt.Errorf("the files conflict, because %s; make the servers agree and save them again", conflict)
	}
	return []*stagedData{u.staged}, nil
}

func (u *uploadSource) close() {
	if u.staged != nil {
		u.staged.close()
	}
}

func (u *uploadSource) load() error {
	j, staged := u.job, u.staged
	a, err := newApplier(j, "files:0")
	if err != nil {
		return err
	}
	defer a.close()
	if err := a.installLibraries(staged.libraries); err != nil {
		return err
	}
	var overlap slotOverlap
	err = readUpload(staged.replay(), func(_ string, in io.Reader) (*rdb.Summary, error) {
		overlap.server++
		return loadKeys(j.ctx, j, in, overlap.add, true)
	})
	warning := strings.TrimSpace(overlap.warning + " " + fullWarning(j.Server))
	j.updateStatus(func(s *Status) { s.Warning = warning })
	return err
}

// readUpload calls readRDB for each file in an upload. It fails unless each file is exactly one snapshot.
func readUpload(stream io.Reader, readRDB func(name string, in io.Reader) (*rdb.Summary, error)) error {
	in := bufio.NewReaderSize(stream, maxFileList)
	list, err := in.ReadSlice('\n')
	var files []File
	if err == nil {
		err = json.Unmarshal(list, &files)
	}
	if err != nil {
		return fmt.Errorf("cannot read the list of files: %w", err)
	}
	if len(files) == 0 {
		return errors.New("the list of files is empty")
	}
	for _, f := range files {
		sum, err := readRDB(f.Name, io.LimitReader(in, f.Size))
		if err == nil && sum.Bytes != f.Size {
			err = ErrTrailingBytes
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	if _, err := in.ReadByte(); err != io.EOF {
		return cmp.Or(err, errors.New("the upload is longer than its files"))
	}
	return nil
}

// slotOverlap detects servers that have keys in the same slot. A file does not record which slots its master owned, so
// an overlap is the only sign of keys that the clients of a Redis Cluster could not read.
type slotOverlap struct {
	server  int             // the number of the current server, starting at 1
	first   [slot.Count]int // for each slot, the first server with a key in it
	warning string
}

// add records a key of the current server. It is a skipFunc that skips nothing.
func (o *slotOverlap) add(key []byte) (skip bool) {
	n := slot.Of(key)
	if o.first[n] = cmp.Or(o.first[n], o.server); o.first[n] != o.server && o.warning == "" {
		o.warning = fmt.Sprintf("Several files have keys in the same slot, such as slot %d. If they come from a Redis "+
			"Cluster, its clients may have been unable to read some of those keys; a live import leaves them out.", n)
	}
	return false
}
