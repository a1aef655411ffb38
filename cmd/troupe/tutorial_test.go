package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestTutorials runs the commands in the console blocks of the introductory pages against three node processes, and
// compares their output with what the page shows.
func TestTutorials(t *testing.T) {
	if testing.Short() {
		t.Skip("starts clusters of real processes")
	}
	if _, err := exec.LookPath("redis-cli"); err != nil {
		t.Skip("redis-cli is not installed")
	}
	for _, page := range []string{"README.md", "docs/getting-started.md", "docs/search.md"} {
		t.Run(filepath.Base(page), func(t *testing.T) {
			text, err := os.ReadFile("../../" + page)
			if err != nil {
				t.Fatal(err)
			}
			steps := tutorialSteps(startTutorialCluster(t).Replace(string(text)))
			if len(steps) == 0 {
				t.Fatal("the page has no commands")
			}
			for _, step := range steps {
				step.run(t)
			}
		})
	}
}

// startTutorialCluster starts three nodes on free ports and waits until their data is replicated. It returns a replacer
// that maps the ports in the documentation to the nodes' actual ports.
func startTutorialCluster(t *testing.T) *strings.Replacer {
	const nodes, firstDocumentedPort = 3, 6379
	ports := findPorts(t, 2*nodes)
	client, gossip := ports[:nodes], ports[nodes:]
	var replacements []string
	for i := range nodes {
		args := fmt.Sprintf("--port %d --gossip-port %d --actor-port 0 --peer-port 0 --cluster tutorial "+
			"--join 127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d --bootstrap-expect 3",
			client[i], gossip[i], gossip[0], gossip[1], gossip[2])
		var out syncBuffer
		node := exec.CommandContext(t.Context(), os.Args[0], strings.Fields(args)...)
		node.Env = append(os.Environ(), runAsTroupeEnv+"=1")
		node.Stdout, node.Stderr = &out, &out
		if err := node.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = node.Wait() // The node was killed, either by the tutorial or by the end of the test's context.
			if t.Failed() {
				t.Logf("output of node %d:\n%s", i+1, out.String())
			}
		})
		replacements = append(replacements, strconv.Itoa(firstDocumentedPort+i), strconv.Itoa(client[i]))
	}
	for _, port := range client {
		awaitOutput(t, fmt.Sprint("troupe cluster status --port ", port), "Any one node can fail")
	}
	return strings.NewReplacer(replacements...)
}

// tutorialStep is a command from a documentation page and its expected output. In the output, "..." matches any text.
type tutorialStep struct {
	command, output string
}

// tutorialSteps extracts the steps from a page's console blocks. Each line that starts with "$ " is a command, and the
// lines after it are its output.
func tutorialSteps(page string) (steps []tutorialStep) {
	for _, block := range regexp.MustCompile("(?s)```console(\n.*?)```").FindAllStringSubmatch(page, -1) {
		for _, step := range strings.Split(block[1], "\n$ ")[1:] {
			command, output, _ := strings.Cut(step, "\n")
			steps = append(steps, tutorialStep{command, output})
		}
	}
	return steps
}

// retryableError matches the errors that the documentation tells clients to retry. An overloaded machine can cause them
// at any time.
var retryableError = regexp.MustCompile(`^\(error\) (CLUSTERDOWN|LOADING) `)

// run executes the step and checks its output. It repeats a status command until the cluster reaches the documented
// state, as a reader would. Any other command is repeated only after a retryable error.
func (s tutorialStep) run(t *testing.T) {
	t.Helper()
	// Line breaks are ignored, because they depend on the width of the terminal.
	normalize := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	pattern := strings.ReplaceAll(regexp.QuoteMeta(normalize(s.output)), regexp.QuoteMeta("..."), ".*")
	want := regexp.MustCompile("^" + pattern + "$")
	// With --no-raw, redis-cli formats replies as it does on a terminal.
	line := strings.ReplaceAll(s.command, "redis-cli ", "redis-cli --no-raw ")
	for end := time.Now().Add(testTimeout); ; time.Sleep(100 * time.Millisecond) {
		out, err := runAsUser(t, line)
		if err == nil && want.MatchString(normalize(out)) {
			return
		}
		retry := strings.HasPrefix(line, "troupe cluster status") || retryableError.MatchString(out)
		if !retry || time.Now().After(end) {
			t.Fatalf("$ %s\ngot (error: %v):\n%s\nwant:\n%s", s.command, err, out, s.output)
		}
	}
}
