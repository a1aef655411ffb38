package robustness

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// An encryptedCluster has three nodes, each with its own address and its own copy of a directory from `troupe cert`.
// The nodes also have plaintext ports, which the harness uses.
type encryptedCluster struct {
	*cluster
	root      string // holds troupe-tls, and the directory of each node under the node's name
	tlsPort   string
	clientTLS atomic.Pointer[tls.Config]
}

func tlsDirFlags(dir string) []string { return []string{"--tls-dir", dir} }

func startEncrypted(t *testing.T, flags func(dir string) []string) *encryptedCluster {
	if l, err := net.Listen("tcp", "127.0.0.2:0"); err != nil || l.Close() != nil {
		t.Skip("this system has only one loopback address")
	}
	c := &encryptedCluster{root: t.TempDir(), tlsPort: strconv.Itoa(freePorts(t, 1)[0])}
	c.cluster = newCluster(t, 3, "--tls-port", c.tlsPort, "--shards", "3")
	for i, n := range c.nodes {
		n.host, n.dir = fmt.Sprint("127.0.0.", i+2), c.path(n.name+"-data")
		c.seeds[i] = n.gossipAddr()
		n.wrap = func(cmd *exec.Cmd) { cmd.Args = append(cmd.Args, flags(c.path(n.name))...) }
	}
	c.cert("127.0.0.2 127.0.0.3 127.0.0.4")
	c.distribute(c.nodes...)
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	return c
}

func (c *encryptedCluster) path(name string) string { return filepath.Join(c.root, name) }

func (c *encryptedCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *encryptedCluster) troupe(line string) (string, error) {
	bin, err := target.Build()
	c.must(err)
	cmd := exec.Command(bin, strings.Fields(line)...)
	cmd.Dir = c.root
	out, err := cmd.CombinedOutput()
	return strings.Join(strings.Fields(string(out)), " "), err
}

func (c *encryptedCluster) cert(args string) {
	if out, err := c.troupe("cert " + args); err != nil {
		c.t.Fatal(out, err)
	}
}

// copyFiles copies the files that match a pattern into a directory. Like cp, it does not replace them atomically.
func (c *encryptedCluster) copyFiles(pattern, dir string) {
	names, err := filepath.Glob(c.path(pattern))
	c.must(errors.Join(err, os.MkdirAll(c.path(dir), 0o700)))
	for _, name := range names {
		text, err := os.ReadFile(name)
		c.must(errors.Join(err, os.WriteFile(filepath.Join(c.path(dir), filepath.Base(name)), text, 0o600)))
	}
}

// distribute gives the current files to the given nodes, and then to the clients.
func (c *encryptedCluster) distribute(nodes ...*node) {
	for _, n := range nodes {
		c.copyFiles("troupe-tls/"+n.host+"/*", n.name)
	}
	c.clientTLS.Store(c.tlsConfig("troupe-tls/client"))
}

