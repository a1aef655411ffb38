package conformance

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"sort"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// commandInfoGolden returns the path of the file that holds the COMMAND table of a release of Redis.
func commandInfoGolden(version string) string {
	return filepath.Join(testdata, "command_info_"+version+".golden")
}

// allowedInfoDifferences maps each command whose COMMAND INFO may differ from Redis's to the reason. Subcommands are
// written as "config|get". An entry that no longer differs fails the test, so that the list cannot go stale.
var allowedInfoDifferences = map[string]string{
	"FT.AGGREGATE":            "declares its arity",
	"FT.ALIASADD":             "declares its arity and its categories",
	"FT.ALIASDEL":             "declares its arity and its categories",
	"FT.ALIASUPDATE":          "declares its arity and its categories",
	"FT.ALTER":                "declares its arity and its categories",
	"FT.CONFIG":               "declares its arity, and is administrative like CONFIG",
	"FT.CURSOR":               "has real subcommands",
	"FT.CURSOR|DEL":           "is a real subcommand, which transactions and scripts cannot run",
	"FT.CURSOR|GC":            "is a real subcommand, which transactions and scripts cannot run",
	"FT.CURSOR|READ":          "is a real subcommand, which transactions and scripts cannot run",
	"FT.CREATE":               "declares its arity and its categories",
	"FT.DICTADD":              "declares its arity and its categories",
	"FT.DICTDEL":              "declares its arity and its categories",
	"FT.DICTDUMP":             "declares its arity",
	"FT.SPELLCHECK":           "declares its arity",
	"FT.SYNDUMP":              "declares its arity",
	"FT.SYNUPDATE":            "declares its arity and its categories",
	"FT.DROPINDEX":            "declares its arity",
	"FT.EXPLAIN":              "declares its arity",
	"FT.EXPLAINCLI":           "declares its arity",
	"FT.PROFILE":              "declares its arity",
	"FT.SEARCH":               "declares its arity",
	"FT.TAGVALS":              "declares its arity",
	"FT.INFO":                 "declares its arity",
	"FT.HYBRID":               "is newer than the recorded module",
	"FT.SUGADD":               "declares its arity",
	"FT.SUGDEL":               "declares its arity",
	"FT.SUGGET":               "declares its arity",
	"FT.SUGLEN":               "declares its arity",
	"bf.debug":                "declares its arity",
	"cf.compact":              "is a write",
	"cf.debug":                "declares its arity",
	"cms.merge":               "declares its sources",
	"json.arrappend":          "declares its arity",
	"json.debug|help":         "is a real subcommand",
	"json.debug|memory":       "is a real subcommand",
	"json.mget":               "declares all of its keys",
	"sentinel":                "a Redis Sentinel command",
	"troupe":                  "Troupe only",
	"troupe|acknowledge-loss": "Troupe only",
	"troupe|key-pattern":      "Troupe only",
	"troupe|backup":           "Troupe only",
	"troupe|diagnose":         "Troupe only",
	"troupe|drain":            "Troupe only",
	"troupe|stats":            "Troupe only",
	"troupe|remove":           "Troupe only",
	"troupe|help":             "Troupe only",
	"troupe|import":           "Troupe only",
	"troupe|move":             "Troupe only",
	"troupe|split":            "Troupe only",
	"troupe|rebalance":        "Troupe only",
	"troupe|recover":          "Troupe only",
	"troupe|resume":           "Troupe only",
	"troupe|standby":          "Troupe only",
	"troupe|stop":             "Troupe only",
	"troupe|unset":            "Troupe only",
	"troupe|status":           "Troupe only",
}

// A commandSpec is the COMMAND entry of one command or subcommand, in canonical form.
type commandSpec struct {
	name        string
	text        string // arity, flags, keys, ACL categories, tips and key specs, with unordered lists sorted
	subcommands []string
}

// Indexes of the elements of a COMMAND INFO entry.
const (
	infoName = iota
	infoArity
	infoFlags
	infoFirstKey
	infoLastKey
	infoKeyStep
	infoCategories
	infoTips
	infoKeySpecs
	infoSubcommands
	infoLen
)

func parseCommandSpec(v client.Value) ([]commandSpec, error) {
	if len(v.Elems) != infoLen {
		return nil, fmt.Errorf("COMMAND entry has %d elements: %s", len(v.Elems), v.Format())
	}
	e := v.Elems
	spec := commandSpec{name: string(e[infoName].Text)}
	var b strings.Builder
	fmt.Fprintf(&b, "  arity %s\n", e[infoArity].Text)
	fmt.Fprintf(&b, "  flags %s\n", joinSorted(e[infoFlags]))
	fmt.Fprintf(&b, "  keys %s %s %s\n", e[infoFirstKey].Text, e[infoLastKey].Text, e[infoKeyStep].Text)
	fmt.Fprintf(&b, "  acl %s\n", joinSorted(e[infoCategories]))
	for _, tip := range e[infoTips].Elems {
		fmt.Fprintf(&b, "  tip %s\n", tip.Text)
	}
	for _, keySpec := range e[infoKeySpecs].Elems {
		fmt.Fprintf(&b, "  key %s\n", formatKeySpec(keySpec))
	}
	specs := []commandSpec{spec}
	for _, sub := range e[infoSubcommands].Elems {
		parsed, err := parseCommandSpec(sub)
		if err != nil {
			return nil, err
		}
		specs[0].subcommands = append(specs[0].subcommands, parsed[0].name)
		specs = append(specs, parsed...)
	}
	specs[0].text = b.String()
	return specs, nil
}

