package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/shard/engine"
)

// fakeNode records the snapshots that a Store applies.
type fakeNode struct {
	last       *Snapshot
	applyCount int
}

func (node *fakeNode) Apply(snapshot *Snapshot) {
	node.last, node.applyCount = snapshot, node.applyCount+1
}

// clientCapacity is the maximum number of clients that fakeNode supports.
const clientCapacity = 3_000_000

func (node *fakeNode) ClientCapacity(n int64) int64 { return min(n, clientCapacity) }

func newStore(t *testing.T, initial map[string]string) (*Store, *fakeNode) {
	t.Helper()
	node := &fakeNode{}
	s, err := New(initial, node.ClientCapacity)
	if err != nil {
		t.Fatal(err)
	}
	s.Subscribe(node.Apply)
	return s, node
}

func set(s *Store, values ...string) string {
	args := make([][]byte, len(values))
	for i, w := range values {
		args[i] = []byte(w)
	}
	return string(s.Set(args))
}

func get(s *Store, patterns ...string) string {
	args := make([][]byte, len(patterns))
	for i, p := range patterns {
		args[i] = []byte(p)
	}
	var out []string
	for _, p := range s.Get(args) {
		out = append(out, p.Name+"="+p.Value)
	}
	return strings.Join(out, " ")
}

func TestSetIsAllOrNothing(t *testing.T) {
	s, node := newStore(t, nil)
	applied := node.applyCount
	if err := set(s, "timeout", "7", "maxclients", "0"); err == "" {
		t.Fatal("an invalid value was accepted")
	}
	if got := get(s, "timeout", "maxclients"); got != "timeout=0 maxclients=10000" {
		t.Errorf("after a rejected CONFIG SET: %s", got)
	}
	if node.applyCount != applied {
		t.Error("a rejected CONFIG SET was applied")
	}
	if err := set(s, "timeout", "7", "maxclients", "5"); err != "" {
		t.Fatal(err)
	}
	if node.applyCount != applied+1 || node.last.Limits.IdleSeconds != 7 || node.last.Limits.MaxClients != 5 {
		t.Errorf("applied %d times, last %+v", node.applyCount-applied, node.last.Limits)
	}
}

func TestInvalidValuesAreRejected(t *testing.T) {
	failed := func(name, reason string) string {
		return "ERR CONFIG SET failed (possibly related to argument '" + name + "') - " + reason
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"timeout"}, "ERR syntax error"},
		{[]string{"nothing", "1"}, "ERR Unknown option or number of arguments for CONFIG SET - 'nothing'"},
		{[]string{"port\r\n", "1"}, "ERR Unknown option or number of arguments for CONFIG SET - 'port  '"},
		{[]string{"databases", "1"}, failed("databases", "can't set immutable config")},
		{[]string{"databases", "1", "nothing", "1"}, failed("databases", "can't set immutable config")},
		{[]string{"timeout", "1", "TIMEOUT", "2"}, failed("TIMEOUT", "duplicate parameter")},
		{[]string{"timeout", "x"}, failed("timeout", "argument couldn't be parsed into an integer")},
		{[]string{"timeout", "-1"}, failed("timeout", "argument must be between 0 and 2147483647 inclusive")},
		{[]string{"maxmemory", "-1"}, failed("maxmemory", "argument must be a memory value")},
		{[]string{"maxmemory", "9223372036854775808"}, failed("maxmemory", "argument must be a memory value")},
		{[]string{"maxmemory", "9999999999gb"}, failed("maxmemory", "argument must be a memory value")},
		{[]string{"maxmemory", ""}, failed("maxmemory", "argument must be a memory value")},
		{[]string{"protected-mode", "maybe"}, failed("protected-mode", "argument must be 'yes' or 'no'")},
		{[]string{"loglevel", "x"},
			failed("loglevel", "argument(s) must be one of the following: debug, verbose, notice, warning, nothing")},
		{[]string{"notify-keyspace-events", "KQ"},
			failed("notify-keyspace-events", "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.")},
		{[]string{"appendonly", "yes"},
			failed("appendonly", `restart the node with --appendonly yes, or with --appendonly no and --save ""`)},
		{[]string{"save", "900"}, failed("save", "Invalid save parameters")},
		{[]string{"save", "0 1"}, failed("save", "Invalid save parameters")},
		{[]string{"save", "1 -1"}, failed("save", "Invalid save parameters")},
		{[]string{"dir", "/tmp"}, failed("dir", "can't set protected config")},
		{[]string{"slowlog-log-slower-than", "-2"},
			failed("slowlog-log-slower-than", "argument must be between -1 and 9223372036854775807 inclusive")},
		{[]string{"maxclients", "4000000"}, failed("maxclients",
			"The operating system is not able to handle the specified number of clients, try with 3000000")},
		{[]string{"port", "1"}, failed("port", "Unable to listen on this port: "+reasonFixedAddress)},
		{[]string{"maxmemory", "1gb", "maxmemory-policy", "all"},
			failed("maxmemory-policy", "argument(s) must be one of the following: "+
				"volatile-lru, volatile-lfu, volatile-random, volatile-ttl, volatile-lrm, allkeys-lru, allkeys-lfu, "+
				"allkeys-random, allkeys-lrm, noeviction")},
		{[]string{"maxmemory-eviction-tenacity", "101"},
			failed("maxmemory-eviction-tenacity", "argument must be between 0 and 100 inclusive")},
	} {
		s, _ := newStore(t, nil)
		before := get(s, "*")
		if got := set(s, c.args...); got != c.want {
			t.Errorf("CONFIG SET %q: %q, want %q", c.args, got, c.want)
		}
		if after := get(s, "*"); after != before {
			t.Errorf("CONFIG SET %q was rejected but changed a setting", c.args)
		}
	}
}

