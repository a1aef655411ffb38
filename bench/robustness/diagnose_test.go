package robustness

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

var (
	nodeFiles    = []string{"version.txt", "info.txt", "metrics.txt", "settings.txt", "log.txt"}
	profileFiles = []string{"goroutines.txt", "heap.pprof", "cpu.pprof"}
)

// diagnosis holds the decompressed files of an archive by their paths, such as "status.txt" or "n1/log.txt".
type diagnosis map[string]string

// diagnose runs `troupe diagnose -`, and returns the archive. The output must be the archive's summary.
func diagnose(t *testing.T, args ...string) diagnosis {
	t.Helper()
	p := launch(t, nil, append([]string{"diagnose", "-", "--cpu-profile", "1s"}, args...)...)
	if p.exitCode(t) != 0 {
		t.Fatalf("diagnose %v: %s", args, p.stderr.String())
	}
	d := readDiagnosis(t, p.stdout.String())
	_, summary, _ := strings.Cut(d["summary.txt"], "\n")
	if got := p.stderr.String(); got != summary+"Wrote the archive to standard output.\n" {
		t.Errorf("the output is %q, but the summary is %q", got, summary)
	}
	return d
}

func readDiagnosis(t *testing.T, archive string) diagnosis {
	t.Helper()
	d, files := diagnosis{}, tar.NewReader(strings.NewReader(gunzip(t, archive)))
	for {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return d
		}
		content, readErr := io.ReadAll(files)
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		_, name, _ := strings.Cut(header.Name, "/")
		if strings.HasPrefix(name, "nodes/") { // The numbers of the nodes vary between runs.
			_, name, _ = strings.Cut(name, "-")
		}
		d[name] = string(content)
		if strings.HasSuffix(name, ".pprof") {
			d[name] = gunzip(t, d[name])
		}
	}
}

func gunzip(t *testing.T, compressed string) string {
	t.Helper()
	r, err := gzip.NewReader(strings.NewReader(compressed))
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// expectFiles checks that the archive has all of the named files of a node, or none of them.
func (d diagnosis) expectFiles(t *testing.T, n *node, present bool, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, ok := d[n.name+"/"+name]; ok != present {
			t.Errorf("%s of %s is present: %v\n%s", name, n.name, ok, d["summary.txt"])
		}
	}
}

func (d diagnosis) expectText(t *testing.T, name string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(d[name], text) {
			t.Errorf("%s lacks %q:\n%s", name, text, tail(d[name]))
		}
	}
}