// tlsConfig presents the certificate in dir, and trusts the current CAs.
func (c *encryptedCluster) tlsConfig(dir string) *tls.Config {
	pair, err := tls.LoadX509KeyPair(c.path(dir+"/cert.pem"), c.path(dir+"/key.pem"))
	c.must(err)
	cas, err := os.ReadFile(c.path("troupe-tls/client/ca.pem"))
	c.must(err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(cas)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return config
}

// reconnectingClient returns a client that makes frequent handshakes, and that does not retry.
func (c *encryptedCluster) reconnectingClient(n *node) *redis.Client {
	client := redis.NewClient(&redis.Options{
		PoolSize: 1, MaxRetries: -1, DialerRetries: 1, DialTimeout: waitTimeout, ReadTimeout: waitTimeout,
		ConnMaxLifetime: 100 * time.Millisecond,
		Dialer: func(context.Context, string, string) (net.Conn, error) {
			return tls.Dial("tcp", net.JoinHostPort(n.host, c.tlsPort), c.clientTLS.Load())
		},
	})
	c.t.Cleanup(func() { client.Close() })
	return client
}

// awaitStatus waits until the output of `troupe cluster status` contains want.
func (c *encryptedCluster) awaitStatus(want string) {
	c.t.Helper()
	c.await(want, func() string {
		out, err := c.troupe(fmt.Sprintf("cluster status --host %s --port %d", c.nodes[0].host, c.nodes[0].port))
		if strings.Contains(out, want) {
			return ""
		}
		time.Sleep(10 * pollInterval) // Starting a process is expensive.
		return fmt.Sprint(out, err)
	})
}

// awaitNoProblems waits until no node reports a problem with its credentials.
func (c *encryptedCluster) awaitNoProblems() {
	c.t.Helper()
	c.await("the alerts to end", func() string {
		stats := c.nodes[0].mustDo("TROUPE", "STATS", "1", fmt.Sprint(time.Now().Unix()))
		for _, field := range []string{`"credential_problems"`, `"rejections"`, `"two_secrets"`} {
			if i := strings.Index(stats, field); i >= 0 {
				return fmt.Sprintf("%.400s", stats[i:])
			}
		}
		return ""
	})
}

func (c *encryptedCluster) awaitLogged(n *node, message string, times int) {
	c.t.Helper()
	c.await(n.name+" to log "+message, func() string {
		if strings.Count(n.stderr.String(), message) < times {
			return "it has not"
		}
		return ""
	})
}

func (c *encryptedCluster) restart(nodes ...*node) {
	for _, n := range nodes {
		n.terminate()
		c.start(n)
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
	}
}

// tryCredentials connects to n with one old credential at a time, and returns the errors by the names of --rotate.
func (c *encryptedCluster) tryCredentials(n *node) map[string]error {
	asNode := func(certDir, secretDir string) error {
		secret, err := nodeauth.ReadFile(c.path(secretDir + "/" + nodeauth.FileName))
		c.must(err)
		addr := net.JoinHostPort(n.host, strconv.Itoa(n.actorPort))
		conn, err := tls.Dial("tcp", addr, c.tlsConfig(certDir))
		if err != nil {
			return err
		}
		defer conn.Close()
		return secret.Connect(c.t.Context(), conn, nodeauth.Control, addr)
	}
	conn, err := tls.Dial("tcp", net.JoinHostPort(n.host, c.tlsPort), c.tlsConfig("old-client"))
	if err == nil {
		defer conn.Close()
		_, err = client.NewConn(conn).Do(waitTimeout, "PING")
	}
	return map[string]error{"client-ca": err, "node-ca": asNode("old-node", "n1"), "secret": asNode("n1", "old-node")}
}

// TestCredentialRotation follows the procedures in docs/operating/security.md under load, and restarts every node.
func TestCredentialRotation(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for i, names := range []string{"node-ca,client-ca,secret", "node-ca", "client-ca", "secret", ""} {
		t.Run(cmp.Or(strings.ReplaceAll(names, ",", "_"), "renewal"), func(t *testing.T) {
			if i > 0 {
				slowtest.Nightly(t)
			}
			c := startEncrypted(t, tlsDirFlags)
			c.copyFiles("n1/*", "old-node")
			c.copyFiles("troupe-tls/client/*", "old-client")
			tr := startCustomTraffic(t, 1, 1, c.reconnectingClient, len(trafficSteps), c.nodes...)
			c.cert("")
			c.rollOut(tr)
			for step := 1; step <= 3 && names != ""; step++ {
				c.cert(fmt.Sprintf("--rotate %s --step %d", names, step))
				c.rollOut(tr)
				for _, n := range c.nodes {
					c.awaitLogged(n, "cluster secret reloaded", step*strings.Count(names, "secret"))
				}
			}
			c.awaitNoProblems()
			for _, n := range c.nodes {
				for name, err := range c.tryCredentials(n) {
					if strings.Contains(names, name) != (err != nil) {
						t.Errorf("connecting to %s with the old %s: %v", n.name, name, err)
					}
				}
			}
			tr.stop()
			c.restart(c.nodes...)
			tr.verify(c.nodes[0])
		})
	}
}

// rollOut distributes the files to one node at a time. It checks that the client port and the console present the new
// certificate, and lets the clients work in each intermediate state.
func (c *encryptedCluster) rollOut(tr *traffic) {
	for _, n := range c.nodes {
		c.distribute(n)
		want, _ := c.tlsConfig(n.name).GetClientCertificate(nil)
		for _, port := range []string{c.tlsPort, strconv.Itoa(n.consolePort)} {
			conn, err := tls.Dial("tcp", net.JoinHostPort(n.host, port), c.clientTLS.Load())
			c.must(err)
			conn.Close()
			if !conn.ConnectionState().PeerCertificates[0].Equal(want.Leaf) {
				c.t.Errorf("%s presents an old certificate on port %s", n.name, port)
			}
		}
		goal := tr.steps.Load() + 100
		eventually(c.t, "the clients to make progress", func() bool { return tr.steps.Load() >= goal || c.t.Failed() })
	}
}

// Wrong files raise an alert at once, and do not keep another node from restarting.
func TestCredentialMistakes(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startEncrypted(t, tlsDirFlags)
	c.copyFiles("n2/*.pem", "n3")
	c.must(os.WriteFile(c.path("n2/"+nodeauth.FileName), []byte(nodeauth.Generate()), 0o600))
	c.awaitStatus("does not cover 127.0.0.4")
	c.awaitStatus("On n2, the cluster secret on disk differs")
	c.restart(c.nodes[0])
	c.distribute(c.nodes...)
	c.awaitNoProblems()

	c.cert("--rotate client-ca,secret --step 1")
	c.distribute(c.nodes[:2]...)
	c.awaitStatus("accepted by n1, n2. The certificate authorities for clients differ: n1, n2 versus n3.")
}

// With tls-cluster, CONFIG SET changes the connections between nodes, as in Redis Cluster.
func TestCredentialsFollowConfigSet(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startEncrypted(t, func(dir string) []string {
		return []string{"--tls-cluster", "yes", "--tls-cert-file", dir + "/cert.pem",
			"--tls-key-file", dir + "/key.pem", "--tls-ca-cert-file", dir + "/ca.pem"}
	})
	c.cert("--out new 127.0.0.2 127.0.0.3 127.0.0.4")
	for i, n := range c.nodes {
		dir := c.path("new/" + n.host)
		n.mustDo("CONFIG", "SET", "tls-ca-cert-file", dir+"/ca.pem", "tls-protocols", "TLSv1.2")
		n.mustDo("CONFIG", "SET", "tls-cert-file", dir+"/cert.pem", "tls-key-file", dir+"/key.pem")
		if i == 0 {
			c.awaitStatus("The handshake from n1 to n2 fails")
			c.awaitStatus("On n1, a restart would load other TLS files")
			c.awaitLogged(n, "unknown authority", 1)
			c.awaitLogged(c.nodes[1], "refused peer connection", 1)
		}
		c.copyFiles("new/"+n.host+"/*", n.name)
	}
	c.restart(c.nodes[0])
	c.awaitNoProblems()
}

// A node that has missed all steps of a rotation needs only the final files, and clients notice nothing.
func TestCredentialStepsMissed(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startEncrypted(t, tlsDirFlags)
	c.copyFiles("n1/*", "old-node")
	c.copyFiles("troupe-tls/client/*", "old-client")
	tr := startCustomTraffic(t, 1, 1, func(n *node) *redis.Client { return n.client(1) }, len(trafficSteps), c.nodes...)
	for step := 1; step <= 3; step++ {
		c.cert(fmt.Sprint("--rotate node-ca,client-ca,secret --step ", step))
		c.distribute(c.nodes[:2]...)
		c.awaitStatus("accepted by n1, n2.")
	}
	c.awaitStatus("the cluster secret on disk differs")
	c.distribute(c.nodes[2])
	c.awaitLogged(c.nodes[2], "cluster secret reloaded", 1)
	c.awaitNoProblems()
	for _, n := range c.nodes {
		for name, err := range c.tryCredentials(n) {
			if err == nil {
				t.Errorf("%s still accepts the old %s", n.name, name)
			}
		}
	}
	tr.stop()
	c.restart(c.nodes[2])
	tr.verify(c.nodes[0])
}

// A node whose peers reject its credentials neither suggests nor allows a recovery.
func TestCredentialRejectionPreventsRecovery(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startEncrypted(t, tlsDirFlags)
	n := c.nodes[0]
	c.cert("--out other " + n.host)
	c.seeds = append(c.seeds, "127.0.0.1:1") // The node would exit if all of its seeds refused it.
	for files, reason := range map[string]string{nodeauth.FileName: "secrets differ", "*.pem": "unknown authority"} {
		n.kill()
		c.distribute(n)
		c.copyFiles("other/"+n.host+"/"+files, n.name)
		n.start()
		c.awaitStatus(reason)
		for _, command := range []string{"status", "recover --yes"} {
			out, _ := c.troupe(fmt.Sprintf("cluster %s --host %s --port %d", command, n.host, n.port))
			if strings.Contains(out, "cluster recover") || !strings.Contains(out, "the handshake with it fails") {
				t.Errorf("%s with wrong %s: %s", command, files, out)
			}
		}
		if v, err := n.do("TROUPE", "RECOVER", "YES"); !strings.Contains(string(v.Text), "split brain") {
			t.Errorf("recovery with wrong %s: %s %v", files, v.Format(), err)
		}
	}
}
