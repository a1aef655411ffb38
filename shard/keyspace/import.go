package keyspace

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/txn"
)

// Import applies the operations produced by a SnapshotScan or a Recorder. To build a full copy, the target keyspace
// must start out empty and have the same slots and seed as the source. An Import's changes are reported to journals and
// observers like any others.
//
// The operations come from the network and are not trusted: memory is allocated only for data that has been received
// and for the zeros of a byte value, and an announced length reserves only addresses. After an error caused by
// malformed operations, the keyspace must not be used.
type Import struct {
	ks      *Keyspace
	makers  *Makers
	in      opReader
	current openValue
	puts    []pendingPut // see put
	keys    int
	// sinceCollect is the number of bytes applied since dropped slots were last freed.
	sinceCollect int
	// committing is set while the changes of a prepared transaction are being applied, and inStaged while staged
	// changes are.
	committing, inStaged bool
	archived             *archivedInput // nil except after NewArchiveImport
}

// openValue is the value selected by the last opOpen. Operations on elements and byte ranges apply to it.
type openValue struct {
	key   Key // owns the memory of its name, which the next open value reuses
	table NamedObject
	list  ListObject
	bytes bool // It is a byte value.
	valid bool
}

const (
	// maxText limits the length of a string that arrives in pieces, and with it the pieces' offsets. It is above
	// Redis's own limit.
	maxText = 1 << 30
	// importCollect is the number of garbage elements that each call of Apply frees.
	importCollect = 2000
	// collectDroppedBytes is how many bytes of operations are applied for each batch of dropped keys that is freed. A
	// batch per call would stall a replica after a split, and with it the writes on its primary.
	collectDroppedBytes = 16 << 10
)

var (
	errMalformed = errors.New("keyspace: malformed operations")
	errShardFull = errors.New("keyspace: data exceeds the capacity of a shard")
)

// NewImport starts an import into ks.
func NewImport(ks *Keyspace, makers *Makers) *Import { return &Import{ks: ks, makers: makers} }

// Keys returns the number of keys imported. A key that is written again counts again.
func (imp *Import) Keys() int { return imp.keys }

// Apply applies a sequence of operations.
func (imp *Import) Apply(ops []byte) error {
	imp.in = opReader{rest: ops}
	for len(imp.in.rest) > 0 {
		op := imp.in.byte()
		applied := imp.applyOp(op)
		if imp.exceedsMemoryLimit() {
			return ErrMemoryLimit
		}
		if !applied || imp.in.failed {
			if op == opCount && imp.current.valid && !imp.in.failed {
				return fmt.Errorf("%w: %q has a duplicate element", errMalformed, imp.current.key.Name)
			}
			return fmt.Errorf("%w: operation %d", errMalformed, op)
		}
		if imp.ks.Arena.Exhausted() {
			return errShardFull
		}
	}
	imp.in.rest = nil // Even an empty slice would keep the memory of ops alive.
	imp.ks.collectDeleted(importCollect)
	if imp.sinceCollect += len(ops); imp.sinceCollect >= collectDroppedBytes {
		imp.sinceCollect = 0
		imp.ks.collectDropped(importCollect)
	}
	return nil
}

// Finish ends the import. Call it after all operations have been applied.
func (imp *Import) Finish() { imp.closeCurrent() }

func (imp *Import) applyOp(op byte) bool {
	switch op {
	case opDatabases:
		return imp.remapDatabases()
	case opDelete:
		imp.closeCurrent()
		if k, ok := imp.key(); ok {
			imp.ks.erase(&k)
			return true
		}
		return false
	case opPut:
		return imp.put()
	case opPatch:
		return imp.patch()
	case opRename:
		return imp.rename()
	case opRehearsal:
		return imp.applyRehearsed()
	case opExpire:
		return imp.expire()
	case opOpen:
		return imp.open()
	case opKeyPatterns:
		return imp.setKeyPatterns()
	case opTxns:
		return imp.applyTxnOps()
	case opStaged:
		return imp.applyStaged()
	case opBacklog:
		return imp.ks.Backlog.Apply(imp.in.byteString()) == nil
	case opDefinitions:
		return imp.patchDefinitions()
	case opStandbyPosition:
		imp.ks.SetStandbyPosition(string(imp.in.byteString()))
		return true
	}
	switch {
	case !imp.current.valid:
		return false
	case imp.current.table != nil:
		return imp.element(op)
	case imp.current.list != nil:
		return imp.item(op)
	case imp.current.bytes && op != opReserve:
		return imp.byteValuePart(op)
	}
	return imp.stringPart(op)
}