// TestDiagnoseOmitsSecrets puts the word "canary" wherever a node keeps secrets or data, and searches the archive for
// it. It connects with TLS as a named user.
func TestDiagnoseOmitsSecrets(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	const secret, password = "canary-of-the-cluster-secret", "canary-of-requirepass"
	root, tlsPort := t.TempDir(), fmt.Sprint(freePorts(t, 1)[0])
	certs := &encryptedCluster{root: root, cluster: newCluster(t, 2, "--shards", "2", "--cluster-secret", secret,
		"--enable-debug-command", "yes", "--allow-ephemeral", "--key-patterns", "canary-pattern:*:",
		"--tls-dir", filepath.Join(root, "troupe-tls", "127.0.0.1"))}
	certs.cert("127.0.0.1")
	c := certs.cluster
	c.pass, c.nodes[0].dir = password, t.TempDir() // The other node has no --dir, so its log has the audit entries.
	for i, n := range c.nodes {
		port := []string{tlsPort, fmt.Sprint(freePorts(t, 1)[0])}[i]
		n.wrap = func(cmd *exec.Cmd) {
			cmd.Args = append(cmd.Args, "--tls-port", port, "--logfile", certs.path(n.name+".log"))
			cmd.Env = append(cmd.Environ(), "TROUPE_TEST_PANIC=1", "AWS_SECRET_ACCESS_KEY=canary-of-aws")
		}
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	for _, n := range c.nodes {
		plantCanaries(n)
	}
	c.nodes[0].mustDo("CONFIG", "SET", "backup-url", certs.path("canary-backups"))
	c.nodes[0].mustDo("REPLICAOF", "127.0.0.1", "1") // This fails with masterauth, and leaves an import behind.
	raw, err := os.ReadFile(certs.path("n2.log"))
	for _, want := range []string{"canary-script-log", "canary-debug-log", "canary-panic", "canary-rule"} {
		if !bytes.Contains(raw, []byte(want)) {
			t.Errorf("the node's own log lacks %s, so the test proves nothing about it (%v)", want, err)
		}
	}

	d := diagnose(t, "-u", "rediss://support:canary-of-support@127.0.0.1:"+tlsPort,
		"--tls-dir", certs.path("troupe-tls/client"))
	forbidden := []string{"canary", fmt.Sprintf("%x", "canary"), "yranac", fmt.Sprintf("%x", "yranac")}
	for _, text := range []string{secret, password, "canary-of-support"} {
		forbidden = append(forbidden, fmt.Sprintf("%x", sha256.Sum256([]byte(text))))
	}
	for name, content := range d {
		for _, text := range forbidden {
			if at := strings.Index(strings.ToLower(content), text); at >= 0 {
				t.Errorf("%s has %q", name, content[max(0, at-100):min(len(content), at+100)])
			}
		}
	}
	d.expectText(t, "status.txt", "n1", "n2", "recovered from a panic")
	d.expectText(t, "status.json", c.name)
	d.expectText(t, "stats.json", `"hot_keys"`)
	for _, n := range c.nodes {
		d.expectText(t, n.name+"/version.txt", "troupe ")
		d.expectText(t, n.name+"/info.txt", fmt.Sprint("process_id:", n.cmd.Process.Pid), "errorstat_WRONGPASS:")
		d.expectText(t, n.name+"/settings.txt", "\nrequirepass (hidden)\n", "\nslowlog-log-slower-than 0\n")
		d.expectText(t, n.name+"/metrics.txt", "troupe_certificate_expiry_timestamp_seconds ")
		d.expectText(t, n.name+"/log.txt", `"script log" message=(hidden)`, "panic=(hidden)", "testhooks_panic.go")
		d.expectText(t, n.name+"/goroutines.txt", "eventloop")
		d.expectText(t, n.name+"/heap.pprof", "inuse_space")
		d.expectText(t, n.name+"/cpu.pprof", "nanoseconds")
		for line := range strings.Lines(d[n.name+"/info.txt"]) {
			if strings.Contains(line, "(hidden)") {
				t.Errorf("INFO has a new field with text; show it if it cannot hold data: %s", line)
			}
		}
	}
	d.expectText(t, "n1/metrics.txt", "troupe_disk_available_bytes ", "troupe_disk_used_ratio ")
	d.expectText(t, "n2/log.txt", `"audit" action=acl|setuser args=(hidden)`)
}

func plantCanaries(n *node) {
	n.c.t.Helper()
	n.mustDo("CONFIG", "SET", "slowlog-log-slower-than", "0", "masterauth", "canary-of-masterauth",
		"alert-webhook", "http://user:canary@127.0.0.1:1/canary?token=canary", "tls-key-file-pass", "canary")
	n.mustDo("ACL", "SETUSER", "support", "on", ">canary-of-support", "+@all", "~canary-rule*")
	n.mustDo("FUNCTION", "LOAD", "REPLACE",
		"#!lua name=canary\nredis.register_function('canary', function() return 'canary' end)")
	n.mustDo("EVAL", "redis.log(redis.LOG_WARNING, 'canary-script-log')", "0")
	n.mustDo("FT.CREATE", "canary-index-"+n.name, "PREFIX", "1", "canary", "SCHEMA", "canary", "TAG")
	n.mustDo("DEBUG", "LOG", "canary-debug-log")
	for range 200 { // The key becomes a hot key.
		n.mustDo("SET", "canary-key", "canary-value")
	}
	for _, failing := range [][]string{
		{"TESTPANIC", "canary-panic"},
		{"AUTH", "canary-user", "canary-wrong-password"},
		{"EVAL", "return redis.error_reply('CANARY canary')", "0"},
		{"EVAL", "error('canary')", "0"},
		{"CANARY", "canary"},
		{"TROUPE", "IMPORT", "START", "redis://canary:canary@127.0.0.1:1"},
	} {
		_, _ = n.do(failing...) // Only the traces that the command leaves matter.
	}
}

func TestDiagnosePermissions(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c := startCluster(t, 2, "--shards", "2")
	as := func(rules string) []string {
		c.nodes[0].mustDo(strings.Fields("ACL SETUSER u reset on >password " + rules)...)
		return []string{"-h", c.nodes[0].addr(), "--user", "u", "-a", "password"}
	}
	d := diagnose(t, as("+@all -config|set")...)
	for _, n := range c.nodes {
		d.expectFiles(t, n, true, nodeFiles...)
		d.expectFiles(t, n, false, profileFiles...)
		d.expectText(t, "summary.txt",
			"Missing goroutines.txt, heap.pprof, cpu.pprof of "+n.name+": the user may not run CONFIG SET.")
	}

	d = diagnose(t, as("+troupe|diagnose +troupe|status +config|set")...)
	for _, n := range c.nodes {
		d.expectFiles(t, n, true, append(profileFiles, "version.txt")...)
		d.expectFiles(t, n, false, nodeFiles[1:]...)
	}
	d.expectText(t, "summary.txt", "Missing stats.json: ")

	// A user who may collect nothing gets an error, and no file.
	file := filepath.Join(t.TempDir(), "archive")
	p := launch(t, nil, append(as("+ping"), "diagnose", file)...)
	code := p.exitCode(t)
	if _, err := os.Stat(file); code != 1 || err == nil || !strings.Contains(p.stderr.String(), "no permissions") {
		t.Errorf("exit code %d, file error %v, output %s", code, err, p.stderr.String())
	}
}

// TestDiagnoseBrokenCluster collects from a cluster without quorum, in which one node is dead and another is frozen.
func TestDiagnoseBrokenCluster(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 4, "--shards", "4")
	c.nodes[2].signal(syscall.SIGSTOP)
	c.nodes[3].kill()
	file := filepath.Join(t.TempDir(), "archive.tar.gz")
	p := launch(t, nil, "diagnose", file, "--cpu-profile", "1s", "-h", c.nodes[0].addr())
	code := p.exitCode(t)
	archive, err := os.ReadFile(file)
	if code != 0 || err != nil || !strings.Contains(p.stdout.String(), "Missing all files of n3") {
		t.Fatalf("exit code %d, %v: %s%s", code, err, p.stdout.String(), p.stderr.String())
	}
	d := readDiagnosis(t, string(archive))
	for i, n := range c.nodes {
		d.expectFiles(t, n, i < 2, append(nodeFiles, profileFiles...)...)
	}
	d.expectText(t, "summary.txt", "Collected from 2 of 4 nodes", "Missing all files of n4: the node ",
		fmt.Sprint("--port ", c.nodes[3].port))

	c.nodes[1].kill()
	c.await("the loss of quorum", func() string {
		if c.nodes[0].mustStatus().Quorum {
			return "n1 has quorum"
		}
		return ""
	})
	d = diagnose(t, "-h", c.nodes[0].addr())
	d.expectFiles(t, c.nodes[0], true, append(nodeFiles, profileFiles...)...)
	d.expectText(t, "status.txt", "lost quorum")
}

// TestDiagnoseStartingNode collects from a node that is still waiting for the other nodes of its cluster.
func TestDiagnoseStartingNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	n := c.nodes[0]
	n.start()
	eventually(t, "a reply to INFO", func() bool {
		_, err := n.do("INFO")
		return err == nil
	})
	d := diagnose(t, "-h", n.addr(), "--cpu-profile", "0")
	d.expectText(t, "summary.txt", "Collected from 1 of 1 node", "Missing the cluster's status")
	if want := len(nodeFiles) + len(profileFiles); len(d) != want { // There is a summary, but no CPU profile.
		t.Errorf("the archive has %d files, want %d:\n%s", len(d), want, d["summary.txt"])
	}
}
