package apps

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

var suites = flag.Bool("suites", false, "run the asynq and go-redis test suites, which take several minutes")

// maxAttempts is how many times a suite's test may be tried. Many of those tests sleep for a fixed time, so they fail
// on a busy machine with any server.
const maxAttempts = 3

// results maps a test name to its failure output, or to "" if it passed.
type results map[string]string

// A suite runs the named tests against the server at port, or all tests if names is nil.
type suite func(port string, names []string) results

// compareSuite runs a suite against both servers. Every test that passes with redis-server must also pass with Troupe,
// unless it is in knownDifferences. At least minPassing tests must pass with redis-server.
func compareSuite(t *testing.T, run suite, minPassing int, knownDifferences map[string]string) {
	redis, troupe := startServers(t)
	var redisResults results
	var wg sync.WaitGroup
	wg.Go(func() { redisResults = run(redis, nil) })
	troupeResults := run(troupe, nil)
	wg.Wait()
	missing := func() []string {
		passed := troupeResults.passed()
		return slices.DeleteFunc(redisResults.passed(), func(name string) bool {
			return slices.Contains(passed, name) || knownDifferences[name] != ""
		})
	}
	for n := 1; n < maxAttempts && len(missing()) > 0; n++ {
		t.Logf("retrying: %q", missing())
		maps.Copy(troupeResults, run(troupe, missing()))
	}
	for _, name := range missing() {
		t.Errorf("%s: %s", name, troupeResults[name])
	}
	t.Logf("%d tests: %d pass with Troupe, %d with redis-server",
		len(redisResults), len(troupeResults.passed()), len(redisResults.passed()))
	if len(redisResults.passed()) < minPassing {
		t.Errorf("too few tests pass with redis-server: %q", redisResults)
	}
}

func (r results) passed() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(name string) bool { return r[name] != "" })
}

// anyOf returns a regular expression that matches any of names.
func anyOf(names []string) string {
	return "(" + strings.ReplaceAll(regexp.QuoteMeta(strings.Join(names, "\n")), "\n", "|") + ")$"
}

func goTool(t *testing.T, dir string, args ...string) []byte {
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", args, err, out)
	}
	return out
}

