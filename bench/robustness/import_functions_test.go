package robustness

import (
	"fmt"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// loadFunction loads or replaces a library with one function that returns result.
func loadFunction(t *testing.T, addr, library, function, result string) {
	t.Helper()
	mustDoAt(t, addr, "FUNCTION", "LOAD", "REPLACE", fmt.Sprintf("#!lua name=%s\nredis.register_function{"+
		"function_name='%s', callback=function() return '%s' end, flags={'no-writes'}}", library, function, result))
}

func TestImportMergesFunctionsOfAllMasters(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	node, source := startNode(t).Addr, startRedisCluster(t, target.StartRedis, 3, 0)
	expectLibraries := func(want string) {
		t.Helper()
		troupeImport(t, node, 0, "are equal", "check")
		var names []string
		for _, l := range mustDoAt(t, node, "FUNCTION", "LIST").Elems {
			names = append(names, string(namedFields(l)["library_name"].Text))
		}
		if got := fmt.Sprint(names); got != want {
			t.Fatalf("the libraries are %s, want %s", got, want)
		}
	}
	for i, m := range source {
		loadFunction(t, m.Addr, fmt.Sprint("l", i), fmt.Sprint("f", i), "")
		loadFunction(t, m.Addr, "shared", "version", fmt.Sprint("v", i))
	}
	troupeImport(t, node, 0, `library "shared" differs`, "redis://"+source[0].Addr)
	for _, m := range source { // A deployment reaches one master at a time.
		troupeImport(t, node, 1, `library "shared" differs`, "check")
		troupeImport(t, node, 1, `library "shared" differs`, "switch")
		loadFunction(t, m.Addr, "shared", "version", "new")
	}
	expectLibraries("[l0 l1 l2 shared]")
	expectReply(t, node, "new", "FCALL_RO", "version", "0")

	loadFunction(t, source[1].Addr, "other", "F0", "")
	troupeImport(t, node, 1, "both define the function", "switch")
	dump := string(mustDoAt(t, source[0].Addr, "FUNCTION", "DUMP").Text)
	runLines(t, source[0].Addr, "FUNCTION FLUSH")
	runLines(t, source[1].Addr, "FUNCTION DELETE shared|FUNCTION DELETE other")
	expectLibraries("[l1 l2 shared]")
	mustDoAt(t, source[2].Addr, "FUNCTION", "RESTORE", dump, "FLUSH")
	expectLibraries("[l0 l1 shared]")

	runLines(t, node, "CONFIG SET replica-read-only no|FUNCTION DELETE l1")
	troupeImport(t, node, 1, "the function libraries differ", "check")
	for _, m := range source {
		runLines(t, m.Addr, "FUNCTION FLUSH")
	}
	expectLibraries("[]")
	if st := importStatus(t, node); st.Syncs != 1 {
		t.Errorf("the import needed %d full syncs, want 1", st.Syncs)
	}
	troupeImport(t, node, 0, "Switched", "switch")
}
