package conformance

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

var modelUsers = flag.Int("acl-users", 100, "number of random users in TestACLModel")

// aclModel generates random rules and commands.
type aclModel struct {
	*rand.Rand
	commands   []string // full names of the commands that both servers support
	arity      map[string]int
	categories []string
}

func (m *aclModel) pick(list ...string) string { return list[m.IntN(len(list))] }

func (m *aclModel) rule() string {
	glob, sign := m.pick("a*", "b", "?", "[ab]*", "*1", "[0-9]", `\a`), m.pick("+", "+", "-")
	switch m.IntN(8) {
	case 0, 1:
		return m.pick("~", "~", "%R~", "%W~", "%rw~") + glob
	case 2:
		return "&" + glob
	case 3, 4:
		return sign + "@" + m.pick(m.categories...)
	case 5:
		return sign + m.pick(m.commands...) + m.pick("", "", "", "|a")
	case 6:
		return m.pick("+@all", "+@slow", "+@fast")
	}
	return m.pick("nocommands", "allkeys", "%R~*", "resetkeys", "allchannels", "resetchannels", "clearselectors",
		"reset", "on", ">p", "<p", "nopass")
}

func (m *aclModel) rules() []string {
	rules := []string{m.rule(), m.rule(), m.rule()}
	if m.IntN(3) == 0 {
		rules[0], rules[2] = "("+rules[0], rules[2]+")"
	}
	return rules
}

// command returns a random command with a valid arity. A keyword that introduces keys, such as STORE, appears at most
// once, because Troupe checks the keys after every occurrence and Redis does not.
func (m *aclModel) command() []string {
	name := m.pick(m.commands...)
	if m.IntN(4) == 0 {
		name = m.pick("set", "sort", "bitfield", "migrate", "xread", "xreadgroup", "georadius", "zunionstore", "lmpop",
			"eval", "publish", "psubscribe", "ssubscribe")
	}
	args, n := strings.Split(name, "|"), m.arity[name]
	if n < 0 {
		n = -n + m.IntN(4)
	}
	for len(args) < n {
		args = append(args, m.pick("a", "a", "a1", "b", "b1", "cc", "1", "2", "get"))
	}
	keyword := map[string]string{
		"sort": "store", "georadius": "store", "xread": "streams", "xreadgroup": "streams", "migrate": "keys",
	}[name]
	if at := n - 2 - m.IntN(2); keyword != "" && at > 0 {
		args[at] = keyword
	}
	return args
}

// arities adds the arity of every command and subcommand in a COMMAND reply to the given map, and returns the map.
func arities(specs []client.Value, into map[string]int) map[string]int {
	for _, spec := range specs {
		into[string(spec.Elems[0].Text)], _ = strconv.Atoi(string(spec.Elems[1].Text))
		arities(spec.Elems[9].Elems, into)
	}
	return into
}

func newRequester(t *testing.T, s *target.Server) func(args ...string) client.Value {
	c, err := client.Dial(s.Addr, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return func(args ...string) client.Value {
		v, err := c.Do(time.Minute, args...)
		if err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		return v
	}
}

// TestACLModel applies the same random rules to Troupe and to a live redis-server, and compares the results of ACL
// GETUSER, and those of ACL DRYRUN for random commands.
func TestACLModel(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	redis, troupe := newRequester(t, target.StartRedis8(t)), newRequester(t, target.Start(t, target.Options{}))
	m := &aclModel{arity: arities(troupe("COMMAND").Elems, map[string]int{})}
	for name := range arities(redis("COMMAND").Elems, map[string]int{}) {
		if m.arity[name] != 0 {
			m.commands = append(m.commands, name)
		}
	}
	slices.Sort(m.commands)
	for _, c := range redis("ACL", "CAT").Elems {
		m.categories = append(m.categories, string(c.Text))
	}
	outcomes := map[string]int{} // keyed by the last word of the reply
	for seed := range uint64(*modelUsers) {
		m.Rand = rand.New(rand.NewPCG(seed, 0))
		expectSame := func(subcommand string, args ...string) string {
			args = append([]string{"ACL", subcommand, "u"}, args...)
			got, want := troupe(args...), redis(args...)
			if got.Format() != want.Format() {
				t.Fatalf("seed %d: %q\ngot  %s\nwant %s\n%s",
					seed, args, got.Format(), want.Format(), redis("ACL", "LIST").Format())
			}
			return string(got.Text)
		}
		expectSame("DELUSER")
		for range 4 {
			expectSame("SETUSER", m.rules()...)
			expectSame("GETUSER")
			for range 30 {
				args := m.command()
				if keys := redis(append([]string{"COMMAND", "GETKEYS"}, args...)...); strings.HasPrefix(
					string(keys.Text), "ERR Invalid arguments") {
					continue // If Redis cannot find all the keys, it checks none. Troupe checks the keys that it finds.
				}
				reply := expectSame("DRYRUN", args...)
				outcomes[reply[strings.LastIndex(reply, " ")+1:]]++
			}
		}
	}
	t.Log(outcomes)
	for _, outcome := range []string{"OK", "command", "key", "channel"} {
		if outcomes[outcome] == 0 {
			t.Errorf("no DRYRUN reply ended with %q", outcome)
		}
	}
}
