package acl

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/command"
)

// These tests cover the stored form. The meaning of rules is compared with a redis-server in bench/conformance.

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

// FuzzStored verifies that any accepted rules survive the round trip through the catalog, so that all nodes see the
// same user.
func FuzzStored(f *testing.F) {
	for _, rules := range []string{
		"on,>p,~a*,&c,+@string,-get", "%R~*,%W~*,~", "(~a) +get|x),(),&", "~\xff\x85,+get|a\tb", "reset,nopass,+@all",
	} {
		f.Add("u", rules)
		f.Add("", rules)
	}
	table := tableOf(f, "get", "strlen", "type")
	f.Fuzz(func(t *testing.T, name, rules string) {
		_, _ = Read(table, Stored{Text: rules}) // must not panic on arbitrary text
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

// During a rolling upgrade, an older node must not drop rules for commands that it does not know.
func TestRulesFromNewerVersionArePreserved(t *testing.T) {
	older, newer := tableOf(t, "get", "type"), tableOf(t, "get", "type", "new")
	_, d := draftOf(t, newer, Stored{})
	_ = d.Set("u", []string{"+@all", "-new"})
	_, d = draftOf(t, older, d.Store("secret"))
	if d.Set("other", nil) != nil || d.Set("u", []string{"on"}) == nil {
		t.Error("the older node must be able to change other users, but not u")
	}
	users, _ := draftOf(t, newer, d.Store("secret"))
	if u := users.Find("u"); u.MayRun(newer.ByFullName([]byte("new")), nil) ||
		!u.MayRun(newer.ByFullName([]byte("get")), nil) {
		t.Error(u.Line())
	}
	users, err := Read(older, Stored{Text: "1 secret\n0\tdefault on nopass\t+@all only-on-sundays", Superseded: true})
	if err == nil || users.NoAuthRequired() {
		t.Errorf("an invalid rule must disable its user: %v, %s", err, users.File())
	}
}

// A node may never see the epoch between a user's deletion and re-creation. The deleted user's clients must still not
// inherit the new user's permissions.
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
