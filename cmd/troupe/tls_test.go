package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

func findPorts(t *testing.T, n int) []int {
	ports, err := freeport.Find(n)
	if err != nil {
		t.Fatal(err)
	}
	return ports
}

// startNodeInBackground runs a node with the given flags until stop is called or the test ends.
func startNodeInBackground(t *testing.T, format string, args ...any) (out *syncBuffer, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	// Use free ports, because a port derived from a random client port could be in use by another test.
	if !strings.Contains(format, "--isolated") {
		format = "--gossip-port=0 --actor-port=0 --peer-port=0 " + format
	}
	line := strings.Fields("node --save= --shutdown-on-sigterm=now " + fmt.Sprintf(format, args...))
	out = &syncBuffer{}
	var running sync.WaitGroup
	running.Go(func() {
		if err := runCommandTo(ctx, out, line...); err != nil {
			t.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return out, stop
}

// expectOutput runs a command line and checks that its output or error contains want.
func expectOutput(t *testing.T, want, format string, args ...any) {
	t.Helper()
	line := fmt.Sprintf(format, args...)
	if out, err := runCommand(t.Context(), strings.Fields(line)...); !strings.Contains(fmt.Sprint(out, err), want) {
		t.Errorf("%s: got %s%v, want %q", line, out, err, want)
	}
}

// clientWithFlags returns a client with the given connection flags.
func clientWithFlags(t *testing.T, format string, args ...any) (node cli.NodeClient) {
	t.Helper()
	flags := &pflag.FlagSet{}
	node.AddFlags(flags)
	if err := flags.Parse(strings.Fields(fmt.Sprintf(format, args...))); err != nil {
		t.Fatal(err)
	}
	return node
}

// expectReply sends a command on a new connection and checks that the reply or error contains want.
func expectReply(t *testing.T, node cli.NodeClient, line, want string) {
	t.Helper()
	defer node.Close()
	if got, err := node.Call(strings.Fields(line)...); !strings.Contains(fmt.Sprint(got, err), want) {
		t.Errorf("%s: got %q, %v, want %q", line, got, err, want)
	}
}

// TestEncryptedCluster follows the instructions that `troupe cert` prints.
func TestEncryptedCluster(t *testing.T) {
	slowtest.Skip(t)
	t.Chdir(t.TempDir())
	expectOutput(t, "--tls-dir troupe-tls/127.0.0.1", "cert")
	ports := findPorts(t, 8)
	var outs []*syncBuffer
	for i := range 2 {
		out, _ := startNodeInBackground(t,
			"--tls-dir troupe-tls/127.0.0.1 --port %d --gossip-port %d --console-port %d "+
				"--cluster-mode-port %d --cluster encrypted --join 127.0.0.1:%d,127.0.0.1:%d --bootstrap-expect 2",
			ports[i], ports[2+i], ports[4+i], ports[6+i], ports[2], ports[3])
		outs = append(outs, out)
	}
	for _, out := range outs {
		out.await(t, "(TLS) with 16 shards")
	}
	expectOutput(t, fmt.Sprint("127.0.0.1:", ports[1]), "cluster status --port %d --tls-dir troupe-tls/client",
		ports[0])
	expectOutput(t, "requires TLS", "cluster status --port %d", ports[0])
	expectOutput(t, "requires TLS", "cluster status --port %d", ports[6])
	expectOutput(t, "is not trusted", "cluster status --port %d --tls", ports[0])

	node := clientWithFlags(t, "--port %d --tls-dir troupe-tls/client", ports[0])
	pair, pairErr := tls.LoadX509KeyPair("troupe-tls/client/cert.pem", "troupe-tls/client/key.pem")
	ca, caErr := os.ReadFile("troupe-tls/client/ca.pem")
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	if pairErr != nil || !config.RootCAs.AppendCertsFromPEM(ca) {
		t.Fatal(pairErr, caErr)
	}
	c := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{fmt.Sprint("127.0.0.1:", ports[6])}, TLSConfig: config, ReadTimeout: testTimeout,
	})
	defer c.Close()
	large := strings.Repeat("0123456789", 200_000)
	for _, key := range []string{"a", "b", "c"} {
		if err := c.Set(t.Context(), key, large, 0).Err(); err != nil || c.Get(t.Context(), key).Val() != large {
			t.Fatalf("%s: %v", key, err)
		}
	}
	expectReply(t, node, "WAIT 1 0", "1") // replication also works over TLS
	expectReply(t, node, "ACL SETUSER app on >p +@read", "OK")
	expectOutput(t, "log in as another user with --user",
		"cluster status --port %d --tls-dir troupe-tls/client --user app --pass p", ports[1])

	anonymous := &tls.Config{RootCAs: config.RootCAs}
	for _, c := range []struct {
		config *tls.Config
		path   string
		want   int
	}{{anonymous, "health", http.StatusOK}, {anonymous, "view", http.StatusForbidden},
		{config, "view", http.StatusOK}} {
		browser := http.Client{Transport: &http.Transport{TLSClientConfig: c.config, DisableKeepAlives: true}}
		r, err := browser.Get(fmt.Sprintf("https://127.0.0.1:%d/%s", ports[4], c.path))
		if err != nil || r.Body.Close() != nil || r.StatusCode != c.want {
			t.Errorf("%s: %v, %v", c.path, r, err)
		}
	}
}

// Redis's TLS directives take effect, and certificates can be replaced while the node runs.
func TestTLSDirectives(t *testing.T) {
	t.Chdir(t.TempDir())
	expectOutput(t, "Keep a/authority", "cert --out a")
	expectOutput(t, "Keep b/authority", "cert --out b")
	ports := findPorts(t, 2)
	flags := fmt.Sprintf("--isolated --cluster-enabled yes --console-port 0 --port %d --tls-port %d",
		ports[0], ports[1])
	expectOutput(t, "--tls-cert-file: this file is required for TLS", "node %s", flags)
	flags += " --tls-cert-file a/127.0.0.1/cert.pem --tls-key-file a/127.0.0.1/key.pem"
	expectOutput(t, "or set tls-auth-clients to no", "node %s", flags)
	out, _ := startNodeInBackground(t, "%s --tls-ca-cert-file a/127.0.0.1/clients-ca.pem", flags)
	out.await(t, "Stop:")

	plain := cli.NodeClient{Host: "127.0.0.1", Port: ports[0]}
	clientWith := func(flags string) cli.NodeClient { return clientWithFlags(t, "--port %d %s", ports[1], flags) }
	oldClient, anonymous := clientWith("--tls-dir a/client"), clientWith("--cacert a/client/ca.pem")
	untrusted := clientWith("--cacert a/client/ca.pem --cert b/client/cert.pem --key b/client/key.pem")
	const refused = "the node at" // the client may see either the TLS alert or a closed connection
	expectReply(t, oldClient, "CLUSTER NODES", fmt.Sprintf(":%d@", ports[1]))
	expectReply(t, plain, "CLUSTER NODES", fmt.Sprintf(":%d@", ports[0]))
	expectReply(t, anonymous, "PING", refused)
	expectReply(t, plain, "CONFIG SET tls-auth-clients optional", "OK")
	expectReply(t, anonymous, "PING", "PONG")
	expectReply(t, plain, "CONFIG SET tls-protocols TLSv1.2", "OK") // The client then always sees the alert.
	expectReply(t, untrusted, "PING", "rejected the client certificate b/client/cert.pem")
	expectReply(t, clientWith("--tls-dir a/127.0.0.1"), "PING", "is a node's directory")
	for _, invalidSetting := range []string{"tls-key-file b/127.0.0.1/key.pem", "tls-protocols TLSv1",
		"tls-ciphers HIGH:!AES128", "tls-ciphers RC4-MD5", "tls-ca-cert-dir nowhere"} {
		expectReply(t, plain, "CONFIG SET "+invalidSetting, "Unable to update TLS configuration")
	}
	expectReply(t, plain, "CONFIG SET tls-protocols TLSv1.2 tls-ciphers ECDHE-ECDSA-CHACHA20-POLY1305:!MEDIUM", "OK")
	existingConn, err := oldClient.Dial()
	if err != nil ||
		existingConn.(*tls.Conn).ConnectionState().CipherSuite != tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256 {
		t.Fatalf("the configured cipher was not used: %v", err)
	}
	defer existingConn.Close()

	for _, file := range []string{cli.CertFile, cli.ClientCAFile, cli.KeyFile} {
		expectReply(t, oldClient, "PING", "PONG") // the old files stay in use until the new ones are consistent
		if err := os.Rename("b/127.0.0.1/"+file, "a/127.0.0.1/"+file); err != nil {
			t.Fatal(err)
		}
		// Advance the modification time, because the old and new files may have the same timestamp.
		_ = os.Chtimes("a/127.0.0.1/"+file, time.Time{}, time.Now().Add(time.Hour))
	}
	expectReply(t, oldClient, "PING", "is not trusted")
	expectReply(t, clientWith("--tls-dir b/client"), "PING", "PONG")
	fmt.Fprint(existingConn, "QUIT\r\n")
	if got, err := io.ReadAll(existingConn); string(got) != "+OK\r\n" || err != nil {
		t.Errorf("connection opened before the reload: %q, %v", got, err)
	}
	t.Run("redis-cli", func(t *testing.T) {
		cli := exec.Command(redistest.Program(t, "redis-cli"), "-p", fmt.Sprint(ports[1]), "--tls",
			"--cacert", "b/client/ca.pem", "--cert", "b/client/cert.pem", "--key", "b/client/key.pem", "PING")
		if got, err := cli.CombinedOutput(); string(got) != "PONG\n" {
			t.Errorf("%s, %v", got, err)
		}
	})
}

// TestTLSWithRedis connects a node and a redis-server that both require client certificates. They exchange keys with
// MIGRATE, and then by replication in each direction.
func TestTLSWithRedis(t *testing.T) {
	dir, ports := t.TempDir(), findPorts(t, 2)
	expectOutput(t, "Keep", "cert --out %s", dir)
	dir += "/127.0.0.1"
	files := fmt.Sprintf("--tls-cert-file %[1]s/cert.pem --tls-key-file %[1]s/key.pem --tls-ca-cert-file "+
		"%[1]s/ca.pem --tls-replication yes", dir)
	target.StartRedis(t,
		strings.Fields(fmt.Sprintf("%s --tls-port %d --repl-diskless-sync-delay 0", files, ports[0]))...)
	out, _ := startNodeInBackground(t, "--isolated --console-port 0 --port 0 --tls-port %d --tls-cluster yes %s",
		ports[1], files)
	out.await(t, "Stop:")
	redisNode := clientWithFlags(t, "--port %d --tls-dir %s", ports[0], dir)
	troupeNode := clientWithFlags(t, "--port %d --tls-dir %s", ports[1], dir)
	awaitValue := func(node cli.NodeClient, want string) {
		defer node.Close()
		for end := time.Now().Add(testTimeout); ; time.Sleep(10 * time.Millisecond) {
			if got, err := node.Call("GET", "k"); got == want {
				return
			} else if time.Now().After(end) {
				t.Fatalf("got %q, %v, want %s", got, err, want)
			}
		}
	}
	expectReply(t, troupeNode, "SET k migrated", "OK")
	expectReply(t, troupeNode, fmt.Sprintf("MIGRATE 127.0.0.1 %d k 0 20000", redisNode.Port), "OK")
	expectReply(t, troupeNode, fmt.Sprint("REPLICAOF 127.0.0.1 ", redisNode.Port), "OK")
	awaitValue(troupeNode, "migrated")
	expectReply(t, troupeNode, "REPLICAOF NO ONE", "OK")
	expectReply(t, troupeNode, "SET k exported", "OK")
	expectReply(t, redisNode, fmt.Sprint("REPLICAOF 127.0.0.1 ", troupeNode.Port), "OK")
	awaitValue(redisNode, "exported")
}

func TestUnixSocket(t *testing.T) {
	t.Chdir(t.TempDir())
	leftover, err := net.ListenUnix("unix", &net.UnixAddr{Name: "s"}) // leave a stale socket file, as kill -9 would
	if err != nil {
		t.Fatal(err)
	}
	leftover.SetUnlinkOnClose(false)
	leftover.Close()
	out, stop := startNodeInBackground(t,
		"--cluster socket%d --port 0 --unixsocket s --unixsocketperm 660 --enable-debug-command local", os.Getpid())
	out.await(t, "listening on s with")
	if info, err := os.Stat("s"); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("%v, %v", info, err)
	}
	expectOutput(t, "in use by another server", "node --isolated --port 0 --unixsocket s")
	expectOutput(t, "SHARDS", "cluster status --socket s")
	node := clientWithFlags(t, "--socket s")
	expectReply(t, node, "CLIENT INFO", "addr=s:0 laddr=s:0")
	expectReply(t, node, "CLIENT INFO", "flags=U")
	expectReply(t, node, "DEBUG SLEEP 0", "OK")
	for range 20 { // a command is executed even if the client closes immediately
		c, _ := node.Dial()
		fmt.Fprint(c, "RPUSH list sent\r\n")
		c.Close()
		expectReply(t, node, "BLMOVE list done LEFT LEFT 0", "sent")
	}
	stop()
	if leftover, _ := filepath.Glob("*"); len(leftover) > 0 {
		t.Errorf("%q was not removed", leftover)
	}
}

