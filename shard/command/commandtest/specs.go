package commandtest

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/command"
)

// Specs builds specs for all commands of redis-server 8.8.0 from the recordings, for tests that need a complete table
// without depending on Troupe's own specs. Properties that the recordings do not contain, such as routes and hidden
// flags, are not reproduced, and all prose is "…". A command is left out if package command lacks its ACL category.
func Specs(t testing.TB) []*command.Spec {
	t.Helper()
	info, docs := recordings(t)
	specs := map[string]*command.Spec{}
	var names []string
	for name := range info {
		if !slices.ContainsFunc(info[name].Elems[infoCategories].Elems, isUnknownCategory) {
			names = append(names, name)
		}
	}
	slices.Sort(names) // sorts each container before its subcommands
	var top []*command.Spec
	for _, name := range names {
		spec := specOf(info[name], docs[name])
		specs[name] = spec
		container, sub, isSub := strings.Cut(name, "|")
		if !isSub {
			top = append(top, spec)
			continue
		}
		spec.Name = sub
		specs[container].Subs = append(specs[container].Subs, spec)
	}
	return top
}

func isUnknownCategory(name Value) bool { return command.ParseCategory([]byte(name.Text[1:])) == 0 }

// Indexes of the fields in a COMMAND INFO entry.
const (
	infoName = iota
	infoArity
	infoFlags
	_
	_
	_
	infoCategories
	infoTips
	infoKeys
)

func specOf(info, docs Value) *command.Spec {
	spec := &command.Spec{
		Name:       info.Elems[infoName].Text,
		Arity:      info.Elems[infoArity].int(),
		Group:      command.Group(docs.text("group")),
		Since:      docs.text("since"),
		Summary:    docs.text("summary"),
		Complexity: docs.text("complexity"),
		Deprecated: docs.text("deprecated_since"),
		ReplacedBy: docs.text("replaced_by"),
		Route:      command.RouteLocal,
	}
	for _, flag := range info.Elems[infoFlags].Elems {
		spec.Flags |= flagByName(flag.Text, command.Flag.AppendNames)
	}
	if spec.Flags&command.Module != 0 {
		spec.Module = command.VectorSetModule // The recorded server has no other module.
	}
	for _, cat := range info.Elems[infoCategories].Elems {
		spec.ACL |= command.ParseCategory([]byte(cat.Text[1:]))
	}
	for _, tip := range info.Elems[infoTips].Elems {
		spec.Tips = append(spec.Tips, tip.Text)
	}
	for _, keySpec := range info.Elems[infoKeys].Elems {
		spec.Keys = append(spec.Keys, keySpecOf(keySpec))
	}
	history, _ := docs.Get("history")
	for _, change := range history.Elems {
		spec.History = append(spec.History,
			command.Change{Since: change.Elems[0].Text, Description: change.Elems[1].Text})
	}
	flags, _ := docs.Get("doc_flags")
	spec.SysCmd = slices.ContainsFunc(flags.Elems, func(v Value) bool { return v.Text == "syscmd" })
	args, _ := docs.Get("arguments")
	spec.Args = argsOf(args)
	return spec
}

func keySpecOf(v Value) command.KeySpec {
	keySpec := command.KeySpec{Notes: v.text("notes")}
	flags, _ := v.Get("flags")
	for _, flag := range flags.Elems {
		keySpec.Access |= flagByName(flag.Text, command.KeyAccess.AppendNames)
	}
	begin, _ := v.Get("begin_search")
	begin, _ = begin.Get("spec")
	keySpec.Begin = command.Begin{
		Index: begin.field("index"), Keyword: begin.text("keyword"), StartFrom: begin.field("startfrom"),
	}
	find, _ := v.Get("find_keys")
	keySpec.Find.ByCount = find.text("type") == "keynum"
	find, _ = find.Get("spec")
	keySpec.Find.Last, keySpec.Find.Step, keySpec.Find.Limit =
		find.field("lastkey"), find.field("keystep"), find.field("limit")
	keySpec.Find.KeyNum, keySpec.Find.First = find.field("keynumidx"), find.field("firstkey")
	return keySpec
}

func argsOf(v Value) (args []command.Arg) {
	for _, elem := range v.Elems {
		arg := command.Arg{
			Name:       elem.text("name"),
			Display:    elem.text("display_text"),
			Type:       command.ArgType(elem.text("type")),
			KeySpec:    elem.field("key_spec_index"),
			Token:      elem.text("token"),
			Since:      elem.text("since"),
			Deprecated: elem.text("deprecated_since"),
		}
		flags, _ := elem.Get("flags")
		for _, flag := range flags.Elems {
			arg.Optional = arg.Optional || flag.Text == "optional"
			arg.Multiple = arg.Multiple || flag.Text == "multiple"
			arg.MultipleToken = arg.MultipleToken || flag.Text == "multiple_token"
		}
		inner, _ := elem.Get("arguments")
		arg.Args = argsOf(inner)
		args = append(args, arg)
	}
	return args
}

// flagByName returns the single flag with the given name, or 0. names is the flag type's AppendNames method.
func flagByName[F ~uint16 | ~uint32](name string, names func(F, []string) []string) F {
	for flag := F(1); flag != 0; flag <<= 1 {
		if slices.Contains(names(flag, nil), name) {
			return flag
		}
	}
	return 0
}

// text returns the string stored under key in the map v, or "" if there is none.
func (v Value) text(key string) string {
	found, _ := v.Get(key)
	return found.Text
}

// field returns the number stored under key in the map v, or 0 if there is none.
func (v Value) field(key string) int {
	found, _ := v.Get(key)
	return found.int()
}

func (v Value) int() int {
	n, err := strconv.Atoi(v.Text)
	if err != nil {
		return 0 // the round-trip test over all specs would catch a malformed number
	}
	return n
}
