package robustness

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/slot"
)

// redisClusterNode is a node of a real Redis Cluster. Its Addr is always a plaintext port.
type redisClusterNode struct {
	*target.Server
	id string
}

// startRedisCluster starts a Redis Cluster whose masters serve equal ranges of slots, and returns the masters followed
// by the replicas, which all replicate the first master. With three masters, the keys b, c and a belong to the first,
// second and third. start starts one server with the given arguments.
func startRedisCluster(
	t *testing.T, start func(testing.TB, ...string) *target.Server, masters, replicas int,
) (nodes []redisClusterNode) {
	for i := range masters + replicas {
		s := start(t, slices.Concat([]string{"--cluster-enabled", "yes"}, withDebug, immediateSync)...)
		runLines(t, s.Addr, fmt.Sprint("CLUSTER SET-CONFIG-EPOCH ", i+1))
		if i < masters {
			runLines(t, s.Addr, fmt.Sprint("CLUSTER ADDSLOTSRANGE ", i*slot.Count/masters, (i+1)*slot.Count/masters-1))
		}
		host, port, _ := net.SplitHostPort(s.Addr)
		for _, earlier := range nodes {
			mustDoAt(t, earlier.Addr, "CLUSTER", "MEET", host, port, redisSetting(t, s.Addr, "cluster-port"))
		}
		nodes = append(nodes, redisClusterNode{s, string(mustDoAt(t, s.Addr, "CLUSTER", "MYID").Text)})
	}
	for _, n := range nodes {
		awaitReply(t, n.Addr, "cluster_state:ok", "CLUSTER", "INFO")
	}
	for _, replica := range nodes[masters:] {
		mustDoAt(t, replica.Addr, "CLUSTER", "REPLICATE", nodes[0].id)
		awaitField(t, replica.Addr, "master_link_status", "up")
		for _, n := range nodes {
			awaitReply(t, n.Addr, replica.id, "CLUSTER", "REPLICAS", nodes[0].id)
		}
	}
	return nodes
}

func redisSetting(t *testing.T, addr, name string) string {
	return string(mustDoAt(t, addr, "CONFIG", "GET", name).Elems[1].Text)
}

func writeTempFile(t *testing.T, name string, content []byte) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// withHostName wraps start so that the servers use TLS and announce the name localhost, which is the only name that
// their certificate covers. It also returns the file of the certificate authority.
func withHostName(
	t *testing.T, start func(testing.TB, ...string) *target.Server, endpointType string,
) (func(testing.TB, ...string) *target.Server, string) {
	authority, err := certs.NewAuthority("source")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := certs.NewCertificate(authority, "localhost")
	if err != nil {
		t.Fatal(err)
	}
	ca := writeTempFile(t, "ca.pem", authority.Cert)
	cert, key := writeTempFile(t, "cert.pem", pair.Cert), writeTempFile(t, "key.pem", pair.Key)
	return func(t testing.TB, args ...string) *target.Server {
		return start(t, append(args, "--tls-port", fmt.Sprint(freePorts(t, 1)[0]), "--tls-cluster", "yes",
			"--tls-replication", "yes", "--tls-auth-clients", "no", "--tls-ca-cert-file", ca, "--tls-cert-file", cert,
			"--tls-key-file", key, "--cluster-announce-hostname", "localhost",
			"--cluster-preferred-endpoint-type", endpointType)...)
	}, ca
}