func TestMultipleBindAddresses(t *testing.T) {
	if l, err := net.Listen("tcp", "127.0.0.2:0"); err != nil || l.Close() != nil {
		t.Skip("this system has only one loopback address")
	}
	ports := findPorts(t, 2)
	out, _ := startNodeInBackground(t, "--isolated --console-port 0 --port %d --cluster-mode-port %d --bind "+
		"127.0.0.1,-192.0.2.1,127.0.0.2", ports[0], ports[1])
	out.await(t, fmt.Sprintf("listening on 127.0.0.1:%d, 127.0.0.2:%[1]d with", ports[0]))
	for _, port := range ports {
		for host, want := range map[string]string{
			"127.0.0.1": "PONG", "127.0.0.2": "PONG", "127.0.0.3": "no node is listening",
		} {
			expectReply(t, cli.NodeClient{Host: host, Port: port}, "PING", want)
		}
	}
}

// With tls-auth-clients-user, a client is logged in as the enabled user that its certificate names.
func TestCertificateNamesUser(t *testing.T) {
	t.Chdir(t.TempDir())
	expectOutput(t, "Keep a/authority", "cert --out a")
	ports := findPorts(t, 2)
	out, _ := startNodeInBackground(t, "--isolated --console-port 0 --port %d --tls-port %d --requirepass secret "+
		"--tls-cert-file a/127.0.0.1/cert.pem --tls-key-file a/127.0.0.1/key.pem "+
		"--tls-ca-cert-file a/127.0.0.1/clients-ca.pem --tls-auth-clients optional", ports[0], ports[1])
	out.await(t, "Stop:")
	admin := redis.NewClient(&redis.Options{Addr: fmt.Sprint("127.0.0.1:", ports[0]), Password: "secret"})
	defer admin.Close()
	named := clientWithFlags(t, "--port %d --tls-dir a/client", ports[1])
	anonymous := clientWithFlags(t, "--port %d --cacert a/client/ca.pem", ports[1])
	const refused = "requires a password"
	for _, step := range []struct {
		change []any
		want   string // the reply to ACL WHOAMI
	}{
		{[]any{"ACL", "SETUSER", "client", "on", "+@all"}, refused},
		{[]any{"CONFIG", "SET", "tls-auth-clients-user", "URI"}, refused},
		{[]any{"CONFIG", "SET", "tls-auth-clients-user", "cn"}, "client"},
		{[]any{"ACL", "SETUSER", "client", "off"}, refused},
		{[]any{"ACL", "DELUSER", "client"}, refused},
	} {
		if err := admin.Do(t.Context(), step.change...).Err(); err != nil {
			t.Fatal(err)
		}
		expectReply(t, named, "ACL WHOAMI", step.want)
		expectReply(t, anonymous, "ACL WHOAMI", refused)
	}
	log := admin.ACLLog(t.Context(), 10).Val()
	if len(log) != 1 || log[0].Reason != "tls-cert" || log[0].Username != "client" || log[0].Count != 2 {
		t.Errorf("ACL LOG has %d entries: %+v", len(log), log)
	}
}
