package debug

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// The internal command ~debugdigest <key> [<key> ...] implements DEBUG DIGEST-VALUE.
var debugDigestSpec = command.Spec{
	Name: debugDigestName, Number: 268, Group: command.GroupServer, Arity: -2,
	Flags: command.Internal,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Route: command.RouteSaga,
}

func debugDigest(t *saga.Tx) {
	t.Out.Array(len(t.Args) - 1)
	for _, key := range t.Args[1:] {
		d := digestOf(t, key)
		t.Out.Simple(hex.EncodeToString(d[:]))
	}
}

// digest is a hash of a value. It is computed the same way as in Redis, so that digests from the two servers can be
// compared.
type digest [sha1.Size]byte

// add folds b into the digest. The result does not depend on the order of the calls.
func (d *digest) add(b []byte) {
	for i, x := range sha1.Sum(b) {
		d[i] ^= x
	}
}

// mix folds b into the digest. The result depends on the order of the calls.
func (d *digest) mix(b []byte) {
	d.add(b)
	*d = sha1.Sum(d[:])
}

// mixStreamEntries mixes the entries of an XRANGE reply into the digest.
func (d *digest) mixStreamEntries(response []byte) {
	entries, rest := reply.Parse(response)
	for range entries.Len {
		var v reply.Value
		_, rest = reply.Parse(rest)
		v, rest = reply.Parse(rest)
		d.mix(bytes.Replace(v.Bulk, []byte{'-'}, []byte{'.'}, 1))
		fields, after := reply.Parse(rest)
		for rest = after; fields.Len > 0; fields.Len-- {
			v, rest = reply.Parse(rest)
			d.mix(v.Bulk)
		}
	}
}

func digestOf(t *saga.Tx, key []byte) (d digest) {
	kind, _ := reply.Parse(t.DoOne(t.Find("type"), nil, key))
	forEachElement := func(f func(element []byte), name string, args ...string) {
		command := [][]byte{nil, key}
		for _, a := range args {
			command = append(command, []byte(a))
		}
		reply.Elements(t.DoOne(t.Find(name), command...), func(v reply.Value) { f(v.Bulk) })
	}
	newPairMixer := func() func([]byte) {
		var pair *digest
		return func(element []byte) {
			if pair == nil {
				pair = &digest{}
				pair.mix(element)
				return
			}
			pair.mix(element)
			d.add(pair[:])
			pair = nil
		}
	}
	// Each digest starts with Redis's number for the type, as four big-endian bytes. A missing key has a zero digest.
	switch string(kind.Bulk) {
	case "string":
		d.mix([]byte{0, 0, 0, 0})
		value, _ := reply.Parse(t.DoOne(t.Find("get"), nil, key))
		d.mix(value.Bulk)
	case "list":
		d.mix([]byte{0, 0, 0, 1})
		forEachElement(d.mix, "lrange", "0", "-1")
	case "set":
		d.mix([]byte{0, 0, 0, 2})
		forEachElement(d.add, "smembers")
	case "zset":
		d.mix([]byte{0, 0, 0, 3})
		forEachElement(newPairMixer(), "zrange", "0", "-1", "WITHSCORES")
	case "hash":
		d.mix([]byte{0, 0, 0, 4})
		forEachElement(newPairMixer(), "hgetall")
	case "stream":
		d.mix([]byte{0, 0, 0, 6})
		d.mixStreamEntries(t.DoOne(t.Find("xrange"), nil, key, []byte("-"), []byte("+")))
	default:
		return d
	}
	if ttl, _ := reply.Parse(t.DoOne(t.Find("pttl"), nil, key)); ttl.Int >= 0 {
		d.add([]byte("!!expire!!"))
	}
	return d
}
