package hash

import (
	"slices"
	"strconv"

	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Type describes hashes.
var Type = datatype.Descriptor{
	Name:     "hash",
	Commands: Commands,
	Maker: keyspace.Maker{
		Packed: validPack,
		Table:  func(ks *keyspace.Keyspace) keyspace.NamedObject { return keyspace.NewDict(ks, keyspace.Hash) },
	},
	PackedEncoding: packedEncoding,
	RDB:            rdbCodec,
	RedisType:      4,
	Digest:         digest,
	DependsOnTime:  (*keyspace.Keyspace).HasExpiringFields,
}

func validPack(content []byte) bool {
	p, triples := keyspace.HashPack(content)
	return listpack.Valid(p) && p.Len() > 0 && (triples && validTriples(p) || !triples && p.Len()%2 == 0)
}

func packedEncoding(content []byte) string {
	if _, triples := keyspace.HashPack(content); triples {
		return "listpackex"
	}
	return "listpack"
}

// digest adds each field and its value to d. As in Redis, it covers whether a field expires, but not when.
func digest(d *datatype.Digest, read datatype.Reader) {
	var pairs []string
	reply.Elements(read("hgetall"), func(v reply.Value) { pairs = append(pairs, string(v.Bulk)) })
	args := []string{"FIELDS", strconv.Itoa(len(pairs) / 2)}
	for pair := range slices.Chunk(pairs, 2) {
		args = append(args, pair[0])
	}
	reply.Elements(read("hpexpiretime", args...), func(expiry reply.Value) {
		var field datatype.Digest
		field.Mix([]byte(pairs[0]))
		field.Mix([]byte(pairs[1]))
		if pairs = pairs[2:]; expiry.Int > 0 {
			field.Add([]byte("!!hexpire!!"))
		}
		d.Add(field[:])
	})
}
