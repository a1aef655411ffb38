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
)

var suites = flag.Bool("suites", false, "run the test suites of asynq and go-redis, which takes some minutes")

// attempts is how often a test of a suite may run. Many sleep for a fixed time, and fail on a busy machine with any server.
const maxAttempts = 3

// results has the tests of a suite by name, each with why it has failed, or "".
type results map[string]string

// suite runs tests against the server at a port: those that are named, or else all.
type suite func(port string, names []string) results

// compare wants each test that passes with redis-server to pass with Troupe, but for those that are known to differ. At
// least least must pass.
func compareSuite(t *testing.T, run suite, minPassing int, knownDifferences map[string]string) {
	redis, troupe := startServers(t)
	var redisResults results
	var wg sync.WaitGroup
	wg.Go(func() { redisResults = run(redis, nil) })
	troupeResults := run(troupe, nil)
	wg.Wait()
	missing := func() []string {
		passed := troupeResults.passed()
		return slices.DeleteFunc(redisResults.passed(), func(name string) bool { return slices.Contains(passed, name) || knownDifferences[name] != "" })
	}
	for n := 1; n < maxAttempts && len(missing()) > 0; n++ {
		t.Logf("once more: %q", missing())
		maps.Copy(troupeResults, run(troupe, missing()))
	}
	for _, name := range missing() {
		t.Errorf("%s: %s", name, troupeResults[name])
	}
	t.Logf("of %d tests Troupe passes %d, redis-server %d", len(redisResults), len(troupeResults.passed()), len(redisResults.passed()))
	if len(redisResults.passed()) < minPassing {
		t.Errorf("the suite does not work with redis-server: %q", redisResults)
	}
}

func (r results) passed() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(name string) bool { return r[name] != "" })
}

// anyOf returns a regular expression for these names.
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

// fetch returns a folder with a copy of a module.
func fetchModule(t *testing.T, module string) string {
	if t.Parallel(); !*suites {
		t.Skip("-suites runs it")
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

// verdict finds a test in the output of go test -v: what it has printed, whether it has passed, and its name.
var testResultPattern = regexp.MustCompile(`(?ms)^=== RUN(.*?)^--- (PASS|FAIL): (\S+)`)

// TestAsynq runs the two packages of asynq that use Redis. They use different databases.
func TestAsynq(t *testing.T) {
	dir := fetchModule(t, "github.com/hibiken/asynq@v0.25.1")
	goTool(t, dir, "test", "-vet=off", "-c", "-o", dir, ".", "./internal/rdb")
	compareSuite(t, func(port string, names []string) results {
		all := results{}
		for _, pkg := range []string{"asynq", "rdb"} {
			// The name of a test of the other package keeps its prefix, and matches none.
			only := strings.ReplaceAll(anyOf(names), pkg+" ", "^")
			out, _ := exec.CommandContext(t.Context(), filepath.Join(dir, pkg+".test"), "-test.v", "-test.run", only, "-redis_addr", "127.0.0.1:"+port).CombinedOutput()
			for _, m := range testResultPattern.FindAllStringSubmatch(string(out), -1) {
				all[pkg+" "+m[3]] = map[string]string{"FAIL": m[1]}[m[2]]
			}
		}
		return all
	}, 150, nil)
}

// goRedisSpecs are the parts of go-redis's suite that need one Redis without modules.
const goRedisSpecs = `^go-redis (ACL|AutoPipeline|BitCount|Client |Client-side|Cmd|Commands|Conn |Hook|NewScript|pipelining|pool|PubSub|Raw|ScanIterator|Tx)`

// goRedisDiffers are the tests that do not pass, and why.
var goRedisKnownDifferences = map[string]string{
	"Commands debugging should DebugObject": "serializedlength is not the length that a value has in an RDB file",
	"Commands server should Wait":           "it expects no replica, and keys have a copy",
}

func TestGoRedis(t *testing.T) {
	dir := fetchModule(t, "github.com/redis/go-redis/v9@v9.23.0")
	patchPorts(t, dir)
	goTool(t, dir, "test", "-vet=off", "-c", "-o", "suite", ".")
	compareSuite(t, func(port string, names []string) results {
		focus, file := goRedisSpecs, filepath.Join(t.TempDir(), "report.json")
		if names != nil {
			focus = "^go-redis " + anyOf(names)
		}
		cmd := exec.CommandContext(t.Context(), "./suite", "-test.run", "TestGinkgoSuite", "-ginkgo.seed", "1", "-ginkgo.focus", focus, "-ginkgo.json-report", file)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "RE_CLUSTER=true", "REDIS_VERSION=7.0", "REDIS_PORT="+port) // RE_CLUSTER: no other servers
		out, _ := cmd.CombinedOutput()
		all, err := readGinkgo(file)
		if err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return all
	}, 500, goRedisKnownDifferences)
}

// freePorts makes the tests of go-redis take their port from the environment. They have 6379 written in many places, and
// would empty a server that runs there.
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
			t.Fatalf("cannot change %s", name)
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
			name := strings.Join(append(s.ContainerHierarchyTexts, s.LeafNodeText), " ") // some are there twice
			all[name] += strings.TrimPrefix(s.State, "passed") + s.Failure.Message
		}
	}
	return all, err
}