// fetchModule downloads a module and returns a directory with a writable copy of it.
func fetchModule(t *testing.T, module string) string {
	t.Parallel()
	if !*suites {
		t.Skip("pass -suites to run this test")
	}
	var info struct{ Dir string }
	dir := t.TempDir()
	if err := json.Unmarshal(goTool(t, dir, "mod", "download", "-json", module), &info); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS(info.Dir)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// testResultPattern matches one test in the output of go test -v, and captures its output, result and name.
var testResultPattern = regexp.MustCompile(`(?ms)^=== RUN(.*?)^--- (PASS|FAIL): (\S+)`)

// TestAsynq runs the tests of the two asynq packages that use Redis. The packages use different databases, so they can
// share a server.
func TestAsynq(t *testing.T) {
	dir := fetchModule(t, "github.com/hibiken/asynq@v0.25.1")
	goTool(t, dir, "test", "-vet=off", "-c", "-o", dir, ".", "./internal/rdb")
	compareSuite(t, func(port string, names []string) results {
		all := results{}
		for _, pkg := range []string{"asynq", "rdb"} {
			// Strip this package's prefix. Names from the other package keep theirs, so they match nothing.
			pattern := strings.ReplaceAll(anyOf(names), pkg+" ", "^")
			out, _ := exec.CommandContext(t.Context(), filepath.Join(dir, pkg+".test"), "-test.v", "-test.run", pattern,
				"-redis_addr", "127.0.0.1:"+port).CombinedOutput()
			for _, m := range testResultPattern.FindAllStringSubmatch(string(out), -1) {
				all[pkg+" "+m[3]] = map[string]string{"FAIL": m[1]}[m[2]]
			}
		}
		return all
	}, 150, nil)
}

// goRedisSpecs selects the parts of go-redis's suite that need only a single Redis server without modules.
const goRedisSpecs = `^go-redis (ACL|Array|AutoPipeline|BitCount|Client |Client-side|Cmd|Commands|Conn ` +
	`|Hook|HotKeys|NewScript|pipelining|pool|PubSub|Raw|Redis VectorSet|ScanIterator|Tx)`

// goRedisKnownDifferences lists the tests that fail with Troupe, with the reason.
var goRedisKnownDifferences = map[string]string{
	"Commands debugging should DebugObject": "serializedlength is not the size of the value in an RDB file",
	"Commands server should Wait":           expectsNoReplicas,

	"Commands server should Wait with a sub-millisecond timeout": expectsNoReplicas,
}

const expectsNoReplicas = "the test expects no replicas, but the cluster replicates its keys"

func TestGoRedis(t *testing.T) {
	compareSuite(t, goRedisSuite(t, goRedisSpecs), 750, goRedisKnownDifferences)
}

// goRedisModuleSpecs selects the parts of go-redis's suite that need a module, but not search.
const goRedisModuleSpecs = `^go-redis (JSON Commands|Probabilistic commands|RedisTimeseries commands)`

// TestGoRedisModules requires that the specs pass, instead of comparing, because few machines have the modules.
func TestGoRedisModules(t *testing.T) {
	const minPassing = 165
	run := goRedisSuite(t, goRedisModuleSpecs)
	for name, start := range map[string]func(*testing.T) string{
		"redis-server": func(t *testing.T) string { return portOf(target.StartRedis8WithModules(t).Addr) },
		"one node": func(t *testing.T) string {
			return portOf(target.Start(t, target.Options{}).Addr)
		},
		"three nodes": startCluster,
	} {
		t.Run(name, func(t *testing.T) {
			all := run(start(t), nil)
			for spec, failure := range all {
				if failure != "" {
					t.Errorf("%s: %s", spec, failure)
				}
			}
			t.Logf("%d of %d specs pass", len(all.passed()), len(all))
			if len(all.passed()) < minPassing {
				t.Error("too few specs pass")
			}
		})
	}
}

const goRedisSearchSpecs = `^go-redis (RediSearch|FT.HYBRID|Go-Redis Advanced)`

// goRedisSearchExceptions matches the specs that fail with Troupe. MODULE_SUITES.md gives the reasons.
var goRedisSearchExceptions = regexp.MustCompile(`SkipInitialScan|should FTSyn(Update|Dump)$|special float scores`)

func TestGoRedisSearch(t *testing.T) {
	const minPassing = 171
	run := goRedisSuite(t, goRedisSearchSpecs)
	for name, port := range map[string]string{
		"one node": portOf(target.Start(t, target.Options{}).Addr), "three nodes": startCluster(t),
	} {
		all := run(port, nil)
		for spec, failure := range all {
			if failure != "" && !goRedisSearchExceptions.MatchString(spec) {
				t.Errorf("%s: %s: %s", name, spec, failure)
			}
		}
		if len(all.passed()) < minPassing {
			t.Errorf("%s: only %d of %d specs pass", name, len(all.passed()), len(all))
		}
	}
}

// goRedisSuite builds go-redis's tests, and returns the suite of the specs that match a regular expression.
func goRedisSuite(t *testing.T, specs string) suite {
	dir := fetchModule(t, "github.com/redis/go-redis/v9@v9.24.0")
	patchPorts(t, dir)
	goTool(t, dir, "test", "-vet=off", "-c", "-o", "suite", ".")
	return func(port string, names []string) results {
		focus, file := specs, filepath.Join(t.TempDir(), "report.json")
		if names != nil {
			focus = "^go-redis " + anyOf(names)
		}
		cmd := exec.CommandContext(t.Context(), "./suite", "-test.run", "TestGinkgoSuite", "-ginkgo.seed", "1",
			"-ginkgo.focus", focus, "-ginkgo.json-report", file)
		// RE_CLUSTER keeps the suite from using any other server.
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "RE_CLUSTER=true", "REDIS_VERSION=8.8", "REDIS_PORT="+port)
		out, _ := cmd.CombinedOutput()
		all, err := readGinkgo(file)
		if err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return all
	}
}

// patchPorts makes go-redis's tests read their port from the environment. They hard-code 6379 in many places and would
// flush any server on that port.
func patchPorts(t *testing.T, dir string) {
	ports := strings.NewReplacer(`redisStackPort = "6379"`, `redisStackPort = os.Getenv("REDIS_PORT")`, `:6379"`, `:1"`)
	option := regexp.MustCompile(`(Addr: +"[\w.]*):6379"`)
	names, _ := filepath.Glob(filepath.Join(dir, "*_test.go"))
	for _, name := range names {
		text, err := os.ReadFile(name)
		if strings.Contains(string(text), "package redis_test\n") {
			text = option.ReplaceAll(text, []byte(`$1:" + redisStackPort`))
		}
		if err != nil || os.WriteFile(name, []byte(ports.Replace(string(text))), 0o600) != nil {
			t.Fatalf("cannot patch %s", name)
		}
	}
}

func readGinkgo(file string) (results, error) {
	var report [1]struct {
		SpecReports []struct {
			ContainerHierarchyTexts []string
			LeafNodeText, State     string
			Failure                 struct{ Message string }
		}
	}
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &report)
	}
	all := results{}
	for _, s := range report[0].SpecReports {
		if s.LeafNodeText != "" && s.State != "skipped" && s.State != "pending" {
			name := strings.Join(append(s.ContainerHierarchyTexts, s.LeafNodeText), " ") // some names occur twice
			all[name] += strings.TrimPrefix(s.State, "passed") + s.Failure.Message
		}
	}
	return all, err
}
