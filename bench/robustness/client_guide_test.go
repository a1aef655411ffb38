package robustness

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// The tests in this file run the examples of docs/clients.md. Each example is completed by a driver from
// testdata/guide, which reads a key or a job from standard input, passes it to the example, and prints the outcome.

const guidePage = "../../docs/clients.md"

// These are the outcomes that the examples report.
const outcomeDone, outcomeUnknown, outcomeNotExecuted = "done", "unknown", "not executed"

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// findInGuide returns the first group of the first match of a regular expression in the guide.
func findInGuide(t *testing.T, pattern string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(readText(t, guidePage))
	if match == nil {
		t.Fatalf("%s has no match for %s", guidePage, pattern)
	}
	return match[1]
}

// guideExample returns the first block of code after a heading of the guide.
func guideExample(t *testing.T, heading string) string {
	t.Helper()
	return findInGuide(t, "(?s)# "+heading+"\n.*?```\\w+\n(.*?)```")
}

func TestClientGuideShowsTroupetestExample(t *testing.T) {
	const file = "../../cmd/troupetest/example_test.go"
	if _, want, _ := strings.Cut(readText(t, file), "\n\n"); guideExample(t, "A node in Go tests") != want {
		t.Errorf("the example in %s differs from %s", guidePage, file)
	}
}

// A guideLibrary is a library that has an example in the guide.
type guideLibrary struct {
	name   string   // the heading of its example
	driver string   // a file in testdata/guide
	probe  []string // a command that fails if the library is missing; npm packages are installed instead
}

// require skips the test if the library is missing, or fails it if TROUPE_REQUIRE_CLIENTS=1.
func (l guideLibrary) require(t *testing.T) {
	t.Helper()
	var err error
	if filepath.Ext(l.driver) == ".mjs" {
		npmDir.once.Do(installPackages)
		err = npmDir.err
	} else if out, failure := exec.Command(l.probe[0], l.probe[1:]...).CombinedOutput(); failure != nil {
		err = fmt.Errorf("%v: %w %s", l.probe, failure, out)
	}
	// CI does not require Jedis, because neither Debian nor conda-forge has a package for it.
	if err != nil && os.Getenv(requireClientsEnv) == "1" && l.name != "Jedis" {
		t.Fatalf("%s=1, but %v", requireClientsEnv, err)
	}
	if err != nil {
		t.Skip(err)
	}
}

// build points an example at the relays and adds the driver. It returns the command that runs the result.
func (l guideLibrary) build(t *testing.T, example string, r *relays) []string {
	t.Helper()
	for i, port := range r.ports {
		address := regexp.MustCompile(fmt.Sprintf(`node%d(\D+)6379`, i+1))
		example = address.ReplaceAllString(example, "127.0.0.1${1}"+strconv.Itoa(port))
	}
	dir, language := t.TempDir(), filepath.Ext(l.driver)
	path, driver := filepath.Join(dir, "example"+language), readText(t, filepath.Join("testdata/guide", l.driver))
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) {
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	write(path, example+driver)
	switch language {
	case ".go": // The driver needs a file of its own for its imports.
		write(path, example)
		write(filepath.Join(dir, l.driver), driver)
		run("go", "build", "-o", filepath.Join(dir, "example"), path, filepath.Join(dir, l.driver))
		return []string{filepath.Join(dir, "example")}
	case ".java":
		run("javac", path)
		return []string{"java", "-cp", dir + ":" + os.Getenv("CLASSPATH"), "Main"}
	case ".mjs":
		run("ln", "-s", filepath.Join(npmDir.path, "node_modules"), dir)
		return []string{"node", path}
	case ".rb":
		return []string{"ruby", path}
	}
	return []string{"python3", path}
}

// A guideProgram is a running example.
type guideProgram struct {
	*process
	c     *cluster
	stdin io.Writer
}

func startGuideProgram(c *cluster, args ...string) *guideProgram {
	c.t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // A Celery worker has child processes.
	cmd.WaitDelay = time.Millisecond
	stdin, err := cmd.StdinPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	p := &guideProgram{process: startProcess(c.t, cmd), c: c, stdin: stdin}
	c.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // This fails only if all of them have already exited.
		if c.t.Failed() {
			c.t.Logf("output of %v:\n%s%s", args, tail(p.stdout.String()), tail(p.stderr.String()))
		}
	})
	return p
}

