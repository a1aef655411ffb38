package conformance

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// The tests in this file compare replies to which Troupe adds entries of its own, so they cannot use golden files.

// redisAndTroupe returns functions that send a command to a live Redis 8.8 and to the target.
func redisAndTroupe(t *testing.T) (redis, troupe func(args ...string) client.Value) {
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	connect := func(addr string) func(...string) client.Value {
		c, err := client.Dial(addr, replyTimeout)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return func(args ...string) client.Value {
			v, err := c.Do(replyTimeout, args...)
			if err != nil {
				t.Fatal(err)
			}
			return v
		}
	}
	return connect(target.StartRedis8(t).Addr), connect(<-configurations[0].targets(t, 1))
}

// without returns the elements of all that are not in other.
func without(all, other []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(other, name) })
}

// TestCommandListsEqualLiveRedis compares COMMAND COUNT, COMMAND LIST and ACL CAT, apart from the commands that Redis
// lacks. TestCommandInfoEqualsGolden checks that those are a module's, Valkey's or Troupe's own.
func TestCommandListsEqualLiveRedis(t *testing.T) {
	redis, troupe := redisAndTroupe(t)
	names := func(v client.Value) []string { return strings.Fields(strings.ToLower(joinSorted(v))) }
	inRedis, inTroupe := names(redis("COMMAND", "LIST")), names(troupe("COMMAND", "LIST"))
	moduleCategories := []string{"bloom", "cms", "cuckoo", "json", "search", "tdigest", "timeseries", "topk"}
	added := append(without(inTroupe, inRedis), moduleCategories...)

	queries := [][]string{{"COMMAND", "LIST"}, {"ACL", "CAT"}, {"COMMAND", "LIST", "FILTERBY", "PATTERN", "*s|*e*"}}
	for _, category := range names(redis("ACL", "CAT")) {
		queries = append(queries,
			[]string{"ACL", "CAT", category}, []string{"COMMAND", "LIST", "FILTERBY", "ACLCAT", category})
	}
	for _, query := range queries {
		got, want := names(troupe(query...)), names(redis(query...))
		if extra := without(without(got, want), added); len(extra) > 0 {
			t.Errorf("%s also lists %s", query, extra)
		}
		if missing := without(want, got); len(missing) > 0 {
			t.Errorf("%s lacks %s", query, missing)
		}
	}

	count := func(names []string) string {
		isSubcommand := func(name string) bool { return strings.Contains(name, "|") }
		return strconv.Itoa(len(slices.DeleteFunc(names, isSubcommand)))
	}
	if got, want := string(redis("COMMAND", "COUNT").Text), count(inRedis); got != want {
		t.Errorf("COMMAND COUNT of Redis is %s, but it lists %s commands", got, want)
	}
	if got, want := string(troupe("COMMAND", "COUNT").Text), count(inTroupe); got != want {
		t.Errorf("COMMAND COUNT is %s, want %s", got, want)
	}
}

// omittedInfoFields maps a reason to a pattern for the fields of Redis's INFO that Troupe omits for that reason.
var omittedInfoFields = map[string]string{
	"describes the build of a C program": `monotonic_clock|multiplexing_api|atomicvar_api|gcc_version`,
	"Troupe never forks":                 `current_cow_.*|current_fork_perc|aof_last_cow_size|module_fork_.*`,
	"Troupe has no main thread":          `used_cpu_.*_main_thread|io_threaded_.*`,
	"Troupe has its own allocator": `allocator_muzzy|rss_overhead_.*|active_defrag_(key_)?(hits|misses)|` +
		`.*_active_defrag_time`,
	"Troupe has no such buffer": `mem_(aof_buffer|cluster_.*|replica_full_sync_buffer|clients_normal_.*)|` +
		`mem_overhead_db_.*|reply_buffer_.*`,
	"describes Redis's expiry cycle": `expired_stale_perc|expired_time_cap_reached_count|expire_cycle_cpu_.*|` +
		`slave_expires_tracked_keys`,
	"payloads are always validated": `dump_payload_sanitizations`,
	"not measured":                  `active_clients|total_net_repl_.*|instantaneous_.*_repl_kbps`,
}

// TestInfoFieldsEqualLiveRedis checks that INFO has every field of Redis's, in the same section.
func TestInfoFieldsEqualLiveRedis(t *testing.T) {
	redis, troupe := redisAndTroupe(t)
	fields := func(v client.Value) (names []string) {
		section := ""
		for line := range strings.Lines(string(v.Text)) {
			if title, ok := strings.CutPrefix(line, "# "); ok {
				section = strings.TrimSpace(title)
			} else if name, _, ok := strings.Cut(line, ":"); ok {
				names = append(names, section+" "+name)
			}
		}
		return names
	}
	missing := without(fields(redis("INFO")), fields(troupe("INFO")))
	for reason, pattern := range omittedInfoFields {
		before, omitted := len(missing), regexp.MustCompile(" ("+pattern+")$")
		if missing = slices.DeleteFunc(missing, omitted.MatchString); len(missing) == before {
			t.Errorf("no field is omitted with the reason %q", reason)
		}
	}
	if len(missing) > 0 {
		t.Errorf("INFO lacks %q", missing)
	}
}
