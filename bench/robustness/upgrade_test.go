package robustness

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/formats"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// A troupeRelease is a binary, by default that of the current code, together with the variables that make it simulate
// another version.
type troupeRelease struct {
	binary string
	env    []string
}

var (
	earlierRelease = troupeRelease{binary: os.Getenv("TROUPE_UPGRADE_FROM")}
	// laterRelease has more commands, and logs renames in a new format once its cluster version is in force.
	laterRelease = troupeRelease{env: []string{"TROUPE_TEST_NEXT_VERSION=1", "TROUPE_TEST_NEXT_FORMAT=1"}}
	// pretendingRelease passes the checks of the cluster version, but does not know the new format.
	pretendingRelease = troupeRelease{env: []string{"TROUPE_TEST_NEXT_FORMAT=pretend"}}
)

// use makes cmd run the release.
func (r troupeRelease) use(cmd *exec.Cmd) {
	cmd.Path, cmd.Env = cmp.Or(r.binary, cmd.Path), append(cmd.Env, r.env...)
}

const (
	upgradeShards = 6
	// tooNew appears in the error that a binary reports for files from a newer cluster version.
	tooNew = "a later release of Troupe wrote it"
)

// TestUpgrade checks the promises of docs/versions.md, across a change of the format in which changes are replicated,
// journaled and archived.
func TestUpgrade(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	seed := rand.Uint64()
	t.Log("seed", seed)
	u := startUpgrade(t, seed)
	n1, n2, n3 := u.nodes[0], u.nodes[1], u.nodes[2]
	initialVersion := n1.mustStatus().ClusterVersion
	u.expectRestore(laterRelease, u.awaitPoint(u.archive).Newest().Time)

	t.Log("While one node runs the earlier release, the others can return to it.")
	workloads := u.startWorkloads(seed)
	u.replace(n1, (*node).terminate, laterRelease)
	u.replace(n2, (*node).kill, laterRelease)
	u.replace(n2, (*node).terminate, earlierRelease)
	u.replace(n1, (*node).kill, earlierRelease)
	u.replace(n1, (*node).terminate, laterRelease)
	u.replace(n2, (*node).terminate, laterRelease)
	u.awaitVersion(initialVersion)
	u.awaitPoint(u.archive)

	t.Log("The last upgrade raises the cluster version. The earlier release still restores the point before that.")
	u.restart(n3, (*node).terminate, laterRelease)
	u.awaitVersion(clusterversion.Current + 1)
	u.expectRestore(earlierRelease, u.pointBeforeUpgrade())

	t.Log("Replicas that have received the new format take over.")
	u.checks = append(u.checks, formats.StoreValues(t, n1.addr(), "later"))
	u.rename()
	u.replace(n1, (*node).terminate, laterRelease)
	workloads.check()

	t.Log("Only the later release can join, and read the archive and the directories, which have both formats.")
	u.expectRefusal(u.addNode(), "does not support the cluster version")
	u.checkArchive()
	u.checkDirectories(n1, n2, n3)
	for _, n := range []*node{n1, n2, n3} {
		u.expectData(n)
		expectReply(t, n.addr(), "77", "CONFIG", "GET", "slowlog-max-len")
		expectReply(t, n.addr(), "reader", "ACL", "USERS")
		if got := n.mustDo("NEXTNODES"); got != "3" {
			t.Errorf("a command of the later version reached %s nodes", got)
		}
	}
}

// An upgrade is the cluster of TestUpgrade, and the data that it must have.
type upgrade struct {
	*cluster
	archive string
	checks  []func(addr string)
	renames int // how often rename has been called
}

// startUpgrade starts three nodes of the earlier release, and stores values of every type.
func startUpgrade(t *testing.T, seed uint64) *upgrade {
	u := &upgrade{archive: t.TempDir()}
	u.cluster = newCluster(t, 3, slices.Concat(withDebug,
		[]string{"--replication-factor", "2", "--shards", fmt.Sprint(upgradeShards), "--backup-url", u.archive})...)
	for _, n := range u.nodes {
		n.dir, n.wrap = t.TempDir(), earlierRelease.use
	}
	u.start(u.nodes...)
	u.awaitBalanced(u.nodes...)
	addr := u.nodes[0].addr()
	runLines(t, addr, "CONFIG SET backup-interval 200ms slowlog-max-len 77|ACL SETUSER reader on nopass ~* +get")
	mustDoAt(t, addr, "FUNCTION", "LOAD", library)
	u.checks = append(u.checks, storeRandomValues(t, addr, seed), formats.StoreValues(t, addr, "earlier"))
	for shard := range upgradeShards {
		mustDoAt(t, addr, "SET", renamedKey(shard, 0), "renamed")
	}
	return u
}

// storeRandomValues fills an empty cluster, and returns a function that expects the same values at an address.
func storeRandomValues(t *testing.T, addr string, seed uint64) (check func(addr string)) {
	// Commands that the earlier version lacks fail, and are ignored.
	values := generator{rand.New(rand.NewPCG(seed, 0)), featuresWhere(func(feature) bool { return true })}.values()
	if _, err := pipeline(dial(t, addr), values...); err != nil {
		t.Fatal(err)
	}
	// The workloads add keys and a library, and replace the contents of other databases.
	want := readKeys(t, addr, serialized, func(entry string) bool { return strings.HasSuffix(entry, " in database 0") })
	delete(want, librariesKey)
	return func(addr string) {
		got := readKeys(t, addr, serialized, func(entry string) bool { return want[entry] != "" })
		delete(got, librariesKey)
		expectEntries(t, addr, got, want)
	}
}

