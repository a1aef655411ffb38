package programs

import (
	"bytes"
	"math"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/slot"
)

// parseCursor parses a cursor like C's strtoul, which accepts a sign.
func parseCursor(arg []byte) (cursor uint64, ok bool) {
	digits := bytes.TrimPrefix(arg, []byte{'+'})
	negative := len(digits) == len(arg) && len(arg) > 0 && arg[0] == '-'
	if negative {
		digits = arg[1:]
	}
	if len(arg) > 0 && len(digits) == 0 {
		return 0, false
	}
	for _, d := range digits {
		if d < '0' || d > '9' || cursor > (math.MaxUint64-uint64(d-'0'))/10 {
			return 0, false
		}
		cursor = cursor*10 + uint64(d-'0')
	}
	if negative {
		cursor = -cursor
	}
	return cursor, true
}

// SCAN cursors must stay below 2^53, because some clients store them as doubles.
const _ = uint64(1<<53) - uint64(slot.Count)<<data.ScanBits
