package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// The parts of the format that these tests use.
const (
	typeString, typeList, typeSet, typeHash, typeSortedSet, typeStream, typeStream2 = 0, 1, 2, 4, 5, 15, 19

	entrySameFields = 2
	markerLZF       = 0xC3
)

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = codec.AppendLength(dst, n)
	}
	return dst
}

func appendID(dst []byte, ms, seq int) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(ms)), uint64(seq))
}

// craftStream returns an encoded stream in which every entry has the given fields with empty values.
func craftStream(nodes, entries int, fields ...[]byte) []byte {
	var e codec.Encoder
	value := appendNumbers([]byte{typeStream}, uint64(nodes))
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
		value = e.Text(e.Text(value, appendID(nil, i+1, 0)), p)
	}
	return appendNumbers(value, uint64(nodes*entries), uint64(nodes), uint64(entries), 0)
}

// craftArray returns an encoded array of n empty strings, whose indexes are step apart.
func craftArray(n, step uint64) []byte {
	const typeArray = 28
	value := appendNumbers([]byte{typeArray}, n, 0)
	for i := range n {
		value = appendNumbers(value, i*step, 0, 0)
	}
	return value
}

// craftPendingStream returns an encoded stream with one group. Each pending entry repeats the group's name when it is
// decoded.
func craftPendingStream(name []byte, pending int) []byte {
	var e codec.Encoder
	value := e.Text(appendNumbers([]byte{typeStream2}, 0, 0, 1, 1, 0, 0, 0, 0, 0, 1), name)
	value = appendNumbers(value, 0, 0, 0, uint64(pending))
	for i := range pending {
		value = appendNumbers(binary.LittleEndian.AppendUint64(appendID(value, 0, i+1), 1), 1)
	}
	value = binary.LittleEndian.AppendUint64(e.Text(appendNumbers(value, 1), []byte("c")), 1)
	value = appendNumbers(value, uint64(pending))
	for i := range pending {
		value = appendID(value, 0, i+1)
	}
	return value
}

// TestOneBudgetPerValue verifies that the size limit applies to a value as a whole, even if each of its parts is small.
func TestOneBudgetPerValue(t *testing.T) {
	slowtest.Skip(t)
	const limit = 2 << 20
	collection := func(kind byte, texts int) []byte {
		var e codec.Encoder
		value := appendNumbers([]byte{kind}, 40)
		for i := range 40 * texts {
			value = e.Text(value, bytes.Repeat([]byte{byte(i)}, 100_000))
			if kind == typeSortedSet {
				value = append(value, make([]byte, 8)...)
			}
		}
		return value
	}
	// In LZF, this is one literal zero followed by repeated references to the previous 264 bytes.
	const references = 2 * limit / 264
	packed := append([]byte{0, 0}, bytes.Repeat([]byte{0xE0, 0xFF, 0}, references)...)
	longName := bytes.Repeat([]byte("n"), 10_000)
	for name, c := range map[string]struct {
		value []byte
		limit int64
		want  error
	}{
		"string": {append(appendNumbers([]byte{typeString, markerLZF}, uint64(len(packed)),
			1+264*references), packed...), limit, ErrTooLarge},
		"list":                {collection(typeList, 1), limit, ErrTooLarge},
		"set":                 {collection(typeSet, 1), limit, ErrTooLarge},
		"hash":                {collection(typeHash, 2), limit, ErrTooLarge},
		"sorted set":          {collection(typeSortedSet, 1), limit, ErrTooLarge},
		"array":               {craftArray(100_000, 1<<20), limit, ErrTooLarge},
		"dense array":         {craftArray(100_000, 1), limit, nil},
		"stream":              {craftStream(250, 100, longName), limit, ErrTooLarge},
		"many fields":         {craftStream(1, 1, make([][]byte, 100_000)...), limit, ErrTooLarge},
		"stream, no limit":    {craftStream(250, 100, longName), 0, codec.ErrExpansion},
		"pending, no limit":   {craftPendingStream(bytes.Repeat(longName, 10), 1000), 0, codec.ErrExpansion},
		"list, no limit":      {collection(typeList, 1), 0, nil},
		"stream within limit": {craftStream(10, 100, longName[:100]), limit, nil},
	} {
		cfg := engine.DefaultConfig()
		err := ReadPayload(AppendFooter(slices.Clone(c.value)), &keyspace.Entry{}, cfg, c.limit, false,
			func(ops []byte) []byte { return ops })
		if !errors.Is(err, c.want) {
			t.Errorf("%s as a payload: got %v, want %v", name, err, c.want)
		}
		if c.want == codec.ErrExpansion { // ordinary commands can create such a value, so a snapshot of it must load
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

func TestWordsDoNotCrowdOutTheNamesOfDictionaries(t *testing.T) {
	file := []byte("REDIS0004\xf7\x81\xb1\xc7\x6d\xca\x97\xb4\xd0\x01\x02\x02" + "\x05\x06first\x00\x02\x00")
	for i := range 100_001 {
		file = fmt.Appendf(file, "\x05\x07%06d\x00\x04abcdefgh", i)
	}
	sum, err := readFile(string(file)+"\x05\x05last\x00\x00\xff", 0)
	if err != nil {
		t.Fatal(err)
	}
	names := slices.Sorted(maps.Keys(sum.ModuleStrings["scdtype00"].Set))
	if !slices.Equal(names, []string{"first", "last"}) {
		t.Errorf("got %d names", len(names))
	}
}
