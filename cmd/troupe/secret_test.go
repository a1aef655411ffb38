package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/cmd/troupe/internal/nodecmd"
	"github.com/troupedb/troupe/gateway"
)

// startProcess runs the program with the given home directory and an otherwise empty environment.
func startProcess(t *testing.T, home string, format string, args ...any) (*exec.Cmd, *syncBuffer) {
	t.Helper()
	out := &syncBuffer{}
	cmd := exec.Command(os.Args[0], strings.Fields(fmt.Sprintf(format, args...))...)
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = []string{runAsTroupeEnv + "=1", "HOME=" + home}, t.TempDir(), out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return cmd, out
}

// TestNodeOfAnotherUserDoesNotJoin checks that another user's node cannot join, either by local discovery or with
// --join, until it has a copy of the cluster secret. The error must name the secret file. The test also checks that the
// process list does not show the password.
func TestNodeOfAnotherUserDoesNotJoin(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	ports, ownerHome, otherHome := findPorts(t, 2), t.TempDir(), t.TempDir()
	nodeFlags := fmt.Sprintf("--cluster users-%d --console-port 0 --cluster-mode-port 0 --actor-port 0 --peer-port 0 ",
		ports[0])
	member, out := startProcess(t, ownerHome, nodeFlags+"--port %d --gossip-port %d --requirepass hunter2", ports[0],
		ports[1])
	out.await(t, ", 1 node;")
	if cmdline, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", member.Process.Pid)); err == nil {
		if !strings.Contains(string(cmdline), "--requirepass\x00*******\x00") {
			t.Errorf("ps shows %q", cmdline)
		}
	}
	expectReply(t, cli.NodeClient{Host: "127.0.0.1", Port: ports[0], Pass: "hunter2"}, "PING", "PONG")

	otherFile := filepath.Join(otherHome, ".troupe", "cluster.secret")
	_, out = startProcess(t, otherHome, nodeFlags+"--port 0 --join 127.0.0.1:%d", ports[1])
	out.await(t, "secrets differ")
	out.await(t, otherFile)
	otherNode, out := startProcess(t, otherHome, "%s--port 0 --dir d", nodeFlags)
	out.await(t, ", 1 node;")
	_ = otherNode.Process.Kill()

	secret, err := os.ReadFile(filepath.Join(ownerHome, ".troupe", "cluster.secret"))
	if err == nil {
		err = os.WriteFile(otherFile, secret, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	_, out = startProcess(t, otherHome, nodeFlags+"--port 0 --join 127.0.0.1:%d", ports[1])
	out.await(t, "2 nodes")
}

func TestHideSecretArgs(t *testing.T) {
	for _, c := range []struct{ previous, arg, want string }{
		{"--requirepass", "a=b c", "*****"},
		{"node", "--masterauth=abc", "--masterauth=***"},
		{"-a", "abc", "***"},
		{"top", "-aabc", "-a***"},
		{"--primaryauth", "abc", "***"},
		{"--pass", "--port=1", "********"},
		{"node", "--cluster-secret=abc", "--cluster-secret=***"},
		{"--alert-webhook", "https://h/t", "***********"},
		{"--user", "app on >pw", "app ******"},
		{"node", "--user=app on >pw", "--user=app ******"},
		{"--user", "app", "app"},
		{"import", "redis://u:p@ss@host:6379", "redis://******@host:6379"},
		{"import", "redis://host:6379", "redis://host:6379"},
		{"--requirepass-file", "/a/b", "/a/b"},
		{"--requirepass", "", ""},
	} {
		visible := strings.Clone(c.arg) // A constant cannot be overwritten.
		args := []string{c.previous, visible}
		nodecmd.HideSecretArgs(args)
		if visible != c.want || args[1] != c.arg {
			t.Errorf("%s %s: ps shows %q and the program gets %q, want %q", c.previous, c.arg, visible, args[1], c.want)
		}
	}
}

var derivedPortFlags = []string{"cluster-mode-port", "gossip-port", "actor-port", "peer-port", "console-port"}

// clientPortWithFreeDefaults returns a free port whose derived ports are also free.
func clientPortWithFreeDefaults(t *testing.T) int {
search:
	for {
		port := findPorts(t, 1)[0]
		for _, flag := range derivedPortFlags {
			l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", gateway.DerivedPort(flag, port)))
			if err != nil {
				continue search
			}
			l.Close()
		}
		return port
	}
}

func TestPortsAreDerivedFromTheClientPort(t *testing.T) {
	t.Parallel()
	port, home := clientPortWithFreeDefaults(t), t.TempDir()
	_, out := startProcess(t, home, "--cluster ports-%d --port %[1]d --join 127.0.0.1:%d --bootstrap-expect 1",
		port, port+1567)
	out.await(t, fmt.Sprintf("http://127.0.0.1:%d", port+2742))
	expectReply(t, cli.NodeClient{Host: "127.0.0.1", Port: port}, "TROUPE STATUS", fmt.Sprintf(
		`"cluster_mode_port":%d,"console_port":%d,"gossip_port":%d,"actor_port":%d,"peer_port":%d`,
		port+1200, port+2742, port+1567, port+2230, port+2350))

	conflictingPort := clientPortWithFreeDefaults(t)
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", conflictingPort+1200))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, out = startProcess(t, home, "--isolated --port %d", conflictingPort)
	out.await(t,
		fmt.Sprintf("the default --cluster-mode-port is %d (client port %d + 1200), which is already in use",
			conflictingPort+1200, conflictingPort))
	_, out = startProcess(t, home, "--isolated --port 65123")
	out.await(t, "which is out of range")
}

func TestDefaultPortsOfNeighborsDoNotCollide(t *testing.T) {
	used := map[int]bool{26379: true} // Sentinel
	for _, first := range []int{6379, 17000} {
		for port := first; port < first+100; port++ {
			used[port] = true
			for _, flag := range derivedPortFlags {
				derived := gateway.DerivedPort(flag, port)
				if used[derived] || derived >= 32768 {
					t.Errorf("--%s for --port %d is %d", flag, port, derived)
				}
				used[derived] = true
			}
		}
	}
}

func TestErrorsHideCredentialsOfS3URLs(t *testing.T) {
	for _, url := range []string{"s3://key:hun/ter2@backups", "s3://backups/shop?secret=hun/ter2"} {
		for _, args := range [][]string{{"backup", "list", url}, {"node", "--backup-url=" + url}, {"node"}} {
			cmd := exec.Command(os.Args[0], args...)
			cmd.Env = append(os.Environ(), runAsTroupeEnv+"=1")
			if len(args) == 1 {
				cmd.Env = append(cmd.Env, cli.EnvName("backup-url")+"="+url)
			}
			out, _ := cmd.CombinedOutput()
			if text := string(out); !strings.Contains(text, "must not contain") || strings.Contains(text, "ter2") {
				t.Errorf("%s: %s", args, out)
			}
		}
	}
}
