package server_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/node/config"
)

// messageLog records the messages that a node prints for the operator.
type messageLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *messageLog) add(message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, message)
}

func (l *messageLog) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "\n")
}

// rdbConfig returns the configuration of a node that saves its keys to dump.rdb in dir.
func rdbConfig(dir string, output *messageLog) server.Config {
	cfg := server.DefaultConfig()
	cfg.Port, cfg.PortExplicit, cfg.Logger, cfg.Notify = 0, true, slog.New(slog.DiscardHandler), output.add
	cfg.Loops, cfg.Shards = target.Loops(), 16
	cfg.Dump = server.DumpConfig{Dir: dir, Name: "dump.rdb", Save: config.DefaultSave, Load: true}
	return cfg
}

func clientOf(t *testing.T, node *server.Node) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: node.Addr().String(), MaxRetries: -1, ReadTimeout: clusterTimeout})
	t.Cleanup(func() { c.Close() })
	return c
}

func startNode(t *testing.T, cfg server.Config) (*server.Node, *redis.Client) {
	t.Helper()
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return node, clientOf(t, node)
}

// stopGracefully shuts a node down as Ctrl-C would.
func stopGracefully(node *server.Node) {
	node.Shutdown(false)
	<-node.Done()
	node.Stop()
}

// TestKeysSurviveRestart verifies that a standalone node reloads its keys after a restart, even with a different number
// of shards.
func TestKeysSurviveRestart(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	dir, output := t.TempDir(), &messageLog{}
	cfg := rdbConfig(dir, output)
	node, c := startNode(t, cfg)
	const keys = 500
	for i := range keys {
		c.Set(t.Context(), fmt.Sprint("k", i), i, 0)
	}
	c.HSet(t.Context(), "h", "f", "v")
	stopGracefully(node)
	cfg.Shards = 5
	node, c = startNode(t, cfg)
	defer stopGracefully(node)
	for i := range keys {
		if got := c.Get(t.Context(), fmt.Sprint("k", i)).Val(); got != fmt.Sprint(i) {
			t.Fatalf("k%d is %q", i, got)
		}
	}
	if n := c.DBSize(t.Context()).Val(); n != keys+1 || c.HGet(t.Context(), "h", "f").Val() != "v" {
		t.Errorf("got %d keys, want 501 including an intact hash", n)
	}
	for _, want := range []string{"Saved 501 keys to dump.rdb.", "Loaded 501 keys from dump.rdb."} {
		if !strings.Contains(output.text(), want) {
			t.Errorf("output does not contain %q:\n%s", want, output.text())
		}
	}
}

// TestForeignFileIsPreserved verifies that a node does not overwrite a file that it has not loaded, and saves to
// another name instead.
func TestForeignFileIsPreserved(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	for name, writeForeign := range map[string]func(path string){
		"appeared": func(path string) { os.WriteFile(path, []byte("mine"), 0o600) },
		"changed": func(path string) {
			os.Remove(path)
			os.WriteFile(path, []byte("mine"), 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, output := t.TempDir(), &messageLog{}
			path := filepath.Join(dir, "dump.rdb")
			node, c := startNode(t, rdbConfig(dir, output))
			c.Set(t.Context(), "a", 1, 0)
			if name == "changed" {
				stopGracefully(node)
				node, _ = startNode(t, rdbConfig(dir, output))
			}
			writeForeign(path)
			stopGracefully(node)
			if text, err := os.ReadFile(path); string(text) != "mine" {
				t.Errorf("the file now contains %q (error %v)", text, err)
			}
			if !strings.Contains(output.text(), "Saved 1 key to dump-1.rdb.") {
				t.Errorf("unexpected output: %s", output.text())
			}
			if err := os.Rename(filepath.Join(dir, "dump-1.rdb"), path); err != nil {
				t.Fatal(err)
			}
			node, c = startNode(t, rdbConfig(dir, output))
			defer stopGracefully(node)
			if got := c.Get(t.Context(), "a").Val(); got != "1" {
				t.Errorf("a is %q", got)
			}
		})
	}
}

