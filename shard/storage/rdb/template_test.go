package rdb_test

import (
	"bytes"
	"cmp"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// The inputs of these tests are assembled by hand, and were not written by Redis 8.10 or Redis Enterprise.
const (
	packedNames  = "\x0d\x0d\x00\x00\x00\x02\x00\x81a\x02\x81b\x02\xff"
	plainNames   = "\x02\x01a\x01b"
	packedValues = "\x0e\x0e\x00\x00\x00\x03\x00\x64\x01\x81x\x02\x07\x01\xff" // the ID 100, x and 7
	plainValues  = "\x01x\xc0\x07"
	templateID   = "\x40\x64"
)

func fileOfVersion15(body string) []byte {
	return []byte("REDIS0015\xf2" + templateID + plainNames + body + "\xff\x00\x00\x00\x00\x00\x00\x00\x00")
}

func TestVersion15AndEnterpriseOpcodes(t *testing.T) {
	file := fileOfVersion15("\x1d\x011\x00" + packedNames + packedValues + "\x1d\x012\x01" + plainNames + packedValues +
		"\x1f\x013\x00" + packedNames + plainValues + "\x1f\x014\x01" + plainNames + plainValues +
		"\x1e\x015" + packedValues + "\x20\x016" + templateID + plainValues +
		"\x79\x41\x00\x6b\x80\x00\x01\x00\x00" + "\x04\x017\x02\x01a\x01x\x01b\x017")
	h := enginetest.New(t, shard.Commands())
	for _, key := range "1234567" {
		h.DoArgs("HSET", string(key), "a", "x", "b", "7")
	}
	keyspaces, _, err := load(file, h.Now, h.Config)
	if err != nil {
		t.Fatal(err)
	}
	checkSameKeys(t, h.Engine.KS, keyspaces)

	// A merge turns each value into a payload, which must not depend on the file's templates.
	var rebuilt bytes.Buffer
	w := rdb.NewPayloadWriter(&rebuilt)
	_, err = rdb.Read(bytes.NewReader(file), rdb.Options{
		Config: h.Config, Shards: testShards, Shard: shardOf,
		Emit: func(_ int, ops []byte) ([]byte, error) { return ops, nil },
		Visit: func(r *rdb.Record) error {
			payload, err := r.Payload(bytes.NewReader(file))
			return cmp.Or(err, w.Add(r.DB, string(r.Key), r.Expiry, payload))
		},
	})
	if err := cmp.Or(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	if keyspaces, _, err = load(rebuilt.Bytes(), h.Now, h.Config); err != nil {
		t.Fatal(err)
	}
	checkSameKeys(t, h.Engine.KS, keyspaces)
}

func TestMalformedTemplates(t *testing.T) {
	for _, c := range [][2]string{
		{"\x20\x01k\x05" + plainValues, "unknown hash template 5"},
		{"\x1f\x01k\x02", "unknown encoding 2"},
		{"\x1e\x01k" + packedNames, "does not begin with the ID"},
		{"\x1e\x01k\x01x", "does not begin with the ID"},
		{"\x1d\x01k\x01\x01\x01a" + packedValues, "do not match"},
		{"\x1d\x01k\x01\x03\x01a\x01b\x01c" + packedValues, "do not match"},
		{"\x1f\x01k\x01\x02\x01a\x01a" + plainValues, "duplicate"},
		{"\x1f\x01k\x01\x81\x10\x00\x00\x00\x00\x00\x00\x00", `at key "k"`},
		{"\xf2" + templateID + plainNames, "defined twice"},
		{"\x21\x01k\x00", `at key "k" of database 0: unknown value type 33`},
	} {
		_, _, err := load(fileOfVersion15(c[0]), 1, engine.DefaultConfig())
		if err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%q: got %v, want %s", c[0], err, c[1])
		}
	}
}
