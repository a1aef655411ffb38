package json_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/types/json"
)

// bothForms runs commands on a packed and a paged document with the key "k", and on a replica of the paged one.
type bothForms struct {
	t                      *testing.T
	packed, paged, replica *enginetest.Harness
	recorder               *keyspace.Recorder
}

func newBothForms(t *testing.T, pageBytes int) *bothForms {
	commands := append(slices.Clone(json.Commands), engine.NewReadSliceCommand(json.Commands))
	b := &bothForms{t: t, packed: enginetest.New(t, commands), paged: enginetest.New(t, commands)}
	b.packed.Config.JSONMaxPacked, b.paged.Config.JSONMaxPacked = jsondoc.MaxBytes, pageBytes
	b.replica, b.recorder = enginetest.New(t, commands), keyspace.NewRecorder(b.paged.Engine.KS)
	return b
}

func (b *bothForms) do(args ...string) {
	b.t.Helper()
	if got, want := raw(b.paged, args...), raw(b.packed, args...); got != want {
		b.t.Fatalf("%.200q: got %.500q, want %.500q", args, got, want)
	}
	imp := keyspace.NewArchiveImport(b.replica.Engine.KS, makers, 1<<30)
	if err := imp.Apply(b.recorder.Drain()); err != nil || imp.FinishArchived() != nil {
		b.t.Fatalf("%.200q has left an invalid document (%v)", args, err)
	}
	want := raw(b.packed, "JSON.GET", "k", "$")
	for _, got := range []string{getInSlices(b.paged, "$"), raw(b.replica, "JSON.GET", "k", "$")} {
		if got != want {
			b.t.Fatalf("after %.200q:\n got %q\nwant %q", args, got, want)
		}
	}
}

// getInSlices returns the reply to JSON.GET, which it requests in small parts.
func getInSlices(h *enginetest.Harness, path string) string {
	var joined strings.Builder
	for cursor := uint64(0); cursor != 0 || joined.Len() == 0; {
		part := raw(h, engine.ReadSlice, "k", fmt.Sprint(cursor), "3", "json.get", "k", path)
		cursor = binary.LittleEndian.Uint64([]byte(part))
		joined.WriteString(part[engine.SliceHeaderSize:])
	}
	if text, ok := strings.CutPrefix(joined.String(), engine.UnsizedBulk); ok {
		return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
	}
	return joined.String()
}

func TestPagedEqualsPacked(t *testing.T) {
	g, both := newGenerator(5), newBothForms(t, jsondoc.MinPageBytes)
	for range 1000 {
		both.do("JSON.SET", "k", "$", g.value(5), "FPHA", g.pick("FP16", "FP32", "FP64"))
		for range 10 {
			both.do(g.command()...)
		}
	}
}

// TestWideContainers edits containers whose trees have several levels, and sometimes rolls an edit back.
func TestWideContainers(t *testing.T) {
	g := newGenerator(6)
	index := func() string { return fmt.Sprint(g.IntN(300) - 100) }
	name := func() string { return fmt.Sprintf(`"m%d"`, g.IntN(300)) }
	value := func() string {
		return g.pick("null", g.scalar(), g.value(2), `"`+strings.Repeat("s", g.IntN(70))+`"`)
	}
	object := func(n int) string {
		return "{" + g.join(n/2, n, ",", func() string { return name() + ":" + value() }) + "}"
	}
	command := func() []string {
		array := g.pick("$.mixed", "$.floats")
		commands := [][]string{
			{"SET", "$.object[" + name() + "]", value()}, {"GET", "$.object[" + name() + "]"},
			{"DEL", "$.object[" + g.join(1, 5, ",", name) + "]"}, {"MERGE", "$.object", object(1 << g.IntN(8))},
			{"STRAPPEND", "$.object[" + name() + "]", `"more"`}, {"ARRAPPEND", "$.mixed", value(), object(20)},
			{"DEL", "$.object[" + name() + "]"}, {"MERGE", "$", `{"object":` + object(1) + "}"},
			{"ARRTRIM", array, g.pick("0", "1"), g.pick("-1", "-2")}, {"DEL", array + "[" + index() + "]"},
			{"ARRINSERT", "$.mixed", index(), value()}, {"ARRINSERT", "$.floats", index(), "0.25"},
			{"ARRPOP", array, index()}, {"ARRTRIM", array, fmt.Sprint(g.IntN(20)), fmt.Sprint(-1 - g.IntN(20))},
			{"DEL", array + "[" + index() + ":" + index() + ":7]"}, {"GET", array + "[" + index() + "::11]"},
			{"NUMINCRBY", array + "[" + g.join(1, 3, ",", index) + "]", "100"},
			{"SET", array + "[" + index() + "]", g.pick("0.5", "0.5", "0.5", "1048577.0", "0.1", "true")},
		}
		args := commands[g.IntN(len(commands))]
		return append([]string{"JSON." + args[0], "k"}, args[1:]...)
	}
	for range 12 {
		both := newBothForms(t, jsondoc.MinPageBytes<<g.IntN(4))
		both.do("JSON.SET", "k", "$", fmt.Sprintf(`{"object":%s,"mixed":[null,%s],"floats":[%s0.3]}`,
			object(400), g.join(200, 400, ",", value), strings.Repeat("0.7,", 300)), "FPHA", g.pick("FP16", "FP64"))
		for range 100 {
			both.paged.Journal = &keyspace.Journal{}
			for range g.IntN(12) - 9 { // A rollback discards the indexes, which must also last through many edits.
				raw(both.paged, command()...)
			}
			both.paged.Engine.KS.Rollback(both.paged.Journal)
			both.paged.Journal = nil
			both.do(command()...)
			both.do("JSON.GET", "k", "$.object["+g.join(40, 40, ",", name)+"]")
		}
		if err := restore(t, both.paged, rdb.AppendFooter(dump(both.paged))); err != nil {
			t.Fatal(err)
		}
		if got, want := raw(both.paged, "JSON.GET", "copy"), raw(both.packed, "JSON.GET", "k"); got != want {
			t.Fatalf("the restored document differs:\n got %q\nwant %q", got, want)
		}
	}
}