// TestImportFollowsRedisClusterTopology imports over TLS from a cluster that announces host names. The master that the
// URL names dies, and one of its replicas takes over.
func TestImportFollowsRedisClusterTopology(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, tc := range []struct {
		endpointType, host string
		start              func(testing.TB, ...string) *target.Server
		masters            int
	}{
		{"hostname", "localhost", target.StartRedis, 3},
		{"ip", "127.0.0.1", target.StartValkey, 1},
		{"unknown-endpoint", "localhost", target.StartRedis8, 1},
	} {
		t.Run(tc.endpointType, func(t *testing.T) {
			t.Parallel()
			start, ca := withHostName(t, tc.start, tc.endpointType)
			node, source := startNode(t).Addr, startRedisCluster(t, start, tc.masters, 2)
			promoted, replica := source[tc.masters], source[tc.masters+1]
			mustDoAt(t, node, "CONFIG", "SET", "tls-ca-cert-file", ca)
			port := redisSetting(t, source[0].Addr, "tls-port")
			troupeImport(t, node, 1, "certificate", "rediss://127.0.0.1:"+port)
			troupeImport(t, node, 0, "replicates every change", "rediss://localhost:"+port)

			source[0].Kill()
			runLines(t, promoted.Addr, "CLUSTER FAILOVER TAKEOVER")
			awaitReply(t, promoted.Addr, "OK", "SET", "b", "promoted")
			awaitReply(t, node, "promoted", "GET", "b")
			awaitSync(t, node, 2)
			awaitReply(t, promoted.Addr, replica.id, "CLUSTER", "REPLICAS", promoted.id)
			awaitField(t, replica.Addr, "master_replid", infoField(t, promoted.Addr, "master_replid"))
			troupeImport(t, node, 0, "are equal", "check")
			blocked := tc.host + ":" + redisSetting(t, replica.Addr, "tls-port")
			text := troupeImport(t, node, 0, "promoted: "+blocked, "switch")
			if !strings.Contains(text, "shut them down: "+tc.host+":"+port) {
				t.Errorf("the switch did not warn about the former master:\n%s", text)
			}
			expectReply(t, promoted.Addr, "NOREPLICAS", "SET", "b", "late")
		})
	}
}

// TestImportOutlivesItsFirstAddress moves all slots to a new master, and removes the node that the URL names from the
// cluster. That node keeps responding.
func TestImportOutlivesItsFirstAddress(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	node := startNode(t).Addr
	addrs, ids := startRedisClusterPair(t, target.StartRedis, slot.Count-1)
	troupeImport(t, node, 0, "replicates every change", "redis://"+addrs[0])
	runLines(t, addrs[1], "CLUSTER FORGET "+ids[0]+"|CLUSTER ADDSLOTSRANGE 0 16383")
	runLines(t, addrs[0], "CLUSTER RESET HARD")
	awaitReply(t, addrs[1], "OK", "SET", "b", "moved")
	awaitReply(t, node, "moved", "GET", "b")
}

func TestImportRefusesPartOfRedisCluster(t *testing.T) {
	t.Parallel()
	node, source := startNode(t).Addr, startRedisCluster(t, target.StartRedis, 2, 0)
	first := source[0].Addr
	runLines(t, first, "ACL SETUSER sync on >secret +psync +replconf +ping")
	troupeImport(t, node, 1, "is a node of a Redis Cluster", "redis://sync:secret@"+first)

	runLines(t, first, "CLUSTER SETSLOT 3300 MIGRATING "+source[1].id)
	troupeImport(t, node, 1, "slot 3300", "redis://"+source[1].Addr)
	runLines(t, first, "CLUSTER SETSLOT 3300 STABLE")

	_, port, _ := net.SplitHostPort(source[1].Addr)
	runLines(t, first, "CONFIG SET cluster-announce-port "+port)
	eventuallySlow(t, "both masters to announce one address", func() bool {
		return strings.Count(string(mustDoAt(t, first, "CLUSTER", "NODES").Text), ":"+port+"@") == 2
	})
	troupeImport(t, node, 1, "another node responds", "redis://"+first)
}

func TestCheckRefusesStaleSource(t *testing.T) {
	t.Parallel()
	node, master := startNode(t).Addr, startRedis(t, immediateSync...)
	promoted, replica := startRedisReplica(t, master.Addr), startRedisReplica(t, master.Addr, immediateSync...)
	troupeImport(t, node, 0, "replicates every change", "redis://"+master.Addr)
	runLines(t, promoted, "REPLICAOF NO ONE|SET new 1")
	troupeImport(t, node, 1, "has been promoted", "check")

	troupeImport(t, node, 0, "replicates every change", "redis://"+replica)
	troupeImport(t, node, 0, "are equal", "check")
	master.Kill()
	awaitField(t, replica, "master_link_status", "down")
	troupeImport(t, node, 1, "has lost its master", "check")
}
