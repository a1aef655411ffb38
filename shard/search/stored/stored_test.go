package stored_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/stored"
	"github.com/troupedb/troupe/shard/types/hash"
	"github.com/troupedb/troupe/shard/types/json"
)

func open(t *testing.T, h *enginetest.Harness) document.Document {
	t.Helper()
	d, ok := stored.Open(h.Engine.KS, h.Record("k"))
	if !ok {
		t.Fatal("the key is not a document")
	}
	return d
}

func expect(t *testing.T, d document.Document, now int64, want string) {
	t.Helper()
	got := ""
	add := func(name []byte, v document.Value) { got += fmt.Sprintf("%s=%s;", name, v.Text) }
	err := new(document.Buffer).LoadAll(d, now, add)
	if got != want || err != nil {
		t.Errorf("got %.100s (%v), want %.100s", got, err, want)
	}
}

func TestHashInEachEncoding(t *testing.T) {
	field := &schema.Field{Type: schema.Numeric, Path: new(schema.Index).NewPath("a")}
	for _, maxPackedFields := range []int{0, 10} {
		h := enginetest.New(t, hash.Commands)
		h.Config.HashMaxEntries = maxPackedFields
		h.DoArgs("HSET", "k", "a", "12", "b", "")
		original := open(t, h).Clone()
		h.Do("HPEXPIRE k 5 FIELDS 1 a")
		for _, d := range []document.Document{open(t, h), open(t, h).Clone()} {
			expect(t, d, h.Now+4, "a=12;b=;")
			expect(t, d, h.Now+5, "b=;")
			var v document.Values
			if err := d.Extract(field, &v); err != nil || v.Numbers[0] != 12 || v.Expiry != h.Now+5 || d.Expiry != 0 {
				t.Errorf("got %+v (%v) in a key with the expiry %d", v, err, d.Expiry)
			}
			if loaded, _ := d.Load(field.Path, h.Now+5); loaded.Kind != document.Missing {
				t.Errorf("an expired field has the value %v", loaded)
			}
		}
		h.Do("HPEXPIRE k 7 FIELDS 1 b")
		if got := open(t, h).Expiry; got != h.Now+7 {
			t.Errorf("the hash expires at %d, and its last field at %d", got, h.Now+7)
		}
		h.Do("HSET k a 13")
		expect(t, original, h.Now+7, "a=12;b=;")
	}
}

func TestPagedJSON(t *testing.T) {
	h, text := enginetest.New(t, json.Commands), "["+strings.Repeat(`"element",`, 1000)+"1]"
	h.DoArgs("JSON.SET", "k", "$", text)
	expect(t, open(t, h), h.Now, "$="+text+";")
	original := open(t, h).Clone()
	h.Do("JSON.NUMINCRBY k $[-1] 1")
	expect(t, original, h.Now, "$="+text+";")

	h.Engine.KS.Object(h.Record("k")).(keyspace.NamedObject).Drop([]byte{7: 1})
	if _, ok := stored.Open(h.Engine.KS, h.Record("k")); ok {
		t.Error("a document that lacks a page was opened")
	}
}
