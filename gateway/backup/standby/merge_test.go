package standby

import (
	"fmt"
	"math/bits"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// encode returns operations from words: F and a database is a flush, S is a swap, P sets a key pattern, and any other
// word is a key.
func encode(words string) (ops []byte) {
	r := keyspace.NewDetachedRecorder(nil)
	for word := range strings.FieldsSeq(words) {
		switch word[0] {
		case 'F':
			r.Flushed(int(word[1] - '0'))
		case 'S':
			r.Swapped(0, int(word[1]-'0'))
		case 'P':
			patterns, _ := topology.NewKeyPatterns("user:*:")
			r.KeyPatterns(patterns)
		default:
			ops = (&keyspace.Entry{Name: []byte(word)}).AppendInt(ops, 1)
		}
		ops = append(ops, r.Drain()...)
	}
	return ops
}

// describe reverses encode, and shows after each flush how many slots it covers.
func describe(changes []change) string {
	var words []string
	for _, c := range changes {
		switch c[0] {
		case changeFlush:
			slots := 0
			for _, b := range c[2:] {
				slots += bits.OnesCount8(b)
			}
			words = append(words, fmt.Sprintf("F%d/%d", c[1], slots))
		case changeSwap:
			words = append(words, fmt.Sprint("S", c[2]))
		default:
			for op, rest := (keyspace.Op{}), c[1:]; len(rest) > 0; words = append(words, string(op.Key)) {
				rest = rest[op.Parse(rest):]
			}
		}
	}
	return strings.Join(words, " ")
}

func TestMerge(t *testing.T) {
	ranges := []archive.Range{{First: 0, Slots: 384}, {First: 384, Slots: 16000}}
	for _, test := range []struct{ first, second, want string }{
		{"", "", ""},
		{"a b", "c", "a b c"},
		{"a F0 b", "c F0 d", "a c F0/16384 b d"},
		{"a F0 F3 b", "c F3 d", "a c F0/384 F3/16384 b d"},
		{"a", "c F1 d", "a c F1/16000 d"},
		{"a S1 b F0", "c F0 S1 d", "a c F0/16000 S1 b d F0/384"},
		{"S1", "c", string(errUnevenSwap)},
		{"S1", "S2", string(errUnevenSwap)},
		{"a", "P", string(errKeyPatterns)},
		{strings.Repeat("F0 a ", 5000), "", string(errTooManyFlushes)},
	} {
		changes, err := merge(ranges, [][]byte{encode(test.first), encode(test.second)}, topology.EvenSlots(4))
		got := describe(changes)
		if err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("%.20q and %q: got %q, want %q", test.first, test.second, got, test.want)
		}
	}
}