func TestCurrentValueIsAlwaysAccepted(t *testing.T) {
	s, _ := newStore(t, map[string]string{"port": "7000"})
	for i := range parameters {
		p := &parameters[i]
		if p.immutable || p.internal {
			continue
		}
		if err := set(s, p.name, s.Value(p.name)); err != "" {
			t.Errorf("setting %s to its current value failed: %s", p.name, err)
		}
	}
}

// readOnDemand lists the parameters that are not part of a Snapshot. Their users, such as the catalog, the console and
// INFO, read them directly when needed.
var readOnDemand = map[string]bool{"replication-factor": true, "replace-after": true, "alert-webhook": true,
	"alert-silence": true, "rebalance-min-ops": true, "auto-split": true, "auto-split-size": true,
	"replica-spread": true, "placement": true,
	"stall-timeout": true, "failover-timeout": true,
	"rdbcompression": true, "aof-load-truncated": true,
	"shutdown-on-sigint": true, "shutdown-on-sigterm": true, "cluster-preferred-endpoint-type": true,
	"sentinel-master-name":              true,
	"latency-tracking-info-percentiles": true, "tls-client-cert-file": true, "tls-client-key-file": true,
	"tls-replication": true}

// Every parameter that can be changed either has an effect or documents why it has none.
func TestEveryMutableParameterHasEffectOrReason(t *testing.T) {
	for i := range parameters {
		p := &parameters[i]
		if p.immutable || p.internal || p.fixedReason != "" || p.noEffectReason != "" || readOnDemand[p.name] {
			continue
		}
		s, node := newStore(t, nil)
		before := node.last
		effective := false
		for _, candidate := range candidateValues(p) {
			args := []string{p.name, candidate}
			if p.name == "min-replicas-max-lag" { // has an effect only together with min-replicas-to-write
				set(s, "min-replicas-to-write", "1")
				before = node.last
			}
			if err := set(s, args...); err != "" {
				t.Errorf("%s %s: %s", p.name, candidate, err)
				continue
			}
			effective = effective || !reflect.DeepEqual(before, node.last)
		}
		if !effective {
			t.Errorf("%s can be changed, but has neither an effect nor a noEffectReason", p.name)
		}
	}
}

func candidateValues(p *parameter) []string {
	switch k := p.kind.(type) {
	case boolean:
		return []string{map[string]string{"yes": "no", "no": "yes"}[p.defaultValue]}
	case integer:
		return []string{fmt.Sprint(max(k.min, 0)), fmt.Sprint(min(k.max, 2000000))}
	case filterInteger:
		return []string{fmt.Sprint(k.max)}
	case scorerName:
		return []string{"DISMAX"}
	case chunkSize:
		return []string{"64"}
	case namedEnum:
		return slices.Clone(k.choices)
	case compactionPolicy:
		return []string{"max:1s:0"}
	case errorRate, valueDifference:
		return []string{"0.1"}
	case enum:
		return slices.Clone(k)
	case bytesOrPercent:
		return []string{"1mb"}
	case keyspaceEvents:
		return []string{"KEA"}
	case savePoints:
		return []string{"60 1"}
	case storeURL:
		return []string{"/backups"}
	case duration:
		return []string{formatDuration(k.max)}
	case outputLimits:
		return []string{"normal 1 2 3"}
	}
	return []string{"another"}
}

