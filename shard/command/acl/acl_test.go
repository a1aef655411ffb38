package acl

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/command"
)

// What rules mean is compared with a redis-server in bench/conformance. These tests are of the stored form.

func tableOf(t testing.TB, names ...string) *command.Table {
	var specs []*command.Spec
	for _, name := range names {
		specs = append(specs, &command.Spec{
			Name: name, Group: command.GroupString, Since: "1.0.0", Summary: name, Complexity: "O(1)", Arity: 2,
			ACL: command.CatString, Route: command.RouteSingle, Keys: command.Key1(command.RO | command.Access),
		})
	}
	table, err := command.NewTable(specs)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func draftOf(t *testing.T, table *command.Table, s Stored) (*Users, *Draft) {
	t.Helper()
	users, err := Read(table, s)
	if err != nil {
		t.Fatalf("%q: %v", s.Text, err)
	}
	return users, users.Draft(RuleContext{Table: table})
}

// FuzzStored: whatever rules are accepted, all nodes read the same user from the catalog.
func FuzzStored(f *testing.F) {
	for _, rules := range []string{"on,>p,~a*,&c,+@string,-get", "%R~*,%W~*,~", "(~a) +get|x),(),&", "~\xff\x85,+get|a\tb", "reset,nopass,+@all"} {
		f.Add("u", rules)
		f.Add("", rules)
	}
	table := tableOf(f, "get", "strlen", "type")
	f.Fuzz(func(t *testing.T, name, rules string) {
		_, _ = Read(table, Stored{Text: rules}) // any text may come
		_, d := draftOf(t, table, Stored{})
		if d.Set(name, strings.Split(rules, ",")) != nil {
			return
		}
		users, _ := draftOf(t, table, d.Store("secret"))
		if users.File() != d.File() || users.Find(name).Selectors[0].commands != d.byName[name].Selectors[0].commands {
			t.Errorf("got %q, want %q", users.File(), d.File())
		}
	})
}

// While a cluster is upgraded, an older node must not lose rules for commands that it does not know.
func TestRulesFromNewerVersionArePreserved(t *testing.T) {
	older, newer := tableOf(t, "get", "type"), tableOf(t, "get", "type", "new")
	_, d := draftOf(t, newer, Stored{})
	_ = d.Set("u", []string{"+@all", "-new"})
	_, d = draftOf(t, older, d.Store("secret"))
	if d.Set("other", nil) != nil || d.Set("u", []string{"on"}) == nil {
		t.Error("the older node may change other users, and not this one")
	}
	users, _ := draftOf(t, newer, d.Store("secret"))
	if u := users.Find("u"); u.MayRun(newer.ByFullName([]byte("new")), nil) || !u.MayRun(newer.ByFullName([]byte("get")), nil) {
		t.Error(u.Line())
	}
	users, err := Read(older, Stored{Text: "1 secret\n0\tdefault on nopass\t+@all only-on-sundays", Superseded: true})
	if err == nil || users.NoAuthRequired() {
		t.Errorf("a rule that is not understood: %v, %s", err, users.File())
	}
}

// A node may miss the epoch in which a user was gone. Its clients must not become the next user of that name.
func TestRecreatedUserIsDistinct(t *testing.T) {
	table := tableOf(t, "get")
	_, d := draftOf(t, table, Stored{})
	_ = d.Set("u", nil)
	before, d := draftOf(t, table, d.Store("secret"))
	_, _ = d.Delete([]string{"u"})
	_ = d.Set("u", nil)
	after, _ := draftOf(t, table, d.Store("secret"))
	if after.Current(before.Find("u")) != Nobody || after.Current(before.Default) != after.Default {
		t.Error(after.Text)
	}
}

func TestExpensiveRulesAreRejected(t *testing.T) {
	_, d := draftOf(t, tableOf(t, "get"), Stored{})
	long := strings.Repeat("a", maxRuleBytes)
	for _, rule := range []string{"(" + strings.Repeat("~a ", maxRules) + "~a)", "~" + long} {
		if err := d.Set("u", []string{rule}); err != errTooMany {
			t.Errorf("%.20s: got %v, want %v", rule, err, errTooMany)
		}
	}
	if err := d.Set("u", []string{">" + long, "(~a +get)"}); err != nil {
		t.Error(err)
	}
}
