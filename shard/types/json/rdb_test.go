package json_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/types/json"
)

// dump returns the encoded value of the key "k", without a footer.
func dump(h *enginetest.Harness) []byte {
	value, _ := (&rdb.Encoder{NoCompression: true}).Value(nil, h.Engine.KS, h.Record("k"))
	return value
}

// restore stores a payload under the key "copy". The operations of a valid payload must always apply.
func restore(t *testing.T, h *enginetest.Harness, payload []byte) error {
	entry := &keyspace.Entry{Name: []byte("copy")}
	return rdb.ReadPayload(payload, entry, h.Config, 1<<24, false, func(ops []byte) []byte {
		if err := keyspace.NewImport(h.Engine.KS, makers).Apply(ops); err != nil {
			t.Fatal(err)
		}
		return nil
	})
}

// sample has an array for each typed array of RedisJSON's CBOR, and one of each other item.
const sample = `{"i":[[-1],[200],[-300],[40000],[-70000],[3000000000],[-5000000000],[18446744073709551615]],` +
	`"f":[[0.5],[1048576.0],[1.00000011920928955078125],[0.1]],"m":[null,true,false,"é",-1,1.5,1e99,65536.5,{},[]]}`

// recordedSample is the reply of Redis 8.8.0 to DUMP after a JSON.SET of sample.
const recordedSample = "\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x04\x05\x40\x79\xa3\x61\x69\x88\xd8\x48\x41\xff\xd8" +
	"\x40\x41\xc8\xd8\x4d\x42\xd4\xfe\xd8\x45\x42\x40\x9c\xd8\x4e\x44\x90\xee\xfe\xff\xd8\x46" +
	"\x44\x00\x5e\xd0\xb2\xd8\x4f\x48\x00\x0e\xfa\xd5\xfe\xff\xff\xff\xd8\x47\x48\xff\xff\xff" +
	"\xff\xff\xff\xff\xff\x61\x66\x84\xd8\x54\x42\x00\x38\xda\x00\x01\x00\x00\x42\x80\x49\xd8" +
	"\x55\x44\x01\x00\x80\x3f\xd8\x56\x48\x9a\x99\x99\x99\x99\x99\xb9\x3f\x61\x6d\x8a\xf6\xf5" +
	"\xf4\x62\xc3\xa9\x20\xf9\x3e\x00\xfb\x54\x7d\x42\xae\xa2\x87\x9f\x2e\xfa\x47\x80\x00\x40" +
	"\xa0\x80\x00\x0e\x00\xfc\xbc\x3f\xeb\x7e\x32\xbd\x3f"

func TestRecordedPayload(t *testing.T) {
	h := enginetest.New(t, json.Commands)
	if err := restore(t, h, []byte(recordedSample)); err != nil {
		t.Fatal(err)
	}
	want := strings.Replace(sample, "1.00000011920928955078125", "1.0000001", 1)
	if got, _ := reply.Parse([]byte(raw(h, "JSON.GET", "copy"))); string(got.Bulk) != want {
		t.Errorf("got %s, want %s", got.Bulk, want)
	}
}

// TestLongTextIsSavedAsCBOR saves a document of 25 MB whose text has 150 MB.
func TestLongTextIsSavedAsCBOR(t *testing.T) {
	h := enginetest.New(t, json.Commands)
	h.DoArgs("JSON.SET", "k", "$", "["+strings.Repeat("0,", 999)+"0]")
	h.DoArgs("JSON.SET", "k", "$[*]", `"`+strings.Repeat(`\u0001`, 25_000)+`"`)
	if size := len(dump(h)); size/1_000_000 != 25 {
		t.Errorf("the value has %d bytes", size)
	}
}

// TestPayloadsMatchRedis sets the same document on both servers, and gives each a copy of the other's.
func TestPayloadsMatchRedis(t *testing.T) {
	conn := redistest.Dial(t, target.StartRedis8WithModules(t).Addr)
	g, h := newGenerator(4), enginetest.New(t, json.Commands)
	for range 2000 {
		set := g.document()
		if g.IntN(2) == 0 {
			set = append(set, "FPHA", g.pick("FP16", "BF16", "FP32", "FP64"))
		}
		conn.Raw(set...)
		raw(h, set...)
		payload, _ := reply.Parse(conn.Raw("DUMP", "k"))
		if err := restore(t, h, payload.Bulk); err != nil {
			t.Fatal(err)
		}
		conn.Raw("RESTORE", "copy", "0", string(rdb.AppendFooter(dump(h))), "REPLACE")
		want := string(conn.Raw("JSON.GET", "k"))
		here, there := raw(h, "JSON.GET", "copy"), string(conn.Raw("JSON.GET", "copy"))
		if here != want || there != want {
			t.Fatalf("%q: got %q in Troupe and %q in Redis, want %q", set, here, there, want)
		}
	}
}

// FuzzPayload checks that a forged value is either refused or can be used.
func FuzzPayload(f *testing.F) {
	for _, format := range []string{"FP16", "FP64"} {
		h := enginetest.New(f, json.Commands)
		h.DoArgs("JSON.SET", "k", "$", `{"a":[0.5,2],"b":[null,"x",-1,{}]}`, "FPHA", format)
		f.Add(dump(h))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		const prefixBytes = 9 // the type, and the name in the module's ID
		h := enginetest.New(t, json.Commands)
		isJSON := strings.HasPrefix(string(value), recordedSample[:prefixBytes])
		if isJSON && restore(t, h, rdb.AppendFooter(value)) == nil {
			raw(h, "JSON.GET", "copy", "$..*")
		}
	})
}
