package keyspace

import (
	"bytes"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
)

// Scope says what an operation acts on.
type Scope uint8

// The scopes of operations. An operation OnOpenValue belongs to the key of the last operation OnKey.
const (
	OnKey Scope = iota + 1
	OnOpenValue
	OnDatabases   // flushes or swaps databases
	OnKeyPatterns // Op.Payload is for topology.DecodeKeyPatterns.
	OnTxns        // Op.Payload is for txn.Tables.Apply.
	OnStaged      // stands for the operations that Op.Attempt has staged
	OnBacklog
	OnStandbyPosition
	OnDefinitions // Op.Payload is for Definitions.Patch.
)

// Op describes an encoded operation, as far as is needed to route it. Its slices point into the encoding.
type Op struct {
	Scope   Scope
	DB      int
	Key     []byte
	Renamed bool // The operation renames Key to NewKey.
	NewDB   int
	NewKey  []byte
	Payload []byte
	Attempt txn.Attempt
}

// Parse describes the first operation in ops and returns its length. It returns 0 if the operation is incomplete or
// malformed. It does not validate values, so an Import may still reject the operation.
func (op *Op) Parse(ops []byte) (n int) {
	in := opReader{rest: ops}
	*op = Op{}
	switch code := in.byte(); code {
	case opDelete, opPut, opOpen, opRename, opExpire, opPatch:
		op.Scope = OnKey
		op.DB, op.Key = in.keyName()
		op.parseKeyArguments(code, &in)
	case opDatabases:
		op.Scope, op.Payload = OnDatabases, in.bytes(Databases)
	case opKeyPatterns:
		op.Scope, op.Payload = OnKeyPatterns, in.byteString()
	case opTxns:
		op.Scope, op.Payload = OnTxns, in.byteString()
	case opStaged:
		op.Scope, op.Attempt = OnStaged, txn.Attempt{Saga: in.number(), Number: in.number()}
	case opBacklog:
		op.Scope, op.Payload = OnBacklog, in.byteString()
	case opDefinitions:
		op.Scope, op.Payload = OnDefinitions, in.byteString()
	case opStandbyPosition:
		op.Scope, op.Payload = OnStandbyPosition, in.byteString()
	case opRehearsal:
		if op.Parse(in.rehearsed()) == 0 {
			in.fail()
		}
	default:
		op.Scope = OnOpenValue
		in.skipValueArguments(code)
	}
	if in.failed {
		return 0
	}
	return len(ops) - len(in.rest)
}

// Flushes reports whether the operation flushes one database and does nothing else.
func (op *Op) Flushes() (db int, ok bool) {
	db = bytes.IndexByte(op.Payload, emptyDB)
	if op.Scope != OnDatabases || db < 0 {
		return 0, false
	}
	mapping := identityMapping
	mapping[db] = emptyDB
	return db, bytes.Equal(op.Payload, mapping[:])
}

// Swaps reports whether the operation swaps two databases and does nothing else.
func (op *Op) Swaps() (a, b int, ok bool) {
	if op.Scope != OnDatabases {
		return 0, 0, false
	}
	a = commonPrefix(op.Payload, identityMapping[:])
	if a == Databases || op.Payload[a] >= Databases {
		return 0, 0, false
	}
	b, mapping := int(op.Payload[a]), identityMapping
	mapping[a], mapping[b] = mapping[b], mapping[a]
	return a, b, bytes.Equal(op.Payload, mapping[:])
}

// keyName reads a key and returns its database and name.
func (r *opReader) keyName() (db int, name []byte) { return r.index(Databases - 1), r.byteString() }

// parseKeyArguments reads what follows the key in an operation OnKey.
func (op *Op) parseKeyArguments(code byte, in *opReader) {
	switch code {
	case opRename:
		op.Renamed = true
		op.NewDB, op.NewKey = in.keyName()
	case opExpire:
		in.number()
	case opPut:
		in.skipContent(in.skipAttributes())
	case opOpen:
		a := in.skipAttributes()
		in.byte() // whether the value is fresh
		if a.kind == List {
			in.number() // fill
		}
	case opPatch:
		in.skipAttributes()
		in.skipPatch()
	}
}

// skipAttributes reads the attributes of a key, and returns only its kind and form.
func (r *opReader) skipAttributes() attributes {
	a, ok := formOf(r.byte())
	r.number() // expiry
	r.number() // access clock
	if !ok {
		r.fail()
	}
	return a
}

// skipContent reads the output of appendContent.
func (r *opReader) skipContent(a attributes) {
	if a.inRecord() {
		r.byteString()
		return
	}
	if a.kind == List {
		r.number() // fill
	}
	for n := r.number(); n > 0 && !r.failed; n-- {
		r.byteString()
		if a.kind != List {
			r.byteString()
		}
		if a.form == formFields {
			r.number() // expiry
		}
	}
}

// skipPatch reads the output of appendPatch.
func (r *opReader) skipPatch() {
	size := r.index(maxText)
	r.number() // checksum
	for size > 0 && !r.failed {
		size -= len(r.byteString())
		r.number() // offset in the old value
		size -= r.index(maxText)
	}
}

// skipValueArguments reads the arguments of an operation OnOpenValue.
func (r *opReader) skipValueArguments(code byte) {
	switch code {
	case opBytes, opInsert, opReplace:
		r.number()
		r.byteString()
	case opElement:
		r.byteString()
		r.byteString()
	case opField:
		r.byteString()
		r.byteString()
		r.number()
	case opSplice:
		r.byteString()
		r.number()
		r.number()
		r.byteString()
	case opItem, opDrop:
		r.byteString()
	case opCount, opReserve, opResize:
		r.number()
	case opRemove:
		r.number()
		r.number()
	default:
		r.fail()
	}
}

// Partition divides operations on keys and their values among the shards of those keys, and keeps their order within
// each shard. An operation on the definitions goes to every shard. The result is indexed by shard and does not refer to
// ops. A rename between shards, or an operation with another scope, is an error.
func Partition(ops []byte, slots *topology.Slots) ([][]byte, error) {
	parts, shard := make([][]byte, slots.Shards()), -1
	for op := (Op{}); len(ops) > 0; {
		n := op.Parse(ops)
		if n > 0 && op.Scope == OnDefinitions {
			for i := range parts {
				parts[i] = append(parts[i], ops[:n]...)
			}
			ops = ops[n:]
			continue
		}
		if op.Scope == OnKey {
			shard = slot.ShardIn(slots, op.Key)
		}
		if n == 0 || shard < 0 || op.Scope > OnOpenValue || op.Renamed && slot.ShardIn(slots, op.NewKey) != shard {
			return nil, errMalformed
		}
		parts[shard], ops = append(parts[shard], ops[:n]...), ops[n:]
	}
	return parts, nil
}
