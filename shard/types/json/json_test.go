package json_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/json"
)

var makers = &keyspace.Makers{json.Kind: json.Type.Maker}

func raw(h *enginetest.Harness, args ...string) string {
	converted := make([][]byte, len(args))
	for i, arg := range args {
		converted[i] = []byte(arg)
	}
	return string(h.Raw(converted))
}

// TestRandomCommandsMatchRedis compares each reply, and the document after it, with those of RedisJSON.
func TestRandomCommandsMatchRedis(t *testing.T) {
	const commands = 40_000
	conn := redistest.Dial(t, target.StartRedis8WithModules(t).Addr)
	g, h := newGenerator(1), enginetest.New(t, json.Commands)
	for i := 0; i < commands && !t.Failed(); i++ {
		if i == commands/2 {
			conn.Raw("HELLO", "3")
			h.Proto = reply.RESP3
		}
		document, args := g.document(), g.command()
		conn.Raw(document...)
		raw(h, document...)
		got, want := raw(h, args...), string(conn.Raw(args...))
		gotAfter, wantAfter := raw(h, "JSON.GET", "k"), string(conn.Raw("JSON.GET", "k"))
		if !differsOnPurpose(args, got, want) && (got != want || gotAfter != wantAfter) {
			t.Errorf("%s on %s:\n got %q, leaving %q\nwant %q, leaving %q",
				args, document[3], got, gotAfter, want, wantAfter)
		}
	}
}

// differsOnPurpose reports whether a command has met a defect of RedisJSON that Troupe does not reproduce.
func differsOnPurpose(args []string, got, want string) bool {
	switch {
	case got == want && strings.HasPrefix(want, "-"): // It keeps the changes to the matches before the one that fails.
		return true
	case strings.HasPrefix(want, "-ERR bad object type"): // Some commands cannot change an array that has only numbers.
		return true
	case args[0] == "JSON.DEL" && strings.Count(args[2], "..") > 1: // It deletes a repeated index twice.
		return true
	}
	// It changes an outer match first, and then looks for the inner ones in the result.
	return strings.Contains(args[2], "..") && slices.Contains([]string{"JSON.CLEAR", "JSON.MERGE"}, args[0])
}

// TestRollbackAndReplication checks that batches of random commands are undone exactly, and copied exactly, and that a
// command that fails changes nothing.
func TestRollbackAndReplication(t *testing.T) {
	t.Run("packed", func(t *testing.T) { testRollbackAndReplication(t, 1<<20) })
	t.Run("paged", func(t *testing.T) { testRollbackAndReplication(t, jsondoc.MinPageBytes) })
}

func testRollbackAndReplication(t *testing.T, maxPacked int) {
	g, h, replica := newGenerator(2), enginetest.New(t, json.Commands), enginetest.New(t, json.Commands)
	recorder, imp := keyspace.NewRecorder(h.Engine.KS), keyspace.NewImport(replica.Engine.KS, makers)
	recorder.MinPatchBytes, h.Config.JSONMaxPacked = 1, maxPacked
	for range 2000 {
		before := h.Snapshot()
		h.Journal = &keyspace.Journal{}
		if g.IntN(4) == 0 {
			h.DoArgs(g.document()...)
		}
		for range g.IntN(6) {
			document, args := h.Snapshot(), g.command()
			if strings.HasPrefix(raw(h, args...), "-") && h.Snapshot() != document {
				t.Fatalf("%q has failed, but has changed the document", args)
			}
		}
		if g.IntN(3) > 0 {
			h.Engine.KS.Commit(h.Journal)
		} else {
			h.Engine.KS.Rollback(h.Journal)
			if after := h.Snapshot(); after != before {
				t.Fatalf("after a rollback:\n got %s\nwant %s", after, before)
			}
		}
		if err := imp.Apply(recorder.Drain()); err != nil {
			t.Fatal(err)
		}
		imp.Finish()
		if got, want := replica.Snapshot(), h.Snapshot(); got != want {
			t.Fatalf("the replica differs:\n got %s\nwant %s", got, want)
		}
	}
}