// TestUnreadableDataPreventsStart verifies that a node refuses to start if its directory holds unreadable data. It must
// explain the options and change nothing.
func TestUnreadableDataPreventsStart(t *testing.T) {
	t.Parallel()
	for name, put := range map[string]func(dir string) error{
		"foreign": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte("REDIS0010 no"), 0o600)
		},
		"aof": func(dir string) error { return os.Mkdir(filepath.Join(dir, "appendonlydir"), 0o700) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := put(dir); err != nil {
				t.Fatal(err)
			}
			node, err := server.Start(rdbConfig(dir, &messageLog{}))
			if err == nil {
				node.Stop()
				t.Fatal("the node started")
			}
			if !strings.Contains(err.Error(), "Start in another directory") || !strings.Contains(err.Error(), dir) {
				t.Error(err)
			}
			if name == "aof" && !strings.Contains(err.Error(), "start redis-server on it") {
				t.Error(err)
			}
			cfg := rdbConfig(dir, &messageLog{})
			cfg.Dump.Save, cfg.Dump.Load = "", false
			if node, err = server.Start(cfg); err != nil {
				t.Fatal(err)
			}
			stopGracefully(node)
			if files, _ := os.ReadDir(dir); len(files) != 1 {
				t.Errorf("got %d files, want 1", len(files))
			}
		})
	}
}

