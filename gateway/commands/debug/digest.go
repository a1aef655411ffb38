package debug

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types"
	"github.com/troupedb/troupe/shard/types/datatype"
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

// digestOf returns the digest of a key's value, which is zero if the key does not exist.
func digestOf(t *saga.Tx, key []byte) (d datatype.Digest) {
	read := func(name string, args ...string) []byte {
		command := [][]byte{nil, key}
		for _, a := range args {
			command = append(command, []byte(a))
		}
		return t.DoOne(t.Find(name), command...)
	}
	name, _ := reply.Parse(read("type"))
	dataType := types.Named(string(name.Bulk))
	if dataType == nil {
		return d
	}
	d.Mix(binary.BigEndian.AppendUint32(nil, dataType.RedisType))
	dataType.Digest(&d, read)
	if ttl, _ := reply.Parse(read("pttl")); ttl.Int >= 0 {
		d.Add([]byte("!!expire!!"))
	}
	return d
}