// applyTxnOps applies an opTxns, along with the changes of the prepared transactions that it commits.
func (imp *Import) applyTxnOps() bool {
	imp.closeCurrent()
	ops := imp.in.byteString()
	if imp.committing || imp.inStaged {
		return false // The changes of a transaction cannot contain other transactions.
	}
	outer := imp.in
	imp.committing = true
	err := imp.ks.Txns.Apply(ops, imp.Apply)
	imp.closeCurrent()
	imp.in, imp.committing = outer, false
	return err == nil
}

// applyStaged applies an opStaged.
func (imp *Import) applyStaged() bool {
	chunks := imp.ks.Txns.Staged(txn.Attempt{Saga: imp.in.number(), Number: imp.in.number()})
	if imp.in.failed || imp.inStaged || len(chunks) == 0 {
		return false
	}
	outer, ok := imp.in, true
	imp.inStaged = true
	for i := 0; ok && i < len(chunks); i++ {
		ok = imp.Apply(chunks[i]) == nil
	}
	imp.in, imp.inStaged = outer, false
	return ok
}

// remapDatabases applies an opDatabases, which swaps and flushes databases.
func (imp *Import) remapDatabases() bool {
	imp.closeCurrent()
	if imp.archived != nil {
		clear(imp.archived.saved)
	}
	from := imp.in.bytes(Databases)
	if imp.in.failed {
		return false
	}
	var listed [Databases]bool
	for _, n := range from {
		switch {
		case n == emptyDB:
		case n >= Databases || listed[n]:
			return false
		default:
			listed[n] = true
		}
	}
	var empty []byte
	for i := range listed {
		if !listed[i] {
			imp.ks.Flush(i)
			empty = append(empty, byte(i))
		}
	}
	imp.arrange(from, empty)
	return true
}

// arrange moves database from[i] to index i. The databases in empty fill the remaining indexes.
func (imp *Import) arrange(from, empty []byte) {
	at := identityMapping // at[i] is the original number of the database now at index i
	for i, n := range from {
		if n == emptyDB {
			n, empty = empty[0], empty[1:]
		}
		if j := bytes.IndexByte(at[:], n); j != i {
			imp.ks.Swap(i, j)
			at[i], at[j] = at[j], at[i]
		}
	}
}

// key reads a key and checks that it belongs to this shard.
func (imp *Import) key() (k Key, ok bool) {
	n := imp.in.index(Databases - 1)
	name := imp.in.byteString()
	keySlot := imp.ks.SlotOf(name)
	if imp.in.failed || int(keySlot) < imp.ks.first || int(keySlot) >= imp.ks.first+imp.ks.count {
		return k, false
	}
	imp.ks.KeyInSlot(&k, n, keySlot, name)
	return k, true
}

// attributes holds the properties of a key that precede its value in opPut and opOpen.
type attributes struct {
	kind   Kind
	form   byte
	expiry int64
	clock  uint32
}

// inRecord reports whether the value is one byte string in its key's record, as opposed to an Object.
func (a attributes) inRecord() bool {
	return a.kind == String || a.form == formPacked || a.form == formBytes
}

func (imp *Import) attributes() (a attributes, ok bool) {
	a, ok = formOf(imp.in.byte())
	expiry := imp.in.number()
	a.expiry, a.clock = int64(expiry), uint32(imp.in.index(data.ClockMask))
	return a, ok && !imp.in.failed && expiry <= math.MaxInt64
}

// formOf decodes the byte that holds kind and form.
func formOf(t byte) (a attributes, ok bool) {
	a.kind, a.form = Kind(t&(1<<kindBits-1)), t>>kindBits
	if a.kind == String {
		return a, a.form <= Edited
	}
	return a, a.form <= formElements || a.kind == Hash && a.form == formFields || a.form == formBytes
}

// pendingPut is an opPut that has been read but not applied yet.
type pendingPut struct {
	attributes
	key     Key
	content []byte // nil for a large value, whose elements are still unread
}

