package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

const suggestPassword = "never-printed"

// runAsUser runs a command line as a user would, and enters the password when prompted. A command that would run until
// Ctrl-C is stopped after its first output.
func runAsUser(t *testing.T, line string) (string, error) {
	t.Helper()
	stdin := strings.NewReader(suggestPassword + "\n")
	if regexp.MustCompile(`^(redis-cli|kill|printf) `).MatchString(line) {
		shell := exec.CommandContext(t.Context(), "/bin/sh", "-c", line)
		shell.Stdin = stdin
		out, err := shell.CombinedOutput()
		return string(out), err
	}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	var out syncBuffer
	if regexp.MustCompile(`--watch| top`).MatchString(line) {
		go func() {
			for out.String() == "" && ctx.Err() == nil {
				time.Sleep(10 * time.Millisecond)
			}
			cancel()
		}()
	}
	cmd := rootCommand()
	cmd.SetArgs(shellWords(line)[1:])
	cmd.SetIn(stdin)
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	err := cmd.ExecuteContext(ctx)
	if strings.Contains(fmt.Sprint(out.String(), err), suggestPassword) {
		t.Errorf("%s printed the password", line)
	}
	return out.String(), err
}

// shellWords splits a command line into words, ignoring any output redirection.
func shellWords(line string) (args []string) {
	line, _, _ = strings.Cut(line, " > ")
	for _, word := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line, -1) {
		args = append(args, strings.Trim(word, "'"))
	}
	return args
}

// followSuggestion reruns line until its output suggests a command that starts with prefix. It then runs that command
// and checks that the output contains want.
func followSuggestion(t *testing.T, line, prefix, want string) {
	t.Helper()
	pattern := regexp.MustCompile("`(" + prefix + "[^`]*)`")
	for end := time.Now().Add(testTimeout); ; time.Sleep(100 * time.Millisecond) {
		out, err := runAsUser(t, line)
		if match := pattern.FindStringSubmatch(fmt.Sprint(out, err)); match != nil {
			if out, err = runAsUser(t, match[1]); err != nil || !strings.Contains(out, want) {
				t.Fatalf("%s: got %s%v, want %q", match[1], out, err, want)
			}
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s does not suggest %s:\n%s%v", line, prefix, out, err)
		}
	}
}

