package upstream

import (
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
)

// translate returns the Redis 7.0 equivalent of a command that a newer server propagates, or nil if the command needs
// no translation.
//
// Redis 8 propagates HINCRBYFLOAT as HSETEX key KEEPTTL FIELDS 1 field value. This is equivalent to HSET if no field
// has a TTL, which is always the case here because a field TTL would have failed the import.
func translate(args [][]byte) [][]byte {
	if len(args) < 6 || !engine.IsKeyword(args[0], "HSETEX") {
		return nil
	}
	rest := args[2:]
	if engine.IsKeyword(rest[0], "KEEPTTL") {
		rest = rest[1:]
	}
	if n, ok := num.ParseInt(rest[1]); !engine.IsKeyword(rest[0], "FIELDS") || !ok || 2*n != int64(len(rest)-2) {
		return nil
	}
	return append([][]byte{[]byte("HSET"), args[1]}, rest[2:]...)
}
