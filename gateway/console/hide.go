package console

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/troupedb/troupe/gateway/figures"
	"github.com/troupedb/troupe/gateway/health"
	"github.com/troupedb/troupe/gateway/wire"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
)

// The page shows a user only the keys that it may read. That is stricter than Redis, whose SCAN and SLOWLOG name all keys to
// whoever may run them.

// readable removes from a list the elements whose key the user may not read.
func readable[S ~[]T, T any](u *acl.User, list S, key func(T) string) S {
	return slices.DeleteFunc(list, func(v T) bool { return !u.MayRead([]byte(key(v))) })
}

func readableKeys(u *acl.User, list []figures.Key) []figures.Key {
	return readable(u, list, func(k figures.Key) string { return k.Name })
}

// hideInView returns a view, as JSON, without the keys that the user may not read.
func hideInView(u *acl.User, text []byte) []byte {
	if u.MayReadAll() {
		return text
	}
	var v view
	_ = json.Unmarshal(text, &v) // it was made of one
	v.Hot = readableKeys(u, v.Hot)
	for i, f := range v.Findings {
		if f.Key != "" && !u.MayRead([]byte(f.Key)) {
			v.Findings[i] = health.Finding{Name: f.Name, Level: f.Level, Say: f.Say, Why: "It is a key that your user may not read."}
		}
	}
	text, _ = json.Marshal(&v)
	return text
}

// hideInReply removes the keys that the user may not read from the reply to a command.
func hideInReply(u *acl.User, table *command.Table, args [][]byte, v *wire.Value) {
	info, _ := table.Resolve(args)
	if info == nil || u.MayReadAll() || !v.IsAggregate() {
		return
	}
	name := func(key wire.Value) string { return string(key.Text) }
	switch info.FullName {
	case "keys":
		v.Elems = readable(u, v.Elems, name)
	case "scan":
		v.Elems[1].Elems = readable(u, v.Elems[1].Elems, name)
	case "slowlog|get":
		const words = 3 // their place in an entry
		v.Elems = slices.DeleteFunc(v.Elems, func(e wire.Value) bool { return !readsOwnKeys(u, table, e.Elems[words].Elems) })
	}
}

// readsOwnKeys tells whether a command of SLOWLOG has keys, and the user may read all that are shown.
func readsOwnKeys(u *acl.User, table *command.Table, words []wire.Value) bool {
	args := make([][]byte, len(words))
	for i := range words {
		args[i] = words[i].Text
	}
	info, err := table.Resolve(args)
	if err != "" {
		return false
	}
	keys, wrong := command.Keys(info, args, nil)
	return wrong == nil && len(keys) > 0 && !slices.ContainsFunc(keys, func(k command.KeyPos) bool {
		rest := k.Pos == len(args)-1 && len(keys) > 1 && bytes.HasSuffix(args[k.Pos], []byte(" more arguments)"))
		return !rest && !u.MayRead(args[k.Pos])
	})
}
