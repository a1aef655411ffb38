package robustness

import (
	"regexp"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestClusterRepliesLoadingWhileStarting checks that a node replies with LOADING while it waits for its peers, as Redis
// does while it loads its files. The same connections must work once the node is ready.
func TestClusterRepliesLoadingWhileStarting(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.pass = "secret"
	first := c.nodes[0]
	first.start()
	early := connect(t, first)
	const loading = "-LOADING Troupe is starting: "
	for _, tc := range []struct {
		command string
		want    string
	}{
		{"PING", "-NOAUTH"},
		{"AUTH wrong", "-WRONGPASS"},
		{"AUTH secret", "+OK"},
		{"PING", loading},
		{"SET a 1", loading},
		{"MSET a 1 b 2", loading},
		{"WATCH a", loading},
		{"PUBLISH news hello", loading},
		{"CONFIG SET requirepass other", loading},
		{"TROUPE STATUS", loading},
		{"NOSUCH", "-ERR unknown command"},
		{"ECHO hello", `"hello"`},
		{"CLIENT SETNAME early", "+OK"},
		{"SELECT 3", "+OK"},
		{"MULTI", "+OK"},
		{"GET a", loading},
		{"EXEC", "-EXECABORT"},
		{"MULTI", "+OK"},
		{"EXEC", "*"},
		{"UNWATCH", "+OK"},
	} {
		if got := do(t, early, strings.Fields(tc.command)...); !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s: %s, want %s…", tc.command, got, tc.want)
		}
	}
	expectLoading(t, early, "loading:1")
	c.await("the LOADING error to give a reason", func() string {
		if got := do(t, early, "PING"); !strings.Contains(got, c.nodes[1].gossipAddr()) &&
			!strings.Contains(got, "1 of 2 nodes") {
			return got
		}
		return ""
	})
	c.start(c.nodes[1])
	first.awaitStart()
	for _, tc := range [][2]string{
		{"SET a 1", "+OK"}, {"GET a", `"1"`}, {"MSET a 1 b 2", "+OK"}, {"CLIENT GETNAME", `"early"`},
	} {
		if got := do(t, early, strings.Fields(tc[0])...); got != tc[1] {
			t.Errorf("%s: %s, want %s", tc[0], got, tc[1])
		}
	}
	expectLoading(t, early, "loading:0")
}

// TestClusterRepliesLoadingToLongCommands checks that a command over the pre-authentication size limits also gets
// LOADING, because the node does not yet know whether the cluster requires a password. Clients retry after LOADING, but
// not after a protocol error.
func TestClusterRepliesLoadingToLongCommands(t *testing.T) {
	t.Parallel()
	n := newCluster(t, 2).nodes[0]
	n.start()
	for _, line := range []string{"MSET a 1 b 2 c 3 d 4 e 5", "SET a " + strings.Repeat("x", resp.UnauthMaxBulk+1)} {
		if got := do(t, connect(t, n), strings.Fields(line)...); !strings.HasPrefix(got, "-LOADING") {
			t.Errorf("%.30s: %s", line, got)
		}
	}
}

// expectLoading checks that INFO persistence contains the line want.
func expectLoading(t *testing.T, conn *client.Conn, want string) {
	t.Helper()
	info, err := conn.Do(waitTimeout, "INFO", "persistence")
	if err != nil || !strings.Contains(string(info.Text), "\n"+want+"\r") {
		t.Errorf("INFO does not contain %s: %s %v", want, info.Text, err)
	}
}

// connect connects to a node, retrying in case it has only just started.
func connect(t *testing.T, n *node) (conn *client.Conn) {
	t.Helper()
	n.c.await(n.name+" to accept connections", func() string {
		var err error
		if conn, err = client.Dial(n.addr(), replyTimeout); err != nil {
			return err.Error()
		}
		return ""
	})
	t.Cleanup(func() { conn.Close() })
	return conn
}

// TestClusterStopsCleanlyWhileStarting checks that a node shuts down without errors while it is still waiting for its
// peers.
func TestClusterStopsCleanlyWhileStarting(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"SIGTERM", "SHUTDOWN"} {
		c := newCluster(t, 2)
		n := c.nodes[0]
		n.start()
		early := connect(t, n)
		if got := do(t, early, "PING"); !strings.HasPrefix(got, "-LOADING") {
			t.Errorf("PING: %s", got)
		}
		if method == "SHUTDOWN" {
			if err := early.Send([]byte("SHUTDOWN"), []byte("NOSAVE")); err != nil {
				t.Fatal(err)
			}
			<-n.done
		} else {
			n.terminate()
		}
		// A node without --dir writes its audit log to standard error.
		stderr := regexp.MustCompile(`(?m)^.* msg=audit action=shutdown .*\n`).ReplaceAllString(n.stderr.String(), "")
		if code := n.cmd.ProcessState.ExitCode(); code != 0 || stderr != "" {
			t.Errorf("%s: exit code %d, standard error: %s", method, code, n.stderr.String())
		}
	}
}
