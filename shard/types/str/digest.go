package str

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/zeebo/xxh3"
)

var digestSpec = command.Spec{
	Name:       "digest",
	Number:     640,
	Group:      command.GroupString,
	Since:      "8.4.0",
	Summary:    "Returns the XXH3 hash of a string, for use with IFDEQ and IFDNE",
	Complexity: "O(N), where N is the length of the string",
	Arity:      2,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func digest(c *engine.Ctx) {
	switch r, ok := c.FindString(); {
	case !ok:
	case r == 0:
		c.Out.Null()
	default:
		var scratch [maxIntText]byte
		sum := digestOf(c.StringBytes(r, &scratch))
		c.Out.Bulk(sum[:])
	}
}

// digestLen is the number of hexadecimal digits in a digest.
const digestLen = 16

// digestOf returns the 64-bit XXH3 hash of val in hexadecimal.
func digestOf(val []byte) (text [digestLen]byte) {
	var sum [digestLen / 2]byte
	binary.BigEndian.PutUint64(sum[:], xxh3.Hash(val))
	hex.Encode(text[:], sum[:])
	return text
}
