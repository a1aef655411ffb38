package lint

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// layers lists the top-level directories from the highest layer to the lowest. A package may import only packages of
// its own layer or a lower one.
var layers = []string{"cmd", "bench", "gateway", "coordinator", "shard", "actors", "proto"}

// gatewayLayers orders the directories of gateway in the same way, starting with the package gateway itself. The
// directories of one layer must not import each other.
var gatewayLayers = [][]string{
	{""}, {"admin"}, {"commands"}, {"redisync", "pubsub", "tracking"}, {"backup", "session"}, {"router"}, {"node"},
	{"peer"}, {"eventloop", "resp"},
}

// allowedImporters maps each third-party library to the packages, including their subpackages, that may import it.
// Tests may import any library.
var allowedImporters = map[string][]string{
	"github.com/HdrHistogram/hdrhistogram-go": {"bench/load"},
	"github.com/KimMachineGun/automemlimit":   {"gateway/node/memory"},
	"github.com/RoaringBitmap/roaring/v2":     {"shard/search"},
	"github.com/anishathalye/porcupine":       {"bench"},
	"github.com/asynkron/protoactor-go":       {"actors", "shard", "coordinator", "gateway", "cmd/server"},
	"github.com/blevesearch/snowballstem":     {"shard/search/text"},
	"github.com/cockroachdb/datadriven":       {"bench/transcripttest"},
	"github.com/coreos/go-systemd/v22":        {"cmd/troupe"},
	"github.com/golang/geo":                   {"shard/search/shape"},
	"github.com/google/go-containerregistry":  {"cmd/package"},
	"golang.org/x/crypto/x509roots/fallback":  {"cmd/package"},
	"github.com/hashicorp/memberlist":         {"actors/membership"},
	"github.com/hashicorp/serf":               {"actors/membership"},
	"github.com/itchyny/timefmt-go":           {"shard/search/expr"},
	"github.com/johannesboyne/gofakes3":       {"shard/storage/objectstore/s3test"},
	"github.com/klauspost/compress":           {"shard/storage/archive"},
	"github.com/minio/minio-go/v7":            {"shard/storage/objectstore/s3"},
	"github.com/paulmach/orb":                 {"shard/search/shape"},
	"github.com/peterstace/simplefeatures":    {"shard/search/shape"},
	"github.com/prometheus/client_golang":     {"gateway/admin/metrics"},
	"github.com/prometheus/common":            {"gateway/admin/metrics"},
	"github.com/redis/go-redis/v9":            {"bench"},
	"github.com/spf13/cobra":                  {"bench/publish", "bench/scale", "cmd/troupe"},
	"github.com/spf13/pflag":                  {"cmd/troupe"},
	"github.com/tidwall/btree":                {"shard/data/jsondoc", "shard/search", "shard/types/timeseries"},
	"github.com/tidwall/redcon":               {"shard/reply", "gateway/resp/client", "bench/load/resptest"},
	"github.com/x448/float16":                 {"shard/data/vector"},
	"github.com/zeebo/xxh3": {
		"shard/search/lexicon",
		"shard/keyspace", "shard/locks", "shard/storage/rdb/codec", "shard/types/str", "shard/types/stream",
		"shard/types/suggestion", "shard/types/vectorset", "shard/data/centroid", "coordinator/batch",
		"coordinator/programs",
	},
	"go.etcd.io/raft/v3": {"coordinator/cluster/consensus"},
	"golang.org/x/sync":  {"shard/storage/archive", "gateway/backup/archiver"},
	"golang.org/x/sys": {
		"actors/clock", "actors/network", "shard/data", "shard/storage/vfs", "gateway/eventloop",
		"gateway/node/stats", "bench/load", "bench/terminal/terminaltest",
	},
	"golang.org/x/term":          {"bench/terminal"},
	"golang.org/x/text":          {"shard/data/completion", "shard/search"},
	"google.golang.org/protobuf": {"proto", "coordinator/cluster/consensus"},
	"pgregory.net/rapid":         {},
}

// layerOf returns the index in layers of a path relative to the module root, or -1.
func layerOf(path string) int {
	top, _, _ := strings.Cut(path, "/")
	return slices.Index(layers, top)
}

// gatewayLayerOf returns the directory of gateway that contains a package, and its index in gatewayLayers or -1.
func gatewayLayerOf(pkg string) (dir string, layer int) {
	dir, _, _ = strings.Cut(strings.TrimPrefix(pkg+"/", "gateway/"), "/")
	return dir, slices.IndexFunc(gatewayLayers, func(dirs []string) bool { return slices.Contains(dirs, dir) })
}