func TestGet(t *testing.T) {
	s, _ := newStore(t, nil)
	for _, c := range []struct{ patterns, want string }{
		{"TIMEOUT", "TIMEOUT=0"},
		{"timeout timeout", "timeout=0"},
		{"hash-max-*", "hash-max-listpack-entries=512 hash-max-listpack-value=64 hash-max-ziplist-entries=512 " +
			"hash-max-ziplist-value=64"},
		{"tim* timeout", "timeout=0"},
		{"lua-time-limit", "lua-time-limit=5000"},
		{"nothing", ""},
		{"[", ""},
	} {
		if got := get(s, strings.Fields(c.patterns)...); got != c.want {
			t.Errorf("CONFIG GET %s: %q, want %q", c.patterns, got, c.want)
		}
	}
}

func TestAliasSetsSameParameter(t *testing.T) {
	s, node := newStore(t, nil)
	if err := set(s, "hash-max-ziplist-entries", "3"); err != "" {
		t.Fatal(err)
	}
	if node.last.Engine.HashMaxEntries != 3 || s.Value("hash-max-listpack-entries") != "3" {
		t.Errorf("HashMaxEntries = %d and CONFIG GET returned %s, want 3",
			node.last.Engine.HashMaxEntries, s.Value("hash-max-listpack-entries"))
	}
}

func TestMemoryValues(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "1": 1, "1b": 1, "1k": 1000, "1KB": 1024, "2m": 2000000, "2mb": 2 << 20, "3G": 3000000000,
		"3gb": 3 << 30,
	} {
		if n, ok := ParseMemory(text); !ok || n != want {
			t.Errorf("%s: %d %v, want %d", text, n, ok, want)
		}
	}
	for _, text := range []string{"", "-1", "b", "1x", "1 kb", "1.5gb", "99999999999999999999"} {
		if n, ok := ParseMemory(text); ok {
			t.Errorf("invalid value %q was parsed as %d", text, n)
		}
	}
}

func TestEventFlags(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "KEA": "AKE", "Elg": "glE", "Kg$lshzxetda": "AK", "KEn": "nKE", "AKEm": "AKEm", "ng": "gn", "d": "d",
	} {
		v, reason := keyspaceEvents{}.parse(value{}, text)
		if reason != "" || v.text != want {
			t.Errorf("%q: %q %s, want %q", text, v.text, reason, want)
		}
	}
	v, _ := keyspaceEvents{}.parse(value{}, "Ex")
	if v.n != int64(engine.NotifyKeyevent|engine.NotifyExpired) {
		t.Errorf("Ex: %b", v.n)
	}
}

func TestOutputLimitsKeepOtherClasses(t *testing.T) {
	s, node := newStore(t, nil)
	if err := set(s, "client-output-buffer-limit", "pubsub 1mb 1k 5 replica 0 0 0"); err != "" {
		t.Fatal(err)
	}
	want := "normal 0 0 0 slave 0 0 0 pubsub 1048576 1000 5"
	if got := s.Value("client-output-buffer-limit"); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if got := node.last.Limits.Output[admission.ClassPubSub]; got !=
		(admission.OutputLimit{Hard: 1 << 20, Soft: 1000, SoftSeconds: 5}) {
		t.Errorf("pubsub: %+v", got)
	}
}

func TestInitialValues(t *testing.T) {
	s, node := newStore(t, map[string]string{"requirepass": "secret", "enable-debug-command": "local"})
	if node.last.Users.RequirePass != "secret" || node.last.Limits.Debug != admission.DebugLocal {
		t.Errorf("limits %+v", node.last.Limits)
	}
	if got := s.Value("enable-debug-command"); got != "local" {
		t.Error(got)
	}
	if _, err := New(map[string]string{"maxclients": "0"}, node.ClientCapacity); err == nil {
		t.Error("New accepted maxclients 0")
	}
}

func TestDefaultsMatchEngineDefaults(t *testing.T) {
	_, node := newStore(t, nil)
	if !reflect.DeepEqual(node.last.Engine, engine.DefaultConfig()) {
		t.Errorf("%+v\nwant %+v", node.last.Engine, engine.DefaultConfig())
	}
}

// Addresses, threads, logging and the settings that are fixed at startup are node-local. All other settings are
// cluster-wide.
func TestScopes(t *testing.T) {
	s, _ := newStore(t, nil)
	for want, names := range map[scope]string{
		scopeNode: "bind port aclfile enable-debug-command unixsocket loglevel logfile io-threads dir appendonly " +
			"cluster-announce-port",
		scopeCluster: "requirepass protected-mode maxmemory save appendfsync replication-factor " +
			"notify-keyspace-events sentinel-master-name",
	} {
		for name := range strings.FieldsSeq(names) {
			if s.params[name].scope != want {
				t.Errorf("%s has the wrong scope", name)
			}
		}
	}
	for i := range parameters {
		if p := &parameters[i]; s.params[p.name] != p {
			t.Errorf("%s is in the table twice", p.name)
		}
	}
}