func renamedKey(shard, renames int) string {
	return fmt.Sprintf("{%s}:%d", keyInShard("renamed", shard, upgradeShards), renames)
}

// rename renames a key in every shard, which is the operation whose format changes.
func (u *upgrade) rename() {
	for shard := range upgradeShards {
		u.nodes[0].mustDo("RENAME", renamedKey(shard, u.renames), renamedKey(shard, u.renames+1))
	}
	u.renames++
}

func (u *upgrade) expectData(n *node) {
	for _, check := range u.checks {
		check(n.addr())
	}
	for shard := range upgradeShards {
		expectReply(u.t, n.addr(), "renamed", "GET", renamedKey(shard, u.renames))
	}
	expectReply(u.t, n.addr(), "1", "FCALL", "one", "0")
}

// replace is like restart, and then makes all nodes log and replicate a rename.
func (u *upgrade) replace(n *node, stop func(*node), r troupeRelease) {
	u.restart(n, stop, r)
	u.rename()
}

// restart stops a node as soon as that is safe, and starts it with the given release.
func (u *upgrade) restart(n *node, stop func(*node), r troupeRelease) {
	// The tool may be older or newer than the node that it asks.
	other := u.nodes[(slices.Index(u.nodes, n)+1)%len(u.nodes)]
	u.mustRunTool(r, "cluster", "status", "--wait", "--wait-timeout", clusterTimeout.String(),
		"--port", fmt.Sprint(other.port))
	stop(n)
	n.checkLog()
	n.wrap = r.use
	u.start(n)
	u.awaitBalanced(u.nodes...)
	u.awaitInSync(u.nodes...)
}

func (u *upgrade) awaitVersion(want uint32) {
	for _, n := range u.nodes {
		u.await(fmt.Sprint("cluster version ", want), func() string {
			if got := n.mustStatus().ClusterVersion; got != want {
				return fmt.Sprintf("%s has version %d", n.name, got)
			}
			return ""
		})
	}
}

// pointBeforeUpgrade returns the point that `troupe backup list` suggests for the upgrade.
func (u *upgrade) pointBeforeUpgrade() time.Time {
	const maxEvents = 100_000 // The workloads flush and swap databases.
	events, err := u.awaitPoint(u.archive).Events(u.t.Context(), time.Time{}, maxEvents)
	i := slices.IndexFunc(events.List, func(e archive.Event) bool { return e.Kind == archive.UpgradeEvent })
	if i < 0 {
		u.t.Fatal("found no event for the upgrade:", err)
	}
	return events.List[i].RestoreTo
}

// expectRestore restores a point into a new node of the given release.
func (u *upgrade) expectRestore(r troupeRelease, at time.Time) {
	c := newCluster(u.t, 1, withDebug...)
	n := c.nodes[0]
	n.wrap = r.use
	c.start(n)
	u.mustRunTool(r, "restore", u.archive, "--yes", "--at", restore.FormatTime(at), "--port", fmt.Sprint(n.port))
	u.expectData(n)
	n.kill()
}

func (u *upgrade) checkArchive() {
	u.rename()
	u.expectRestore(laterRelease, u.awaitPoint(u.archive).Newest().Time)
	for _, args := range [][]string{
		{"backup", "verify", u.archive},
		{"restore", u.archive, "--to", u.t.TempDir() + "/dump.rdb"},
	} {
		u.expectToolError(earlierRelease, tooNew, args...)
		u.expectToolError(pretendingRelease, "corrupt", args...)
		u.mustRunTool(laterRelease, args...)
	}
}

// checkDirectories kills all nodes, tries the other releases on each directory, and starts the nodes again.
func (u *upgrade) checkDirectories(nodes ...*node) {
	u.rename()
	for _, n := range nodes {
		n.kill()
		n.checkLog()
	}
	for _, n := range nodes {
		u.expectRefusal(n, tooNew)
		n.wrap = pretendingRelease.use
		n.start()
		eventually(u.t, "the new format to be found in the journal", func() bool {
			return strings.Contains(n.stderr.String(), "malformed operations")
		})
		n.kill()
		n.wrap = laterRelease.use
	}
	u.start(nodes...)
	u.awaitBalanced(nodes...)
}

// expectRefusal starts a node with the earlier release, which must exit with the given reason.
func (u *upgrade) expectRefusal(n *node, reason string) {
	n.dir, n.wrap = cmp.Or(n.dir, u.t.TempDir()), earlierRelease.use
	n.start()
	if code := n.exitCode(u.t); code == 0 || !hasPhrase(n.stderr.String(), reason) {
		u.t.Errorf("%s exited with %d, want an error with %q:\n%s", n.name, code, reason, n.stderr.String())
	}
}

func (u *upgrade) runTool(r troupeRelease, args ...string) (string, error) {
	binary, err := target.Build()
	if err != nil {
		u.t.Fatal(err)
	}
	cmd := exec.Command(binary, args...)
	cmd.Env = os.Environ()
	r.use(cmd)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (u *upgrade) mustRunTool(r troupeRelease, args ...string) {
	if out, err := u.runTool(r, args...); err != nil {
		u.t.Fatalf("%q: %v\n%s", args, err, out)
	}
}

func (u *upgrade) expectToolError(r troupeRelease, reason string, args ...string) {
	if out, err := u.runTool(r, args...); err == nil || !hasPhrase(out, reason) {
		u.t.Errorf("%q returned %v, want an error with %q:\n%s", args, err, reason, out)
	}
}

// hasPhrase is like strings.Contains for text whose lines may have been wrapped.
func hasPhrase(text, phrase string) bool {
	return strings.Contains(strings.Join(strings.Fields(text), " "), phrase)
}

func mustRun(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(cmd.Args, " "), err, out)
	}
}