// printed returns the values that the program has printed after a label.
func (p *guideProgram) printed(label string) (values []string) {
	for _, match := range regexp.MustCompile(label+`: (.*)\n`).FindAllStringSubmatch(p.stdout.String(), -1) {
		values = append(values, match[1])
	}
	return values
}

// send gives the program a key or a job, and returns the outcome that it reports.
func (p *guideProgram) send(input string) string {
	p.c.t.Helper()
	before := len(p.printed("outcome"))
	if _, err := fmt.Fprintln(p.stdin, input); err != nil {
		p.c.t.Fatal(err)
	}
	p.c.await("the outcome of "+input, func() string {
		select {
		case <-p.done:
			p.c.t.Fatal("the program has exited")
		default:
		}
		if len(p.printed("outcome")) == before {
			return "the program has not reported it"
		}
		return ""
	})
	return p.printed("outcome")[before]
}

// killBeforeReply kills the node that replies to a request or with a reply that contains text, before the client
// receives that reply.
func (r *relays) killBeforeReply(text string) <-chan *node {
	return r.inject(func(e exchange) bool {
		matches := e.reply != "" && strings.Contains(e.request+e.reply, text)
		if matches {
			e.node.kill()
		}
		return matches
	})
}

// injectedAt returns the node at which a fault was injected, and fails the test if that does not happen.
func injectedAt(t *testing.T, at <-chan *node) *node {
	t.Helper()
	select {
	case n := <-at:
		return n
	case <-time.After(clusterTimeout):
		t.Fatal("the fault was not injected")
		return nil
	}
}

// slotOf returns the slot that holds a key.
func slotOf(t *testing.T, n *node, key string) int {
	t.Helper()
	slot, err := strconv.Atoi(strings.TrimPrefix(do(t, dial(t, n.clusterModeAddr()), "CLUSTER", "KEYSLOT", key), ":"))
	if err != nil {
		t.Fatal(err)
	}
	return slot
}

// A guideCounter is an example that increments one key.
type guideCounter struct {
	*relays
	program   *guideProgram
	key       string
	connected *node // the node that the example uses at first
	primary   *node // the primary of key, which is another node
	value     int
}

func startGuideCounter(t *testing.T, library guideLibrary, example string) *guideCounter {
	c := &guideCounter{relays: startRelays(t)}
	c.program = startGuideProgram(c.cluster, library.build(t, example, c.relays)...)
	at := c.inject(func(e exchange) bool { return strings.Contains(e.request, "first-key") })
	c.program.send("first-key")
	c.connected = injectedAt(t, at)
	for i := 0; c.primary == nil || c.primary == c.connected; i++ {
		c.key = fmt.Sprint("counter-", i)
		slot := slotOf(t, c.connected, c.key)
		shards := c.connected.mustStatus().Shards
		c.primary, _ = c.primaryOf(slices.IndexFunc(shards, func(s control.ShardStatus) bool {
			return s.FirstSlot <= slot && slot <= s.LastSlot
		}))
	}
	c.keepCounting()
	return c
}

// increment lets the example increment the key once. It returns the reported outcome, and the increase that another
// client observes through the node that no test kills.
func (c *guideCounter) increment() (outcome string, increase int) {
	outcome = c.program.send(c.key)
	observer := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n != c.connected && n != c.primary })]
	before := c.value
	c.await("the counter's value", func() string {
		v, err := observer.do("GET", c.key)
		if err != nil || v.Kind == client.Error {
			return fmt.Sprint(v.Format(), err)
		}
		if c.value, err = strconv.Atoi(cmp.Or(string(v.Text), "0")); err != nil {
			c.t.Fatal(err)
		}
		return ""
	})
	return outcome, c.value - before
}

// expect lets the example increment the key once, and checks the result.
func (c *guideCounter) expect(wantOutcome string, wantIncrease int) {
	c.t.Helper()
	if outcome, increase := c.increment(); outcome != wantOutcome || increase != wantIncrease {
		c.t.Errorf("got %q and an increase of %d, want %q and %d", outcome, increase, wantOutcome, wantIncrease)
	}
}