// TestFailedSaveCancelsShutdown verifies that a node that cannot save keeps running with all its keys, and that a later
// shutdown can succeed.
func TestFailedSaveCancelsShutdown(t *testing.T) {
	t.Parallel()
	dir, output := filepath.Join(t.TempDir(), "gone"), &messageLog{}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	node, c := startNode(t, rdbConfig(dir, output))
	c.Set(t.Context(), "a", 1, 0)
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if err := c.Do(t.Context(), "SHUTDOWN").Err(); err == nil ||
		err.Error() != "ERR Errors trying to SHUTDOWN. Check logs." {
		t.Errorf("SHUTDOWN: %v", err)
	}
	if got := c.Incr(t.Context(), "a").Val(); got != 2 {
		t.Errorf("a is %d", got)
	}
	mustDo(t, c, "FUNCTION", "LOAD", smallLibrary)
	if !strings.Contains(output.text(), "Shutdown cancelled") {
		t.Errorf("unexpected output: %s", output.text())
	}
	if node.ShutdownElapsed() == 0 {
		t.Error("a second Ctrl-C would not force the shutdown")
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	stopGracefully(node)
	if !strings.Contains(output.text(), "Saved 1 key to dump.rdb.") {
		t.Errorf("unexpected output: %s", output.text())
	}
}

const smallLibrary = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"

func TestNoLibraryIsAcknowledgedAfterFinalSave(t *testing.T) {
	t.Parallel()
	configs := bootstrapConfigs(t, 2)
	configs[0].Dump = rdbConfig(t.TempDir(), &messageLog{}).Dump
	nodes, clients := joinAll(t, configs)
	if err := nodes[0].SealAndSave(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i, c := range clients {
		if err := c.FunctionLoadReplace(t.Context(), smallLibrary).Err(); !redis.HasErrorPrefix(err, "TRYAGAIN") {
			t.Errorf("node %d: got %v, want TRYAGAIN", i, err)
		}
	}
}

// TestLastNodeSaves verifies that a simultaneous shutdown of all nodes leaves one file with all keys, and that the next
// cluster loads it.
func TestLastNodeSaves(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel() // mostly waiting
	dir, output := t.TempDir(), &messageLog{}
	begin := func() (nodes []*server.Node, clients []*redis.Client) {
		configs := bootstrapConfigs(t, 3)
		for i := range configs {
			configs[i].Dump, configs[i].Notify = rdbConfig(dir, output).Dump, output.add
		}
		return joinAll(t, configs)
	}
	nodes, clients := begin()
	const keys = 300
	for i := range keys {
		if err := clients[i%3].Set(t.Context(), fmt.Sprint("k", i), i, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the shards to be balanced", func() bool {
		st := status(t, clients[0])
		return st.Nodes[0].Shards == 4 && st.Nodes[1].Shards == 4
	})
	var ended sync.WaitGroup
	for _, node := range nodes {
		ended.Go(func() { stopGracefully(node) })
	}
	ended.Wait()
	if !strings.Contains(output.text(), "Saved 300 keys to dump.rdb.") {
		t.Fatalf("unexpected output: %s", output.text())
	}
	nodes, clients = begin()
	for _, c := range clients {
		if n := c.DBSize(t.Context()).Val(); n != keys {
			t.Errorf("got %d keys after the restart", n)
		}
	}
	for _, node := range nodes { // this time one at a time
		stopGracefully(node)
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("got %d files, want 1: %s", len(files), output.text())
	}
}

// savedKeys starts a node from the file in dir and returns its string keys and values.
func savedKeys(t *testing.T, dir string) map[string]string {
	t.Helper()
	node, c := startNode(t, rdbConfig(dir, &messageLog{}))
	defer node.Stop()
	all := map[string]string{}
	for iter := c.Scan(t.Context(), 0, "*", 1000).Iterator(); iter.Next(t.Context()); {
		all[iter.Val()] = c.Get(t.Context(), iter.Val()).Val()
	}
	return all
}

// TestClusterSave verifies that SAVE on one node writes the keys of all nodes to one file while clients are writing.
// Each shard must be saved at a single point in time.
func TestClusterSave(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	configs, dir := bootstrapConfigs(t, 3), t.TempDir()
	configs[1].Dump = server.DumpConfig{Dir: dir, Name: "dump.rdb"}
	nodes, clients := joinAll(t, configs)
	for _, node := range nodes {
		defer node.Stop()
	}
	eventually(t, "the shards to be balanced", func() bool {
		st := status(t, clients[0])
		return st.Nodes[0].Shards == 4 && st.Nodes[1].Shards == 4
	})
	const keys = 3000
	pipe := clients[0].Pipeline()
	for i := range keys {
		pipe.Set(t.Context(), fmt.Sprint("k", i), i, 0)
	}
	if _, err := pipe.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Each pair of keys is in one shard and always has equal values.
	var writers sync.WaitGroup
	stop := make(chan struct{})
	for i := range 8 {
		writers.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
					clients[i%3].MSet(t.Context(), fmt.Sprintf("{%d}a", i), n, fmt.Sprintf("{%d}b", i), n)
				}
			}
		})
	}
	if err := clients[1].Save(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	expectSaveReply := func(want string, do func(c redis.Cmdable) *redis.StatusCmd) {
		t.Helper()
		var got *redis.StatusCmd
		eventually(t, "the running save to finish", func() bool {
			got = do(clients[1])
			return got.Err() == nil || got.Err().Error() != "ERR Background save already in progress"
		})
		if got.Val() != want {
			t.Errorf("BGSAVE: %v", got)
		}
	}
	expectSaveReply("Background saving started", func(c redis.Cmdable) *redis.StatusCmd {
		return c.BgSave(t.Context())
	})
	expectSaveReply("Background saving scheduled", func(c redis.Cmdable) (got *redis.StatusCmd) {
		_, _ = c.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
			got = p.BgSave(t.Context())
			return nil
		})
		return got
	})
	expectSaveReply("OK", func(c redis.Cmdable) *redis.StatusCmd { return c.Save(t.Context()) })
	close(stop)
	writers.Wait()
	if lastSave := clients[2].LastSave(t.Context()).Val(); time.Since(time.Unix(lastSave, 0)) > time.Minute {
		t.Errorf("LASTSAVE on another node is outdated: %d", lastSave)
	}
	all := savedKeys(t, dir)
	for i := range keys {
		if got := all[fmt.Sprint("k", i)]; got != fmt.Sprint(i) {
			t.Fatalf("k%d is %q", i, got)
		}
	}
	for i := range 8 {
		if a, b := all[fmt.Sprintf("{%d}a", i)], all[fmt.Sprintf("{%d}b", i)]; a != b {
			t.Errorf("only half of an MSET was saved: %q and %q", a, b)
		}
	}
}

