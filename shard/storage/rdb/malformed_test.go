package rdb_test

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// restorePayload stores the value of a DUMP payload in ks under the name "key".
func restorePayload(ks *keyspace.Keyspace, payload []byte, cfg *engine.Config) error {
	var parts [][]byte
	err := rdb.ReadPayload(payload, &keyspace.Entry{Name: []byte("key")}, cfg, cfg.MaxMemory, false,
		func(ops []byte) []byte {
			parts = append(parts, ops)
			return nil
		})
	if err != nil {
		return err
	}
	for _, ops := range parts {
		imp := keyspace.NewImport(ks, shard.Makers())
		if err := imp.Apply(ops); err != nil {
			panic(err)
		}
		imp.Finish()
	}
	return nil
}

// malformedValues holds encoded values that must be rejected, keyed by a description of the defect or unsupported
// feature. Each value starts with its type byte.
var malformedValues = map[string]string{
	"string of 2^60 bytes":               "\x00\x81\x10\x00\x00\x00\x00\x00\x00\x00",
	"string longer than the input":       "\x00\x80\x3f\xff\xff\xffabc",
	"corrupt compressed string":          "\x00\xc3\x04\x14\x01ab\xff",
	"oversized compressed string":        "\x00\xc3\x04\x80\x3f\xff\xff\xff\x01ab\xff",
	"back-reference before the start":    "\x00\xc3\x03\x05\x00a\x20",
	"unknown string encoding":            "\x00\xc7",
	"length with prefix 0x82":            "\x00\x82",
	"set of 2^60 elements":               "\x02\x81\x10\x00\x00\x00\x00\x00\x00\x00\x01a",
	"list of 2^60 nodes":                 "\x12\x81\x10\x00\x00\x00\x00\x00\x00\x00\x02\x08",
	"unknown list node kind":             "\x12\x01\x03\x01a",
	"empty set":                          "\x02\x00",
	"empty listpack":                     "\x10\x07\x07\x00\x00\x00\x00\x00\xff",
	"duplicate member":                   "\x02\x02\x01a\x01a",
	"duplicate integer":                  "\x02\x02\xc0\x01\xc0\x01",
	"duplicate field":                    "\x04\x02\x01a\x01b\x01a\x01c",
	"duplicate field in a listpack":      "\x10\x12\x12\x00\x00\x00\x04\x00\x81f\x02\x81v\x02\x81f\x02\x01\x01\xff",
	"field without a value":              "\x10\x0a\x0a\x00\x00\x00\x01\x00\x81f\x02\xff",
	"listpack with a wrong length":       "\x10\x11\x12\x00\x00\x00\x04\x00\x81f\x02\x81v\x02\x01\x01\x02\x01\xff",
	"listpack with a corrupt entry":      "\x10\x11\x11\x00\x00\x00\x04\x00\x9ff\x02\x81v\x02\x01\x01\x02\x01\xff",
	"ziplist with a corrupt entry":       "\x0d\x0f\x0f\x00\x00\x00\x0a\x00\x00\x00\x02\x00\x00\x3fa\x00\xff",
	"ziplist with a wrong tail offset":   "\x0a\x0e\x0e\x00\x00\x00\x0b\x00\x00\x00\x01\x00\x00\x01a\xff",
	"ziplist with a wrong count":         "\x0a\x0e\x0e\x00\x00\x00\x0a\x00\x00\x00\x02\x00\x00\x01a\xff",
	"ziplist with a wrong length":        "\x0a\x11\x11\x00\x00\x00\x0d\x00\x00\x00\x02\x00\x00\x01a\x04\x01b\xff",
	"zipmap with a wrong count":          "\x09\x07\x02\x01a\x01\x00b\xff",
	"empty plain node":                   "\x12\x01\x01\x00",
	"zipmap with a wrong length":         "\x09\x05\x01\x09a\x01\xff",
	"NaN score":                          "\x05\x01\x01a\x00\x00\x00\x00\x00\x00\xf8\x7f",
	"NaN score in the old format":        "\x03\x01\x01a\xfd",
	"non-numeric score":                  "\x03\x01\x01a\x03abc",
	"unsorted intset":                    "\x0b\x0c\x02\x00\x00\x00\x02\x00\x00\x00\x02\x00\x01\x00",
	"trailing bytes":                     "\x00\x01ab",
	"truncated stream":                   "\x0f\x01",
	"stream node without an ID":          "\x0f\x01\x01a\x01b\x00\x00\x00\x00",
	"stream with a wrong entry count":    "\x0f\x00\x05\x01\x01\x00",
	"stream node that is not a listpack": "\x0f\x01\x10aaaaaaaaaaaaaaaa\x01b\x01\x01\x01\x00",
	"pending entry without a consumer":   "\x0f\x00\x00\x01\x01\x01\x01g\x00\x00\x01aaaaaaaaaaaaaaaabbbbbbbb\x01\x00",
	"consumer entry unknown to its group": "\x0f\x00\x00\x01\x01\x01\x01g\x00\x00\x00\x01\x01caaaaaaaa\x01bbbbbbbbb" +
		"bbbbbbb",
	"duplicate group": "\x0f\x00\x00\x01\x01\x02\x01g\x00\x00\x00\x00\x01g\x00\x00\x00\x00",
	"duplicate consumer": "\x0f\x00\x00\x01\x01\x01\x01g\x00\x00\x00\x02\x01caaaaaaaa\x00\x01caaaaa" +
		"aaa\x00",
	"negative entries-added counter": "\x13\x00\x00\x01\x01\x00\x00\x00\x00\x81\xff\xff\xff\xff\xff\xff\xff" +
		"\xff\x00",
	"empty array":              "\x1c\x00\x00",
	"array of 2^60 elements":   "\x1c\x81\x10\x00\x00\x00\x00\x00\x00\x00\x00\x00\x03\x01a",
	"unknown array header":     "\x1c\x01\x02\x00\x03\x01a",
	"array index of 2^64-1":    "\x1c\x01\x00\x81\xff\xff\xff\xff\xff\xff\xff\xff\x03\x01a",
	"insert index of 2^64":     "\x1c\x01\x01\x81\xff\xff\xff\xff\xff\xff\xff\xff\x00\x03\x01a",
	"unknown array element":    "\x1c\x01\x00\x00\x04\x01a",
	"oversized short element":  "\x1c\x01\x00\x00\x03\x08aaaaaaaa",
	"unknown type":             "\x63\x01",
	"a module":                 "\x07\x81\x00\x00\x00\x00\x00\x00\x00\x00",
	"negative field expiry":    "\x17\x10\x10\x00\x00\x00\x03\x00\x81a\x02\x81b\x02\xdf\xff\x02\xff",
	"overflowing field expiry": "\x18\xff\xff\xff\xff\xff\xff\xff\x7f\x01\x05\x01a\x01b",
	"duplicate expiring field": "\x16\x02\x05\x01a\x01b\x00\x01a\x01b",
	"field without its expiry": "\x17\x0d\x0d\x00\x00\x00\x02\x00\x81a\x02\x81b\x02\xff",
}

