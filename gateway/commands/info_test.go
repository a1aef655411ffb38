package commands_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestInfoKeyspaceIsExact(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	for i := range 50 {
		c.Send(fmt.Sprintf("SET k%d v", i))
	}
	c.Send("EXPIRE k1 1000")
	c.Send("INFO keyspace") // pipelined with the writes
	for range 51 {
		c.Read()
	}
	if got := c.Read(); !strings.Contains(got, "db0:keys=50,expires=1,avg_ttl=") {
		t.Error(got)
	}
	c.ExpectInfo("rdb_changes_since_last_save", "51")
	c.Expect("MULTI", "+OK")
	c.Expect("SET more v", "+QUEUED")
	c.Expect("INFO keyspace", "+QUEUED")
	c.Match("EXEC", "db0:keys=51,")
	c.Expect("SELECT 3", "+OK")
	c.Expect("SET x v", "+OK")
	c.Match("INFO keyspace",
		`^"# Keyspace\\r\\ndb0:keys=51,expires=1,avg_ttl=\d+,subexpiry=0\\r\\n`+
			`db3:keys=1,expires=0,avg_ttl=0,subexpiry=0\\r\\n"$`)
}

func TestInfoSections(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	titles := func(args string) string {
		var found []string
		for _, line := range strings.Split(strings.Trim(c.Do("INFO "+args), `"`), `\r\n`) {
			if title, ok := strings.CutPrefix(line, "# "); ok {
				found = append(found, title)
			}
		}
		return strings.Join(found, " ")
	}
	const byDefault = "Server Clients Memory Persistence Threads Stats Replication CPU Hotkeys Modules " +
		"Errorstats Cluster Keyspace Keysizes"
	const all = "Server Clients Memory Persistence Threads Stats Replication CPU Hotkeys Modules Commandstats " +
		"Errorstats Latencystats Cluster Keyspace Keysizes Cluster_totals"
	const search = "search_indexes search_fields_statistics search_memory search_warnings_and_errors"
	for args, want := range map[string]string{
		"": byDefault, "default": byDefault, "all": all, "modules": "Modules " + search,
		"EVERYTHING":           strings.Replace(all, "Keysizes", "Keysizes "+search, 1),
		"keyspace server":      "Server Keyspace",
		"default commandstats": strings.Replace(byDefault, "Err", "Commandstats Err", 1), "bogus": "",
	} {
		if got := titles(args); got != want {
			t.Errorf("INFO %s: %s, want %s", args, got, want)
		}
	}
	c.Match("INFO server",
		`redis_version:8.8.0\\r\\n.*troupe_shards:4\\r\\ntroupe_recovered_panics:0\\r\\n.*run_id:[0-9a-f]{40}\\r`)
	c.Match("INFO memory", `used_memory:[1-9]\d+\\r\\nused_memory_human:\d+\.\d\d[KMG]\\r`)
	c.Match("INFO clients", `connected_clients:1\\r`)
}

func TestInfoCommandAndErrorStats(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("CONFIG RESETSTAT", "+OK")
	c.Match("INFO commandstats", `^"# Commandstats\\r\\ncmdstat_config\|resetstat:calls=1,usec=\d+,`+
		`usec_per_call=\d+\.00,rejected_calls=0,failed_calls=0(,slowlog_[^\\]*)?\\r\\n"$`)
	c.Do("LPUSH l x")
	c.Do("INCR l") // counts as a failed call
	c.Do("INCR")   // counts as a rejected call
	c.Do("GET l")  // counts as a failed call
	c.Do("BOGUS")
	if got := c.Info("cmdstat_incr"); !strings.HasPrefix(got, "calls=1,") ||
		!strings.Contains(got, "rejected_calls=1,failed_calls=1") {
		t.Error(got)
	}
	c.ExpectInfo("errorstat_WRONGTYPE", "count=2")
	c.ExpectInfo("errorstat_ERR", "count=2")
	c.ExpectInfo("total_error_replies", "4")
	c.Do("MULTI")
	c.Do("GET l")
	c.Do("SET k v")
	c.Expect("EXEC", "[-WRONGTYPE Operation against a key holding the wrong kind of value +OK]")
	c.ExpectInfo("errorstat_WRONGTYPE", "count=3")
	if got := c.Info("cmdstat_set"); !strings.HasPrefix(got, "calls=1,") {
		t.Error(got)
	}
	if got := c.Info("cmdstat_exec"); !strings.Contains(got, "failed_calls=0") {
		t.Error(got)
	}
}

func TestInfoHitsAndMisses(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Do("SET k v")
	c.Do("GET k")
	c.Do("GET k")
	c.Do("GET missing")
	c.Do("INCR n") // lookups by write commands are not counted
	c.ExpectInfo("keyspace_hits", "2")
	c.ExpectInfo("keyspace_misses", "1")
	c.Expect("CONFIG RESETSTAT", "+OK")
	c.ExpectInfo("keyspace_hits", "0")
	c.ExpectInfo("keyspace_misses", "0")
}

func TestInfoThreads(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("connections share event loops only on Linux")
	}
	node := servertest.Start(t, func(cfg *server.Config) { cfg.Loops = 1 })
	c := servertest.Dial(t, node)
	c.Do("PING")
	c.Expect("INFO threads", `"# Threads\r\nio_thread_0:clients=1,reads=2,writes=1\r\n"`)
	other := servertest.Dial(t, node)
	other.Match("INFO threads", "clients=2,")
	other.Expect("QUIT", "+OK")
	for !strings.Contains(c.Do("INFO threads"), "clients=1,") {
		runtime.Gosched()
	}
}
