package server_test

import (
	"bufio"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"
)

// startMonitor sends MONITOR and returns a function that reads n lines. The lines are sorted, with timestamps and
// addresses removed.
func startMonitor(t *testing.T, addr net.Addr) (lines func(n int) string) {
	t.Helper()
	c, err := net.Dial("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	in := bufio.NewReader(c)
	fmt.Fprint(c, "MONITOR\r\n")
	variable := regexp.MustCompile(`^\+[0-9.]+ |127\.0\.0\.1:[0-9]+|\r\n`)
	read := func() string {
		c.SetReadDeadline(time.Now().Add(10 * time.Second))
		line, err := in.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		return variable.ReplaceAllString(line, "")
	}
	if ok := read(); ok != "+OK" {
		t.Fatal(ok)
	}
	return func(n int) string {
		all := make([]string, n)
		for i := range all {
			all[i] = read()
		}
		return strings.Join(sorted(all), "\n")
	}
}

// TestClusterWideMonitor verifies that MONITOR on the client port shows the commands of all nodes' clients, including
// calls that scripts make on other nodes. On the cluster-mode port it shows only the local node's commands.
func TestClusterWideMonitor(t *testing.T) {
	t.Parallel()
	nodes, clients := startStaticCluster(t, 3, 6, false)
	ctx := t.Context()
	for _, c := range clients { // connect now, so that the handshakes are not monitored
		if err := c.Ping(ctx).Err(); err != nil {
			t.Fatal(err)
		}
	}
	all, singleNode := startMonitor(t, nodes[0].Addr()), startMonitor(t, nodes[1].ClusterModeAddr())
	for i, c := range clients {
		if err := c.Set(ctx, fmt.Sprint("k", i), "v", 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	if got, want :=
		all(3), "[0 ] \"set\" \"k0\" \"v\"\n[0 ] \"set\" \"k1\" \"v\"\n[0 ] \"set\" \"k2\" \"v\""; got != want {
		t.Errorf("the client port shows\n%s\nwant\n%s", got, want)
	}
	if got, want := singleNode(1), `[0 ] "set" "k1" "v"`; got != want {
		t.Errorf("the cluster-mode port shows\n%s\nwant\n%s", got, want)
	}
	for _, key := range []string{"a", "b", "c"} {
		if err := clients[2].Eval(ctx, "return redis.call('GET', KEYS[1])", []string{key}).Err(); err != nil &&
			err.Error() != "redis: nil" {
			t.Fatal(err)
		}
		want := `[0 ] "eval" "return redis.call('GET', KEYS[1])" "1" "` + key + "\"\n[0 lua] \"GET\" \"" + key + `"`
		if got := all(2); got != want {
			t.Errorf("for a script, MONITOR shows\n%s\nwant\n%s", got, want)
		}
		for _, args := range [][]any{{"multi"}, {"exists", key}, {"exec"}} {
			if err := clients[2].Do(ctx, args...).Err(); err != nil {
				t.Fatal(err)
			}
		}
		if got := all(3); !strings.Contains(got, `"exec"`) {
			t.Errorf("for a transaction, MONITOR shows\n%s", got)
		}
	}
}
