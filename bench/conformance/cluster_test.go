package conformance

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// clusterTestdata holds the cases recorded from a redis-server in cluster mode. The other cases cannot run in that
// mode, because it rejects cross-slot commands and all databases except 0.
const clusterTestdata = "testdata-cluster"

func clusterFiles(t *testing.T) []*File {
	t.Helper()
	files, err := Load(clusterTestdata)
	if err != nil {
		t.Fatal(err)
	}
	if len(files) == 0 {
		t.Fatal("no case files")
	}
	return files
}

// startRedisCluster starts a single-node Redis Cluster that serves all slots.
func startRedisCluster(t *testing.T, start startFunc) string {
	t.Helper()
	addr := start(t, "--cluster-enabled", "yes", "--cluster-announce-ip", "127.0.0.1").Addr
	c, err := client.Dial(addr, replyTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if v, err := c.Do(replyTimeout, "CLUSTER", "ADDSLOTSRANGE", "0", "16383"); err != nil || v.Kind != client.Simple {
		t.Fatalf("CLUSTER ADDSLOTSRANGE: %s %v", v.Format(), err)
	}
	for end := time.Now().Add(replyTimeout); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		v, err := c.Do(replyTimeout, "CLUSTER", "INFO")
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(v.Text), "cluster_state:ok") {
			return addr
		}
	}
	t.Fatal("the single-node Redis Cluster did not become ready")
	return ""
}

func TestTargetEqualsClusterGolden(t *testing.T) {
	slowtest.Skip(t)
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	addr := os.Getenv(targetEnv)
	if addr == "" {
		addr = target.Start(t, target.Options{Args: []string{"--cluster-enabled", "yes"}, Shadows: true}).Addr
	}
	Run(t, NewPool(addr), clusterFiles(t))
}

func TestClusterGoldenEqualsLiveRedis(t *testing.T) {
	if !*rewrite {
		slowtest.Nightly(t)
	}
	checkGoldenFiles(t, clusterFiles(t), 1, startRedisCluster)
}