func TestMalformedPayloads(t *testing.T) {
	cfg := engine.DefaultConfig()
	ks := keyspace.New(0, 1<<14, 1)
	defer ks.Close()
	for name, value := range malformedValues {
		err := restorePayload(ks, rdb.AppendFooter([]byte(value)), cfg)
		if !errors.As(err, new(*rdb.Error)) || ks.Len(0) != 0 {
			t.Errorf("%s: not rejected cleanly: %v", name, err)
		}
		t.Logf("%s: %v", name, err)
		if unsupported := strings.HasPrefix(name, "a module"); unsupported != errors.Is(err, rdb.ErrUnsupported) {
			t.Errorf("%s: wrong kind of error: %v", name, err)
		}
	}
}

// TestMemoryBoundedByInput verifies that memory use is bounded by the bytes actually read, even with huge declared
// lengths or endless input.
func TestMemoryBoundedByInput(t *testing.T) {
	slowtest.Skip(t)
	read := func(in io.Reader, limit int) error {
		emitted := 0
		_, err := rdb.Read(in,
			rdb.Options{Config: engine.DefaultConfig(), Shards: 1, Shard: func(uint16) int { return 0 },
				Emit: func(_ int, ops []byte) ([]byte, error) {
					if emitted += len(ops); emitted > limit {
						return nil, io.ErrShortBuffer
					}
					return ops, nil
				}})
		return err
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for name, value := range malformedValues {
		if err := read(strings.NewReader("REDIS0010"+value[:1]+"\x01k"+value[1:]), 1<<20); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if err := read(io.MultiReader(strings.NewReader("REDIS0010\x02\x01k\x81\x0f\xff\xff\xff\xff\xff\xff\xff"), zeros{}),
		10<<20); err != io.ErrShortBuffer {
		t.Errorf("endless input: %v", err)
	}
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > 40<<20 {
		t.Errorf("%d bytes were allocated", got)
	}
}

// zeros is an endless reader of zero bytes, which decode as empty strings.
type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

func FuzzPayload(f *testing.F) {
	for _, value := range malformedValues {
		f.Add([]byte(value))
	}
	h := enginetest.New(f, shard.Commands())
	for _, line := range []string{"SET s abcabcabcabcabcabcabcabcabc", "SET i 7", "RPUSH l a 1 b", "HSET h a 1 b 2",
		"SADD m 1 2 3", "SADD t a b", "ZADD z 1 a 2.5 b", "ARRING r 9 a 1 2.5 abcdefgh",
		"VADD v REDUCE 1 VALUES 2 1 2 a SETATTR {}", "VADD v REDUCE 1 VALUES 2 3 4 b", "FT.SUGADD g a 1 PAYLOAD p"} {
		h.Do(line)
		key := strings.Fields(line)[1]
		value, _ := new(rdb.Encoder).Value(nil, h.Engine.KS, h.Record(key))
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		ks := keyspace.New(0, 1<<14, 1)
		defer ks.Close()
		if restorePayload(ks, rdb.AppendFooter(bytes.Clone(value)), h.Config) != nil {
			return
		}
		var k keyspace.Key
		ks.Key(&k, 0, []byte("key"))
		encoded, cursor := new(rdb.Encoder).Value(nil, ks, ks.Peek(&k))
		for more := cursor != nil; more; {
			encoded, more = new(rdb.Encoder).More(encoded, cursor, 100)
		}
		if err := restorePayload(ks, rdb.AppendFooter(encoded), h.Config); err != nil {
			t.Errorf("%q was re-encoded as %q, which fails to load: %v", value, encoded, err)
		}
	})
}

func FuzzFile(f *testing.F) {
	h := enginetest.New(f, shard.Commands())
	for _, line := range []string{"SET s abcabcabcabcabcabcabcabcabc", "SET i 7", "RPUSH l a 1 b", "HSET h a 1 b 2",
		"SADD m 1 2 3", "SADD t a b", "ZADD z 1 a 2.5 b", "EXPIRE z 100", "ARMSET r 0 a 9000 1"} {
		h.Do(line)
	}
	f.Add(save(f, h.Engine.KS, &rdb.Encoder{Access: true}, 100))
	f.Fuzz(func(t *testing.T, file []byte) {
		keyspaces, _, err := load(file, h.Now, h.Config)
		for _, ks := range keyspaces {
			ks.Close()
		}
		if err != nil && !errors.As(err, new(*rdb.Error)) {
			t.Logf("import error: %v", err)
		}
	})
}
