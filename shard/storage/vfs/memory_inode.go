package vfs

import (
	"io/fs"
	"maps"
	"slices"
	"time"
)

// inode is a file or a directory in a Memory, whose mutex guards it.
type inode struct {
	mode     fs.FileMode
	modified time.Time

	// These fields are for a file.
	contents
	beforeTruncation *contents // the durable contents if an unsynced truncation has removed some of them, or nil
	reserved         int64     // the size up to which space is preallocated

	// These fields are for a directory. Applying unsynced to syncedEntries yields entries.
	entries, syncedEntries entryMap
	unsynced               []func(entryMap)
}

// contents is the data of a file. data[:synced] is durable, except for the spans in failed.
type contents struct {
	data   []byte
	synced int
	failed []span // data whose sync failed
}

// span is the range of bytes [from, to).
type span struct{ from, to int }

type entryMap map[string]*inode

// maxUnsyncedChanges is the number of unsynced changes that a directory remembers. Older ones become durable.
const maxUnsyncedChanges = 1024

// newFile returns a file whose data is durable. It takes ownership of data.
func newFile(perm fs.FileMode, modified time.Time, data []byte) *inode {
	return &inode{mode: perm, modified: modified, contents: contents{data: data, synced: len(data)}}
}

func newDirectory(perm fs.FileMode, modified time.Time) *inode {
	return &inode{mode: perm | fs.ModeDir, modified: modified, entries: entryMap{}, syncedEntries: entryMap{}}
}

// change applies a change to a directory. It becomes durable with the next syncEntries.
func (n *inode) change(apply func(entryMap)) {
	apply(n.entries)
	if n.unsynced = append(n.unsynced, apply); len(n.unsynced) > maxUnsyncedChanges {
		n.unsynced[0](n.syncedEntries)
		n.unsynced = n.unsynced[1:]
	}
}

func (n *inode) link(name string, child *inode) { n.change(func(e entryMap) { e[name] = child }) }

func (n *inode) unlink(name string) { n.change(func(e entryMap) { delete(e, name) }) }

func (n *inode) syncEntries() { n.syncedEntries, n.unsynced = maps.Clone(n.entries), nil }

// collectFiles adds all files below a directory to a set.
func (n *inode) collectFiles(files map[*inode]struct{}) {
	for _, child := range n.entries { // iteration order does not matter
		if child.mode.IsDir() {
			child.collectFiles(files)
		} else {
			files[child] = struct{}{}
		}
	}
}

func (n *inode) size() int64 { return int64(len(n.data)) }

// allocated returns the number of bytes that a file occupies.
func (n *inode) allocated() int64 { return max(n.size(), n.reserved) }

// truncate sets the size of a file. The change becomes durable with the next sync.
func (n *inode) truncate(size int) {
	n.reserved = 0
	if size >= len(n.data) {
		n.data = append(n.data, make([]byte, size-len(n.data))...)
		return
	}
	if size < n.synced && n.beforeTruncation == nil {
		n.beforeTruncation = &contents{n.data[:n.synced], n.synced, n.failed}
	}
	// The capacity is limited so that later writes do not overwrite the data of beforeTruncation.
	n.contents = contents{n.data[:size:size], min(n.synced, size), n.failedBefore(size)}
}

// failedBefore returns the parts of c.failed that lie before the given offset.
func (c *contents) failedBefore(offset int) (failed []span) {
	for _, s := range c.failed {
		if s.from < offset {
			failed = append(failed, span{s.from, min(s.to, offset)})
		}
	}
	return failed
}

// markFailed records that the sync of a file's unsynced data has failed.
func (n *inode) markFailed() {
	from := n.synced
	if len(n.failed) > 0 {
		from = max(from, n.failed[len(n.failed)-1].to)
	}
	if from < len(n.data) {
		n.failed = append(n.failed, span{from, len(n.data)})
	}
}

// durableCopy returns a copy of a file or a directory tree, in which everything is durable.
func (n *inode) durableCopy() *inode {
	if !n.mode.IsDir() {
		return newFile(n.mode, n.modified, slices.Clone(n.data))
	}
	return n.withEntries(n.entries, (*inode).durableCopy)
}

// afterPowerLoss returns what remains of a file or a directory tree after a power loss; see Memory.PowerLoss.
func (n *inode) afterPowerLoss(rnd *random) *inode {
	if !n.mode.IsDir() {
		c := &n.contents
		if n.beforeTruncation != nil && rnd.intn(2) == 0 {
			c = n.beforeTruncation
		}
		return newFile(n.mode, n.modified, c.survivingData(rnd))
	}
	entries := maps.Clone(n.syncedEntries)
	for _, apply := range n.unsynced[:rnd.intn(len(n.unsynced)+1)] {
		apply(entries)
	}
	return n.withEntries(entries, func(child *inode) *inode { return child.afterPowerLoss(rnd) })
}

// withEntries returns a durable directory like n that holds a copy of each of the entries, made in order of name.
func (n *inode) withEntries(entries entryMap, copyOf func(*inode) *inode) *inode {
	dir := newDirectory(n.mode, n.modified)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		dir.entries[name] = copyOf(entries[name])
	}
	dir.syncEntries()
	return dir
}

// survivingData returns a copy of the data that survives a power loss.
func (c *contents) survivingData(rnd *random) []byte {
	data := slices.Clone(c.data[:c.synced+rnd.intn(len(c.data)-c.synced+1)])
	if rnd.intn(2) == 0 {
		zeroSector(data, c.synced, rnd)
	}
	for _, s := range c.failed {
		if rnd.intn(2) == 0 {
			clear(data[min(s.from, len(data)):min(s.to, len(data))])
		}
	}
	return data
}

// zeroSector zeroes a random sector in data[synced:].
func zeroSector(data []byte, synced int, rnd *random) {
	const sector = 512
	first := (synced + sector - 1) / sector
	if n := (len(data)+sector-1)/sector - first; n > 0 {
		from := (first + rnd.intn(n)) * sector
		clear(data[from:min(from+sector, len(data))])
	}
}

// random is a SplitMix64 generator.
type random uint64

func (r *random) intn(n int) int {
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return int((z ^ z>>31) % uint64(n))
}

// fileInfo implements fs.FileInfo with the attributes that an inode had at one time.
type fileInfo struct {
	name     string
	size     int64
	mode     fs.FileMode
	modified time.Time
	file     *inode
}

func (n *inode) info(name string) fs.FileInfo { return fileInfo{name, n.size(), n.mode, n.modified, n} }

func (i fileInfo) Name() string       { return i.name }
func (i fileInfo) Size() int64        { return i.size }
func (i fileInfo) Mode() fs.FileMode  { return i.mode }
func (i fileInfo) ModTime() time.Time { return i.modified }
func (i fileInfo) IsDir() bool        { return i.mode.IsDir() }
func (i fileInfo) Sys() any           { return i.file }
