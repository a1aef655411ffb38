package rdb

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/stream"
)

// craftStream returns an encoded stream in which every entry has the given fields with empty values.
func craftStream(nodes, entries int, fields ...[]byte) []byte {
	var e Encoder
	value := appendLength([]byte{typeStream}, uint64(nodes))
	for i := range nodes {
		p := listpack.Init(nil).AppendInt(int64(entries)).AppendInt(0).AppendInt(int64(len(fields)))
		for _, name := range fields {
			p = p.Append(name)
		}
		p = p.AppendInt(0)
		for seq := range entries {
			p = p.AppendInt(entrySameFields).AppendInt(0).AppendInt(int64(seq))
			for range fields {
				p = p.Append(nil)
			}
			p = p.AppendInt(int64(len(fields) + 3))
		}
		value = e.text(e.text(value, appendID(nil, stream.ID{Ms: uint64(i + 1)})), p)
	}
	return appendNumbers(value, uint64(nodes*entries), uint64(nodes), uint64(entries), 0)
}

// craftPendingStream returns an encoded stream with one group. Each pending entry repeats the group's name when it is
// decoded.
func craftPendingStream(name []byte, pending int) []byte {
	w := groupWriter{e: &Encoder{}, dst: appendNumbers([]byte{typeStream2}, 0, 0, 1, 1, 0, 0, 0, 0, 0)}
	w.Count(1)
	w.Group(string(name), stream.ID{}, 0, pending)
	for i := range pending {
		w.Pending(stream.ID{Seq: uint64(i + 1)}, 1, 1)
	}
	w.Consumers(1)
	w.Consumer("c", 1, pending)
	for i := range pending {
		w.ConsumerPending(stream.ID{Seq: uint64(i + 1)})
	}
	return w.dst
}

// TestOneBudgetPerValue verifies that the size limit applies to a value as a whole, even if each of its parts is small.
func TestOneBudgetPerValue(t *testing.T) {
	slowtest.Skip(t)
	const limit = 2 << 20
	collection := func(kind byte, texts int) []byte {
		var e Encoder
		value := appendLength([]byte{kind}, 40)
		for i := range 40 * texts {
			value = e.text(value, bytes.Repeat([]byte{byte(i)}, 100_000))
			if kind == typeSortedSet {
				value = append(value, make([]byte, 8)...)
			}
		}
		return value
	}
	packed := new(compressor).append(nil, make([]byte, 2*limit), 0)
	longName := bytes.Repeat([]byte("n"), 10_000)
	for name, c := range map[string]struct {
		value []byte
		limit int64
		want  error
	}{
		"string": {append(appendNumbers([]byte{typeString, special | textLZF}, uint64(len(packed)),
			2*limit), packed...), limit, ErrTooLarge},
		"list":                {collection(typeList, 1), limit, ErrTooLarge},
		"set":                 {collection(typeSet, 1), limit, ErrTooLarge},
		"hash":                {collection(typeHash, 2), limit, ErrTooLarge},
		"sorted set":          {collection(typeSortedSet, 1), limit, ErrTooLarge},
		"stream":              {craftStream(250, 100, longName), limit, ErrTooLarge},
		"many fields":         {craftStream(1, 1, make([][]byte, 100_000)...), limit, ErrTooLarge},
		"stream, no limit":    {craftStream(250, 100, longName), 0, errExpansion},
		"pending, no limit":   {craftPendingStream(bytes.Repeat(longName, 10), 1000), 0, errExpansion},
		"list, no limit":      {collection(typeList, 1), 0, nil},
		"stream within limit": {craftStream(10, 100, longName[:100]), limit, nil},
	} {
		cfg := engine.DefaultConfig()
		err := ReadPayload(AppendFooter(slices.Clone(c.value)), &keyspace.Entry{}, cfg, c.limit, false,
			func(ops []byte) []byte { return ops })
		if !errors.Is(err, c.want) {
			t.Errorf("%s as a payload: got %v, want %v", name, err, c.want)
		}
		if c.want == errExpansion { // ordinary commands can create such a value, so a snapshot of it must load
			c.want = nil
		}
		if _, err = readFile("REDIS0004"+string(c.value[:1])+"\x01k"+string(c.value[1:])+"\xff",
			c.limit); !errors.Is(err, c.want) {
			t.Errorf("%s in a file: got %v, want %v", name, err, c.want)
		}
	}
}

func readFile(file string, limit int64) (*Summary, error) {
	return Read(strings.NewReader(file), Options{
		Config: engine.DefaultConfig(), MaxValue: limit, Shards: 1, Shard: func(uint16) int { return 0 },
		Emit: func(_ int, ops []byte) ([]byte, error) { return ops, nil },
	})
}

func TestStreamEntryNeedsFields(t *testing.T) {
	value := craftStream(1, 1)
	if _, err := readFile("REDIS0004\x0f\x01k"+string(value[1:])+"\xff", 0); err == nil {
		t.Error("an entry without fields was accepted")
	}
}

func TestModuleAuxDataIsSkippedAndReported(t *testing.T) {
	const module = "\xf7\x81\xbd\xe7\x2d\xa2\xbb\x1e\xb4\x00" + "\x02\x02" + "\x01\x05" + "\x03abcd" +
		"\x04abcdefgh" + "\x05\x01x" + "\x00"
	sum, err := readFile("REDIS0004"+module+"\x00\x01k\x01v"+module+"\xff", 0)
	if err != nil || sum.Keys != 1 || !slices.Equal(sum.SkippedModules, []string{"vectorset"}) {
		t.Errorf("got %+v, %v", sum, err)
	}
}
