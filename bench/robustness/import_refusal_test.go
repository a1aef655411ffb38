package robustness

import (
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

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
	eventuallySlow(t, "the import to fail", func() bool { return importStatus(t, node).Phase == phases.Failed })
	troupeImport(t, node, 1, "wrote to database 20", "status")
	expectReply(t, node, "2", "DBSIZE")

	send("FLUSHDB|SELECT 0")
	troupeImport(t, node, 0, "accepts writes", "stop", "--yes")
	troupeImport(t, node, 0, "replicates every change", "redis://"+source, "--yes")
	send("MOVE a 20")
	eventuallySlow(t, "the import to fail", func() bool { return importStatus(t, node).Phase == phases.Failed })
	troupeImport(t, node, 1, "only databases 0 to 15", "status")
}

func TestImportIdentifiesValkeyAndItsLibraries(t *testing.T) {
	t.Parallel()
	source, node := migrationSources["Valkey9.1"](t, immediateSync...).Addr, startNode(t).Addr
	mustDoAt(t, source, "FUNCTION", "LOAD",
		"#!lua name=mine\nserver.register_function('f', function() return server.call('PING') end)")
	troupeImport(t, node, 0, "is Valkey 9.", "redis://"+source)
	troupeImport(t, node, 0, "accepts writes", "stop", "--yes")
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

func TestImportIsExemptFromClientLimits(t *testing.T) {
	t.Parallel()
	node := startNode(t, "--client-query-buffer-limit", "1mb").Addr
	source, large := startRedis(t, "--rdbcompression", "no").Addr, strings.Repeat("v", 2<<20)
	for i, url := range []string{restrictSource(t, "EA", source), "redis://" + source} {
		troupeImport(t, node, 0, "", url, "--yes")
		mustDoAt(t, source, "RPUSH", "list", large)
		awaitReply(t, node, strconv.Itoa(i+1), "LLEN", "list")
		if st := importStatus(t, node); st.Syncs != 1 || st.Phase != phases.Following {
			t.Errorf("the import from %s was interrupted: %+v", url, st)
		}
		runLines(t, node, "CONFIG SET proto-max-bulk-len 1mb") // This limit applies to imports without PSYNC.
	}
}

func TestImportRefusesUserWithoutAllDatabases(t *testing.T) {
	t.Parallel()
	source := migrationSources["Valkey9.1"](t).Addr
	node, unchanged := startNodeWithData(t)
	url := restrictSource(t, "EA", source)
	runLines(t, source, "SET a 1|ACL SETUSER importer db=0")
	troupeImport(t, node, 1, "alldbs", url, "--yes")
	unchanged()
	runLines(t, source, "ACL SETUSER importer alldbs")
	troupeImport(t, node, 0, "are equal", url, "--yes")
}
