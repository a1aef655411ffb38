package robustness

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/client"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
)

// aofText encodes a "|"-separated list of commands in AOF format.
func aofText(lines string) string {
	var text []byte
	for line := range strings.SplitSeq(lines, "|") {
		text = append(text, client.Command(bytes.Fields([]byte(line))...)...)
	}
	return string(text)
}

func TestImportRefusesDamagedFiles(t *testing.T) {
	t.Parallel()
	node, unchanged := startNodeWithData(t)
	dir, set := t.TempDir(), aofText("SET a 1")
	write := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	// The truncated command declares a value so long that a naive reader would consume the following files as part of
	// it.
	cut := write("cut", set+aofText("SET k " + strings.Repeat("v", 5000))[:100])
	intact, empty := write("whole", set), write("empty.rdb", "")
	write("base", aofText("SELECT 3|SET b 1"))
	write("open", aofText("MULTI|SET a 1"))
	write("garbage", set+"garbage")
	write("none", "")
	const base = "file base seq 1 type b\n"
	for _, c := range [][2]string{
		{"file cut seq 1 type b\nfile whole seq 1 type i\n", "not the last file"},
		{"file cut seq 1 type b\nfile none seq 1 type i\n", "not the last file"},
		{base + "file open seq 1 type i\nfile whole seq 2 type i\n", "not the last file"},
		{base + "file garbage seq 1 type i\n", "expected a command"},
		{base + "file missing seq 1 type i\nfile whole seq 2 type i\n", "no such file"},
		{base + "file none seq 1 type i\nfile whole seq 3 type i\n", "file 3 follows file 1"},
		{base + "file whole seq 2 type b\n", "two base files"},
		{base + "file base seq 1 type i\n", "twice"},
		{base + "file whole seq 1 type i", "incomplete"},
		{"file whole seq 2 type i\n", "no base file"},
		{"file empty.rdb seq 1 type b\nfile whole seq 1 type i\n", "is empty"},
		{"file none seq 1 type b\n", "neither a snapshot nor"},
		{"", "lists no files"},
	} {
		write("aof.manifest", c[0])
		troupeImport(t, node, 1, c[1], dir, "--yes")
	}
	troupeImport(t, node, 1, "not the last file", write("a.1.incr.aof", set+"*"), write("a.2.incr.aof", set), "--yes")
	troupeImport(t, node, 1, "are distinct", cut, intact, "--yes")
	troupeImport(t, node, 1, "is empty", empty, "--yes")
	troupeImport(t, node, 1, "is empty", intact, empty, "--yes")
	for _, content := range []string{"# A heading\n", "*", aofText("SELECT 0") + set[:9]} {
		troupeImport(t, node, 1, "neither an RDB file nor an AOF", write("other", content), "--yes")
	}
	unchanged()

	// This manifest is valid: each file starts in database 0, a file may be empty, and the last file may be truncated.
	write("aof.manifest", base+"file none seq 4 type i\nfile cut seq 5 type i\n")
	troupeImport(t, node, 0, "was skipped", dir, "--yes")
	expectReply(t, node, `"1"`, "GET", "a")
}

func TestImportRefusesSourceWithoutReplication(t *testing.T) {
	t.Parallel()
	node, unchanged := startNodeWithData(t)
	source := startRedis(t, "--rename-command", "PSYNC", "").Addr
	troupeImport(t, node, 1, "It monitors m at redis://"+source, "redis://"+startSentinel(t, source, ""), "--yes")
	// REPLICAOF must not continue without PSYNC, because REPLICAOF NO ONE would skip the final comparison.
	runLines(t, node, "REPLICAOF "+strings.Replace(source, ":", " ", 1))
	awaitReply(t, node, "needs PSYNC", "TROUPE", "IMPORT", "STATUS")
	runLines(t, node, "REPLICAOF NO ONE")
	unchanged()
}

func TestImportFailsOnlyOnWriteToMissingDatabase(t *testing.T) {
	t.Parallel()
	node := target.Start(t, target.Options{}).Addr // Bypass startNode, because the node is expected to log errors.
	source := startRedis(t, "--databases", "64").Addr
	troupeImport(t, node, 0, "replicates every change", "redis://"+source)
	c := dial(t, source)
	send := func(lines string) {
		for line := range strings.SplitSeq(lines, "|") {
			do(t, c, strings.Fields(line)...)
		}
	}
	send("SET a 1|SELECT 20|PUBLISH a b|FLUSHDB|SELECT 0|SET b 2|SELECT 20|PUBLISH a b|WAIT 1 10000")
	awaitReply(t, node, "2", "DBSIZE")
	// The source does not repeat SELECT when the link resumes.
	send("CLIENT KILL TYPE replica|SET c 3")
	eventuallySlow(t, "the import to fail", func() bool { return importStatus(t, node).Phase == upstream.Failed })
	troupeImport(t, node, 1, "wrote to database 20", "status")
	expectReply(t, node, "2", "DBSIZE")

	file := filepath.Join(t.TempDir(), "appendonly.aof")
	if err := os.WriteFile(file, []byte(aofText("SET a 1|MOVE a 20")), 0o600); err != nil {
		t.Fatal(err)
	}
	troupeImport(t, node, 1, "only databases 0 to 15", file, "--yes")
}

func TestImportIdentifiesValkeyAndItsLibraries(t *testing.T) {
	t.Parallel()
	source, node := migrationSources["Valkey9.1"](t, immediateSync...).Addr, startNode(t).Addr
	mustDoAt(t, source, "FUNCTION", "LOAD",
		"#!lua name=mine\nserver.register_function('f', function() return server.call('PING') end)")
	troupeImport(t, node, 0, "is Valkey 9.", "redis://"+source)
	troupeImport(t, node, 0, "accepts writes", "stop")
	expectReply(t, node, "PONG", "FCALL", "f", "0")
}

func TestImportNeverPrintsPassword(t *testing.T) {
	t.Parallel()
	node := startNode(t).Addr
	const source = "redis://:it's@secret/w#rd@127.0.0.1:1"
	troupeImport(t, node, 1, "must be percent-encoded", source)
	for _, args := range [][]string{
		{"import", source, "extra"}, {"import", "check", source}, {"import", "user:secret@127.0.0.1:1"},
		{"restore", source}, {source},
	} {
		p := launch(t, nil, args...)
		if code := p.exitCode(t); code != 1 || strings.Contains(p.stdout.String()+p.stderr.String(), "secret") {
			t.Errorf("%q exited with %d:\n%s%s", args, code, p.stdout.String(), p.stderr.String())
		}
	}
}
