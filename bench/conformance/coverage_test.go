package conformance

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/sequences"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// uncoveredCommands lists the supported commands that no case can send, with the reason.
var uncoveredCommands = map[string]string{
	"FT.HYBRID":               "newer than the recorded module; tested in shard/search/hybrid",
	"sentinel":                "not available in redis-server; tested by TestSentinelClients in bench/robustness",
	"shutdown":                "stops the server; has its own unit test",
	"troupe|acknowledge-loss": "Troupe only; covered by the server's tests",
	"troupe|key-pattern":      "Troupe only; covered by the server's tests",
	"troupe|drain":            "Troupe only; has its own unit test",
	"troupe|stats":            "Troupe only; has its own unit test",
	"troupe|remove":           "Troupe only; has its own unit test",
	"troupe|help":             "Troupe only; has its own unit test",
	"troupe|backup":           "Troupe only; tested in gateway/backup",
	"troupe|diagnose":         "Troupe only; tested in bench/robustness",
	"troupe|import":           "Troupe only; tested in bench/robustness",
	"troupe|move":             "Troupe only; has its own unit test",
	"troupe|split":            "Troupe only; has its own unit test",
	"troupe|rebalance":        "Troupe only; has its own unit test",
	"troupe|recover":          "Troupe only; has its own unit test",
	"troupe|resume":           "Troupe only; tested in bench/sim",
	"troupe|standby":          "Troupe only; tested in gateway/backup/standby",
	"troupe|stop":             "Troupe only; tested in bench/robustness",
	"troupe|unset":            "Troupe only; tested in bench/robustness",
	"troupe|status":           "Troupe only; has its own unit test",
}

// TestEveryCommandHasACase checks that every command and subcommand that the target lists is sent by at least one case.
func TestEveryCommandHasACase(t *testing.T) {
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	specs := fetchCommandSpecs(t, <-configurations[0].targets(t, 1))
	covered := coveredCommands(append(moduleFiles(t), loadCases(t)...))
	for name, spec := range specs {
		if len(spec.subcommands) == 0 && !covered[strings.ToLower(name)] && uncoveredCommands[name] == "" {
			t.Errorf("%s has no differential case", name)
		}
	}
}

// coveredCommands returns the commands that cases send. Each command is recorded by name ("config"), and also with its
// first argument ("config|get") in case that is a subcommand.
func coveredCommands(files []*File) map[string]bool {
	covered := map[string]bool{}
	for _, f := range files {
		for _, c := range f.Cases {
			for _, st := range c.Steps {
				if st.Op != OpCommand && st.Op != OpSend && st.Op != OpAsync {
					continue
				}
				name := strings.ToLower(st.Args[0].text)
				covered[name] = true
				if len(st.Args) > 1 {
					covered[name+"|"+strings.ToLower(st.Args[1].text)] = true
				}
			}
		}
	}
	return covered
}

// uncoveredOptions lists the documented options that no case uses, with the reason.
var uncoveredOptions = map[string]string{
	"script debug yes":  "the next EVAL starts a debugging session; tested by apps.TestDebugger",
	"script debug sync": "the next EVAL starts a debugging session; tested by apps.TestDebugger",
}

// TestEveryOptionHasACase checks that every option and alternative in COMMAND DOCS is used by at least one case.
func TestEveryOptionHasACase(t *testing.T) {
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	grammar, err := sequences.ReadGrammar(<-configurations[0].targets(t, 1))
	if err != nil {
		t.Fatal(err)
	}
	covered := coveredOptions(append(moduleFiles(t), loadCases(t)...))
	for i := range grammar {
		c := &grammar[i]
		if uncoveredCommands[strings.ReplaceAll(c.Name, " ", "|")] != "" {
			continue
		}
		for _, token := range optionTokens(c.Args) {
			name := strings.ToLower(c.Name + " " + token)
			if !covered[name] && uncoveredOptions[name] == "" {
				t.Errorf("no differential case uses %s %s", strings.Join(c.Tokens, " "), token)
			}
		}
	}
}

// optionTokens returns all tokens that can introduce one of args.
func optionTokens(args []sequences.Arg) (all []string) {
	for i := range args {
		if a := &args[i]; a.Token != "" {
			all = append(all, a.Token)
		}
		all = append(all, optionTokens(args[i].Args)...)
	}
	return slices.Compact(all)
}

// coveredOptions returns an entry such as "set nx" or "xgroup create mkstream" for every argument that a case sends.
func coveredOptions(files []*File) map[string]bool {
	covered := map[string]bool{}
	for _, f := range files {
		for _, c := range f.Cases {
			for _, st := range c.Steps {
				for i, word := range st.Args {
					if name := strings.ToLower(st.Args[0].text); i > 0 {
						covered[name+" "+strings.ToLower(word.text)] = true
						covered[name+" "+strings.ToLower(st.Args[1].text)+" "+strings.ToLower(word.text)] = true
					}
				}
			}
		}
	}
	return covered
}

// TestArgumentsEqualLiveRedis checks that Troupe's COMMAND DOCS describes the same arguments as Redis's, because
// clients and shells rely on those descriptions.
func TestArgumentsEqualLiveRedis(t *testing.T) {
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	want, err := sequences.ReadGrammar(target.StartRedis8(t).Addr)
	if err != nil {
		t.Fatal(err)
	}
	got, err := sequences.ReadGrammar(<-configurations[0].targets(t, 1))
	if err != nil {
		t.Fatal(err)
	}
	for _, cmd := range got {
		if allowedInfoDifferences[strings.ReplaceAll(cmd.Name, " ", "|")] != "" {
			continue
		}
		at := slices.IndexFunc(want, func(c sequences.Command) bool { return c.Name == cmd.Name })
		if at >= 0 && !reflect.DeepEqual(cmd, want[at]) {
			t.Errorf("COMMAND DOCS %s\n got: %+v\nwant: %+v", cmd.Name, cmd, want[at])
		}
	}
}

// TestKeysEqualLiveRedis checks that COMMAND GETKEYSANDFLAGS returns the same keys and flags as Redis for random
// commands.
func TestKeysEqualLiveRedis(t *testing.T) {
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	redis, troupe := target.StartRedis8(t).Addr, <-configurations[0].targets(t, 1)
	grammar, err := sequences.ReadGrammar(troupe)
	if err != nil {
		t.Fatal(err)
	}
	inRedis := fetchCommandSpecs(t, redis)
	grammar = slices.DeleteFunc(grammar, func(c sequences.Command) bool {
		return inRedis[strings.ToLower(c.Tokens[0])].name == ""
	})
	var servers [2]*client.Conn
	for i, addr := range []string{redis, troupe} {
		c, err := client.Dial(addr, replyTimeout)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		servers[i] = c
	}
	const seeds, commands = 20, 200
	for seed := range uint64(seeds) {
		for _, call := range sequences.Generate(grammar, []string{"payload"}, seed, commands, 1).Calls {
			if len(call.Args) == 0 {
				continue
			}
			var replies [2]string
			for i, c := range servers {
				v, err := c.Do(replyTimeout, append([]string{"COMMAND", "GETKEYSANDFLAGS"}, call.Args...)...)
				if err != nil {
					t.Fatal(err)
				}
				replies[i] = v.Format()
			}
			if replies[0] != replies[1] {
				t.Errorf("%q: got %s, want %s", call.Args, replies[1], replies[0])
			}
		}
	}
}
