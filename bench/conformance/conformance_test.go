package conformance

import (
	"flag"
	"os"
	"slices"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

var rewrite = flag.Bool("rewrite", false, "record the golden files from redis-server instead of comparing")

const (
	testdata = "testdata"
	// targetEnv names the variable that holds the address of a running server to test instead of a new Troupe process.
	targetEnv = "TROUPE_TARGET"
)

func TestMain(m *testing.M) {
	slowtest.RaiseParallelism(configurations[0].servers)
	m.Run()
}

// A configuration specifies how to start both servers and which case groups to run on them.
type configuration struct {
	name      string
	redisArgs []string
	troupe    target.Options
	includes  func(group string) bool
	servers   int
}

// defaultsGroup holds the cases that test a server with no configuration.
const defaultsGroup = "defaults"

var configurations = []configuration{
	{
		name:      "debug",
		redisArgs: []string{"--enable-debug-command", "yes"},
		troupe:    target.Options{Env: []string{"TROUPE_ENABLE_DEBUG_COMMAND=yes"}, Shadows: true},
		includes:  func(group string) bool { return group != defaultsGroup },
		servers:   3, // cases mostly wait for round trips, so run a few files in parallel
	},
	{
		name:     "defaults",
		includes: func(group string) bool { return group == defaultsGroup },
		servers:  1,
	},
}

func (c configuration) files(t *testing.T) []*File {
	t.Helper()
	var out []*File
	for _, f := range loadCases(t) {
		if c.includes(f.Group) {
			out = append(out, f)
		}
	}
	if len(out) == 0 {
		t.Fatal("no case files")
	}
	return out
}

// targets starts the servers under test, or uses the running server named by TROUPE_TARGET.
func (c configuration) targets(t *testing.T, count int) Pool {
	t.Helper()
	if addr := os.Getenv(targetEnv); addr != "" {
		return NewPool(addr)
	}
	var addrs []string
	for range count {
		addrs = append(addrs, target.Start(t, c.troupe).Addr)
	}
	return NewPool(addrs...)
}

func loadCases(t *testing.T) []*File {
	t.Helper()
	files, err := Load(testdata)
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestTargetEqualsGolden(t *testing.T) {
	slowtest.Skip(t)
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	if os.Getenv(targetEnv) == "" {
		t.Parallel()
	}
	for _, c := range configurations {
		t.Run(c.name, func(t *testing.T) {
			if os.Getenv(targetEnv) != "" && c.name != configurations[0].name {
				t.Skipf("the server in %s has a different configuration", targetEnv)
			}
			files := c.files(t)
			Run(t, c.targets(t, c.servers), files)
		})
	}
}

// TestTargetWithDelayedCommit checks that replies are unchanged when the log commits each change after a delay. Set
// TROUPE_TEST_LOG_DELAY=50ms to run all tests with this delay.
func TestTargetWithDelayedCommit(t *testing.T) {
	slowtest.BeforeMerge(t)
	if *rewrite || os.Getenv(targetEnv) != "" {
		t.Skip("this test starts its own target")
	}
	c := configurations[0]
	c.troupe.Env = append([]string{"TROUPE_TEST_LOG_DELAY=50ms"}, c.troupe.Env...)
	c.includes = func(group string) bool { return group == "list" || group == "pubsub" }
	t.Parallel() // The cases mostly wait for the delay.
	Run(t, c.targets(t, c.servers), c.files(t))
}

// TestTargetWithSlicedExecution checks that multi-element commands return the same replies when they run incrementally,
// a few elements at a time, as they do on large collections. Its nodes have one event loop, so that these cases also
// run with all connections on the same loop.
func TestTargetWithSlicedExecution(t *testing.T) {
	slowtest.BeforeMerge(t)
	if *rewrite || os.Getenv(targetEnv) != "" {
		t.Skip("this test starts its own target")
	}
	c := configurations[0]
	c.troupe.Env = append([]string{"TROUPE_TEST_SLICES=2"}, c.troupe.Env...)
	c.troupe.Args = []string{"--io-threads", "1"}
	c.includes = func(group string) bool {
		sliced := []string{
			"set", "zset", "geo", "keyspace", "list", "hash", "bitmap", "string", "vectorset", "stream", "tx",
		}
		return slices.Contains(sliced, group)
	}
	Run(t, c.targets(t, c.servers), c.files(t))
}

func TestGoldenEqualsLiveRedis(t *testing.T) {
	if !*rewrite {
		slowtest.Nightly(t)
	}
	for _, c := range configurations {
		t.Run(c.name, func(t *testing.T) {
			checkGoldenFiles(t, c.files(t), c.servers, func(t *testing.T, start startFunc) string {
				return start(t, c.redisArgs...).Addr
			})
		})
	}
}

// A startFunc starts one release of redis-server with the given arguments.
type startFunc func(t testing.TB, args ...string) *target.Server

// oracles maps each release that golden files are recorded from to the function that starts it.
var oracles = map[string]startFunc{
	target.Redis8Version: target.StartRedis8, target.ValkeyVersion: target.StartValkey,
}

// checkGoldenFiles compares each golden file with the release of Redis that it was recorded from, on the given number
// of servers. With -rewrite it records the files instead. setUp starts one server and returns its address.
func checkGoldenFiles(t *testing.T, all []*File, servers int, setUp func(*testing.T, startFunc) string) {
	for version, start := range oracles {
		files := slices.DeleteFunc(slices.Clone(all), func(f *File) bool { return oracleVersion(f) != version })
		if len(files) == 0 {
			continue
		}
		t.Run(version, func(t *testing.T) {
			addrs := []string{setUp(t, start)}
			if *rewrite {
				recordFiles(t, addrs[0], files)
				return
			}
			for len(addrs) < servers {
				addrs = append(addrs, setUp(t, start))
			}
			Run(t, NewPool(addrs...), files)
		})
	}
}

// recordFiles records each file in a subtest of its own, so that -run can select it.
func recordFiles(t *testing.T, addr string, files []*File) {
	for _, f := range files {
		t.Run(f.Group+"/"+f.Name, func(t *testing.T) {
			if err := Record(addr, []*File{f}); err != nil {
				t.Fatal(err)
			}
		})
	}
}