// TestSavePoints verifies that a save point triggers a save, and that writes are refused while saves are failing.
func TestSavePoints(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "keys")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	cfg := rdbConfig(dir, &messageLog{})
	cfg.Dump.Save = "1 3"
	node, c := startNode(t, cfg)
	defer node.Stop()
	info := func(field string) string {
		_, text, _ := strings.Cut(c.Info(t.Context(), "persistence").Val(), field+":")
		text, _, _ = strings.Cut(text, "\r\n")
		return text
	}
	for i := range 3 {
		c.Set(t.Context(), fmt.Sprint("k", i), i, 0)
	}
	eventually(t, "a save", func() bool { return info("rdb_saves") == "1" })
	if n := info("rdb_changes_since_last_save"); n != "0" {
		t.Errorf("got %s changes since the last save, want 0", n)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	var err error
	eventually(t, "a save to fail", func() bool {
		err = c.Incr(t.Context(), "n").Err()
		return err != nil
	})
	if !strings.HasPrefix(err.Error(), "MISCONF ") || info("rdb_last_bgsave_status") != "err" ||
		c.Get(t.Context(), "k1").Val() != "1" {
		t.Error(err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	eventually(t, "writes to be accepted again", func() bool { return c.Incr(t.Context(), "n").Err() == nil })
}

// TestShutdownSave verifies that SHUTDOWN SAVE writes the keys of all nodes and then hands off the node's shards.
func TestShutdownSave(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	configs, dir := bootstrapConfigs(t, 2), t.TempDir()
	configs[0].Dump = server.DumpConfig{Dir: dir, Name: "dump.rdb"}
	nodes, clients := joinAll(t, configs)
	defer nodes[1].Stop()
	for i := range 50 {
		clients[1].Set(t.Context(), fmt.Sprint("k", i), i, 0)
	}
	go clients[0].Do(t.Context(), "SHUTDOWN", "SAVE")
	<-nodes[0].Done()
	nodes[0].Stop()
	if n := clients[1].DBSize(t.Context()).Val(); n != 50 {
		t.Errorf("%d keys remain, want 50", n)
	}
	if n := len(savedKeys(t, dir)); n != 50 {
		t.Errorf("%d keys were saved, want 50", n)
	}
}

// TestFileWithLostShardsIsPreserved verifies that a cluster does not overwrite the snapshot file after losing shards,
// because the file still holds their keys. The remaining keys are saved to another file.
func TestFileWithLostShardsIsPreserved(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel() // mostly waiting
	configs, dir, output := bootstrapConfigs(t, 2), t.TempDir(), &messageLog{}
	for i := range configs {
		configs[i].Dump, configs[i].Notify = rdbConfig(dir, output).Dump, output.add
		configs[i].Cluster.ReplicationFactor = 1
	}
	nodes, clients := joinAll(t, configs)
	for i := range 100 {
		if err := clients[0].Set(t.Context(), fmt.Sprint("k", i), i, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the shards to be balanced", func() bool { return status(t, clients[0]).Nodes[1].Shards == 6 })
	if err := clients[0].Save(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	clients[0].Set(t.Context(), "later", 1, 0)
	nodes[1].Stop() // simulates a crash
	if err := clients[0].Save(t.Context()).Err(); err == nil {
		t.Error("SAVE succeeded although half of the shards are unavailable")
	}
	stopGracefully(nodes[0])
	if n := len(savedKeys(t, dir)); n != 100 {
		t.Errorf("the original file has %d keys, want 100", n)
	}
	if _, err := os.Stat(filepath.Join(dir, "dump-1.rdb")); err != nil {
		t.Errorf("the remaining keys were not saved: %v\n%s", err, output.text())
	}
}
