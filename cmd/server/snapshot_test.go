package server_test

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

const (
	accounts       = 20
	openingBalance = 1000
)

// startTransfers creates the accounts and starts clients that move amounts between them in transactions. Another client
// alternately loads version n of a library and sets the key "version" to n. The returned function stops all clients.
func startTransfers(t *testing.T, clients []*redis.Client) (stop func()) {
	t.Helper()
	ctx := t.Context()
	for i := range accounts {
		if err := clients[0].Set(ctx, fmt.Sprint("account", i), openingBalance, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	upgrade := func(n int) error {
		code := fmt.Sprintf("#!lua name=lib\nredis.register_function('version', function() return %d end)", n)
		if err := clients[0].FunctionLoadReplace(ctx, code).Err(); err != nil {
			return err
		}
		return clients[0].Set(ctx, "version", n, 0).Err()
	}
	if err := upgrade(0); err != nil {
		t.Fatal(err)
	}
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for n := 1; !stopped.Load() && upgrade(n) == nil; n++ {
			time.Sleep(time.Millisecond)
		}
	})
	for i := range 3 {
		running.Go(func() {
			for !stopped.Load() {
				amount := rand.Int64N(100)
				_, _ = clients[i%len(clients)].TxPipelined(ctx, func(p redis.Pipeliner) error {
					p.DecrBy(ctx, fmt.Sprint("account", rand.N(accounts)), amount)
					p.IncrBy(ctx, fmt.Sprint("account", rand.N(accounts)), amount)
					return nil
				})
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// checkPointInTime starts a node from an RDB file, and checks the invariants that startTransfers maintains.
func checkPointInTime(t *testing.T, writer string, file []byte) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "dump.rdb"), file, 0o600); err != nil {
		t.Fatal(err)
	}
	node, c := startNode(t, rdbConfig(dir, &messageLog{}))
	defer node.Stop()
	sum := 0
	for i := range accounts {
		balance, _ := c.Get(t.Context(), fmt.Sprint("account", i)).Int()
		sum += balance
	}
	if sum != accounts*openingBalance {
		t.Errorf("%s: the balances add up to %d, want %d", writer, sum, accounts*openingBalance)
	}
	key, _ := c.Get(t.Context(), "version").Int()
	if library, err := c.FCall(t.Context(), "version", nil).Int(); err != nil || library != key && library != key+1 {
		t.Errorf("%s: the library has version %d (%v), but the version key is %d", writer, library, err, key)
	}
}

// fullSync returns the RDB file that a node sends in response to SYNC, as it does for backups and `redis-cli --rdb`.
func fullSync(t *testing.T, node *server.Node) []byte {
	t.Helper()
	conn, err := net.Dial("tcp", node.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "SYNC\r\n")
	in := bufio.NewReader(conn)
	line := "\n"
	for line == "\n" {
		line, _ = in.ReadString('\n')
	}
	size, err := strconv.Atoi(strings.Trim(line, "$\r\n"))
	if err != nil {
		t.Fatalf("SYNC: %q", line)
	}
	file := make([]byte, size)
	if _, err := io.ReadFull(in, file); err != nil {
		t.Fatal(err)
	}
	return file
}

// persistenceField returns a field of INFO persistence.
func persistenceField(t *testing.T, c *redis.Client, field string) string {
	_, text, _ := strings.Cut(c.Info(t.Context(), "persistence").Val(), field+":")
	text, _, _ = strings.Cut(text, "\r\n")
	return text
}

func TestEverySnapshotIsOnePointInTime(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, "nodes"), func(t *testing.T) {
			configs, dir := bootstrapConfigs(t, size), t.TempDir()
			configs[0].Dump = server.DumpConfig{Dir: dir, Name: "dump.rdb"}
			nodes, clients := joinAll(t, configs)
			for _, node := range nodes {
				defer node.Stop()
			}
			eventually(t, "balanced shards", func() bool {
				st := status(t, clients[0])
				return st.Nodes[0].Shards == 12/size && st.Nodes[size-1].Shards == 12/size
			})
			readDump := func() []byte {
				file, err := os.ReadFile(filepath.Join(dir, "dump.rdb"))
				if err != nil {
					t.Fatal(err)
				}
				return file
			}
			stop, files := startTransfers(t, clients), map[string][]byte{}
			for i := range 4 {
				if err := clients[0].Save(t.Context()).Err(); err != nil {
					t.Fatal(err)
				}
				files[fmt.Sprint("SAVE ", i)] = readDump()
			}
			if err := clients[0].BgSave(t.Context()).Err(); err != nil {
				t.Fatal(err)
			}
			eventually(t, "BGSAVE", func() bool { return persistenceField(t, clients[0], "rdb_saves") == "5" })
			files["BGSAVE"], files["SYNC"] = readDump(), fullSync(t, nodes[size-1])
			go clients[0].Do(t.Context(), "SHUTDOWN", "SAVE")
			<-nodes[0].Done()
			files["SHUTDOWN"] = readDump()
			for _, c := range clients {
				c.Close() // A transaction may be waiting for a sealed shard.
			}
			stop()
			for writer, file := range files {
				checkPointInTime(t, writer, file)
			}
		})
	}
}