// mayImport reports whether the layers allow one package of the module to import another.
func mayImport(importer, imported string) bool {
	if !within(importer, "gateway") || !within(imported, "gateway") {
		return layerOf(importer) <= layerOf(imported)
	}
	importerDir, importerLayer := gatewayLayerOf(importer)
	importedDir, importedLayer := gatewayLayerOf(imported)
	return importerDir == importedDir || importerLayer < importedLayer
}

func TestImportChain(t *testing.T) {
	for _, s := range sources(t) {
		if layerOf(s.path) < 0 {
			t.Errorf("%s is not in one of the layers %v", s.path, layers)
			continue
		}
		if _, layer := gatewayLayerOf(s.dir()); within(s.dir(), "gateway") && layer < 0 {
			t.Errorf("%s is not in one of the directories %v", s.path, gatewayLayers)
		}
		if s.isTest() {
			continue
		}
		for _, imp := range s.file.Imports {
			name, err := strconv.Unquote(imp.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			internal, inModule := strings.CutPrefix(name, module)
			if !inModule {
				checkLibraryImport(t, s.dir(), name, s.position(imp.Pos()))
			} else if !mayImport(s.dir(), internal) {
				t.Errorf("%s: imports %s, which is not in a lower layer", s.position(imp.Pos()), internal)
			}
		}
	}
}

// checkLibraryImport fails the test unless the package in dir may import the named package.
func checkLibraryImport(t *testing.T, dir, name, position string) {
	t.Helper()
	if host, _, _ := strings.Cut(name, "/"); !strings.Contains(host, ".") {
		return // Any package may use the standard library.
	}
	for library, importers := range allowedImporters {
		if !within(name, library) {
			continue
		}
		if !slices.ContainsFunc(importers, func(importer string) bool { return within(dir, importer) }) {
			t.Errorf("%s: only %v may import %s", position, importers, library)
		}
		return
	}
	t.Errorf("%s: %s is a new dependency; add it to allowedImporters and to docs/architecture.md", position, name)
}

// within reports whether path is parent or one of its descendants.
func within(path, parent string) bool {
	return path == parent || strings.HasPrefix(path, parent+"/")
}

// TestLuaStandsAlone verifies that the Lua packages depend on no other part of Troupe than the constant that enables
// assertions, and that only the file that defines values can convert pointers.
func TestLuaStandsAlone(t *testing.T) {
	const language = "coordinator/lua"
	for _, s := range sources(t) {
		inLanguage := within(s.dir(), language)
		if s.isTest() || !inLanguage && s.dir() != "coordinator/script" {
			continue
		}
		for _, imp := range s.file.Imports {
			name := strings.Trim(imp.Path.Value, `"`)
			internal, inModule := strings.CutPrefix(name, module)
			if inLanguage && inModule && !within(internal, language) && internal != "actors/invariants" ||
				name == "unsafe" && s.path != language+"/value.go" {
				t.Errorf("%s: must not import %s", s.position(imp.Pos()), name)
			}
		}
	}
}

// sessionImporters lists the packages that may import gateway/session, because they serve a client's session. Any other
// package names the components that it uses in its options, and cmd/server provides them.
var sessionImporters = []string{
	"cmd/server", // creates the session server
	"gateway",    // accepts clients and runs their event loops
	"gateway/commands",
	"gateway/commands/aclcmd",
	"gateway/commands/cluster",
	"gateway/commands/configcmd",
	"gateway/commands/connection",
	"gateway/commands/cursors",
	"gateway/commands/debug",
	"gateway/commands/info",
	"gateway/commands/internal/handler",
	"gateway/commands/persistence",
	"gateway/commands/scripting",
	"gateway/pubsub",
	"gateway/redisync/downstream", // a downstream server is a client that has sent PSYNC
	"gateway/redisync/upstream",   // an upstream server's commands run in a session
	"gateway/tracking",
}

func TestSessionImporters(t *testing.T) {
	imports := map[string]bool{}
	for _, s := range sources(t) {
		for _, imp := range s.file.Imports {
			if s.isTest() || imp.Path.Value != strconv.Quote(module+"gateway/session") {
				continue
			}
			imports[s.dir()] = true
			if !slices.Contains(sessionImporters, s.dir()) {
				t.Errorf("%s: only packages that serve a client's session may import gateway/session",
					s.position(imp.Pos()))
			}
		}
	}
	for _, dir := range sessionImporters {
		if !imports[dir] {
			t.Errorf("%s no longer imports gateway/session; remove it from sessionImporters", dir)
		}
	}
}
