package saga

import (
	"slices"
	"strconv"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/generic"
)

const (
	// maxDeclaredKeys limits how many keys a script may declare if they are to be fetched before it runs.
	maxDeclaredKeys = 16
	// MaxWorkspaceValue is the approximate size limit of a value that is fetched, in bytes.
	MaxWorkspaceValue = 16 << 10
	// maxKeysPerFetch limits the keys of one round, and with that the size of its responses.
	maxKeysPerFetch = 1024
	// A workspace is full once it has maxWorkspaceKeys keys, or maxFetchedBytes of their names and values.
	maxWorkspaceKeys = 1 << 14
	maxFetchedBytes  = 16 << 20
)

// scriptMemory holds the keys that a script with a workspace has fetched, and the steps that it sends to the shards. It
// belongs to the coordinator, because the final round needs the steps after the workspace has been closed. Each run
// overwrites those of the previous one. Coordinator.Memory counts it, so that the owner of a coordinator can limit what
// it keeps.
type scriptMemory struct {
	writes pendingWrites

	keys      keyNames // the keys that have been fetched, followed by those that are wanted
	nameBytes int
	images    reply.Writer // the replies of ~image, from which the workspace is filled again after a rehearsal
	offsets   []int        // the offset in images of each key that has been fetched

	// The remaining fields are for run.fetch.
	steps []Step
	args  [][]byte
}

// size returns the approximate size of the buffers in bytes.
func (m *scriptMemory) size() int {
	const indexBytes = 40 // an offset and an entry of keyNames.index
	return (cap(m.steps)+cap(m.writes.steps))*stepBytes + cap(m.args)*argbuf.SliceBytes + cap(m.images.Buf) +
		cap(m.keys.list)*(argbuf.SliceBytes+indexBytes) + m.nameBytes + m.writes.args.Memory() +
		cap(m.writes.replies.Buf)
}

func (m *scriptMemory) isFull() bool {
	return len(m.keys.list) >= maxWorkspaceKeys || m.nameBytes+len(m.images.Buf) >= maxFetchedBytes
}

func (m *scriptMemory) forgetKeys() {
	m.keys.reset()
	m.nameBytes, m.offsets, m.images = 0, m.offsets[:0], reply.Writer{Proto: reply.RESP2, Buf: m.images.Buf[:0]}
}

// want adds a key to the next fetch, unless it is known already. The name must not change during the run.
func (m *scriptMemory) want(name []byte) {
	if !m.keys.contains(name) {
		m.keys.add(name)
		m.nameBytes += len(name)
	}
}

// wantKnownKeys asks for the keys that the run's scripts declare, and for those that a restart has locked.
func (r *run) wantKnownKeys() {
	calls, batch := []Call{r.call}, r.call.Batch
	if batch != nil {
		calls = batch.Calls
	}
	conflicts := 0 // the calls that declare a key of an earlier one
	for i := range calls {
		names, _ := declaredKeys(&calls[i])
		before := len(r.memory.keys.list)
		for _, name := range names {
			r.memory.want(name)
		}
		if len(r.memory.keys.list)-before < len(names) {
			conflicts++
		}
		if first := calls[i].FirstKey; first != nil && r.tx.Mode().Local(first) { // This costs no round trip.
			r.memory.want(first)
		}
	}
	r.independent = batch != nil && !batch.Hot && conflicts < len(calls)/2
	for name, db := range r.used.all {
		if db == r.call.DB && !r.memory.isFull() {
			r.memory.want(name)
		}
	}
}

// declaredKeys returns the keys that a script declares, unless their number is invalid or above maxDeclaredKeys.
func declaredKeys(call *Call) (names [][]byte, ok bool) {
	n, ok := num.ParseInt(call.Args[2])
	if rest := call.Args[3:]; ok && n >= 0 && n <= int64(min(len(rest), maxDeclaredKeys)) {
		return rest[:n], true
	}
	return nil, false
}

// fetchWantedKeys locks the wanted keys and fetches their values. It stops early if those fill the workspace.
func (r *run) fetchWantedKeys() {
	m := r.memory
	for names := range slices.Chunk(m.keys.list[len(m.offsets):], maxKeysPerFetch) {
		if len(m.images.Buf) < maxFetchedBytes {
			r.fetch(names)
		}
	}
}

// maxImageBytes is MaxWorkspaceValue as an argument. It is never modified.
var maxImageBytes = strconv.AppendInt(nil, MaxWorkspaceValue, 10)

func (r *run) fetch(names [][]byte) {
	m, image := r.memory, r.tx.Find("~image")
	m.steps, m.args = slices.Grow(m.steps[:0], len(names)), slices.Grow(m.args[:0], 3*len(names))
	for _, name := range names {
		m.args = append(m.args, nil, name, maxImageBytes)
		m.steps = append(m.steps, Step{Cmd: image, Args: slices.Clip(m.args[len(m.args)-3:]), Key: 1})
	}
	r.steps, r.dest, r.loading = m.steps, &m.images, true
	r.await()
	r.loading = false
	for i := range m.steps {
		m.offsets = append(m.offsets, m.steps[i].from)
	}
}

// copyFetchedKeys puts the fetched keys into the workspace, skipping those that it already has. Large keys are marked
// as shard-only instead. So are keys that have expired by the call's time, because a shard may ignore that time.
func (r *run) copyFetchedKeys() {
	t, m := &r.tx, r.memory
	if len(m.offsets) == 0 {
		return
	}
	ws := r.ensureWorkspace()
	journalLen, changes := ws.journal.Len(), ws.engine.Changes
	for ; ws.copied < len(m.offsets); ws.copied++ {
		name := m.keys.list[ws.copied]
		switch v, _ := reply.Parse(m.images.Buf[m.offsets[ws.copied]:]); {
		case v.Null():
			ws.keys.add(name)
		case v.Kind == ':', hasExpired(v.Bulk, t.chooseTime()):
			ws.shardOnly.add(name)
		default:
			ws.put(t, name, v.Bulk)
		}
	}
	// Copying keys must not count as a change by the script; see effectiveWrites.
	ws.baseJournalLen += ws.journal.Len() - journalLen
	ws.baseChanges += ws.engine.Changes - changes
}

// hasExpired reports whether the key in a reply of ~image expires by the given time, in Unix milliseconds.
func hasExpired(image []byte, at int64) bool {
	expiry := generic.ImageExpiry(image)
	return expiry != 0 && expiry <= at
}