// keepCounting waits for ten acknowledged increments. It checks each attempt on its own, which is stricter than
// acknowledged <= counter <= acknowledged + unknown, because a failure to connect cannot hide a repeated write.
func (c *guideCounter) keepCounting() {
	acknowledged := 0
	c.await("ten acknowledged increments", func() string {
		outcome, increase := c.increment()
		allowed := map[string][]int{outcomeDone: {1}, outcomeUnknown: {0, 1}, outcomeNotExecuted: {0}}
		if !slices.Contains(allowed[outcome], increase) {
			c.t.Fatalf("the outcome was %q, but the counter increased by %d", outcome, increase)
		}
		if outcome == outcomeDone {
			acknowledged++
		}
		if acknowledged < 10 {
			return "the latest outcome was " + outcome
		}
		return ""
	})
}

// loseReply kills the example's node after it has executed an increment, and checks the result.
func (c *guideCounter) loseReply(wantOutcome string, wantIncrease int) {
	at := c.killBeforeReply(c.key)
	c.expect(wantOutcome, wantIncrease)
	if n := injectedAt(c.t, at); n != c.connected {
		c.t.Fatalf("the example has moved from %s to %s", c.connected.name, n.name)
	}
	c.keepCounting()
}

// hangPrimary stops the key's primary just before an increment is forwarded to it, which results in UNKNOWN.
func (c *guideCounter) hangPrimary() {
	stopped := false
	at := c.inject(func(e exchange) bool {
		if !stopped && strings.Contains(e.request, c.key) {
			stopped = true
			if err := c.primary.freeze(); err != nil {
				c.t.Error(err)
			}
		}
		return strings.HasPrefix(e.reply, "-UNKNOWN ")
	})
	c.expect(outcomeUnknown, 0)
	injectedAt(c.t, at)
	c.primary.kill()
	c.keepCounting()
}

// hangConnected stops the example's node just before it receives an increment, so that only a timeout ends the wait.
func (c *guideCounter) hangConnected() {
	c.inject(func(e exchange) bool {
		if !strings.Contains(e.request, c.key) {
			return false
		}
		if err := c.connected.freeze(); err != nil {
			c.t.Error(err)
		}
		return true
	})
	c.expect(outcomeUnknown, 0)
	c.keepCounting()
	c.connected.kill()
}

// freeze sends SIGSTOP, and returns once ps shows that all threads of the process have stopped.
func (n *node) freeze() error {
	if err := n.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	for {
		states, err := exec.Command("ps", "-L", "-o", "state=", "-p", strconv.Itoa(n.cmd.Process.Pid)).Output()
		if err != nil || strings.Trim(string(states), "T \n") == "" {
			return err
		}
	}
}

// TestClientGuideLibraries checks that each example continues after a failover and reports an unknown outcome, and that
// it would repeat a write without the setting that the guide recommends. Jedis must be on the CLASSPATH.
func TestClientGuideLibraries(t *testing.T) {
	slowtest.Nightly(t)
	for _, library := range []struct {
		guideLibrary
		noResend string // the setting without which the example resends a write, if there is one
	}{
		{guideLibrary{"go-redis", "counter.go", []string{"go", "version"}}, "MaxRetries:  -1,"},
		{guideLibrary{"redis-py", "counter.py", []string{"python3", "-c", "import redis"}}, ""},
		{guideLibrary{"node-redis", "counter.mjs", nil}, "maxCommandRediscovers: 0,"},
		{guideLibrary{"ioredis", "counter.mjs", nil}, "maxRetriesPerRequest: 0,"},
		{guideLibrary{"Jedis", "counter.java", []string{"javap", "redis.clients.jedis.RedisClient"}}, ""},
	} {
		t.Run(library.name, func(t *testing.T) {
			library.require(t)
			example := guideExample(t, library.name)
			start := func(t *testing.T) *guideCounter { return startGuideCounter(t, library.guideLibrary, example) }
			t.Run("lost reply", func(t *testing.T) { start(t).loseReply(outcomeUnknown, 1) })
			t.Run("hung primary", func(t *testing.T) { start(t).hangPrimary() })
			t.Run("hung connection", func(t *testing.T) { start(t).hangConnected() })
			if library.noResend != "" {
				t.Run("default retries", func(t *testing.T) {
					defaults := strings.Replace(example, library.noResend, "", 1)
					startGuideCounter(t, library.guideLibrary, defaults).loseReply(outcomeDone, 2)
				})
			}
		})
	}
}
