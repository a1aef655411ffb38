package rdb_test

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// restored gives a keyspace the value of a payload.
func restorePayload(ks *keyspace.Keyspace, payload []byte, cfg *engine.Config) error {
	var parts [][]byte
	err := rdb.ReadPayload(payload, &keyspace.Entry{Name: []byte("key")}, cfg, cfg.MaxMemory, false, func(ops []byte) []byte {
		parts = append(parts, ops)
		return nil
	})
	if err != nil {
		return err
	}
	for _, ops := range parts {
		m := keyspace.NewImport(ks, shard.Makers())
		if err := m.Apply(ops); err != nil {
			panic(err)
		}
		m.Finish()
	}
	return nil
}

// hostile are values with what is wrong with them. A value begins with its type.
var malformedValues = map[string]string{
	"a text of 2^60 bytes":                    "\x00\x81\x10\x00\x00\x00\x00\x00\x00\x00",
	"a text that is longer than all":          "\x00\x80\x3f\xff\xff\xffabc",
	"a bad compressed text":                   "\x00\xc3\x04\x14\x01ab\xff",
	"a compressed text that is too long":      "\x00\xc3\x04\x80\x3f\xff\xff\xff\x01ab\xff",
	"a compressed text that copies before it": "\x00\xc3\x03\x05\x00a\x20",
	"an unknown way to write a text":          "\x00\xc7",
	"a length that begins with 0x82":          "\x00\x82",
	"a set of 2^60 elements":                  "\x02\x81\x10\x00\x00\x00\x00\x00\x00\x00\x01a",
	"a list of 2^60 nodes":                    "\x12\x81\x10\x00\x00\x00\x00\x00\x00\x00\x02\x08",
	"a node of an unknown kind":               "\x12\x01\x03\x01a",
	"no elements":                             "\x02\x00",
	"no elements in a listpack":               "\x10\x07\x07\x00\x00\x00\x00\x00\xff",
	"a member twice":                          "\x02\x02\x01a\x01a",
	"a number twice":                          "\x02\x02\xc0\x01\xc0\x01",
	"a field twice":                           "\x04\x02\x01a\x01b\x01a\x01c",
	"a field twice in a listpack":             "\x10\x12\x12\x00\x00\x00\x04\x00\x81f\x02\x81v\x02\x81f\x02\x01\x01\xff",
	"a field without a value":                 "\x10\x0a\x0a\x00\x00\x00\x01\x00\x81f\x02\xff",
	"a listpack with a wrong length":          "\x10\x11\x12\x00\x00\x00\x04\x00\x81f\x02\x81v\x02\x01\x01\x02\x01\xff",
	"a listpack with a wrong entry":           "\x10\x11\x11\x00\x00\x00\x04\x00\x9ff\x02\x81v\x02\x01\x01\x02\x01\xff",
	"a ziplist with a wrong entry":            "\x0d\x0f\x0f\x00\x00\x00\x0a\x00\x00\x00\x02\x00\x00\x3fa\x00\xff",
	"a ziplist with a wrong end":              "\x0a\x0e\x0e\x00\x00\x00\x0b\x00\x00\x00\x01\x00\x00\x01a\xff",
	"a ziplist with a wrong count":            "\x0a\x0e\x0e\x00\x00\x00\x0a\x00\x00\x00\x02\x00\x00\x01a\xff",
	"a ziplist with a wrong length":           "\x0a\x11\x11\x00\x00\x00\x0d\x00\x00\x00\x02\x00\x00\x01a\x04\x01b\xff",
	"a zipmap with a wrong count":             "\x09\x07\x02\x01a\x01\x00b\xff",
	"a plain node without bytes":              "\x12\x01\x01\x00",
	"a zipmap with a wrong length":            "\x09\x05\x01\x09a\x01\xff",
	"a score that is not a number":            "\x05\x01\x01a\x00\x00\x00\x00\x00\x00\xf8\x7f",
	"an old score that is not a number":       "\x03\x01\x01a\xfd",
	"a score that is a word":                  "\x03\x01\x01a\x03abc",
	"integers in disorder":                    "\x0b\x0c\x02\x00\x00\x00\x02\x00\x00\x00\x02\x00\x01\x00",
	"more than a value":                       "\x00\x01ab",
	"a stream that ends":                      "\x0f\x01",
	"a stream whose node has no ID":           "\x0f\x01\x01a\x01b\x00\x00\x00\x00",
	"a stream that counts wrongly":            "\x0f\x00\x05\x01\x01\x00",
	"a stream whose node is no listpack":      "\x0f\x01\x10aaaaaaaaaaaaaaaa\x01b\x01\x01\x01\x00",
	"an entry that is pending for nobody":     "\x0f\x00\x00\x01\x01\x01\x01g\x00\x00\x01aaaaaaaaaaaaaaaabbbbbbbb\x01\x00",
	"an entry that only a consumer has":       "\x0f\x00\x00\x01\x01\x01\x01g\x00\x00\x00\x01\x01caaaaaaaa\x01bbbbbbbbbbbbbbbb",
	"a group twice":                           "\x0f\x00\x00\x01\x01\x02\x01g\x00\x00\x00\x00\x01g\x00\x00\x00\x00",
	"a consumer twice":                        "\x0f\x00\x00\x01\x01\x01\x01g\x00\x00\x00\x02\x01caaaaaaaa\x00\x01caaaaaaaa\x00",
	"a negative number of added entries":      "\x13\x00\x00\x01\x01\x00\x00\x00\x00\x81\xff\xff\xff\xff\xff\xff\xff\xff\x00",
	"an unknown type":                         "\x63\x01",
	"a module":                                "\x07\x81\x00\x00\x00\x00\x00\x00\x00\x00",
	"a hash whose fields expire":              "\x16\x01\x05\x01a\x01b",
	"a field without its expiry":              "\x17\x0d\x0d\x00\x00\x00\x02\x00\x81a\x02\x81b\x02\xff",
}