func joinSorted(v client.Value) string {
	var elems []string
	for _, e := range v.Elems {
		elems = append(elems, string(e.Text))
	}
	sort.Strings(elems)
	return strings.Join(elems, " ")
}

// formatKeySpec formats a key spec, which consists of nested flat maps, on one line. Its flags are sorted because they
// are a set.
func formatKeySpec(v client.Value) string {
	if !v.IsAggregate() {
		return string(v.Text)
	}
	var parts []string
	for i := 0; i+1 < len(v.Elems); i += 2 {
		value := v.Elems[i+1]
		switch string(v.Elems[i].Text) {
		case "notes": // free-form documentation, which is not compared
			continue
		case "flags":
			parts = append(parts, "flags="+strings.ReplaceAll(joinSorted(value), " ", ","))
			continue
		}
		parts = append(parts, string(v.Elems[i].Text)+"="+formatKeySpec(value))
	}
	return "{" + strings.Join(parts, " ") + "}"
}

// fetchCommandSpecs returns all commands and subcommands of a server, keyed by name.
func fetchCommandSpecs(t *testing.T, addr string) map[string]commandSpec {
	t.Helper()
	c, err := client.Dial(addr, replyTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	v, err := c.Do(replyTimeout, "COMMAND")
	if err != nil {
		t.Fatal(err)
	}
	if len(v.Elems) == 0 {
		t.Fatalf("COMMAND replied %s", v.Format())
	}
	specs := map[string]commandSpec{}
	for _, e := range v.Elems {
		parsed, err := parseCommandSpec(e)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range parsed {
			specs[r.name] = r
		}
	}
	return specs
}

func formatSpecs(version string, specs map[string]commandSpec) string {
	names := make([]string, 0, len(specs))
	for name := range specs {
		names = append(names, name)
	}
	sort.Strings(names)
	var b strings.Builder
	b.WriteString("# COMMAND of " + serverName(version) + ", recorded by: go test ./bench/conformance -rewrite\n")
	for _, name := range names {
		b.WriteString(name + "\n" + specs[name].text)
	}
	return b.String()
}

func readCommandGolden(t *testing.T, version string) map[string]string {
	t.Helper()
	src, err := os.ReadFile(commandInfoGolden(version))
	if err != nil {
		t.Fatalf("%v (record it with -rewrite)", err)
	}
	specs := map[string]string{}
	name := ""
	for _, line := range strings.SplitAfter(string(src), "\n") {
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
		case strings.HasPrefix(line, "  "):
			specs[name] += line
		default:
			name = strings.TrimSpace(line)
			specs[name] = ""
		}
	}
	return specs
}

func TestCommandInfoEqualsGolden(t *testing.T) {
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	want := readCommandGolden(t, target.Redis8Version)
	for name, text := range readCommandGolden(t, target.ValkeyVersion) {
		if _, inRedis := want[name]; !inRedis {
			want[name] = text
		}
	}
	got := fetchCommandSpecs(t, <-configurations[0].targets(t, 1))
	maps.Copy(want, readCommandGolden(t, modulesVersion))
	maps.Copy(got, moduleSpecs(got))
	for name, spec := range got {
		expected, known := want[name]
		reason, allowed := allowedInfoDifferences[name]
		switch {
		case allowed && known && spec.text == expected:
			t.Errorf("%s no longer differs (%s): remove it from allowedInfoDifferences", name, reason)
		case allowed:
		case !known:
			t.Errorf("%s: neither Redis nor Valkey has such a command", name)
		case spec.text != expected:
			t.Errorf("COMMAND INFO %s\n got:\n%swant:\n%s", name, spec.text, expected)
		}
	}
}

func TestCommandGoldenEqualsLiveRedis(t *testing.T) {
	for _, version := range []string{target.Redis8Version, target.ValkeyVersion} {
		t.Run(version, func(t *testing.T) {
			server := oracles[version](t, configurations[0].redisArgs...)
			checkCommandGolden(t, version, fetchCommandSpecs(t, server.Addr))
		})
	}
	t.Run(modulesVersion, func(t *testing.T) {
		checkCommandGolden(t, modulesVersion, moduleSpecs(fetchCommandSpecs(t, target.StartRedis8WithModules(t).Addr)))
	})
}

func checkCommandGolden(t *testing.T, version string, specs map[string]commandSpec) {
	path, live := commandInfoGolden(version), formatSpecs(version, specs)
	if *rewrite {
		if err := os.WriteFile(path, []byte(live), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	recorded, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if live != string(recorded) {
		t.Errorf("%s is stale: record it with -rewrite", path)
	}
}

const modulesVersion = target.Redis8Version + "-modules"

var keySpecFlags = regexp.MustCompile(`flags=\S* `)

// moduleSpecs returns the commands of the loadable modules. It omits the flags of their keys, because the modules
// do not declare which permissions those need.
func moduleSpecs(all map[string]commandSpec) map[string]commandSpec {
	specs := map[string]commandSpec{}
	for name, spec := range all {
		if strings.Contains(name, ".") {
			spec.text = keySpecFlags.ReplaceAllString(spec.text, "")
			specs[name] = spec
		}
	}
	return specs
}