// user is a document of 170 bytes.
const user = `{"id":12345,"name":"Ada Lovelace","email":"ada@example.com","active":true,"visits":7,` +
	`"tags":["admin","staff"],"address":{"city":"London","zip":"SW1Y 4JH"},"score":98.125}`

// users returns a document with n users in an array, and as many in an object.
func users(n int) string {
	members := make([]string, n)
	for i := range members {
		members[i] = fmt.Sprintf(`"u%d":%s`, i, user)
	}
	return `{"list":[` + strings.Repeat(user+",", n-1) + user + `],"byName":{` + strings.Join(members, ",") + "}}"
}

func TestSmallChangeToPagedDocumentLogsLittle(t *testing.T) {
	h := enginetest.New(t, json.Commands)
	h.DoArgs("JSON.SET", "k", "$", users(30_000)) // 10 MB
	h.DoArgs("JSON.SET", "k", "$.text", `"`+strings.Repeat("x", 1<<20)+`"`)
	h.DoArgs("JSON.SET", "short", "$", `"`+strings.Repeat("x", 5000)+`"`)
	h.DoArgs("JSON.STRAPPEND", "short", "$", `"x"`) // The first edit divides the document.
	recorder := keyspace.NewRecorder(h.Engine.KS)
	for _, c := range []struct {
		command string
		limit   int
	}{
		{"JSON.NUMINCRBY k $.list[20000].visits 1", 40},
		{`JSON.STRAPPEND k $.text "word"`, 90},
		{`JSON.STRAPPEND short $ "word"`, 90},
		{"JSON.NUMINCRBY k $.byName.u777.visits 1000000", 2048},
		{"JSON.ARRAPPEND k $.list 1", 4096},
		{"JSON.ARRINSERT k $.list 15000 1", 4096},
		{"JSON.ARRPOP k $.list 0", 4096},
		{"JSON.ARRTRIM k $.list 1 -2", 4096},
		{"JSON.SET k $.byName.new 1", 4096},
		{"JSON.DEL k $.byName.u5", 4096},
		{`JSON.MERGE k $ {"byName":{"u9000":{"active":null}}}`, 4096},
	} {
		recorder.Drain()
		got := raw(h, strings.Fields(c.command)...)
		if logged := len(recorder.Drain()); logged < 20 || logged > c.limit {
			t.Errorf("%s replied %q and logged %d bytes, want at most %d", c.command, got, logged, c.limit)
		}
	}
}

// TestSmallChangeIsMadeInPlace counts allocations, of which drafting pages or building an index needs dozens.
func TestSmallChangeIsMadeInPlace(t *testing.T) {
	h := enginetest.New(t, json.Commands)
	h.DoArgs("JSON.SET", "k", "$", users(1000))
	for _, commands := range [][]string{
		{"JSON.NUMINCRBY k $.byName.u777.visits 1000"}, {`JSON.MERGE k $ {"byName":{"u9":{"id":1}}}`},
		{"JSON.SET k $.byName.new 1", "JSON.DEL k $.byName.new"}, {"JSON.ARRAPPEND k $.list 1", "JSON.ARRPOP k $.list"},
		{"JSON.ARRINSERT k $.list 0 1", "JSON.ARRTRIM k $.list 1 -1"},
	} {
		var requests [][][]byte
		for _, command := range commands {
			requests = append(requests, bytes.Fields([]byte(command)))
		}
		allocations := testing.AllocsPerRun(50, func() {
			for _, args := range requests {
				h.Raw(args)
			}
		})
		if int(allocations) > 8*len(commands) {
			t.Errorf("%q made %v allocations", commands, allocations)
		}
	}
}

