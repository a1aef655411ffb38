package target

import (
	"cmp"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/bench/reaper"
	"github.com/troupedb/troupe/bench/slowtest"
)

// Options configures a troupe process.
type Options struct {
	Args []string // extra command-line arguments, placed after "--port N"
	Env  []string // extra "NAME=value" variables, added to the test's environment
	// Shadows makes the server replay each shard's log records into a copy, and compare the copy with the shard after
	// every command. A difference fails the command.
	Shadows bool
	Dir     string // working directory; defaults to a new temporary directory
	Binary  string // path of the program; defaults to the result of Build
}

// Start builds cmd/troupe (once per test binary), runs it on a free loopback port, and returns once it responds to
// PING. The server is stopped when the test ends. Any error fails the test immediately. Under -short the test is
// skipped, because building the binary is slow.
func Start(t testing.TB, opt Options) *Server {
	t.Helper()
	slowtest.Skip(t)
	bin, err := Build()
	if err != nil {
		t.Fatalf("build troupe: %v", err)
	}
	port := freePort(t)
	// --isolated keeps the node from joining other nodes on this machine.
	args := append([]string{"--isolated", "--save", "", "--port", strconv.Itoa(port)}, opt.Args...)
	cmd := exec.Command(cmp.Or(opt.Binary, bin), args...)
	cmd.Env = slices.Concat(inheritedEnv(), NodeEnv(!slices.Contains(opt.Args, "--isolated=false")), opt.Env)
	if opt.Shadows {
		cmd.Env = append(cmd.Env, "TROUPE_TEST_SHADOWS=1")
	}
	if cmd.Dir = opt.Dir; cmd.Dir == "" {
		cmd.Dir = t.TempDir()
	}
	return run(t, cmd, port)
}

// inheritedEnv returns the test's environment without the TROUPE_ variables that would configure a node. The
// TROUPE_TEST_ variables are kept, because they are meant for the nodes under test.
func inheritedEnv() []string {
	return slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return strings.HasPrefix(entry, "TROUPE_") && !strings.HasPrefix(entry, "TROUPE_TEST_")
	})
}

// ClusterSecret is the cluster secret of all nodes started by tests.
const ClusterSecret = "the cluster secret of the tests"

// loopsEnv names the environment variable that overrides the result of Loops.
const loopsEnv = "TROUPE_TEST_LOOPS"

// Loops returns the number of event loops of a node whose test does not choose one. It is four on any machine, because
// most users' nodes have several loops, unless TROUPE_TEST_LOOPS is set. It panics if that variable is invalid.
func Loops() int {
	text := cmp.Or(os.Getenv(loopsEnv), "4")
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		panic(fmt.Sprintf("%s=%s: must be a positive integer", loopsEnv, text))
	}
	return n
}

// NodeEnv returns the environment variables for a node started by a test. They set the cluster secret, so that the node
// does not use the one in the home directory. They make the node choose free ports, because the ports that it would
// derive from its client port may belong to another test. They also fix its numbers of event loops and threads, which
// would otherwise depend on the machine. Flags override them.
func NodeEnv(isolated bool) []string {
	env := []string{
		"TROUPE_CLUSTER_MODE_PORT=0", "TROUPE_CONSOLE_PORT=0",
		"TROUPE_IO_THREADS=" + strconv.Itoa(Loops()), "GOMAXPROCS=4",
		"GORACE=halt_on_error=1", // Otherwise a data race would go unnoticed in a node that is killed.
	}
	if !isolated {
		env = append(env, "TROUPE_CLUSTER_SECRET="+ClusterSecret,
			"TROUPE_GOSSIP_PORT=0", "TROUPE_ACTOR_PORT=0", "TROUPE_PEER_PORT=0")
	}
	return env
}

// Build compiles cmd/troupe and returns the path of the binary. All test binaries of a checkout use the same path, so
// the go command links it only once.
//
// The binary has the testhooks tag, which makes it read the TROUPE_TEST_* environment variables. It has the invariants
// tag and the race detector if the test does.
func Build() (string, error) { return SelectedPlatform().Build() }

// Build is like the function Build for the given platform.
func (p Platform) Build() (string, error) {
	once, ok := builds[p]
	if !ok {
		return "", fmt.Errorf("unknown platform %q", p)
	}
	return once()
}

var builds = map[Platform]func() (string, error){
	Native:   sync.OnceValues(Native.build),
	ARM64:    sync.OnceValues(ARM64.build),
	Portable: sync.OnceValues(Portable.build),
}

func (p Platform) build() (string, error) {
	reaper.Start()
	root, err := ModuleRoot()
	if err != nil {
		return "", err
	}
	sum := sha1.Sum([]byte(root))
	dir := filepath.Join(os.TempDir(), "troupe-test-"+hex.EncodeToString(sum[:6]), string(p))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	name, tags := "troupe", "testhooks"
	if invariants.Enabled {
		name, tags = "troupe-invariants", "testhooks,invariants"
	}
	race := slowtest.RaceDetector()
	if race {
		name += "-race"
	}
	return p.compile(root, filepath.Join(dir, name), "-tags", tags, fmt.Sprint("-race=", race))
}

// ModuleRoot returns the nearest directory, at or above the working directory, that contains go.mod.
func ModuleRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", fmt.Errorf("no go.mod in the working directory or its parents")
		}
		dir = parent
	}
}
