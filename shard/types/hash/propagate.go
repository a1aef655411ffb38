package hash

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
)

// Propagate calls emit with commands that give a downstream server the current state of the fields that a command has
// just changed in h. name is that command in upper case, and args are its arguments. emit receives the arguments after
// the key.
//
// The commands are HSET, HDEL, HPERSIST and HPEXPIREAT. They depend on no clock, and the last two are used only if a
// field has or had an expiry, so that servers older than Redis 7.4 can follow until then.
func (h *Hash) Propagate(name string, args [][]byte, emit func(name string, args ...[]byte)) {
	switch name {
	case "HINCRBYFLOAT":
		value, _ := h.Get(args[2])
		emit("HSET", args[2], value.Append(nil))
		h.propagateExpiries(args[2:3], 1, emit)
	case "HSETEX":
		pairs := parseSetex(args, 0).fields
		if h.Has(pairs[0]) { // Otherwise the expiry had passed, and all of the fields are gone.
			emit("HSET", pairs...)
		}
		h.propagateExpiries(pairs, 2, emit)
	case "HGETEX":
		if o, persist := parseGetex(args, 0); persist {
			emit("HPERSIST", appendFields(nil, o.fields)...)
		} else {
			h.propagateExpiries(o.fields, 1, emit)
		}
	case "HGETDEL":
		fields, _ := onlyFields(args)
		emit("HDEL", fields...)
	default:
		h.propagateExpiries(parseExpire(name, args, 0, milliseconds).fields, 1, emit)
	}
}

// rebuildBatch is the maximum number of fields in each HSET of Rebuild.
const rebuildBatch = 512

// Rebuild calls emit with commands that create the hash, which must exist, at a key that does not. Unlike a DUMP
// payload with expiring fields, they are understood by both Redis and Valkey. emit is as for Propagate.
func (h *Hash) Rebuild(emit func(name string, args ...[]byte)) {
	var pairs [][]byte
	h.eachWithExpiry(func(field, value []byte, _ int64) {
		pairs = append(pairs, slices.Clone(field), slices.Clone(value))
	})
	for batch := range slices.Chunk(pairs, 2*rebuildBatch) {
		emit("HSET", batch...)
		h.propagateExpiries(batch, 2, emit)
	}
}

// propagateExpiries emits the expiries of every step-th element of args, and deletes those fields that do not exist.
func (h *Hash) propagateExpiries(args [][]byte, step int, emit func(name string, args ...[]byte)) {
	var missing [][]byte
	byExpiry := map[int64][][]byte{}
	for i := 0; i < len(args); i += step {
		if expiry, exists := h.Expiry(args[i]); !exists {
			missing = append(missing, args[i])
		} else if expiry != 0 {
			byExpiry[expiry] = append(byExpiry[expiry], args[i])
		}
	}
	for _, expiry := range slices.Sorted(maps.Keys(byExpiry)) {
		emit("HPEXPIREAT", appendFields([][]byte{num.AppendInt(nil, expiry)}, byExpiry[expiry])...)
	}
	if len(missing) > 0 {
		emit("HDEL", missing...)
	}
}

// appendFields appends "FIELDS numfields field …" to args.
func appendFields(args, fields [][]byte) [][]byte {
	return append(append(args, []byte("FIELDS"), num.AppendInt(nil, int64(len(fields)))), fields...)
}