func TestSmallChangeLogsLittle(t *testing.T) {
	h := enginetest.New(t, json.Commands)
	h.DoArgs("JSON.SET", "k", "$", "["+strings.Repeat(`{"n":1,"s":"some text"},`, 2000)+"0]")
	recorder := keyspace.NewRecorder(h.Engine.KS)
	recorder.MinPatchBytes = keyspace.MinPatchBytes
	recorder.Drain()
	h.DoArgs("JSON.NUMINCRBY", "k", "$[1000].n", "1000")
	if logged := len(recorder.Drain()); logged == 0 || logged > 512 {
		t.Errorf("the change takes %d bytes", logged)
	}
}

// TestCostlyRequestsAreRefused sends short requests whose work or result is out of all proportion to the document.
func TestCostlyRequestsAreRefused(t *testing.T) {
	const tooComplex, tooLarge = "too much work", "would exceed"
	h := enginetest.New(t, json.Commands)
	h.Config.MaxBulkLen = 1 << 20
	h.DoArgs("JSON.SET", "deep", "$", strings.Repeat("[0,", 120)+"0"+strings.Repeat("]", 120))
	h.DoArgs("JSON.SET", "wide", "$", `[["`+strings.Repeat("x", 100_000)+`"],`+strings.Repeat("1,", 10_000)+"1]")
	h.DoArgs("JSON.SET", "pattern", "$", `["^\\pL{990}$"]`)
	h.DoArgs("JSON.SET", "objects", "$", "["+strings.Repeat("{},", 10_000)+"{}]")
	multiplied := slices.Repeat([]string{"objects", "$[*]", `"` + strings.Repeat("y", 90) + `"`}, 100)
	before, often := h.Snapshot(), "$["+strings.Repeat("0,", 10_000)+"0]"
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"JSON.GET", "deep", "$" + strings.Repeat("..*", 12)}, tooComplex},
		{[]string{"JSON.DEL", "deep", "$" + strings.Repeat("[?(@..", 12) + "a" + strings.Repeat(")]", 12)}, tooComplex},
		{[]string{"JSON.GET", "deep", "$[?" + strings.Repeat("(", 1<<20)}, "nested too deeply"},
		{[]string{"JSON.GET", "deep", "$" + strings.Repeat(".a", 1<<20)}, "too long"},
		{[]string{"JSON.GET", "deep", "INDENT", strings.Repeat(" ", 10_000)}, string(reply.ErrTooLarge)},
		{[]string{"JSON.DEL", "wide", `$[0][?(@=~"x{2000}")]`}, "not supported"},
		{[]string{"JSON.DEL", "wide", `$[0][?(@=~"(?x) x")]`}, "not supported"},
		{[]string{"JSON.DEL", "wide", `$[0][?(@=~"[a-z&&[^a]]")]`}, "not supported"},
		{[]string{"JSON.GET", "wide", `$[0][?(@=~"(?i)[` + strings.Repeat("B-\U0001e942", 300) + `]")]`}, tooComplex},
		{[]string{"JSON.GET", "pattern", "$[?(@=~@)]"}, tooComplex},
		{[]string{json.GetStep, "deep", "$" + strings.Repeat("[1,1]", 24) + ".x"}, tooComplex},
		{[]string{"JSON.GET", "wide", `$[0][?(@=~"[xy]{300}z")]`}, tooComplex},
		{[]string{"JSON.MERGE", "objects", "$[*]", `{"` + strings.Repeat("n", 1000) + `":null}`}, tooComplex},
		{append([]string{json.CheckStep}, multiplied...), tooComplex},
		{[]string{"JSON.GET", "wide", often}, tooComplex},
		{[]string{"JSON.ARRINDEX", "wide", often, "1"}, tooComplex},
		{[]string{"JSON.GET", "wide", `$[0][?(@=~"(x{30}){30}y")]`}, tooComplex},
		{[]string{"JSON.GET", "wide", "$[?(@==$[*]&&$[*]>$[*])]"}, tooComplex},
		{[]string{"JSON.ARRAPPEND", "wide", often, "1"}, tooComplex},
		{[]string{"JSON.SET", "wide", "$[*]", `"` + strings.Repeat("y", 1000) + `"`}, tooLarge},
	} {
		if got := raw(h, c.args...); !strings.Contains(got, c.want) {
			t.Errorf("%.60q: got %.100q, want an error with %q", c.args, got, c.want)
		}
	}
	if h.Snapshot() != before {
		t.Error("a document has changed")
	}
}

