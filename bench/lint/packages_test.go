package lint

import (
	"go/ast"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestPackagesAreDocumented(t *testing.T) {
	documented := map[string]bool{}
	for _, s := range sources(t) {
		if !s.isTest() && !ast.IsGenerated(s.file) {
			documented[s.dir()] = documented[s.dir()] || s.file.Doc != nil
		}
	}
	for dir, ok := range documented {
		if !ok && !strings.HasPrefix(dir, "proto/") {
			t.Errorf("%s has no package comment", dir)
		}
	}
}

// purePackages are deterministic state machines. They must not start goroutines or use clocks, files, sockets or global
// randomness, so that tests can replay them from a transcript or a seed.
var purePackages = []string{
	"coordinator/batch",
	"coordinator/cluster/catalog",
	"coordinator/commit",
	"coordinator/cluster/consensus",
	"coordinator/dispatch",
	"coordinator/cluster/failover",
	"coordinator/cluster/join",
	"coordinator/cluster/leave",
	"coordinator/lua",
	"coordinator/lua/codec",
	"coordinator/lua/codegen",
	"coordinator/lua/stdlib",
	"coordinator/lua/syntax",
	"coordinator/cluster/migrate",
	"coordinator/cluster/placement",
	"coordinator/cluster/slownode",
	"coordinator/programs",
	"coordinator/cluster/replication/replica",
	"coordinator/saga",
	"gateway/backup/archiver/rounds",
	"gateway/redisync/upstream/phases",
	"shard/engine",
	"shard/keyspace",
	"shard/locks",
	"shard/search/call",
	"shard/search/document",
	"shard/search/explain",
	"shard/search/expr",
	"shard/search/highlight",
	"shard/search/hybrid",
	"shard/search/index",
	"shard/search/lexicon",
	"shard/search/nearest",
	"shard/search/option",
	"shard/search/pipeline",
	"shard/search/query",
	"shard/search/scalar",
	"shard/search/schema",
	"shard/search/shape",
	"shard/search/spelling",
	"shard/search/stored",
	"shard/search/text",
	"shard/storage/rdb",
	"shard/storage/rdb/codec",
	"shard/txn",
	"shard/types",
	"shard/types/array",
	"shard/types/bitmap",
	"shard/types/bloom",
	"shard/types/bytevalue",
	"shard/types/cms",
	"shard/types/cuckoo",
	"shard/types/datatype",
	"shard/types/filter",
	"shard/types/generic",
	"shard/types/geo",
	"shard/types/hash",
	"shard/types/hyperloglog",
	"shard/types/json",
	"shard/types/list",
	"shard/types/sample",
	"shard/types/scan",
	"shard/types/set",
	"shard/types/sketch",
	"shard/types/sort",
	"shard/types/str",
	"shard/types/stream",
	"shard/types/suggestion",
	"shard/types/tdigest",
	"shard/types/timeseries",
	"shard/types/topk",
	"shard/types/vectorset",
	"shard/types/zset",
	"shard/wire",
}

// impureFiles maps the files that are exempt from TestEnginesArePure to the reason for the exemption.
var impureFiles = map[string]string{
	"coordinator/saga/script_tracker.go": "every goroutine of a node registers its running scripts here",
}

var (
	impureImports   = []string{`"os"`, `"net"`, `"sync"`, `"math/rand"`, `"math/rand/v2"`, `"syscall"`}
	impureTimeFuncs = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}
)

func TestEnginesArePure(t *testing.T) {
	for _, dir := range purePackages {
		if _, err := os.Stat(filepath.Join(moduleRoot(t), dir)); err != nil {
			t.Errorf("purePackages lists a package that does not exist: %v", err)
		}
	}
	for _, s := range sources(t) {
		if s.isTest() || !slices.Contains(purePackages, s.dir()) || impureFiles[s.path] != "" {
			continue
		}
		for _, imp := range s.file.Imports {
			if slices.Contains(impureImports, imp.Path.Value) {
				t.Errorf("%s: a pure package imports %s", s.position(imp.Pos()), imp.Path.Value)
			}
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%s: a pure package starts a goroutine", s.position(n.Pos()))
			case *ast.SelectorExpr:
				if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" && slices.Contains(impureTimeFuncs, n.Sel.Name) {
					t.Errorf("%s: a pure package calls time.%s", s.position(n.Pos()), n.Sel.Name)
				}
			}
			return true
		})
	}
}

// eventDrivenPackages wait for changes instead of polling. They may use timers for periodic work, deadlines and
// retries, because a wait on a timer can also end early.
var eventDrivenPackages = []string{"coordinator/cluster"}

func TestEventDrivenPackagesDoNotSleep(t *testing.T) {
	for _, dir := range eventDrivenPackages {
		if _, err := os.Stat(filepath.Join(moduleRoot(t), dir)); err != nil {
			t.Errorf("eventDrivenPackages lists a package that does not exist: %v", err)
		}
	}
	for _, s := range sources(t) {
		if s.isTest() || !slices.Contains(eventDrivenPackages, s.dir()) {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if call, ok := n.(*ast.SelectorExpr); ok && call.Sel.Name == "Sleep" {
				t.Errorf("%s: calls Sleep; wait for the change instead", s.position(n.Pos()))
			}
			return true
		})
	}
}

// TestCallsStandAlone verifies that no if statement begins with a call whose result is unused, because a reader who
// skims the conditions would miss its side effect.
func TestCallsStandAlone(t *testing.T) {
	for _, s := range sources(t) {
		ast.Inspect(s.file, func(n ast.Node) bool {
			if statement, ok := n.(*ast.IfStmt); ok {
				if call, ok := statement.Init.(*ast.ExprStmt); ok {
					t.Errorf("%s: put the call on its own line", s.position(call.Pos()))
				}
			}
			return true
		})
	}
}