// TestSuggestedCommands runs suggested commands against a cluster that default options cannot reach: it has nonstandard
// ports, a password and mutual TLS. The test first follows the advice given in several situations, and then runs every
// command that any message in the source suggests.
func TestSuggestedCommands(t *testing.T) {
	slowtest.BeforeMerge(t)
	redistest.Program(t, "redis-cli")
	commands, actions := suggestionsInSource(t)
	t.Chdir(t.TempDir())
	expectOutput(t, "--tls-dir troupe-tls/client", "cert")
	ports := findPorts(t, 10)
	var outs [3]*syncBuffer
	var stops [3]func()
	for i := range outs {
		outs[i], stops[i] = startNodeInBackground(t,
			"--name n%d --tls-dir troupe-tls/127.0.0.1 --port %d --gossip-port %d --console-port 0 "+
				"--requirepass %s --shards 3 --cluster suggestions --join 127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d "+
				"--bootstrap-expect 3",
			i+1, ports[i], ports[3+i], suggestPassword, ports[3], ports[4], ports[5])
	}
	for _, out := range outs {
		out.await(t, "Stop:")
	}
	banner := strings.ReplaceAll(outs[0].String(), terminal.Program(), "troupe")
	connect := regexp.MustCompile(`redis-cli .*`).FindString(banner)
	status := regexp.MustCompile(`troupe cluster status .*`).FindString(banner)
	if out, err := runAsUser(t, connect+" PING"); !strings.Contains(out, "PONG") {
		t.Fatalf("%s: %s%v", connect, out, err)
	}
	followSuggestion(t, connect+" SENTINEL MONITOR name 127.0.0.1 1 1", "troupe cluster status", "n3")
	target := suggest.Target{
		Host: "127.0.0.1", Port: ports[0], Password: true, TLS: true, Files: cli.FilesIn("troupe-tls/client"),
	}

	source := redistest.Start(t, "--repl-diskless-sync-delay", "0")
	awaitOutput(t, status, "Any one node can fail")
	followSuggestion(t, target.Troupe("import redis://"+source), "troupe import check", "equal")
	followSuggestion(t, status, "troupe import switch", "Switched")

	stops[2]()
	awaitOutput(t, status, "n3 is down")
	followSuggestion(t, status, "troupe cluster remove", "was removed")

	if out, err := runAsUser(t, connect+" --rdb dump.rdb"); err != nil {
		t.Fatalf("%s%v", out, err)
	}
	archiveDir := cli.AbsPath("backups")
	if out, err := runAsUser(t, connect+" CONFIG SET backup-url "+archiveDir); !strings.Contains(out, "OK") {
		t.Fatalf("%s%v", out, err)
	}
	runSuggestion(t, connect+" SET key value")
	awaitOutput(t, "troupe backup list backups", "Restorable")
	flags := strings.TrimPrefix(target.Troupe(""), "troupe  ")
	placeholders := strings.NewReplacer(
		"resume %s %s", "resume n2 "+flags, "resume %s", "resume n2",
		"remove %s %s", "remove n2 "+flags, "%[4]s", flags, "--host HOST --port PORT", flags,
		"--host %s --port %d", flags, "--slots %s", "--slots 0-1023",
		"cluster drain %s", "cluster drain n2 --yes", "cluster drain", "cluster drain --yes",
		"import stop", "import stop --yes", "allow-writes", "allow-writes --yes", "--before 2d", "--before 2d --yes",
		"unset %s", "unset timeout", "SETTING", "timeout",
		"NODE", "n2", "%[1]s", "n2", "remove %s", "remove n2", "SHARD", "0",
		"shrink N", "shrink 2 --yes", "HOST:PORT", source, "old:6379", source, "restore %s", "restore backups",
		"--at %s --replace", "--at 0s --replace --yes", "--at %s%s --replace", "--at 0s --replace --yes",
		"backup FILE", "backup dump.rdb --yes", "backup dump.rdb", "backup dump.rdb --yes", "list %s", "list backups",
		"--rename-keys", "--rename-keys --yes",
		"--at %s", "--at 0s", "TIME", "0s", "15m", "0s", "2026-12-29T14:02:10Z", "0s", "URL", "backups",
		"/var/lib/redis/", "", "s3://backups/shop", "backups", "start %s", "start backups",
		"/mnt/backups", "backups", "DIR", "backups", "FILE", "dump.rdb",
		"%s", "dump.rdb", "%d", "1")
	for _, action := range actions {
		line := target.Shell(placeholders.Replace(action))
		runSuggestion(t, strings.Replace(line, "cluster drain", "cluster drain --yes", 1))
	}
	standby := target
	standby.Port = ports[8]
	standbyOut, _ := startNodeInBackground(t, "--name standby --tls-dir troupe-tls/127.0.0.1 --port %d "+
		"--gossip-port %d --console-port 0 --requirepass %s --shards 2 --cluster standby",
		ports[8], ports[9], suggestPassword)
	standbyOut.await(t, "Stop:")
	forStandby := strings.NewReplacer(flags, "", "backups", archiveDir, "reset", "reset --yes",
		"promote", "promote --drill")
	for _, line := range commands {
		line, to := placeholders.Replace(line), target
		if !parseSuggestion(t, line) {
			continue
		}
		if strings.HasPrefix(line, "troupe standby ") {
			to, line = standby, forStandby.Replace(line)
			prepareStandby(t, to, !strings.HasPrefix(line, "troupe standby start"))
		}
		runSuggestion(t, strings.Trim(to.Complete("`"+line+"`"), "`"))
	}

	out, _ := runAsUser(t, status+" --json")
	var st control.ClusterStatus
	if err := json.Unmarshal([]byte(out), &st); err != nil {
		t.Fatal(err)
	}
	startNodeInBackground(t, "%s --witness --name joined --port %d --gossip-port %d --console-port 0",
		strings.NewReplacer("troupe --", "--", "--save ''", "").Replace(st.JoinCommand), ports[6], ports[7])
	awaitOutput(t, status, "\njoined ")
}

// prepareStandby empties a cluster, and makes it a standby of the test's archive if follow is set.
func prepareStandby(t *testing.T, cluster suggest.Target, follow bool) {
	t.Helper()
	_, _ = runAsUser(t, cluster.Troupe("standby reset --yes")) // It fails if the cluster is not a standby.
	runSuggestion(t, cluster.Shell("FLUSHALL"))
	if follow {
		runSuggestion(t, cluster.Troupe("standby start "+cli.AbsPath("backups")))
	}
}