// put applies an opPut together with any opPut operations that directly follow it, so that their lookups can be
// prefetched as a batch.
func (imp *Import) put() bool {
	imp.closeCurrent()
	imp.puts = imp.puts[:0]
	for {
		var p pendingPut
		var ok bool
		if p.key, ok = imp.key(); ok {
			p.attributes, ok = imp.attributes()
		}
		if !ok {
			return false
		}
		p.key.PrefetchTable(imp.ks)
		hasContent := p.inRecord()
		if hasContent {
			p.content = imp.in.byteString()
		}
		imp.puts = append(imp.puts, p)
		if !hasContent || len(imp.puts) == MaxPrefetch || len(imp.in.rest) == 0 || imp.in.rest[0] != opPut {
			break
		}
		imp.in.rest = imp.in.rest[1:]
	}
	if len(imp.puts) > 1 {
		for i := range imp.puts {
			imp.ks.PrefetchGroup(&imp.puts[i].key)
		}
		for i := range imp.puts {
			imp.ks.PrefetchRecord(&imp.puts[i].key)
		}
	}
	for i := range imp.puts {
		p := &imp.puts[i]
		r := imp.putValue(&p.key, p.attributes, p.content)
		if r == 0 {
			return false
		}
		imp.ks.Arena.SetClock(r, p.clock)
		imp.keys++
	}
	clear(imp.puts) // They refer to the caller's memory.
	return true
}

// putValue stores a value and returns the key's record, or 0 if the value is malformed.
func (imp *Import) putValue(k *Key, a attributes, content []byte) data.Ref {
	switch {
	case imp.in.failed:
		return 0
	case a.kind == String:
		return imp.putString(k, a, content)
	case a.form == formBytes:
		return imp.putByteValue(k, a, content)
	case a.form == formPacked:
		if packed := imp.makers[a.kind].Packed; packed == nil || !packed(content) {
			return 0
		}
		return imp.ks.PutPacked(k, imp.ks.lookup(k), a.kind, content, a.expiry)
	}
	return imp.putObject(k, a)
}

func (imp *Import) rename() bool {
	imp.closeCurrent()
	from, ok := imp.key()
	to, dstOK := imp.key()
	r := imp.ks.lookup(&from)
	if !ok || !dstOK || r == 0 || imp.ks.lookup(&to) != 0 {
		return false
	}
	if imp.archived != nil { // The journal has not saved the value under its new name.
		delete(imp.archived.saved, touchedKey{to.DB, string(to.Name)})
	}
	imp.ks.Move(&from, r, &to)
	return true
}

func (imp *Import) expire() bool {
	imp.closeCurrent()
	k, ok := imp.key()
	at := imp.in.number()
	r := imp.ks.lookup(&k)
	if !ok || imp.in.failed || at > math.MaxInt64 || r == 0 {
		return false
	}
	imp.ks.SetExpiry(&k, r, int64(at))
	return true
}

func (imp *Import) putString(k *Key, a attributes, val []byte) data.Ref {
	if a.form == Int && len(val) != intBytes {
		return 0
	}
	t := tag(String, a.form)
	r := imp.ks.put(k, imp.ks.lookup(k), t, len(val), contentCell(t, val), a.expiry)
	bulk.Copy(imp.ks.Arena.Val(r), val)
	return r
}

func (imp *Import) putByteValue(k *Key, a attributes, content []byte) data.Ref {
	if imp.makers[a.kind].Bytes == nil {
		return 0
	}
	v := imp.ks.PutByteValue(k, imp.ks.lookup(k), a.kind, len(content), a.expiry)
	imp.ks.notifyBytes(k, 0, len(content))
	bulk.Copy(v.val, content)
	imp.noteBytes(v.ref)
	return v.ref
}

// intBytes is the stored size of an integer-encoded string.
const intBytes = 8

func (imp *Import) putObject(k *Key, a attributes) data.Ref {
	maker := &imp.makers[a.kind]
	var o Object
	var ok bool
	switch {
	case maker.List != nil:
		o, ok = imp.readList(maker)
	case maker.Table != nil:
		o, ok = imp.readTable(maker, a.form)
	}
	if !ok || o.Len() == 0 {
		return 0
	}
	return imp.ks.PutObject(k, imp.ks.lookup(k), o, a.expiry)
}

func (imp *Import) readList(maker *Maker) (Object, bool) {
	l := maker.List(imp.fill())
	for n := imp.in.number(); n > 0 && !imp.in.failed; n-- {
		if text := imp.in.byteString(); !imp.in.failed {
			l.InsertAt(imp.ks, l.Len(), text)
		}
	}
	return l, !imp.in.failed
}

func (imp *Import) fill() int { return int(int32(imp.in.number())) }

func (imp *Import) readTable(maker *Maker, form byte) (Object, bool) {
	t := maker.Table(imp.ks)
	for n := imp.in.number(); n > 0 && !imp.in.failed; n-- {
		name, val, expiry := imp.in.byteString(), imp.in.byteString(), uint64(0)
		if form == formFields {
			expiry = imp.in.number()
		}
		if !imp.in.failed && !imp.putElement(t, name, val, expiry) {
			return t, false
		}
	}
	imp.noteParts(t)
	return t, !imp.in.failed
}