func TestMalformedPayloads(t *testing.T) {
	cfg := engine.DefaultConfig()
	ks := keyspace.New(0, 1<<14, 1)
	defer ks.Close()
	for what, value := range malformedValues {
		err := restorePayload(ks, rdb.AppendFooter([]byte(value)), cfg)
		if !errors.As(err, new(*rdb.Error)) || ks.Len(0) != 0 {
			t.Errorf("%s was taken: %v", what, err)
		}
		t.Logf("%s: %v", what, err)
		if unsupported := strings.HasPrefix(what, "a module") || strings.HasSuffix(what, "expire"); unsupported != errors.Is(err, rdb.ErrUnsupported) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// TestMemoryFollowsWhatArrives: neither announced lengths nor endless input take more memory than what is read.
func TestMemoryBoundedByInput(t *testing.T) {
	read := func(in io.Reader, limit int) error {
		emitted := 0
		_, err := rdb.Read(in, rdb.Options{Config: engine.DefaultConfig(), Shards: 1, Shard: func(uint16) int { return 0 },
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
	for what, value := range malformedValues {
		if err := read(strings.NewReader("REDIS0010"+value[:1]+"\x01k"+value[1:]), 1<<20); err == nil {
			t.Errorf("%s was taken", what)
		}
	}
	if err := read(io.MultiReader(strings.NewReader("REDIS0010\x02\x01k\x81\x0f\xff\xff\xff\xff\xff\xff\xff"), zeros{}), 10<<20); err != io.ErrShortBuffer {
		t.Errorf("endless input: %v", err)
	}
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > 40<<20 {
		t.Errorf("%d bytes were allocated", got)
	}
}

// zeros are empty texts without end.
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
	for _, line := range []string{"SET s abcabcabcabcabcabcabcabcabc", "SET i 7", "RPUSH l a 1 b", "HSET h a 1 b 2", "SADD m 1 2 3", "SADD t a b", "ZADD z 1 a 2.5 b"} {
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
		again, remaining := new(rdb.Encoder).Value(nil, ks, ks.Peek(&k))
		for more := remaining != nil; more; {
			again, more = new(rdb.Encoder).More(again, remaining, 100)
		}
		if err := restorePayload(ks, rdb.AppendFooter(again), h.Config); err != nil {
			t.Errorf("%q was written again as %q: %v", value, again, err)
		}
	})
}

func FuzzFile(f *testing.F) {
	h := enginetest.New(f, shard.Commands())
	for _, line := range []string{"SET s abcabcabcabcabcabcabcabcabc", "SET i 7", "RPUSH l a 1 b", "HSET h a 1 b 2", "SADD m 1 2 3", "SADD t a b", "ZADD z 1 a 2.5 b", "EXPIRE z 100"} {
		h.Do(line)
	}
	f.Add(save(f, h.Engine.KS, &rdb.Encoder{Access: true}, 100))
	f.Fuzz(func(t *testing.T, file []byte) {
		all, _, err := load(file, h.Now, h.Config)
		for _, ks := range all {
			ks.Close()
		}
		if err != nil && !errors.As(err, new(*rdb.Error)) {
			t.Logf("of the import: %v", err)
		}
	})
}