// TestScanDuringSplices copies a document in pieces while edits, some of which are rolled back, change its pages.
func TestScanDuringSplices(t *testing.T) {
	g, h, copied := newGenerator(7), enginetest.New(t, json.Commands), enginetest.New(t, json.Commands)
	h.DoArgs("JSON.SET", "k", "$", users(500))
	scan, imp := keyspace.NewSnapshotScan(h.Engine.KS, nil), keyspace.NewImport(copied.Engine.KS, makers)
	for hasMore := true; hasMore; {
		for range 8 {
			h.Journal = &keyspace.Journal{}
			name := fmt.Sprintf("$.list[%d].name", 50*g.IntN(9))
			raw(h, "JSON.STRAPPEND", "k", name, `"`+strings.Repeat("x", 300)+`"`)
			raw(h, "JSON.DEL", "k", fmt.Sprint("$.byName.u", g.IntN(500)))
			if g.IntN(3) == 0 {
				h.Engine.KS.Rollback(h.Journal)
			}
		}
		var ops []byte
		ops, hasMore = scan.Next(1000, false)
		if err := imp.Apply(ops); err != nil {
			t.Fatal(err)
		}
	}
	if raw(copied, "JSON.GET", "k") != raw(h, "JSON.GET", "k") {
		t.Error("the copy differs")
	}
}

func TestMemory(t *testing.T) {
	h := enginetest.New(t, json.Commands)
	for document, limit := range map[string]int64{
		user: 260, users(2560): 1_300_000, "[" + strings.Repeat("0.123,", 767) + "0.1]": 6600,
	} {
		h.DoArgs("JSON.SET", "k", "$", document)
		used := h.Engine.KS.MemBytes(h.Record("k"))
		t.Logf("%d bytes of text take %d", len(document), used)
		if used > limit {
			t.Errorf("want at most %d", limit)
		}
		h.DoArgs("JSON.DEL", "k")
	}
}

// TestReloadReportsOtherPages checks that a replica follows when DEBUG RELOAD divides a document differently.
func TestReloadReportsOtherPages(t *testing.T) {
	both := newBothForms(t, jsondoc.MinPageBytes)
	both.do("JSON.SET", "k", "$", users(3))
	both.do("JSON.ARRINSERT", "k", "$.list", "0", user)
	both.do("JSON.ARRPOP", "k", "$.list")
	old := both.paged.Engine.KS
	both.paged = newBothForms(t, jsondoc.MinPageBytes).paged
	both.paged.DoArgs("JSON.SET", "k", "$", users(3))
	both.recorder = keyspace.NewRecorder(both.paged.Engine.KS)
	keyspace.ReportRepacked(old, both.paged.Engine.KS)
	both.do("JSON.TOGGLE", "k", "$.list[0].active")
}

// FuzzPage replaces one page of a document, as a forged archive could. The result must be refused or be usable.
func FuzzPage(f *testing.F) {
	open := func(t testing.TB) (*enginetest.Harness, keyspace.OrderedObject) {
		h := enginetest.New(t, json.Commands)
		h.Config.JSONMaxPacked = jsondoc.MinPageBytes
		h.DoArgs("JSON.SET", "k", "$", `{"a":`+user+`,"b":[0.5,1.5,2.5,3.5,4.5],"c":"`+strings.Repeat("x", 40)+`"}`)
		return h, h.Engine.KS.Object(h.Record("k")).(keyspace.OrderedObject)
	}
	_, document := open(f)
	document.Parts(nil, func(name, page []byte) bool {
		f.Add(binary.BigEndian.Uint64(name), page)
		f.Add(binary.BigEndian.Uint64(name)+1, page)
		return true
	})
	f.Fuzz(func(t *testing.T, id uint64, page []byte) {
		h, document := open(t)
		if document.Put(binary.BigEndian.AppendUint64(nil, id), page) &&
			document.(keyspace.ConsistentObject).Consistent() {
			dump(h)
			raw(h, "JSON.GET", "k", "$..*")
			raw(h, "JSON.DEL", "k", "$.*.*")
		}
	})
}

func BenchmarkCommands(b *testing.B) {
	h := enginetest.New(b, json.Commands)
	h.Config.Notify = 0
	h.DoArgs("JSON.SET", "small", "$", user)
	h.DoArgs("JSON.SET", "large", "$", users(30_000))
	for _, args := range [][]string{
		{"JSON.SET", "small", "$", user},
		{"JSON.GET", "small", "$"},
		{"JSON.NUMINCRBY", "small", "$.visits", "1"},
		{"JSON.GET", "large", "$.list[20000]"},
		{"JSON.GET", "large", "$.byName.u20000"},
		{"JSON.NUMINCRBY", "large", "$.list[20000].visits", "1"},
		{"JSON.NUMINCRBY", "large", "$.byName.u20000.visits", "1"},
		{"JSON.GET", "large", "$"},
		{"JSON.SET", "large", "$", users(30_000)},
		{"JSON.ARRAPPEND", "large", "$.list", "1"},
	} {
		b.Run(strings.Join(args[:3], " "), func(b *testing.B) {
			for b.Loop() {
				raw(h, args...)
			}
		})
	}
}