func TestFilterFindsOperandFromRootOnce(t *testing.T) {
	h := enginetest.New(t, json.Commands)
	h.DoArgs("JSON.SET", "k", "$", "["+strings.Repeat("1,", 10_000)+`"x"]`)
	h.Expect("JSON.GET k $[?(@==$[-1])]", `$5 ["x"]`)
}

// TestRandomMSetsMatchRedis sets several values in one paged document.
func TestRandomMSetsMatchRedis(t *testing.T) {
	conn := redistest.Dial(t, target.StartRedis8WithModules(t).Addr)
	g, h := newGenerator(7), enginetest.New(t, json.Commands)
	h.Config.JSONMaxPacked = jsondoc.MinPageBytes
	for range 5000 {
		document, args := g.document(), []string{json.SetStep}
		conn.Raw(document...)
		raw(h, document...)
		for len(args) < 10 {
			if path, value := g.path(), g.value(2); h.DoArgs(json.CheckStep, "k", path, value) == "+OK" {
				args = append(args, "k", path, value)
			}
		}
		raw(h, args...)
		conn.Raw(append([]string{"JSON.MSET"}, args[1:]...)...)
		if got, want := raw(h, "JSON.GET", "k"), string(conn.Raw("JSON.GET", "k")); got != want {
			t.Fatalf("%s on %s:\n got %s\nwant %s", args, document[3], got, want)
		}
	}
}

// FuzzCommand applies any path and value to any document. Both forms must give the same results.
func FuzzCommand(f *testing.F) {
	g := newGenerator(3)
	for seed := range uint64(50) {
		f.Add(seed, g.value(3), g.path(), g.value(2))
	}
	f.Fuzz(func(t *testing.T, seed uint64, document, path, value string) {
		both, args := newBothForms(t, jsondoc.MinPageBytes), newGenerator(seed).command()
		args[2] = path
		if len(args) > 3 {
			args[3] = value
		}
		both.do("JSON.SET", "k", "$", document)
		both.do(args...)
	})
}

func TestOrdinaryFiltersAreAccepted(t *testing.T) {
	h := enginetest.New(t, json.Commands)
	h.DoArgs("JSON.SET", "user", "$", `["ann@example.com"]`)
	const address = `$[?(@=~"^[a-z0-9._]+@[a-z0-9.-]+[.][a-z]{2,63}$")]`
	if got := raw(h, json.GetStep, "user", address); !strings.Contains(got, "ann@") {
		t.Errorf("got %q", got)
	}
	var records, conditions []string
	for i := range 5000 {
		records = append(records, fmt.Sprintf(`{"id":%d,"qty":1}`, i))
		conditions = append(conditions, fmt.Sprint("@.id==", i))
	}
	h.DoArgs("JSON.SET", "items", "$", "["+strings.Join(records, ",")+"]")
	path := "$[?(" + strings.Join(conditions[:100], "||") + ")]"
	if got := raw(h, json.GetStep, "items", path); strings.Count(got, "qty") != 100 {
		t.Errorf("got %.100q", got)
	}
	h.Expect("JSON.DEL items "+path, ":100")
}