func TestSplit(t *testing.T) {
	s, node := newStore(t, nil)
	applied := node.applyCount
	toArgs := func(w ...string) (out [][]byte) {
		for _, x := range w {
			out = append(out, []byte(x))
		}
		return out
	}
	clusterWide, local, err := s.Split(toArgs("LOGLEVEL", "debug", "Hash-Max-Ziplist-Entries", "7", "maxmemory", "1mb",
		"client-output-buffer-limit", "replica 0 0 0"))
	if err != "" || fmt.Sprintf("%s", local) != "[LOGLEVEL debug]" || !slices.Equal(clusterWide, []string{
		"hash-max-listpack-entries", "7", "maxmemory", "1048576",
		"client-output-buffer-limit", "normal 0 0 0 slave 0 0 0 pubsub 33554432 8388608 60",
	}) {
		t.Errorf("%q, %q, %s", clusterWide, local, err)
	}
	for _, invalid := range [][]string{{"timeout"}, {"timeout", "x"}, {"timeout", "1", "loglevel", "x"}} {
		if clusterWide, local, err := s.Split(toArgs(invalid...)); err == "" || clusterWide != nil || local != nil {
			t.Errorf("%q: %q, %q", invalid, clusterWide, local)
		}
	}
	if node.applyCount != applied || s.Value("loglevel") != "warning" || s.Value("maxmemory") != "0" {
		t.Error("Split changed a setting")
	}
}

func TestAdopt(t *testing.T) {
	s, node := newStore(t, map[string]string{"maxclients": "5"})
	applied := node.applyCount
	pairs := []string{"maxclients", "7", "timeout", "3", "nothing", "1", "loglevel", "debug", "hz", "99", "databases",
		"4", "maxmemory", "x"}
	err := s.Adopt(pairs)
	for _, name := range []string{"nothing", "loglevel", "hz", "databases", "maxmemory"} {
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("the error does not mention %s: %v", name, err)
		}
	}
	if got := get(s, "maxclients", "timeout", "loglevel", "hz", "databases", "maxmemory"); got != "maxclients=7 "+
		"timeout=3 loglevel=warning hz=10 databases=16 maxmemory=0" {
		t.Error(got)
	}
	if node.applyCount != applied+1 || node.last.Limits.MaxClients != 7 || node.last.Limits.IdleSeconds != 3 {
		t.Errorf("applied %d times, last %+v", node.applyCount-applied, node.last.Limits)
	}
	s.Adopt(pairs)
	if node.applyCount != applied+1 {
		t.Error("unchanged settings were applied again")
	}
	if err := s.Adopt([]string{"maxmemory", "1", "maxmemory-policy", "allkeys-lru"}); err != nil ||
		node.last.Limits.MaxMemory != 1 {
		t.Errorf("%v, %+v", err, node.last.Limits)
	}
}

// A node that cannot support the cluster's maxclients adopts the setting anyway, but caps the effective limit at its
// own capacity.
func TestAdoptMaxClientsAboveCapacity(t *testing.T) {
	s, node := newStore(t, nil)
	if err := s.Adopt([]string{"maxclients", "4000000"}); err == nil || node.last.Limits.MaxClients != clientCapacity ||
		s.Value("maxclients") != "4000000" {
		t.Errorf("error: %v, MaxClients = %d", err, node.last.Limits.MaxClients)
	}
}

// CONFIG GET omits "n" next to "A", as Redis does, but the value that is sent to the other nodes must keep it.
func TestNewKeyEventsReachOtherNodes(t *testing.T) {
	origin, _ := newStore(t, nil)
	clusterWide, _, errReply := origin.Split([][]byte{[]byte("notify-keyspace-events"), []byte("KEAn")})
	if errReply != "" {
		t.Fatal(errReply)
	}
	other, _ := newStore(t, nil)
	if err := other.Adopt(clusterWide); err != nil {
		t.Fatal(err)
	}
	if classes := engine.Class(other.number("notify-keyspace-events")); classes&engine.NotifyNew == 0 {
		t.Errorf("new-key events are off after adopting %q", clusterWide)
	}
	if got, want := get(other, "notify-keyspace-events"), "notify-keyspace-events=AKE"; got != want {
		t.Errorf("CONFIG GET returned %s, want %s", got, want)
	}
}