func awaitOutput(t *testing.T, line, want string) {
	t.Helper()
	for end := time.Now().Add(testTimeout); ; time.Sleep(100 * time.Millisecond) {
		out, err := runAsUser(t, line)
		if strings.Contains(out, want) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s: got %s%v, want %q", line, out, err, want)
		}
	}
}

// notApplicable matches the errors that reject a valid command because of the cluster's current state.
var notApplicable = regexp.MustCompile("only when it is down|nothing to recover|no import is in progress|cannot " +
	"accept shards|fewer in-sync replicas|already moving|cluster is not empty|No import is in progress|no data loss " +
	"has this ID|nothing to resume")

func runSuggestion(t *testing.T, line string) {
	t.Helper()
	out, err := runAsUser(t, line)
	if err != nil && !errors.Is(err, cli.ExitCode(2)) && !notApplicable.MatchString(err.Error()) ||
		strings.HasPrefix(line, "redis-cli") && regexp.MustCompile(`ERR|NOAUTH`).MatchString(out) {
		t.Errorf("%s: %s%v", line, out, err)
	}
}

// parseSuggestion checks that a command exists and accepts its flags and arguments. It reports whether the command
// connects to a node. Commands that do not connect are not run here, because they may start nodes or long benchmarks
// and have their own tests.
func parseSuggestion(t *testing.T, line string) (connects bool) {
	t.Helper()
	args := shellWords(line)[1:]
	cmd, rest, err := rootCommand().Find(args)
	if err == nil && len(args) == 1 && len(rest) == 0 && args[0] != "top" {
		return false // The text only refers to the command by its name.
	}
	if err == nil {
		cmd.InitDefaultHelpFlag()
		if err = cmd.ParseFlags(rest); err == nil {
			err = cmd.ValidateArgs(cmd.Flags().Args())
		}
	}
	if err != nil {
		t.Errorf("%s: %v", line, err)
	}
	return err == nil && cmd.Flags().Lookup("socket") != nil
}

// suggestionsInSource returns the troupe commands in all string literals and help examples, and the Redis commands that
// health findings suggest as actions.
func suggestionsInSource(t *testing.T) (commands, actions []string) {
	found := map[string]bool{}
	quoted, actionPattern := regexp.MustCompile("`(troupe [^`]+)`"), regexp.MustCompile(`^[A-Z]{4,}( |$)`)
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		inHealth := strings.Contains(path, "gateway/admin/health")
		if err != nil || !inHealth && !suggest.Mentions(string(text)) ||
			strings.Contains(path, "gateway/node/suggest") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
		ast.Inspect(file, func(n ast.Node) bool {
			value, isConstant := constantString(n)
			if isConstant {
				for _, match := range quoted.FindAllStringSubmatch(value, -1) {
					found[match[1]] = true
				}
				if inHealth && actionPattern.MatchString(value) {
					actions = append(actions, value+actionArguments[value])
				}
			}
			return !isConstant
		})
		return err
	})
	var addExamples func(*cobra.Command)
	addExamples = func(cmd *cobra.Command) {
		for _, match := range regexp.MustCompile(`(?m)^ +(troupe [^#\n]*)`).FindAllStringSubmatch(cmd.Long+"\n"+
			cmd.Example, -1) {
			found[strings.TrimSpace(match[1])] = true
		}
		for _, sub := range cmd.Commands() {
			addExamples(sub)
		}
	}
	addExamples(rootCommand())
	if err != nil || len(found) < 30 || len(actions) < 8 {
		t.Fatalf("found only %d commands and %d actions: %v", len(found), len(actions), err)
	}
	return slices.Sorted(maps.Keys(found)), actions
}

// constantString returns the value of a string literal, or of a concatenation of string literals.
func constantString(n ast.Node) (value string, ok bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		value, _ = strconv.Unquote(n.Value)
		return value, n.Kind == token.STRING
	case *ast.BinaryExpr:
		left, leftOK := constantString(n.X)
		right, rightOK := constantString(n.Y)
		return left + right, n.Op == token.ADD && leftOK && rightOK
	}
	return "", false
}

// actionArguments holds the arguments that findings append to their actions at run time.
var actionArguments = map[string]string{
	"TROUPE REMOVE ": "NODE", "CONFIG SET maxclients ": "500", "TROUPE ACKNOWLEDGE-LOSS ": "1",
	"TROUPE DRAIN ":                  "NODE",
	"TROUPE KEY-PATTERN ADD ":        "bull:*:",
	"CONFIG SET replication-factor ": "2",
}
